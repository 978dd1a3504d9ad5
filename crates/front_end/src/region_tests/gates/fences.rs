//! Gates that stop by themselves, in a full region and with the shipped lease.

use std::ops::Range;
use std::time::Duration;

use super::Gates;
use super::stories::{SLOTS, full_of, full_with_fence};
use crate::gates::Obstacle;
use crate::queue::{Arrival, ForeignToken, NoEntry, UserKey, UserState};

fn full(gates: usize) -> Gates {
    full_of(&vec![true; gates], Some(600))
}

impl Gates {
    pub fn cut_from_all(&mut self, at: usize) {
        self.set_cut(at, true);
        self.net.hosts[at].reaches_cluster = false;
    }

    pub fn set_outage(&mut self, is_out: bool) {
        for host in &mut self.net.hosts {
            host.reaches_cluster = !is_out;
        }
    }

    fn obstacle(&self, at: usize) -> Option<Obstacle> {
        self.net.hosts[at].gate.obstacle(self.net.clock(at))
    }

    /// Lets users log out, each at the next gate.
    fn log_out(&mut self, users: Range<usize>) {
        for user in users {
            let gates = self.serving();
            self.leave(gates[user % gates.len()], user);
        }
    }

    /// Logs half of the users out, and checks that the others stay in. Returns the seconds after
    /// which the next in line have all free slots.
    fn seconds_to_refill(&mut self) -> Option<usize> {
        let half = SLOTS / 2;
        self.log_out(0..half);
        let seconds = (1..=60).find(|_| {
            assert_eq!(self.visit(half..SLOTS, 1), [half], "{}", self.describe());
            let gates = self.serving();
            let waiting = SLOTS..2 * SLOTS;
            waiting
                .filter(|&it| self.is_in(gates[it % gates.len()], it))
                .count()
                == half
        });
        assert_eq!(self.visit(half..SLOTS, 5), [half; 5]);
        seconds
    }

    #[track_caller]
    fn check_refills_within(&mut self, most_s: usize) {
        let seconds = self.seconds_to_refill();
        let is_in_time = seconds.is_some_and(|seconds| seconds <= most_s);
        assert!(is_in_time, "{seconds:?} s\n{}", self.describe());
    }
}

#[test]
fn slots_of_killed_gates_move_within_twenty_seconds() {
    for (gates, killed) in [
        (2, 0..1),
        (2, 1..2),
        (3, 0..1),
        (4, 3..4),
        (4, 1..3),
        (5, 1..3),
    ] {
        let mut region = full(gates);
        killed.for_each(|at| region.net.kill(at));
        region.check_refills_within(20);
    }
}

#[test]
fn gate_that_was_frozen_or_cut_off_comes_back_under_a_new_epoch() {
    // After an hour's freeze, its lease has expired.
    for (is_frozen, away_s) in [(true, 0), (true, 700), (true, 3_600), (false, 0)] {
        let mut region = full_of(&[true; 3], None);
        let before = region.net.hosts[0].issuer();
        match is_frozen {
            true => region.net.set_frozen(0, true),
            false => region.cut_from_all(0),
        }
        region.avoided.insert(0);
        region.check_refills_within(20);
        assert_eq!(region.obstacle(0), Some(Obstacle::Lapsed));
        region.log_out(3 * SLOTS / 2..2 * SLOTS);
        region.run(away_s * 1_000);
        region.net.set_frozen(0, false);
        region.net.cuts.clear();
        region.set_outage(false);
        region.avoided.clear();
        region.run(4_000);
        assert_eq!(region.obstacle(0), None);
        assert!(away_s > 1_500 || region.net.hosts[0].issuer() != before);
        assert_eq!(region.visit(0..3 * SLOTS / 2, 3), [SLOTS; 3]);
    }
}

#[test]
fn gate_that_is_replaced_without_its_disk_has_an_heir_under_either_name() {
    for keeps_name in [true, false] {
        let mut region = full(3);
        region.net.kill(0);
        region.net.hosts[0].lose_file();
        match keeps_name {
            true => region.restart(0),
            false => region.add(),
        }
        region.check_refills_within(20);
        assert_eq!(region.serving().len(), 3);
    }
}

#[test]
fn gate_that_loses_its_peers_steps_aside_until_it_reaches_them() {
    for (gates, cut) in [(3, 0), (3, 2), (2, 1), (5, 3)] {
        let mut region = full(gates);
        region.set_cut(cut, true);
        region.check_refills_within(20);
        region.run(30_000);
        assert!(matches!(region.obstacle(cut), Some(Obstacle::Unmet(_))));
        assert_eq!(region.serving().len(), gates - 1);
        region.net.cuts.clear();
        region.run(5_000);
        assert_eq!(region.serving().len(), gates);
    }
}

