//! Tests of a front-end that restarts and resumes its lease.

use super::*;
use crate::lease::SavedLease;
use crate::queue::{BACK_WITHIN_S, Grace, SavedQueue, Step};

/// Longest time until the claim of a user who comes back is settled.
const SETTLED_MS: u64 = 1_200;

/// How long a restart takes.
const RESTART: Duration = Duration::from_secs(1);

impl Region {
    /// Kills a front-end and starts it again a second later. It goes on with what the lease file says. If `late` is
    /// set, the last request of the earlier process reaches the cluster only then.
    pub(super) fn restart(&mut self, at: usize, late: bool) {
        let (now, front) = (self.now(), &mut self.front_ends[at]);
        let sent = front.keeper.poll(now, &mut front.gate).filter(|_| late);
        let (epoch, (seq, lease)) = (front.keeper.epoch(), front.keeper.saved());
        let (queue, at_work) = (front.gate.queue.saved(), front.gate.queue.saved_work());
        let cluster = front.gate.queue.cluster_time(now + RESTART).unwrap();
        front.runs = false;
        self.run(1_000);
        let mut front = FrontEnd::new(at, 1_000 + self.now_ms);
        front.connected = self.front_ends[at].connected;
        let now = self.now();
        let expired = |lease: &SavedLease| now >= lease.deadline;
        let lease = lease.filter(|lease| !expired(lease));
        let slots = lease.map_or(0, |lease| lease.slots);
        front.keeper = front.keeper.resume(epoch, seq, lease, now);
        let queue = SavedQueue { slots, ..queue };
        front.gate.queue.resume(now, cluster, queue);
        front.gate.queue.resume_work(at_work);
        if let Some((_, request)) = sent {
            let command = self.command(at, request);
            // The cluster may refuse it.
            let _ = self.apply(command);
        }
        let priorities = self.priorities.clone();
        front.gate.queue.set_classes(priorities);
        self.front_ends[at] = front;
    }

    /// Fills the region, and returns the users' seats.
    fn seats(&mut self, slots: usize) -> Vec<ForeignToken> {
        let all = self.fill(slots).into_iter();
        // For users who waited a moment, the arrival second is close enough to the start.
        all.map(|token| ForeignToken {
            start_s: token.start_s.or(Some(token.second)),
            ..token
        })
        .collect()
    }

    /// A user shows a token. This follows the same steps as `SharedQueue::poll`.
    pub(super) fn show_token(&mut self, at: usize, token: ForeignToken) -> UserState {
        let (now, front) = (self.now(), &mut self.front_ends[at]);
        let issued_s = token.start_s.unwrap_or(token.second);
        let own = token.issuer == front.issuer() && !front.gate.queue.gave_up(token.id);
        if own && front.gate.queue.may_be_resumed(token.id, issued_s) {
            let issuer = quota::KEPT_BY_CLAIMER;
            front
                .gate
                .queue
                .claim(now, ForeignToken { issuer, ..token })
        } else if own || front.gate.queue.arrival(token.id).is_some() {
            front.gate.queue.poll(now, token.id)
        } else {
            front.gate.queue.claim(now, token)
        }
    }

    /// A user comes back after a restart and polls until their claim is settled.
    fn come_back(&mut self, at: usize, seat: ForeignToken) -> UserState {
        self.waiting.insert(seat.id, (seat.class, seat.second));
        self.show_token(at, seat);
        self.run(SETTLED_MS);
        let state = self.show_token(at, seat);
        self.waiting.remove(&seat.id);
        state
    }

    /// All waiting users show their tickets once a second.
    fn poll_all(&mut self, at: usize, tickets: &[ForeignToken], seconds: u64) {
        for _ in 0..seconds {
            for &ticket in tickets {
                if self.waiting.contains_key(&ticket.id) {
                    self.show_token(at, ticket);
                }
            }
            self.run(1_000);
        }
    }
}

fn is_in(state: &UserState) -> bool {
    matches!(state, UserState::Seated(_))
}

