//! Restarts of a gate's machine, after which its saved deadline says nothing.

use quota::limits::DEFAULT_TTL_MS;
use quota::{Change, Rules};

use super::Gates;
use super::stories::{SLOTS, full_of};
use crate::queue::UserKey;

impl Gates {
    fn reboot(&mut self, gates: &[usize], is_clean: bool, down_ms: u64) {
        for &at in gates {
            match is_clean {
                true => self.net.stop(at),
                false => self.net.kill(at),
            }
        }
        while gates.iter().any(|&at| self.net.hosts[at].is_up()) {
            self.run(100);
        }
        self.run(down_ms);
        for &at in gates {
            self.net.hosts[at].reboot();
            self.restart(at);
        }
    }
}

#[test]
fn waiting_users_get_no_slot_of_a_silent_user_after_a_reboot() {
    let cases: [(&[bool], &[usize]); 5] = [
        (&[true], &[0]),
        (&[true; 2], &[0]),
        (&[true; 3], &[0]),
        (&[false; 3], &[0]),
        (&[true; 3], &[0, 1, 2]),
    ];
    let ways = [(true, 40_000), (false, 3_000), (false, 40_000)];
    for (fenced, gates) in cases {
        for (is_clean, down_ms) in ways {
            println!("{gates:?} of {fenced:?}, clean: {is_clean}, {down_ms} ms");
            let mut region = full_of(fenced, Some(600));
            region.reboot(gates, is_clean, down_ms);
            region.run(3_000);
            // Gates that crash together have neither a list nor a copy of their sessions.
            let is_unlisted = gates.len() > 1 && !is_clean;
            let silent_s = if is_unlisted { 100 } else { 150 };
            assert_eq!(region.visit(SLOTS..2 * SLOTS, silent_s), vec![0; silent_s]);
            region.visit(0..SLOTS, 1);
            region.check_unchanged(8);
            region.leave(0, 0);
            assert_eq!(region.visit(SLOTS..2 * SLOTS, 10).last(), Some(&1));
        }
    }
}

#[test]
fn rebooted_gate_lets_its_users_in_only_once_a_node_answers() {
    for (gates, silent_s) in [(1, 0), (1, 400), (3, 0)] {
        let mut region = full_of(&vec![true; gates], Some(600));
        region.set_outage(true);
        region.reboot(&[0], true, 5_000);
        region.run(5_000);
        for user in SLOTS / 2..2 * SLOTS {
            region.request(0, user);
            assert!(!region.net.hosts[0].gate.queue.is_seated(region.id(user)));
        }
        region.visit(SLOTS..2 * SLOTS, silent_s);
        region.set_outage(false);
        region.run(3_000);
        assert_eq!(region.visit(SLOTS..2 * SLOTS, 20), [0; 20]);
        region.check_unchanged(8);
    }
}

#[test]
fn sessions_come_back_to_a_rebooted_gate_that_has_begun_to_use_its_reserve() {
    let mut region = full_of(&[true], Some(600));
    let (now, cluster) = (region.net.now(), &mut region.net.links);
    let reserve = Change::SetReserve {
        pool: "ent".into(),
        region: "normandie".into(),
        holder: Some("gate-0".into()),
        slots: 2,
    };
    cluster.capacity += 2;
    cluster.set_lease(now, DEFAULT_TTL_MS, None);
    cluster.configure(now, vec![reserve]);
    region.check_unchanged(4);
    region.set_outage(true);
    region.reboot(&[0], true, 5_000);
    assert_eq!(region.visit(SLOTS..2 * SLOTS, 150).last(), Some(&2));
    region.set_outage(false);
    region.run(3_000);
    assert_eq!(region.visit(0..SLOTS, 5), [SLOTS; 5]);
}

/// Returns a lone gate that has rebooted and reaches no node, and its one session from before.
fn rebooted_with(key: UserKey) -> (Gates, u64) {
    let mut region = Gates::empty(1, DEFAULT_TTL_MS, Rules::default());
    region.start(&[true]);
    let (now, gate) = (region.net.clock(0), &mut region.net.hosts[0].gate);
    let session = gate.arrive_by_key(now, 0, key).unwrap();
    region.run(2_000);
    region.set_outage(true);
    region.reboot(&[0], true, 40_000);
    region.run(3_000);
    (region, session)
}

#[test]
fn keyed_user_keeps_only_their_session_through_calls_and_reboots_without_a_node() {
    let key = UserKey::new("ana");
    let (mut region, session) = rebooted_with(key);
    for is_clean in [true, false] {
        region.reboot(&[0], is_clean, 10_000);
        region.run(3_000);
        let (now, gate) = (region.net.clock(0), &mut region.net.hosts[0].gate);
        assert_ne!(gate.arrive_by_key(now, 0, key), Ok(session));
        assert!(gate.is_cut_from(now, None, (Some(key), None)));
        assert!(!gate.is_cut_from(now, None, (Some(UserKey::new("bob")), None)));
    }
    region.set_outage(false);
    region.run(3_000);
    let (now, gate) = (region.net.clock(0), &region.net.hosts[0].gate);
    assert_eq!(Vec::from_iter(gate.find_by_key(now, key)), [session]);
    assert!(gate.is_let_in(now, session));
}

#[test]
fn logout_before_a_node_answers_frees_its_slot() {
    let key = UserKey::new("ana");
    let (mut region, _) = rebooted_with(key);
    let now = region.net.clock(0);
    region.net.hosts[0].gate.release(now, key);
    region.arrive(0);
    region.set_outage(false);
    assert_eq!(region.visit(0..1, 6).last(), Some(&1));
}

#[test]
fn sessions_end_with_a_lease_that_has_expired_during_a_reboot() {
    let mut region = full_of(&[true], None);
    region.reboot(&[0], true, DEFAULT_TTL_MS + 60_000);
    region.run(3_000);
    assert_eq!(region.net.hosts[0].gate.queue.saved().in_use, 0);
}