#[test]
fn user_who_enters_while_a_gate_is_cut_from_the_others_is_never_turned_away() {
    for cut in 0..3 {
        let mut region = full(3);
        region.log_out(0..SLOTS);
        region.run(300);
        region.set_cut(cut, true);
        let mut entered = std::collections::BTreeSet::new();
        for step in 0..40 {
            region.run(500);
            let gates = region.serving();
            for user in SLOTS..2 * SLOTS {
                let is_in = region.is_in(gates[(user + step) % gates.len()], user);
                assert!(is_in || !entered.contains(&user), "{}", region.describe());
                entered.extend(is_in.then_some(user));
            }
        }
        assert_eq!(entered.len(), SLOTS);
    }
}

/// The answer to an image sets no cookie, so its user is in with nothing but the ticket.
#[test]
fn user_who_is_in_by_a_ticket_stays_in_when_a_gate_dies() {
    for killed in 0..3 {
        let mut region = full(3);
        let (users, tickets) = (SLOTS..2 * SLOTS, region.tokens.clone());
        region.log_out(0..SLOTS);
        assert_eq!(region.visit(users.clone(), 6).last(), Some(&SLOTS));
        region.net.kill(killed);
        for _ in 0..8 {
            region.run(500);
            for at in region.serving() {
                region.tokens.clone_from(&tickets);
                let are_in = users.clone().all(|user| region.is_in(at, user));
                assert!(are_in, "at gate {at}: {}", region.describe());
            }
        }
    }
}

#[test]
fn gates_that_all_lose_each_other_leave_one_that_has_all_users() {
    let mut region = full(3);
    (0..3).for_each(|at| region.set_cut(at, true));
    region.check_refills_within(30);
    assert_eq!(region.serving(), [0]);
}

#[test]
fn gates_that_never_reach_each_other_all_serve() {
    let mut region = Gates::empty(6, 60_000, quota::Rules::default());
    region
        .net
        .cuts
        .extend([(0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)]);
    region.start(&[true; 3]);
    region.set_outage(true);
    region.run(30_000);
    assert_eq!(region.serving(), [0, 1, 2]);
}

#[test]
#[ignore = "release: twenty simulated minutes"]
fn no_session_is_lost_in_twenty_minutes_without_the_cluster() {
    for gates in [1, 2, 3, 5] {
        let mut region = full(gates);
        region.set_outage(true);
        region.check_unchanged(20 * 60);
        region.set_outage(false);
        region.check_unchanged(20);
        assert_eq!(region.serving().len(), gates);
    }
}

#[test]
fn last_of_two_gates_goes_on_without_the_cluster_also_after_a_restart() {
    for dies_first in [true, false] {
        let mut region = full(2);
        if !dies_first {
            region.set_outage(true);
            region.check_unchanged(4);
        }
        region.net.kill(1);
        region.check_unchanged(8);
        region.set_outage(true);
        region.check_unchanged(60);
        if !dies_first {
            // Its own users come back at once only if it has no reader to wait for.
            region.restart(0);
            region.run(30_000);
        }
        assert_eq!(region.obstacle(0), None);
    }
}

#[test]
fn gate_that_dies_during_an_outage_is_declared_when_the_cluster_returns() {
    let mut region = full(3);
    region.set_outage(true);
    region.check_unchanged(12);
    region.net.kill(2);
    region.check_unchanged(60);
    region.set_outage(false);
    region.check_refills_within(30);
}

#[test]
fn heir_without_a_copy_keeps_the_slots_for_users_who_bring_their_seats() {
    let mut region = full(3);
    (0..3).for_each(|at| region.net.kill(at));
    (0..2).for_each(|at| region.restart(at));
    assert_eq!(region.visit(SLOTS..2 * SLOTS, 20), [0; 20]);
    region.visit(0..SLOTS, 1);
    region.check_unchanged(20);
}

#[test]
fn gate_that_has_just_come_back_is_no_heir_before_it_has_the_seats() {
    for (phase, split_ms) in (0..20).flat_map(|phase| [(phase, 9_000), (phase, 10_000)]) {
        let mut region = full(3);
        region.run(phase * 100);
        (0..3).for_each(|at| region.set_cut(at, true));
        region.run(split_ms);
        region.net.cuts.clear();
        region.visit(SLOTS..2 * SLOTS, 6);
        region.faults.push(format!("phase {phase}, {split_ms} ms"));
        region.check_unchanged(4);
    }
}

