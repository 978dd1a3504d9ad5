//! Tests of when sessions end.

use super::*;

#[test]
fn sessions_end_at_their_limit_or_when_the_user_is_idle() {
    let session = SessionRules {
        max_s: Some(100),
        idle_s: Some(30),
        warning_s: 10,
        ..SessionRules::default()
    };
    let mut queue = queue(
        quiet(),
        &QueueGrant {
            session,
            ..open(0, 2)
        },
    );
    let (idle, alive) = (
        expect_seated(queue.arrive(at(0), 0)),
        expect_seated(queue.arrive(at(0), 0)),
    );
    for t in [20, 40, 60, 80] {
        queue.tick(at(t));
        queue.poll(at(t), alive.id);
    }
    assert_eq!(
        queue.events().collect::<Vec<_>>(),
        [Event::Ended(idle, EndReason::Idle)]
    );
    let expected = Session {
        start_s: 0,
        ends_s: Some(100),
        notice: true,
    };
    assert_eq!(queue.poll(at(90), alive.id), UserState::Seated(expected));
    queue.tick(at(99));
    assert_eq!(queue.in_use(), 1);
    queue.tick(at(100));
    assert_eq!(
        queue.events().collect::<Vec<_>>(),
        [Event::Ended(alive, EndReason::Limit)]
    );
}

#[test]
fn sessions_end_earlier_while_others_wait_but_never_without_notice() {
    let session = SessionRules {
        when_waiting_s: Some(60),
        warning_s: 20,
        min_s: 30,
        ..SessionRules::default()
    };
    let mut queue = queue(
        quiet(),
        &QueueGrant {
            session,
            ..open(0, 3)
        },
    );
    let (old, young) = (
        expect_seated(queue.arrive(at(0), 0)),
        expect_seated(queue.arrive(at(90), 0)),
    );
    queue.report(at(100));
    queue.granted(
        at(100),
        LATE,
        &QueueGrant {
            session,
            others_wait: true,
            ..grant(100, 2, &[])
        },
    );
    queue.tick(at(129));
    assert_eq!(
        queue.events().collect::<Vec<_>>(),
        [
            Event::Notice(old, 120),
            Event::Ended(old, EndReason::Waiting)
        ]
    );
    queue.tick(at(130));
    assert_eq!(
        queue.events().collect::<Vec<_>>(),
        [Event::Notice(young, 150)]
    );
    queue.tick(at(150));
    assert_eq!(queue.in_use(), 0);
}

#[test]
fn shortening_ends_the_newest_sessions_first() {
    let session = SessionRules {
        max_s: Some(1_000),
        when_waiting_s: Some(60),
        warning_s: 5,
        min_s: 10,
        ..SessionRules::default()
    };
    let shorten = |t, shorten| QueueGrant {
        session,
        shorten,
        ..grant(t, 4, &[])
    };
    let mut queue = queue(
        quiet(),
        &QueueGrant {
            session,
            ..open(0, 4)
        },
    );
    let seated: Vec<_> = (0..4)
        .map(|t| expect_seated(queue.arrive(at(t), 0)))
        .collect();
    queue.report(at(10));
    queue.granted(at(10), LATE, &shorten(10, 2));
    queue.report(at(11));
    queue.granted(at(11), LATE, &shorten(11, 2));
    let told: Vec<_> = queue.events().collect();
    assert_eq!(
        told,
        [Event::Notice(seated[3], 63), Event::Notice(seated[2], 62)]
    );
    queue.tick(at(63));
    assert_eq!(queue.in_use(), 2);
}

#[test]
fn an_overlong_session_from_another_front_end_gets_one_notice_and_ends() {
    let session = SessionRules {
        when_waiting_s: Some(60),
        warning_s: 20,
        ..SessionRules::default()
    };
    let waits = |t, slots| QueueGrant {
        session,
        others_wait: true,
        ..grant(t, slots, &[])
    };
    let mut queue = queue(quiet(), &waits(500, 0));
    let seat = ForeignToken {
        id: 77,
        issuer: 9,
        class: 0,
        second: 10,
        start_s: Some(20),
    };
    queue.claim(at(501), seat);
    queue.report(at(501));
    let claims = vec![(77, quota::ClaimState::Granted)];
    queue.granted(
        at(501),
        LATE,
        &QueueGrant {
            claims,
            ..waits(501, 0)
        },
    );
    queue.report(at(502));
    let admissions = grant(502, 1, &[(0, 1, 502)]).admissions;
    queue.granted(
        at(502),
        LATE,
        &QueueGrant {
            admissions,
            ..waits(502, 1)
        },
    );
    queue.claim(at(503), seat);
    queue.check();
    queue.tick(at(523));
    queue.check();
    let told = queue
        .events()
        .filter(|event| matches!(event, Event::Notice(_, 523)));
    assert_eq!(told.count(), 1);
    assert_eq!(queue.in_use(), 0);
}
