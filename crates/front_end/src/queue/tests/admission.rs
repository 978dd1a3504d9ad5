//! Tests of when admitted users are called.

use super::*;

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn admission(users: u32, second: u32, at_ms: u64) -> Admission {
    Admission {
        class: 0,
        users,
        step: step(at_ms, second + 1),
    }
}

/// A grant at 10 s: one user who arrived in second 3 may enter at 11.5 s, and two of second 5 at 11.52 s.
fn admits() -> QueueGrant {
    QueueGrant {
        admissions: vec![admission(1, 3, 11_500), admission(2, 5, 11_520)],
        ..grant(10, 3, &[])
    }
}

fn three() -> (Queue, [User; 3]) {
    let mut queue = queue(quiet(), &grant(3, 0, &[]));
    let first = expect_waiting(queue.arrive(at(3), 0));
    let others = [(); 2].map(|()| expect_waiting(queue.arrive(at(5), 0)));
    queue.report(at(9));
    queue.granted(at(10), LATE, &admits());
    (queue, [first, others[0], others[1]])
}

#[test]
fn admitted_users_are_called_at_the_scheduled_time() {
    let (mut queue, [first, second, third]) = three();
    assert_eq!((queue.in_use(), queue.waiting()), (3, 0));
    assert_eq!(called(&mut queue), [0; 0]);
    assert!(matches!(
        queue.poll(at(11), first.id),
        UserState::Waiting(_)
    ));
    assert_eq!(queue.next_call_at(at(11)), Some(ms(11_500)));
    queue.tick(ms(11_499));
    assert_eq!(called(&mut queue), [0; 0]);
    queue.tick(ms(11_500));
    assert_eq!(called(&mut queue), [first.id]);
    // Reports count their slots as in use.
    assert_eq!(queue.report(ms(11_510)).queue.in_use, 3);
    assert_eq!(queue.next_call_at(ms(11_510)), Some(ms(11_520)));
    queue.tick(ms(11_530));
    assert_eq!(called(&mut queue), [second.id, third.id]);
    assert_eq!(queue.next_call_at(ms(11_530)), None);
    queue.check();
}

#[test]
fn an_older_ticket_takes_a_slot_but_delays_no_other_user() {
    let mut queue = queue(quiet(), &grant(3, 0, &[]));
    let first = expect_waiting(queue.arrive(at(3), 0));
    expect_waiting(queue.arrive(at(5), 0));
    let older = ForeignToken {
        id: 1,
        issuer: 9,
        class: 0,
        second: 2,
        start_s: None,
    };
    queue.claim(at(9), older);
    queue.report(at(9));
    // A user of second 4 enters at another front-end between these two times.
    let answer = QueueGrant {
        admissions: vec![admission(1, 3, 10_700), admission(1, 5, 11_500)],
        claims: vec![(older.id, quota::ClaimState::Granted)],
        ..grant(10, 2, &[])
    };
    queue.granted(at(10), LATE, &answer);
    queue.tick(ms(10_700));
    assert_eq!(called(&mut queue), [older.id, first.id]);
    assert_eq!(queue.waiting(), 1);
    queue.check();
}

#[test]
fn an_admitted_user_who_leaves_frees_the_slot() {
    let (mut queue, [first, second, _]) = three();
    assert!(queue.leave(at(11), second.id));
    assert_eq!(queue.in_use(), 2);
    queue.tick(at(12));
    let called = called(&mut queue);
    assert_eq!((called.len(), called[0]), (2, first.id));
    queue.check();
}

#[test]
fn admitted_users_wait_again_if_their_slots_are_lost() {
    for pause in [false, true] {
        let (mut queue, [first, ..]) = three();
        if pause {
            let paused = QueueGrant {
                mode: Mode::Paused,
                ..grant(11, 3, &[])
            };
            queue.granted(at(11), LATE, &paused);
        } else {
            queue.lease_expired(at(11), false);
        }
        assert_eq!((queue.in_use(), queue.waiting()), (0, 3));
        queue.check();
        queue.tick(at(20));
        assert_eq!(called(&mut queue), [0; 0]);
        queue.granted(at(20), LATE, &grant(20, 1, &[(0, 1, 3)]));
        assert_eq!(called(&mut queue), [first.id]);
    }
}

#[test]
fn no_user_enters_on_slots_that_expired_while_the_process_was_paused() {
    for polled in [false, true] {
        let mut queue = queue(quiet(), &grant(3, 0, &[]));
        let first = expect_waiting(queue.arrive(at(3), 0));
        queue.report(at(9));
        let admissions = vec![admission(1, 3, 11_500)];
        let grant = QueueGrant {
            admissions,
            ..grant(10, 3, &[])
        };
        queue.granted(at(10), ms(11_600), &grant);
        // The process was paused from before the scheduled time until after the lease had expired.
        match polled {
            true => assert!(matches!(
                queue.poll(at(12), first.id),
                UserState::Waiting(_)
            )),
            false => queue.tick(at(12)),
        }
        assert_eq!(called(&mut queue), [0; 0]);
        assert_eq!((queue.in_use(), queue.waiting()), (0, 1));
        queue.check();
    }
}

#[test]
fn a_region_opens_on_schedule_one_arrival_second_after_another() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    let early: Vec<_> = [10, 10, 11]
        .map(|t| expect_waiting(queue.arrive(at(t), 0)))
        .into();
    queue.report(ms(11_100));
    let steps = [(12_000, 10), (12_020, 11), (12_040, 12), (12_060, u32::MAX)];
    let opens = QueueGrant {
        walk_in: steps
            .map(|(at_ms, before_s)| step(at_ms, before_s))
            .into_iter()
            .collect(),
        ..grant(11, 9, &[])
    };
    queue.granted(ms(11_000), LATE, &opens);
    expect_waiting(queue.arrive(ms(11_400), 0));
    assert_eq!(called(&mut queue), [0; 0]);
    assert_eq!(queue.next_call_at(ms(11_400)), Some(at(12)));
    // Until then, it keeps four slots for the waiting users and three spare ones.
    let report = queue.report(ms(11_500));
    assert_eq!((report.kept, report.queue.in_use), (4 + 3, 0));
    for (t, count) in [(11_999, 0), (12_019, 0), (12_020, 2), (12_040, 2)] {
        queue.tick(ms(t));
        assert_eq!(called(&mut queue).len(), count, "at {t} ms");
    }
    assert_eq!(early.len(), 3);
    // New arrivals wait until the earlier users have entered at all front-ends.
    expect_waiting(queue.arrive(ms(12_050), 0));
    assert_eq!(queue.next_call_at(ms(12_050)), Some(ms(12_060)));
    queue.check();
}

#[test]
fn user_who_gets_another_class_keeps_the_arrival_time() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    queue.set_classes([ClassPriority::Normal; 2]);
    let teacher = expect_waiting(queue.arrive(at(10), 0));
    let pupil = expect_waiting(queue.arrive(at(10), 0));
    let later = expect_waiting(queue.arrive(at(20), 1));
    queue.set_class(at(20), teacher.id, 1);
    queue.set_class(at(20), pupil.id, 7);
    queue.check();
    assert_eq!(queue.arrival(teacher.id), Some((1, 10)));
    assert_eq!(
        queue.arrival(pupil.id),
        Some((0, 10)),
        "there is no class 7"
    );
    queue.granted(at(21), LATE, &grant(21, 1, &[(1, 1, 20)]));
    assert!(matches!(
        queue.poll(at(21), teacher.id),
        UserState::Seated(_)
    ));
    assert!(matches!(
        queue.poll(at(21), later.id),
        UserState::Waiting(_)
    ));
}