#[test]
fn user_learns_of_no_seat_that_a_split_of_the_gates_then_takes_away() {
    for pair in [[0, 1], [1, 2], [3, 4], [4, 0]] {
        let mut region = full(5);
        region.log_out(0..SLOTS);
        region.run(3_000);
        region.split_off(&pair);
        let mut are_in = [false; SLOTS];
        for round in 0..100 {
            region.run(200);
            let gates = region.serving();
            for (nth, was_in) in are_in.iter_mut().enumerate() {
                let is_in = region.is_in(gates[(nth + round) % gates.len()], SLOTS + nth);
                assert!(is_in || !*was_in, "{pair:?}, {nth}: {}", region.describe());
                *was_in = is_in;
            }
        }
        assert_eq!(are_in, [true; SLOTS], "{pair:?}: {}", region.describe());
    }
}

#[test]
fn seat_that_no_copy_had_does_not_wait_for_a_gate_that_has_stepped_aside() {
    let mut region = full(3);
    let mut seat = region.tokens[0];
    (seat.id, seat.issuer) = (!seat.id, region.net.hosts[0].issuer());
    region.set_cut(0, true);
    region.run(10_000);
    let state = region.net.show(1, &seat).1.state;
    assert!(matches!(state, UserState::Waiting(_)), "{state:?}");
}

#[test]
fn gate_without_a_fence_is_never_declared_but_can_be_an_heir() {
    let mut region = full_of(&[false, true, true], Some(600));
    region.net.kill(1);
    region.check_refills_within(20);

    let mut region = full_of(&[false, true, true], Some(600));
    region.cut_from_all(0);
    assert_eq!(region.seconds_to_refill(), None);
}

// In the remaining stories, `Gates::run` checks that no gate serves once it is declared.

#[test]
fn gate_has_stopped_when_a_fast_witness_accuses_it() {
    for phase in 0..20 {
        let mut region = full(3);
        region.run(phase * 100);
        region.net.hosts[0].reaches_cluster = false;
        region.run(1_000);
        region.net.cuts.extend([(0, 2), (2, 0)]);
        region.run(1_500);
        region.set_cut(0, true);
        region.run(13_000);
        assert!(region.is_declared(0));
    }
}

#[test]
fn gate_has_stopped_when_it_is_declared_after_slow_answers() {
    for phase in 0..5 {
        let mut region = full(3);
        region.net.links.answer_ms = Some(600);
        region.run(2_000 + phase * 200);
        region.set_cut(0, true);
        region.run(2_500);
        region.cut_from_all(0);
        region.run(13_000);
        assert!(region.is_declared(0));
    }
}

#[test]
fn witness_gives_no_promise_after_an_unanswered_accusation() {
    let mut region = full(2);
    region.net.links.is_mute_after_declaring = true;
    region.net.hosts[0].reaches_cluster = false;
    region.run(1_000);
    region.set_cut(0, true);
    region.run(13_000);
    assert!(region.is_declared(0));
    region.net.cuts.clear();
    region.run(5_000);
}

#[test]
fn promise_of_a_witness_that_has_stopped_still_counts() {
    let mut region = full(3);
    region.net.hosts[0].reaches_cluster = false;
    region.net.cuts.extend([(0, 2), (2, 0)]);
    region.run(15_000);
    region.net.stop(1);
    region.run(15_000);
    assert_eq!(region.obstacle(0), None);
}

#[test]
fn gate_that_dies_while_another_one_stops_is_declared_stopped() {
    let cases = [(3, 10), (4, 10), (3, 45)].map(|it| [(it, 0), (it, 3_000)]);
    for ((count, fence_s), died_ms) in cases.into_iter().flatten() {
        for dies_after_ms in [0, 100, 500, 1_000, 2_000, 4_000] {
            let mut region = full_with_fence(&vec![true; count], Some(600), fence_s);
            if died_ms > 0 {
                region.net.kill(1);
                region.run(died_ms + dies_after_ms);
            }
            region.net.stop(0);
            if died_ms == 0 {
                region.run(dies_after_ms);
                region.net.kill(1);
            }
            region.visit(0..SLOTS, usize::from(fence_s) + 10);
            assert_eq!(region.serving().len(), count - 2);
            region.check_refills_within(5);
        }
    }
}

#[test]
fn promise_of_a_gate_that_is_no_witness_any_more_does_not_count() {
    let mut region = full(3);
    region.net.hosts[1].reaches_cluster = false;
    region.run(6_000);
    region.net.hosts[0].reaches_cluster = false;
    region.net.cuts.extend([(0, 2), (2, 0)]);
    region.run(15_000);
    assert!(region.is_declared(0));
}

