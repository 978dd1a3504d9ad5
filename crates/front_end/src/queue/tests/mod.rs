//! Tests of one queue on its own.

mod admission;
mod claims;
mod grace;
mod loans;
mod modes;
mod records;
mod renewal;
mod sessions;
mod turns;

use super::*;
use quota::limits::MAX_BUCKETS;
use quota::{Admission, QueueGrant, RegionForecast, Schedule, SessionRules, Step};

impl Queue {
    /// Checks that every user is in the right lists, and that the counters match.
    pub(crate) fn check(&self) {
        self.users.check();
        let count = |is_so: fn(&Entry) -> bool| self.users.count(is_so) as u64;
        let slots = count(|it| matches!(it.state, State::Seated | State::Called | State::Admitted));
        assert_eq!(self.slots.seats.usage().in_use, slots + self.readers.held());
        assert_eq!(self.loans.count, count(|user| user.is_loan));
        assert!(
            self.limits
                .holds
                .keys()
                .all(|&id| self.users.find(id).is_some())
        );
        assert_eq!(self.limits.shortened, count(|user| user.shortened));
    }
}

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// A deadline that never comes.
const LATE: Duration = Duration::from_secs(1_000_000);

fn quiet() -> Settings {
    Settings {
        poll_timeout_s: None,
        spare: 0,
    }
}

/// A grant at second `t`, both in cluster time and on the front-end's clock. `admit` lists classes, numbers of users and
/// last arrival seconds.
fn grant(t: u64, slots: u64, admit: &[(u8, u32, u32)]) -> QueueGrant {
    let admissions = admit.iter().map(|&(class, users, second)| Admission {
        class,
        users,
        step: step(0, second + 1),
    });
    QueueGrant {
        grant: granted(slots),
        now_ms: t * 1_000,
        admissions: admissions.collect(),
        ..QueueGrant::default()
    }
}

fn granted(slots: u64) -> quota::Grant {
    quota::Grant {
        slots,
        target: slots,
        ..quota::Grant::default()
    }
}

/// Spare slots that a report asks for.
fn spare(report: &Report) -> u64 {
    let waiting = report.queue.waiting.iter().map(|b| u64::from(b.users));
    report.wanted - report.queue.in_use - waiting.sum::<u64>()
}

fn step(at_ms: u64, before_s: u32) -> Step {
    Step { at_ms, before_s }
}

fn open(t: u64, slots: u64) -> QueueGrant {
    QueueGrant {
        walk_in: Schedule::everyone(),
        ..grant(t, slots, &[])
    }
}

fn queue(settings: Settings, first: &QueueGrant) -> Queue {
    let mut queue = Queue::new(settings, 7);
    queue.granted(Duration::from_millis(first.now_ms), LATE, first);
    queue
}

fn expect_waiting(arrival: Arrival) -> User {
    match arrival {
        Arrival::Waiting(user, _) => user,
        other => panic!("{other:?}"),
    }
}

fn expect_seated(arrival: Arrival) -> User {
    match arrival {
        Arrival::Seated(user) => user,
        other => panic!("{other:?}"),
    }
}

fn called(queue: &mut Queue) -> Vec<u64> {
    queue
        .events()
        .filter_map(|event| match event {
            Event::Called(user) => Some(user.id),
            _ => None,
        })
        .collect()
}

#[test]
fn arrivals_are_refused_until_the_first_grant() {
    let mut queue = Queue::new(quiet(), 1);
    assert_eq!(queue.arrive(at(1), 0), Arrival::Refused(NoEntry::NotReady));
    queue.granted(at(1), LATE, &open(50, 1));
    assert_eq!(
        queue.arrive(at(1), 1),
        Arrival::Refused(NoEntry::NoSuchClass)
    );
    expect_seated(queue.arrive(at(1), 0));
    assert_eq!(queue.second(at(3)), Some(52));
}

#[test]
fn an_open_region_fills_free_slots_in_order_of_arrival() {
    let mut queue = queue(quiet(), &open(10, 2));
    let first = expect_seated(queue.arrive(at(10), 0));
    expect_seated(queue.arrive(at(10), 0));
    let third = expect_waiting(queue.arrive(at(11), 0));
    let fourth = expect_waiting(queue.arrive(at(12), 0));
    assert!(queue.leave(at(13), first.id));
    assert_eq!(called(&mut queue), [third.id]);
    assert!(!queue.leave(at(13), first.id), "the user has already left");
    assert!(matches!(queue.poll(at(14), third.id), UserState::Seated(_)));
    assert_eq!(
        queue.poll(at(14), fourth.id),
        UserState::Waiting(Place::default())
    );
    assert_eq!(queue.poll(at(14), first.id), UserState::Gone);
    assert_eq!(queue.in_use(), 2);
}