#[test]
fn seated_users_get_their_seats_back_before_waiting_users() {
    let mut region = Region::new(10, 1);
    let seats = region.seats(10);
    let tickets = region.arrivals(10, 1_100);
    region.restart(0, false);
    region.poll_all(0, &tickets, 30);
    assert_eq!(region.waiting_at(0), 10, "waiting users keep their place");
    assert!(region.called.is_empty(), "{:?} entered", region.called);
    assert_eq!(region.front_ends[0].gate.queue.in_use(), 10);
    for &seat in &seats[..6] {
        let state = region.come_back(0, seat);
        assert!(
            matches!(state, UserState::Seated(session) if Some(session.start_s) == seat.start_s),
            "{state:?}"
        );
    }
    region
        .called
        .retain(|called| tickets.iter().any(|ticket| ticket.id == called.1));
    assert!(region.called.is_empty(), "{:?} entered", region.called);

    // Four users never come back. Their slots go to the next users in the queue.
    region.poll_all(0, &tickets, u64::from(BACK_WITHIN_S));
    let called: Vec<u64> = region.called.iter().map(|called| called.1).collect();
    let first: Vec<u64> = tickets[..4].iter().map(|ticket| ticket.id).collect();
    assert_eq!(called, first);
    // A seated user who comes back even later waits at the front of the queue.
    let late = seats[9];
    region.waiting.insert(late.id, (late.class, late.second));
    region.show_token(0, late);
    region.run(SETTLED_MS);
    assert!(matches!(region.show_token(0, late), UserState::Waiting(place) if place.ahead == 0));
}

#[test]
fn slots_of_silent_users_at_work_are_kept_for_them_alone_until_their_work_may_end() {
    let mut region = Region::new(4, 1);
    let seats = region.seats(4);
    let (page_s, work_s) = (0, 600);
    let (now, gate) = (region.now(), &mut region.front_ends[0].gate);
    gate.queue.set_grace(Grace { page_s, work_s });
    for seat in &seats[..2] {
        assert!(gate.take_step(now, seat.id, Step::Work).is_some());
    }
    let tickets = region.arrivals(4, 1_100);
    for _ in 0..2 {
        region.restart(0, false);
        region.poll_all(0, &tickets, 5);
    }
    region.poll_all(0, &tickets, 300);
    assert_eq!(region.called.len(), 2);
    let state = region.come_back(0, seats[3]);
    assert!(matches!(state, UserState::Waiting(_)), "{state:?}");
    let now = region.now();
    region.front_ends[0].gate.queue.leave(now, seats[3].id);
    assert!(is_in(&region.come_back(0, seats[0])));
    let at_work = region.front_ends[0].gate.queue.saved_work();
    assert!(seats[..2].iter().all(|it| at_work.contains_key(&it.id)));

    region.called.clear();
    region.poll_all(0, &tickets, 270);
    assert!(region.called.is_empty(), "{:?} entered", region.called);
    region.poll_all(0, &tickets, 30);
    assert_eq!(region.called.len(), 1);
}

#[test]
fn kept_slots_do_not_go_to_users_of_another_front_end() {
    let mut region = Region::new(10, 2);
    let seats = region.seats(10);
    region.arrive(1, 0).unwrap();
    region.run(2_000);
    region.restart(0, false);
    region.run(20_000);
    assert!(region.called.is_empty(), "{:?} entered", region.called);
    for &seat in seats.iter().step_by(2) {
        let state = region.come_back(0, seat);
        assert!(is_in(&state), "{state:?}");
    }
}

#[test]
fn sessions_continue_after_a_restart_in_a_paused_region() {
    let mut region = Region::new(4, 1);
    let seats = region.seats(4);
    let paused = Change::SetMode {
        pool: "ent".into(),
        region: None,
        class: None,
        mode: quota::Mode::Paused,
        reason: "a pause".into(),
    };
    region.configure("pause", vec![paused]);
    region.run(2_000);
    region.restart(0, false);
    region.run(2_000);
    for &seat in &seats {
        let state = region.come_back(0, seat);
        assert!(is_in(&state), "{state:?}");
    }
}

#[test]
fn after_a_restart_old_tokens_are_valid_at_one_front_end_at_a_time() {
    let mut region = Region::new(4, 2);
    let seats = region.seats(4);
    let ticket = region.arrive(0, 0).unwrap();
    region.run(2_000);
    region.restart(0, false);
    for _ in 0..6 {
        region.show_token(1, ticket);
        region.run(500);
    }
    assert!(matches!(
        region.show_token(1, ticket),
        UserState::Waiting(_)
    ));
    region.run(2_000);
    assert_eq!(region.front_ends[0].gate.queue.arrival(ticket.id), None);
    // A user who has come back and leaves can't come back again.
    let seat = seats[0];
    let state = region.come_back(0, seat);
    assert!(is_in(&state), "{state:?}");
    region.leave(0, seat.id);
    region.run(SETTLED_MS);
    assert_eq!(region.show_token(0, seat), UserState::Gone);
}