#[test]
fn only_a_gate_that_is_heard_confirms_a_logout() {
    let verdict = |gates, fault: fn(&mut Gates)| {
        let mut region = full(gates);
        fault(&mut region);
        let (since, id) = (region.net.clock(0), region.id(0));
        region.net.hosts[0].gate.log_out(since, id);
        (1..=50).find_map(|_| {
            region.run(100);
            let now = region.net.clock(0);
            region.net.hosts[0].gate.has_spread(now, since, id)
        })
    };
    assert_eq!(verdict(3, |region| region.cut_from_all(0)), Some(false));
    assert_eq!(verdict(3, |region| region.set_cut(0, true)), Some(true));
    assert_eq!(verdict(3, |region| region.set_outage(true)), Some(true));
    assert_eq!(verdict(1, |region| region.set_outage(true)), Some(true));
}

#[test]
fn logout_counts_at_a_gate_without_a_copy_of_the_seat() {
    let mut region = full(3);
    let issuer = region.net.hosts[0].issuer();
    let user = (0..SLOTS).find(|&it| region.tokens[it].issuer == issuer);
    let token = region.tokens[user.unwrap()];
    // The issuer has told only this gate of the logout before it dies.
    let now = region.net.clock(0);
    region.net.cuts.insert((2, 0));
    region.net.hosts[0].gate.leave(now, token.id);
    region.run(300);
    region.net.kill(0);
    region.run(3_000);
    region.leave(1, user.unwrap());
    region.run(15_000);
    assert!(!region.is_in(1, user.unwrap()) && !region.is_in(2, user.unwrap()));
    let waiting = SLOTS..2 * SLOTS;
    assert_eq!(region.visit(waiting, 5).last(), Some(&1));
}

#[test]
fn gate_that_starts_after_an_outage_holds_no_one_back() {
    for is_met in [true, false] {
        let mut region = full(3);
        region.set_outage(true);
        region.visit(0..2 * SLOTS, 200);
        region.net.links.stood_ms = 200_000;
        region.set_outage(false);
        region.run(3_000);
        region.add();
        region.set_cut(3, !is_met);
        region.avoided.extend((!is_met).then_some(3));
        region.run(5_000);
        // New users have seconds that cluster time has yet to reach.
        region.log_out(SLOTS..2 * SLOTS);
        (0..SLOTS).for_each(|nth| region.arrive(nth % 3));
        region.log_out(0..SLOTS);
        let newcomers = 2 * SLOTS..3 * SLOTS;
        assert_eq!(region.visit(newcomers, 10).last(), Some(&SLOTS), "{is_met}");
    }
}

#[test]
fn question_that_a_cut_has_held_up_gets_no_answer() {
    let mut region = full(3);
    region.set_outage(true);
    // The clocks drift apart by 5 s meanwhile.
    region.check_unchanged(600);
    for (from, to) in [(0, 1), (1, 0)] {
        let sent_ms = region.net.hosts[from]
            .gate
            .clock_ms_of(region.net.clock(from), region.net.hosts[to].issuer());
        let takes_after = |seconds| {
            let now = region.net.clock(to) + std::time::Duration::from_secs(seconds);
            region.net.hosts[to].gate.takes_question(now, sent_ms, None)
        };
        assert_eq!([0, 1, 3].map(takes_after), [true, true, false]);
    }
}

#[test]
fn declared_gate_lets_no_one_in_from_the_instant_at_which_its_lease_ends() {
    let mut region = full(3);
    let (at, id) = (region.gate_of(0), region.id(0));
    region.cut_from_all(at);
    region.run(15_000);
    let gate = &region.net.hosts[at].gate;
    assert!(gate.queue.is_seated(id));
    assert!(!gate.is_let_in(gate.queue.lapse.end, id));
}

#[test]
fn declared_gate_takes_no_session_from_its_heir_when_the_cut_heals() {
    [false, true].into_iter().for_each(take_over_behind_a_cut);
}

/// `is_twin` says that the cut gate still has the user's last session, and prefers it.
fn take_over_behind_a_cut(is_twin: bool) {
    let mut region = full(2);
    region.cut_from_all(1);
    region.run(15_000);
    // The copy of the cut gate lacks this seat.
    region.leave(0, 0);
    region.visit(SLOTS..2 * SLOTS, 5);
    let user = (SLOTS..2 * SLOTS).find(|&it| region.is_in(0, it)).unwrap();
    // The user has shown their ticket there during the cut.
    let (now, token) = (region.net.clock(1), region.tokens[user]);
    let gate = &mut region.net.hosts[1].gate;
    let ticket = ForeignToken {
        id: token.id,
        issuer: token.issuer,
        class: token.class,
        second: token.second,
        start_s: None,
    };
    assert!(gate.take_over(now, ticket));
    is_twin.then(|| gate.drop_twin(now, token.id));
    region.set_cut(1, false);
    region.run(3_000);
    assert!(region.net.hosts[0].gate.queue.is_seated(token.id));
}

