//! Gates whose users stay on slots that the cluster reclaims.

use quota::{Change, Rules, SetRegion};

use super::Gates;

const USERS: usize = 60;
const KEPT: u64 = 30;

/// Returns three gates whose region has just had half of its slots reclaimed, for 40 s from now.
fn after_a_reclaim() -> Gates {
    let rules = Rules {
        reclaim_after_s: Some(8),
        ..Rules::default()
    };
    let mut region = Gates::empty(USERS as u64, 40_000, rules);
    region.start(&[true; 3]);
    for user in 0..USERS {
        region.arrive(user % 3);
        region.run(200);
    }
    assert_eq!(region.visit(0..USERS, 10).last(), Some(&USERS));
    let lower = Change::SetRegion(SetRegion {
        pool: "ent".into(),
        name: "normandie".into(),
        nominal: KEPT,
        ceiling: Some(KEPT),
        weight: 1,
    });
    region.net.links.configure(region.net.now(), vec![lower]);
    assert_eq!(region.visit(0..USERS, 11), [USERS; 11]);
    region
}

#[test]
fn an_heir_ends_no_more_sessions_than_were_reclaimed() {
    for seed in super::seeds() {
        fastrand::seed(seed);
        let mut region = after_a_reclaim();
        region.net.kill(seed as usize % 3);
        region.visit(0..USERS, 34);
        let survivor = (seed as usize + 1) % 3;
        for step in 0..100 {
            // The reclaimed slots expire while the heir can't tell the other gate of the ends.
            region.set_cut(survivor, step < 30);
            region.run(100);
            let hosts = region.net.hosts.iter().filter(|it| it.is_up());
            let sessions = hosts.flat_map(|it| it.gate.queue.users.seated_ids());
            assert!(sessions.count() >= KEPT as usize, "{}", region.describe());
        }
        assert_eq!(region.let_in(), KEPT as usize, "{}", region.describe());
    }
}
