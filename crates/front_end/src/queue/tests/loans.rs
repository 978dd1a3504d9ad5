//! Loans, and users whose time ran out.

use super::*;
use crate::tokens::Token;

fn token(queue: &Queue, user: User) -> Token {
    let (class, second) = queue.arrival(user.id).unwrap();
    Token {
        issuer: 1,
        class,
        second,
        issued_s: second,
        id: user.id,
        seat: None,
    }
}

#[test]
fn loans_take_half_of_the_free_slots_and_count_only_once_their_token_is_shown() {
    let mut queue = queue(Settings::default(), &open(10, 100));
    let loans: Vec<_> = (0..1_000).filter_map(|_| queue.borrow(at(10), 0)).collect();
    assert_eq!((loans.len(), queue.in_use()), (50, 50));
    for &id in &loans {
        assert!(matches!(queue.poll_loan(at(10), id), UserState::Seated(_)));
    }
    queue.poll(at(10), loans[7]);
    for id in loans {
        queue.end_loan(at(11), id);
    }
    queue.check();
    let report = queue.report(at(11)).queue;
    let counts = &report.counts[0];
    assert_eq!((report.in_use, counts.arrived, counts.admitted), (1, 1, 1));
    assert_eq!((counts.abandoned, counts.ended.len()), (0, 0));
}

#[test]
fn trial_visit_takes_a_slot_and_is_in_no_count() {
    let mut queue = queue(Settings::default(), &grant(10, 0, &[]));
    let visit = expect_waiting(queue.arrive_uncounted(at(10), 0));
    let mut counts = queue.report(at(12)).queue.counts;
    queue.granted(at(12), LATE, &open(12, 1));
    assert!(matches!(queue.poll(at(12), visit.id), UserState::Seated(_)));
    assert_eq!(queue.in_use(), 1);
    queue.leave(at(20), visit.id);
    counts.extend(queue.report(at(21)).queue.counts);
    let is_empty = |it: &_| *it == Default::default();
    assert!(counts.iter().all(is_empty), "{counts:?}");
}

#[test]
fn loan_overtakes_no_one_and_learns_that_the_region_is_full() {
    let mut queue = queue(Settings::default(), &grant(10, 0, &[]));
    let first = expect_waiting(queue.arrive(at(10), 0));
    let loan = queue.borrow(at(10), 0).unwrap();
    assert!(queue.expect_entry(at(10), loan) && queue.should_report_early());
    queue.report(at(12));
    queue.granted(at(12), LATE, &grant(12, 1, &[(0, 1, 10)]));
    assert_eq!(called(&mut queue), [first.id]);
    queue.poll_loan(at(12), loan);
    assert!(!queue.expect_entry(at(12), loan));
    queue.end_loan(at(12), loan);
    assert!(!queue.may_have_room(at(13), 0));
    queue.leave(at(13), first.id);
    assert!(queue.may_have_room(at(13), 0));
}

/// A queue at second 100, and the ticket of a user who has not polled since second 10.
fn after_silence() -> (Queue, Token) {
    let mut queue = queue(Settings::default(), &grant(10, 0, &[]));
    queue.remember_timed_out();
    let user = expect_waiting(queue.arrive(at(10), 0));
    let ticket = token(&queue, user);
    queue.report(at(100));
    assert_eq!(queue.waiting(), 0);
    (queue, ticket)
}

#[test]
fn silent_ticket_rejoins_by_its_arrival_and_gives_one_session() {
    let (mut queue, ticket) = after_silence();
    expect_waiting(queue.arrive(at(100), 0));
    queue.rejoin(at(101), &ticket);
    queue.rejoin(at(101), &ticket);
    assert_eq!(queue.waiting(), 2);
    queue.granted(at(101), LATE, &grant(101, 1, &[(0, 1, 101)]));
    assert!(matches!(
        queue.poll(at(101), ticket.id),
        UserState::Seated(_)
    ));
    queue.leave(at(102), ticket.id);
    queue.rejoin(at(102), &ticket);
    assert_eq!(queue.poll(at(102), ticket.id), UserState::Gone);
    queue.check();
}

#[test]
fn withdrawn_place_stays_gone_and_a_session_is_never_withdrawn() {
    let (mut queue, ticket) = after_silence();
    queue.rejoin(at(100), &ticket);
    queue.withdraw(at(100), ticket.id);
    queue.rejoin(at(101), &ticket);
    assert_eq!(queue.waiting(), 0);
    queue.check();

    let (mut queue, ticket) = after_silence();
    queue.rejoin(at(101), &ticket);
    queue.granted(at(101), LATE, &grant(101, 1, &[(0, 1, 101)]));
    queue.poll(at(101), ticket.id);
    queue.withdraw(at(101), ticket.id);
    assert!(queue.is_seated(ticket.id));
    queue.check();
}

#[test]
fn silent_ticket_rejoins_at_one_front_end_only() {
    let (mut queue, ticket) = after_silence();
    let claimed = QueueGrant {
        claimed: vec![ticket.id],
        ..grant(100, 0, &[])
    };
    queue.granted(at(100), LATE, &claimed);
    assert_eq!(queue.report(at(101)).queue.released, [ticket.id]);
    queue.rejoin(at(101), &ticket);
    assert_eq!(queue.waiting(), 0);
}

#[test]
fn only_a_session_that_timed_out_submits_late_and_only_three_times() {
    let mut first = open(10, 2);
    first.session.idle_s = Some(5);
    let mut queue = queue(quiet(), &first);
    queue.remember_timed_out();
    let users = [(); 2].map(|()| expect_seated(queue.arrive(at(10), 0)));
    let [idle, left] = users.map(|user| token(&queue, user));
    queue.leave(at(11), left.id);
    queue.tick(at(20));
    assert_eq!(queue.borrow_late(at(20), &left), None);
    assert_eq!(
        (0..9)
            .filter_map(|_| queue.borrow_late(at(20), &idle))
            .count(),
        3
    );
    assert_eq!((queue.in_use(), queue.waiting()), (2, 1));
    queue.check();
}