#[test]
fn gate_tells_a_cut_from_the_death_of_another() {
    let (mut cut, mut bereaved) = (full(3), full(3));
    cut.set_cut(0, true);
    bereaved.net.kill(1);
    for (mut region, is_split) in [(cut, true), (bereaved, false)] {
        region.run(4_500);
        let (now, gate) = (region.net.clock(0), &region.net.hosts[0].gate);
        assert_eq!(gate.is_cut_from(now, Some(1), (None, None)), is_split);
    }
}

#[test]
fn pull_that_a_cut_has_delayed_says_nothing_of_the_requests_since() {
    let mut region = full(2);
    region.set_cut(1, true);
    let (now, issuer) = (region.net.clock(1), region.net.hosts[0].issuer());
    let pull = region.net.hosts[1].gate.pull(now, issuer).unwrap();
    region.run(1_500);
    let (now, id) = (region.net.clock(0), region.id(0));
    let gate = &mut region.net.hosts[0].gate;
    assert!(gate.answer_pull(now, &pull).is_some());
    assert!(gate.queue.readers.may_have_seen(id));
}

#[test]
fn gate_learns_of_a_person_who_is_in_behind_a_cut() {
    let (mut region, person) = (full(3), 7);
    region.set_cut(0, true);
    let (now, id) = (region.net.clock(0), region.id(0));
    region.net.hosts[0].gate.note_person(now, id, person);
    region.run(4_000);
    let (now, gate) = (region.net.clock(1), &region.net.hosts[1].gate);
    assert!(gate.is_cut_from(now, None, (None, Some(person))));
    assert!(!gate.is_cut_from(now, None, (None, Some(person + 1))));
}

#[test]
fn gate_that_is_cut_off_as_it_joins_is_known_to_have_users() {
    for seed in 0..8 {
        let (mut region, key) = (Gates::with_room(), UserKey::new("ana"));
        fastrand::seed(seed);
        region.add();
        let until = region.net.now() + Duration::from_secs(10);
        while !region.serving().contains(&3) {
            region.net.step(until).unwrap();
        }
        region.set_cut(3, true);
        region.run(1_000);
        let (now, gate) = (region.net.clock(3), &mut region.net.hosts[3].gate);
        let id = gate.arrive_by_key(now, 0, key).unwrap();
        assert!(gate.is_let_in(now, id));
        region.run(3_000);
        for at in 0..3 {
            let (now, gate) = (region.net.clock(at), &region.net.hosts[at].gate);
            assert!(gate.is_cut_from(now, None, (Some(key), None)), "{seed}");
        }
    }
}

#[test]
fn gate_that_has_stepped_aside_gives_no_place_until_it_has_joined_again() {
    let mut region = full(3);
    region.set_cut(2, true);
    region.run(10_000);
    assert!(matches!(region.obstacle(2), Some(Obstacle::Unmet(_))));
    let (now, gate) = (region.net.clock(2), &mut region.net.hosts[2].gate);
    let refused = Arrival::Refused(NoEntry::NotReady);
    assert_eq!(gate.arrive(now, 0, None), refused);
    let keyed = gate.arrive_by_key(now, 0, UserKey::new("ana"));
    assert_eq!(keyed, Err(NoEntry::NotReady));
}

#[test]
fn sessions_that_began_behind_a_cut_go_to_the_heir_without_a_request() {
    for begins_ms in [0, 1_000, 4_000] {
        let (mut region, key, person) = (Gates::with_room(), UserKey::new("ana"), 7);
        region.set_cut(0, true);
        region.run(begins_ms);
        region.arrive(0);
        let (now, id) = (region.net.clock(0), region.id(0));
        let gate = &mut region.net.hosts[0].gate;
        gate.note_person(now, id, person);
        let keyed = gate.arrive_by_key(now, 0, key).unwrap();
        region.run(12_000);
        assert_eq!(region.serving(), [1, 2]);
        assert_ne!(region.gate_of(0), 0);
        for at in region.serving() {
            let (now, gate) = (region.net.clock(at), &region.net.hosts[at].gate);
            assert_eq!(gate.find_by_person(now, person), Some(id));
            assert!(gate.is_let_in(now, keyed));
        }
    }
}