#[test]
fn a_queueing_region_admits_by_schedule_and_gives_idle_slots_back() {
    let mut queue = queue(quiet(), &grant(10, 3, &[]));
    let users: Vec<_> = (10..14)
        .map(|t| expect_waiting(queue.arrive(at(t), 0)))
        .collect();
    assert_eq!(queue.in_use(), 0, "three idle slots stay empty");
    let report = queue.report(at(14));
    assert_eq!((report.kept, report.queue.in_use), (0, 0));
    assert_eq!(report.queue.waiting.len(), 4);
    queue.granted(at(14), LATE, &grant(14, 3, &[(0, 3, 11)]));
    assert_eq!(
        called(&mut queue),
        [users[0].id, users[1].id],
        "users who arrived after second 11 wait"
    );
    assert!(queue.leave(at(15), users[0].id));
    let report = queue.report(at(15));
    assert_eq!((report.kept, report.queue.in_use), (1, 1));
    assert_eq!(report.queue.counts[0].abandoned, 1);
    queue.granted(at(15), LATE, &grant(15, 1, &[]));
    assert!(
        queue.report(at(16)).queue.counts.is_empty(),
        "an answered report is not repeated"
    );
}

#[test]
fn admissions_stay_within_the_granted_slots_and_their_deadline() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    for _ in 0..5 {
        expect_waiting(queue.arrive(at(10), 0));
    }
    queue.report(at(11));
    queue.granted(at(11), LATE, &grant(11, 2, &[(0, 5, 11)]));
    assert_eq!(queue.in_use(), 2);
    queue.report(at(12));
    queue.granted(at(12), at(12), &grant(12, 5, &[(0, 3, 12)]));
    assert_eq!(queue.in_use(), 0, "the answer came too late");
}

#[test]
fn classes_served_first_enter_before_earlier_arrivals() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    queue.set_classes([
        ClassPriority::Normal,
        ClassPriority::First,
        ClassPriority::Normal,
    ]);
    let everyone = expect_waiting(queue.arrive(at(10), 0));
    let other = expect_waiting(queue.arrive(at(11), 2));
    let teacher = expect_waiting(queue.arrive(at(12), 1));
    queue.report(at(13));
    queue.granted(at(13), LATE, &open(13, 3));
    assert_eq!(called(&mut queue), [teacher.id, everyone.id, other.id]);
}

#[test]
fn arrivals_of_a_closed_region_get_a_random_place() {
    let closed = QueueGrant {
        mode: Mode::Closed,
        closed_s: Some(5),
        ..grant(100, 0, &[])
    };
    let mut queue = queue(quiet(), &closed);
    for t in 0..1_200 {
        expect_waiting(queue.arrive(at(100 + t / 10), 0));
    }
    let report = queue.report(at(300));
    assert!(
        report
            .queue
            .waiting
            .iter()
            .all(|b| (5..125).contains(&b.second)),
        "{report:?}"
    );
    assert!(report.queue.waiting.len() > 90);
    let mut again = Queue::new(quiet(), 7);
    again.granted(at(100), LATE, &closed);
    for t in 0..1_200 {
        expect_waiting(again.arrive(at(100 + t / 10), 0));
    }
    assert_eq!(
        again.report(at(300)),
        report,
        "the same seed gives the same places"
    );
}

#[test]
fn modes_decide_who_may_arrive_and_enter() {
    let mode = |mode| QueueGrant {
        mode,
        ..grant(10, 5, &[])
    };
    let mut queue = queue(quiet(), &mode(Mode::Paused));
    expect_waiting(queue.arrive(at(10), 0));
    queue.granted(at(11), LATE, &mode(Mode::Draining));
    assert_eq!(queue.arrive(at(11), 0), Arrival::Refused(NoEntry::Draining));
    assert_eq!(queue.waiting(), 1, "waiting users keep their place");
    queue.stop();
    queue.granted(at(12), LATE, &open(12, 5));
    assert_eq!(queue.in_use(), 0, "a stopping front-end admits no users");
}