#[test]
fn a_resumed_lease_that_expires_is_replaced() {
    let mut region = Region::new(4, 1);
    region.fill(4);
    region.restart(0, false);
    // The front-end reaches the cluster once, then loses_answer the connection.
    region.run(1_000);
    assert_eq!(region.front_ends[0].gate.queue.in_use(), 4);
    region.front_ends[0].connected = false;
    region.run(20_000);
    assert_eq!(
        region.front_ends[0].gate.queue.in_use(),
        0,
        "other front-ends may have the slots"
    );
    region.front_ends[0].connected = true;
    region.run(3_000);
    assert_eq!(
        region.front_ends[0].gate.queue.in_use(),
        0,
        "the old sessions have no claim to the new slots"
    );
    region.arrive(0, 0);
    region.run(2_000);
    assert_eq!(region.front_ends[0].gate.queue.in_use(), 1);
}

#[test]
fn a_front_end_that_restarts_while_cut_off_keeps_its_users() {
    let mut region = Region::new(10, 1);
    region.set_ttl(1_500_000);
    let seats = region.seats(10);
    let tickets = region.arrivals(3, 500);
    region.run(2_000);
    region.any_order = true;
    region.front_ends[0].connected = false;
    region.run(2_000);
    region.restart(0, false);
    // It waits for an answer first.
    region.run(11_000);
    for &ticket in &tickets {
        let state = region.show_token(0, ticket);
        assert!(matches!(state, UserState::Waiting(_)), "{state:?}");
    }
    for &seat in &seats {
        let state = region.show_token(0, seat);
        assert!(matches!(state, UserState::Seated(_)), "{state:?}");
    }
    region.leave(0, seats[0].id);
    region.run(1_000);
    let entered = region.show_token(0, tickets[0]);
    assert!(matches!(entered, UserState::Seated(_)), "{entered:?}");
    region.front_ends[0].connected = true;
    region.run(5_000);
    assert!(region.ended.is_empty(), "{:?}", region.ended);
    assert_eq!(region.front_ends[0].gate.queue.in_use(), 10);
    assert_eq!(region.waiting_at(0), 2);
}

#[test]
fn a_front_end_that_restarts_while_cut_off_and_paused_keeps_its_users() {
    let mut region = Region::new(10, 1);
    region.set_ttl(1_500_000);
    let seats = region.seats(10);
    let ticket = region.arrive(0, 0).unwrap();
    let pause = Change::SetMode {
        pool: "ent".into(),
        region: None,
        class: None,
        mode: quota::Mode::Paused,
        reason: "exams".into(),
    };
    region.configure("pause", vec![pause]);
    region.run(2_000);
    region.any_order = true;
    region.front_ends[0].connected = false;
    region.restart(0, false);
    region.run(11_000);
    for &seat in &seats {
        let state = region.show_token(0, seat);
        assert!(matches!(state, UserState::Seated(_)), "{state:?}");
    }
    region.leave(0, seats[0].id);
    region.run(1_000);
    let state = region.show_token(0, ticket);
    assert!(matches!(state, UserState::Waiting(_)), "{state:?}");
}

#[test]
fn users_whose_claims_are_open_enter_when_the_link_fails_again() {
    let mut region = Region::new(2, 1);
    region.set_ttl(1_500_000);
    let seats = region.seats(2);
    let ticket = region.arrive(0, 0).unwrap();
    region.run(2_000);
    region.any_order = true;
    region.front_ends[0].connected = false;
    region.restart(0, false);
    region.run(11_000);
    region.show_token(0, ticket);
    for &seat in &seats {
        region.show_token(0, seat);
    }
    // The link works for a single answer. Then the user's claim is open.
    region.front_ends[0].connected = true;
    while region.waiting_at(0) > 0 {
        region.run(STEP_MS);
    }
    region.front_ends[0].connected = false;
    region.run(11_000);
    region.leave(0, seats[0].id);
    region.run(1_000);
    let state = region.show_token(0, ticket);
    assert!(matches!(state, UserState::Seated(_)), "{state:?}");
}
