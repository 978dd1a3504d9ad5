//! Logouts while gates lose each other, step aside or die. Each must free its slot for good.

use std::ops::Range;

use super::Gates;
use super::stories::{SLOTS, full_of};
use crate::queue::{LOGOUT_PAGE_S, Step, UserKey, UserState, ms};

const LOGOUTS: usize = SLOTS / 2;
const LOGOUT_PAGE_MS: u64 = LOGOUT_PAGE_S as u64 * 1_000;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Logout {
    AtOnce,
    /// The same, and the users go on showing their seats.
    Replayed,
    ByRule,
}

impl Gates {
    /// Lets users try every gate twice a second.
    fn try_all_gates(&mut self, users: Range<usize>, ms: u64) {
        for _ in 0..ms / 500 {
            self.run(500);
            for at in self.serving() {
                for user in users.clone() {
                    self.request(at, user);
                }
            }
        }
    }

    fn log_out_by(&mut self, logout: Logout, at: usize, user: usize) {
        match logout {
            Logout::AtOnce | Logout::Replayed => self.leave(at, user),
            Logout::ByRule => self.take_step(at, user, Step::Logout),
        }
    }

    /// Cuts one gate or all from the others, or only the calls to one gate.
    fn cut_at_random(&mut self) {
        let at = fastrand::usize(..3);
        match fastrand::u32(..3) {
            0 => self.set_cut(at, true),
            1 => (0..3).for_each(|at| self.set_cut(at, true)),
            _ => self.net.cuts.extend((0..3).map(|from| (from, at))),
        }
    }
}

fn log_out_in_cuts(seed: u64, logout: Logout) {
    let mut region = full_of(&[true; 3], None);
    fastrand::seed(seed);
    let users = || match logout {
        Logout::Replayed => 0..2 * SLOTS,
        Logout::AtOnce | Logout::ByRule => LOGOUTS..2 * SLOTS,
    };
    region.run(fastrand::u64(..1_000));
    for nth in 0..fastrand::u32(1..=3) {
        region.cut_at_random();
        for user in (0..LOGOUTS).filter(|_| nth == 0) {
            region.log_out_by(logout, fastrand::usize(..3), user);
        }
        // Many cuts heal in the second in which a gate steps aside.
        let cut_ms = fastrand::u64(fastrand::choice([5_000..7_000, 3_000..16_000]).unwrap());
        let said = format!(
            "{} ms: {:?} for {cut_ms} ms",
            region.now_ms(),
            region.net.cuts
        );
        region.faults.push(said);
        region.try_all_gates(users(), cut_ms);
        region.net.cuts.clear();
        region.try_all_gates(users(), fastrand::u64(..4_000));
    }
    region.try_all_gates(users(), LOGOUT_PAGE_MS + 5_000);
    let groups = [0..LOGOUTS, LOGOUTS..SLOTS, SLOTS..2 * SLOTS];
    let are_in = groups.map(|users| region.visit(users, 1)[0]);
    let story = format!("seed {seed}, {logout:?}\n{}", region.describe());
    assert_eq!(are_in, [0, SLOTS - LOGOUTS, LOGOUTS], "{story}");
}

#[test]
fn logouts_free_their_slots_whatever_happens_to_gates_that_lose_each_other() {
    for seed in super::seeds() {
        for logout in [Logout::AtOnce, Logout::Replayed, Logout::ByRule] {
            log_out_in_cuts(seed, logout);
        }
    }
}

#[test]
fn logout_outlasts_a_cut_that_heals_as_its_gate_steps_aside() {
    for seed in 0..30 {
        let mut region = full_of(&[true; 3], None);
        fastrand::seed(seed);
        region.run(fastrand::u64(..1_000));
        region.set_cut(0, true);
        (0..SLOTS).for_each(|user| region.leave(0, user));
        region.run(5_500);
        region.net.cuts.clear();
        let are_in = region.visit(SLOTS..2 * SLOTS, 15);
        assert_eq!(are_in.last(), Some(&SLOTS), "seed {seed}");
    }
}

#[test]
fn seat_that_was_logged_out_gives_no_place_once_its_gate_has_died() {
    let by_rule = [1_000, 9_000, 13_000, 17_000, 19_000, 22_000].map(|ms| (Logout::ByRule, ms));
    for (logout, dies_after_ms) in by_rule.into_iter().chain([(Logout::AtOnce, 500)]) {
        for (is_fenced, restarts) in [(true, false), (true, true), (false, false)] {
            let mut region = full_of(&[is_fenced; 3], None);
            let issuer = region.gate_of(0);
            region.log_out_by(logout, issuer, 0);
            region.try_all_gates(1..2 * SLOTS, dies_after_ms);
            region.net.kill(issuer);
            region.run(4_000);
            if restarts {
                region.restart(issuer);
            }
            region.try_all_gates(1..2 * SLOTS, LOGOUT_PAGE_MS);
            assert_eq!(region.serving().len(), 2 + usize::from(restarts));
            for at in region.serving() {
                let case = (logout, dies_after_ms, is_fenced, restarts, at);
                assert_eq!(region.request(at, 0), UserState::Gone, "{case:?}");
            }
        }
    }
}

