//! Sessions that outlast the reclaim time of their pool.

use super::*;

impl Region {
    /// Guarantees slots to both regions.
    pub(super) fn share_with_bretagne(&mut self, normandie: u64, bretagne: u64) {
        let nominals = [("normandie", normandie), ("bretagne", bretagne)];
        let changes = nominals.map(|(name, nominal)| {
            Change::SetRegion(SetRegion {
                pool: "ent".into(),
                name: name.into(),
                nominal,
                ceiling: None,
                weight: 1,
            })
        });
        self.configure("bretagne", changes.into());
    }

    /// Slots that the holder in Bretagne may use.
    pub(super) fn bretagne_slots(&self) -> u64 {
        self.bretagne_grant().map_or(0, |grant| grant.slots)
    }

    fn bretagne_grant(&self) -> Option<Grant> {
        let (grant, until_ms) = self.bretagne?;
        (self.now_ms < until_ms).then_some(grant)
    }

    /// The holder in Bretagne takes or renews its lease.
    pub(super) fn bretagne_wants(&mut self, wanted: u64) {
        let seq = self.now_ms;
        let command = match self.bretagne_grant() {
            Some(Grant { lease, slots, .. }) => Command::Renew(quota::Renew {
                lease,
                seq,
                kept: slots.min(wanted),
                wanted,
                queue: None,
            }),
            None => Command::Take(quota::Take {
                pool: "ent".into(),
                region: "bretagne".into(),
                holder: "brest".into(),
                epoch: 1,
                seq,
                wanted,
                kept: 0,
            }),
        };
        if let Ok(Reply::Grant(grant)) = self.apply(command) {
            self.bretagne = Some((grant, self.now_ms + grant.ttl_ms));
        }
    }
}

#[test]
fn sessions_above_the_target_end_before_another_region_gets_their_slots() {
    let rules = Rules {
        reclaim_after_s: Some(15),
        ..Rules::default()
    };
    let mut region = Region::with(10, 2, rules);
    region.share_with_bretagne(4, 6);
    let seated = region.fill(10);
    region.bretagne_wants(6);
    let begins_ms = region.now_ms;
    while region.bretagne_slots() < 6 {
        region.run(500);
        region.bretagne_wants(6);
        let waited_ms = region.now_ms - begins_ms;
        assert!(
            region.ended.is_empty() || waited_ms > 15_000,
            "reclaimed too early"
        );
        assert!(waited_ms < 28_000, "{} slots", region.bretagne_slots());
    }
    let mut ended: Vec<u64> = region.ended.iter().map(|ended| ended.0).collect();
    ended.sort_unstable();
    let mut newest: Vec<u64> = seated[4..].iter().map(|user| user.id).collect();
    newest.sort_unstable();
    assert_eq!(ended, newest);
    region.run(30_000);
    assert_eq!(region.ended.len(), 6, "the other sessions go on");
}