#[test]
fn users_who_stop_polling_are_dropped() {
    let mut queue = queue(Settings::default(), &grant(10, 0, &[]));
    let (silent, alive) = (
        expect_waiting(queue.arrive(at(10), 0)),
        expect_waiting(queue.arrive(at(10), 0)),
    );
    queue.poll(at(60), alive.id);
    queue.tick(at(69));
    assert_eq!(queue.waiting(), 2);
    queue.tick(at(70));
    assert_eq!(
        queue.events().collect::<Vec<_>>(),
        [Event::Abandoned(silent)]
    );
    queue.report(at(71));
    queue.granted(at(71), LATE, &grant(71, 1, &[(0, 1, 71)]));
    assert_eq!(queue.in_use(), 1);
    queue.tick(at(131));
    assert_eq!(queue.in_use(), 0, "the called user never came");
    assert_eq!(queue.poll(at(131), alive.id), UserState::Gone);
}

#[test]
fn sessions_on_the_reserve_take_no_slots_from_admitted_users() {
    let reserve = |grant| QueueGrant {
        reserve: 2,
        ..grant
    };
    let mut queue = queue(quiet(), &reserve(grant(10, 0, &[])));
    let sitting: Vec<_> = (10..12)
        .map(|t| expect_waiting(queue.arrive(at(t), 0)).id)
        .collect();
    queue.lease_expired(at(12), true);
    assert_eq!(called(&mut queue), sitting);
    let waiting: Vec<_> = (13..16)
        .map(|t| expect_waiting(queue.arrive(at(t), 0)).id)
        .collect();
    // The cluster grants two slots and does not know of the sessions on the reserve.
    let report = queue.report(at(16));
    assert_eq!((report.kept, report.queue.in_use), (0, 0));
    queue.granted(at(16), LATE, &reserve(grant(16, 2, &[(0, 2, 14)])));
    assert_eq!(called(&mut queue), waiting[..2]);
    assert_eq!(queue.in_use(), 4);
    let report = queue.report(at(17));
    assert_eq!(
        (report.kept, report.queue.in_use, report.queue.reserve),
        (2, 2, 2)
    );
    // An excessive admission can't exceed the slots and the reserve.
    queue.granted(at(17), LATE, &reserve(grant(17, 2, &[(0, 9, 15)])));
    assert_eq!(queue.in_use(), 4);
    // While a node can be reached, no new session starts on the reserve.
    queue.granted(at(18), LATE, &reserve(open(18, 2)));
    queue.leave(at(19), sitting[0]);
    expect_waiting(queue.arrive(at(19), 0));
    assert_eq!(queue.in_use(), 3);
}

#[test]
fn a_cut_off_front_end_keeps_the_sessions_that_its_reserve_covers() {
    let mut queue = queue(
        quiet(),
        &QueueGrant {
            reserve: 2,
            ..open(10, 4)
        },
    );
    let seated: Vec<_> = (10..14)
        .map(|t| expect_seated(queue.arrive(at(t), 0)))
        .collect();
    let waiting = expect_waiting(queue.arrive(at(14), 0));
    queue.lease_expired(at(20), false);
    assert_eq!(queue.in_use(), 2);
    let ended: Vec<_> = queue.events().collect();
    assert_eq!(
        ended,
        [
            Event::Ended(seated[3], EndReason::Uncovered),
            Event::Ended(seated[2], EndReason::Uncovered)
        ]
    );
    queue.leave(at(21), seated[0].id);
    assert_eq!(
        queue.in_use(),
        1,
        "while a node can be reached, the reserve admits no users"
    );
    queue.lease_expired(at(22), true);
    assert_eq!(called(&mut queue), [waiting.id]);
    // The connection is back. The new lease has no slots yet, and the granted reserve is smaller.
    queue.granted(
        at(30),
        LATE,
        &QueueGrant {
            reserve: 1,
            ..grant(30, 0, &[])
        },
    );
    let report = queue.report(at(30));
    assert_eq!(
        (
            report.kept,
            report.queue.in_use,
            spare(&report),
            report.queue.reserve
        ),
        (0, 0, 2, 2),
        "two sessions still need the old reserve"
    );
    queue.leave(at(31), seated[1].id);
    assert_eq!(
        queue.report(at(31)).queue.reserve,
        1,
        "one session needs only the new reserve"
    );
}