#[test]
fn user_who_went_back_from_a_logout_stays_in_when_gates_step_aside() {
    let mut region = full_of(&[true; 3], None);
    for step in [Step::Logout, Step::Work] {
        (0..SLOTS).for_each(|user| region.take_step(user / 2, user, step));
        region.run(2_000);
    }
    (0..3).for_each(|at| region.set_cut(at, true));
    region.check_unchanged(30);
}

#[test]
fn logout_reaches_the_gate_of_the_seat_by_way_of_a_third_one() {
    let mut region = full_of(&[true; 3], None);
    let issuer = region.gate_of(0);
    let other = (issuer + 1) % 3;
    region.net.cuts.insert((other, issuer));
    region.leave(other, 0);
    region.run(500);
    region.net.kill(other);
    assert_eq!(region.visit(1..2 * SLOTS, 25).last(), Some(&SLOTS));
}

#[test]
fn logout_of_a_seat_that_waits_for_a_slot_outlasts_its_gate() {
    let mut region = full_of(&[true; 3], None);
    let mut seat = region.tokens[0];
    (seat.id, seat.issuer) = (!seat.id, region.net.hosts[0].issuer());
    region.net.kill(0);
    region.run(15_000);
    let (at, _) = region.net.show(1, &seat);
    let now = region.net.clock(at);
    assert!(region.net.hosts[at].gate.leave(now, seat.id));
    region.run(500);
    region.net.kill(at);
    region.run(15_000);
    let last = region.serving()[0];
    assert_eq!(region.net.show(last, &seat).1.state, UserState::Gone);
}

#[test]
fn logout_reaches_the_heir_of_a_gate_that_died_while_telling_of_it() {
    for (user, nth) in (0..SLOTS).flat_map(|user| [(user, 1), (user, 2)]) {
        let mut region = full_of(&[true; 3], None);
        let issuer = region.gate_of(user);
        let untold = (issuer + nth) % 3;
        region.net.cuts.extend([(issuer, untold), (untold, issuer)]);
        region.leave(issuer, user);
        region.run(300);
        region.net.kill(issuer);
        let are_in = region.visit(SLOTS..2 * SLOTS, 15);
        assert_eq!(are_in.last(), Some(&1), "{}", region.describe());
    }
}

#[test]
fn question_that_its_users_logout_has_overtaken_gets_no_answer() {
    let mut region = full_of(&[true; 3], None);
    let sent_ms = Some(ms(region.net.clock(1)));
    region.run(300);
    region.leave(0, 0);
    region.run(700);
    let (now, gate) = (region.net.clock(1), &region.net.hosts[1].gate);
    let [gone, other] = [0, 1].map(|user| Some(UserKey::of(region.id(user))));
    assert!(!gate.takes_question(now, sent_ms, gone));
    assert!(gate.takes_question(now, sent_ms, other));
    assert!(gate.takes_question(now, Some(ms(now)), gone));
}

#[test]
fn release_needs_the_answer_of_each_gate_within_reach() {
    let mut region = full_of(&[true; 3], None);
    let [_, second, third] = [0, 1, 2].map(|at| region.net.hosts[at].issuer());
    let came = Some(region.tokens[0].second);
    let lacks = |region: &Gates, answered: &[u32], came| {
        (region.net.hosts[0].gate).lacks_answer(region.net.clock(0), answered, came)
    };
    assert!(lacks(&region, &[second], came));
    assert!(!lacks(&region, &[second, third], came));
    region.net.kill(2);
    region.run(500);
    assert!(!lacks(&region, &[second], came));
    assert!(lacks(&region, &[second], None));
}

#[test]
fn logout_that_begins_while_its_user_waits_for_a_new_slot_ends_the_session_on_it() {
    let mut region = full_of(&[true; 3], None);
    let (issuer, token) = (region.gate_of(0), region.tokens[0]);
    let at = (issuer + 1) % 3;
    let now = region.net.clock(at);
    let gate = &mut region.net.hosts[at].gate;
    let (seat, _) = gate.honour(now, token.id, false).unwrap();
    assert!(gate.take_over(now, seat) && !gate.queue.is_seated(token.id));
    gate.take_step(now, token.id, Step::Logout);
    let user = gate.queue.users.get(token.id).unwrap();
    assert!(gate.queue.limits.stay(user).is_logging_out());
}

#[test]
fn tombstone_of_a_key_ends_a_session_from_before_it_and_never_the_next() {
    for (begins_ms, stays) in [(0, false), (2_000, true), (2_500, true)] {
        let (mut region, key) = (Gates::with_room(), UserKey::new("ana"));
        region.cut_from_all(0);
        let mut id = 0;
        for at_ms in (0..3_000).step_by(500) {
            let [own, other] = [0, 1].map(|at| region.net.clock(at));
            if at_ms == 2_000 {
                region.net.hosts[1].gate.log_out(other, key.number());
            }
            if at_ms == begins_ms {
                id = region.net.hosts[0].gate.arrive_by_key(own, 0, key).unwrap();
                assert!(region.net.hosts[0].gate.queue.is_seated(id));
            }
            region.run(500);
        }
        region.net.cuts.clear();
        region.set_outage(false);
        region.run(3_000);
        for (at, host) in region.net.hosts.iter().enumerate() {
            let is_in = host.gate.is_let_in(region.net.clock(at), id);
            assert_eq!(is_in, stays, "from {begins_ms} ms, at gate {at}");
        }
    }
}
