//! Tests of users who change to another front-end.

use super::*;
use quota::limits::MAX_CLAIMS_PER_REPORT;

#[test]
fn a_claimed_user_is_never_at_two_front_ends() {
    let token = |user: User, second| ForeignToken {
        id: user.id,
        issuer: 9,
        class: 0,
        second,
        start_s: None,
    };
    let mut a = queue(quiet(), &grant(10, 0, &[]));
    let mut b = Queue::new(quiet(), 8);
    b.granted(at(10), LATE, &grant(10, 0, &[]));
    let user = expect_waiting(a.arrive(at(10), 0));
    let later = expect_waiting(b.arrive(at(11), 0));
    assert_eq!(b.claim(at(12), token(user, 10)), UserState::Checking);
    let report = b.report(at(12));
    assert_eq!(
        report.queue.claims,
        [quota::TokenClaim {
            id: user.id,
            issuer: 9
        }]
    );
    let claims = |claimed| QueueGrant {
        claims: vec![(user.id, claimed)],
        ..grant(12, 0, &[])
    };
    b.granted(at(12), LATE, &claims(quota::ClaimState::Pending));
    assert_eq!(
        b.report(at(13)).queue.claims.len(),
        1,
        "a pending claim is repeated"
    );
    a.granted(
        at(12),
        LATE,
        &QueueGrant {
            claimed: vec![user.id],
            ..grant(12, 0, &[])
        },
    );
    assert_eq!(
        a.poll(at(12), user.id),
        UserState::Gone,
        "the user is dropped before the report says so"
    );
    assert_eq!(a.report(at(13)).queue.released, [user.id]);
    assert_eq!(
        a.report(at(13)).queue.released,
        [user.id],
        "an unanswered report is repeated"
    );
    a.granted(at(13), LATE, &grant(13, 0, &[]));
    assert!(a.report(at(14)).queue.released.is_empty());
    b.granted(at(13), LATE, &claims(quota::ClaimState::Granted));
    assert!(matches!(
        b.claim(at(14), token(user, 10)),
        UserState::Waiting(Place { ahead: 0, .. })
    ));
    b.report(at(14));
    b.granted(at(14), LATE, &grant(14, 1, &[(0, 1, 14)]));
    assert_eq!(called(&mut b), [user.id], "the place is kept");
    assert!(matches!(b.poll(at(15), later.id), UserState::Waiting(_)));
    // Once the user has left, both front-ends refuse the token.
    b.poll(at(15), user.id);
    b.leave(at(16), user.id);
    b.granted(
        at(16),
        LATE,
        &QueueGrant {
            claimed: vec![user.id],
            ..grant(16, 0, &[])
        },
    );
    assert_eq!(b.report(at(16)).queue.refused, [user.id]);
    a.claim(at(16), token(user, 10));
    a.granted(at(17), LATE, &claims(quota::ClaimState::Refused));
    assert_eq!(a.claim(at(17), token(user, 10)), UserState::Gone);
    assert_eq!(
        a.report(at(17)).queue.claims,
        [],
        "a refused token is not claimed again"
    );
}

#[test]
fn users_who_come_with_older_tickets_count_no_later_user_as_ahead() {
    let mut here = queue(quiet(), &grant(20, 0, &[]));
    let tokens = [14, 12, 10].map(|second| ForeignToken {
        id: second.into(),
        issuer: 9,
        class: 0,
        second,
        start_s: None,
    });
    let newcomer = expect_waiting(here.arrive(at(20), 0));
    for token in tokens {
        here.claim(at(20), token);
    }
    here.report(at(20));
    let claims = tokens.map(|it| (it.id, quota::ClaimState::Granted));
    let granted = QueueGrant {
        claims: claims.into(),
        ..grant(20, 0, &[])
    };
    here.granted(at(20), LATE, &granted);
    let ahead = |state| match state {
        UserState::Waiting(place) => place.ahead,
        other => panic!("{other:?}"),
    };
    // Positions are counted once a second, and all this happens within one.
    assert_eq!(ahead(here.claim(at(20), tokens[2])), 0);
    assert_eq!(ahead(here.poll(at(20), newcomer.id)), 3);
    assert_eq!(ahead(here.poll(at(21), tokens[0].id)), 2);
}

#[test]
fn a_session_continues_at_another_front_end_ahead_of_its_queue() {
    let mut b = queue(quiet(), &grant(50, 0, &[]));
    expect_waiting(b.arrive(at(50), 0));
    let seat = ForeignToken {
        id: 77,
        issuer: 9,
        class: 0,
        second: 10,
        start_s: Some(20),
    };
    b.claim(at(51), seat);
    b.report(at(51));
    b.granted(
        at(51),
        LATE,
        &QueueGrant {
            claims: vec![(77, quota::ClaimState::Granted)],
            ..grant(51, 0, &[])
        },
    );
    b.report(at(52));
    b.granted(at(52), LATE, &grant(52, 1, &[(0, 1, 52)]));
    assert!(matches!(
        b.claim(at(52), seat),
        UserState::Seated(Session { start_s: 20, .. })
    ));
}

#[test]
fn claims_that_exceed_one_report_follow_in_the_next() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    let token = |id| ForeignToken {
        id,
        issuer: 9,
        class: 0,
        second: 10,
        start_s: None,
    };
    for id in 0..600 {
        queue.claim(at(10), token(id));
    }
    assert!(
        queue.should_report_early(),
        "the next report goes out early"
    );
    let mut claimed = std::collections::BTreeSet::new();
    for t in 11..14 {
        let claims = queue.report(at(t)).queue.claims;
        assert!(claims.len() <= MAX_CLAIMS_PER_REPORT);
        let pending = claims
            .iter()
            .map(|claim| (claim.id, quota::ClaimState::Pending));
        let claims = pending.collect();
        let answer = QueueGrant {
            claims,
            ..grant(t, 0, &[])
        };
        claimed.extend(answer.claims.iter().map(|claim| claim.0));
        queue.granted(at(t), LATE, &answer);
    }
    assert_eq!(claimed.len(), 600);
    for id in 0..599 {
        assert!(queue.leave(at(14), id), "the claim is withdrawn");
    }
    queue.claim(at(14), token(7));
    let claims = queue.report(at(14)).queue.claims;
    let ids: std::collections::BTreeSet<_> = claims.iter().map(|claim| claim.id).collect();
    assert_eq!(
        (claims.len(), ids),
        (2, [7, 599].into()),
        "each token is claimed once"
    );
    assert!(!queue.should_report_early());
}

#[test]
fn seats_are_claimed_first_and_pending_claims_before_later_ones() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    let token = |id, second, start_s| ForeignToken {
        id,
        issuer: 9,
        class: 0,
        second,
        start_s,
    };
    queue.claim(at(10), token(1, 9, None));
    queue.claim(at(10), token(2, 8, None));
    queue.claim(at(10), token(3, 10, Some(10)));
    let ids = |queue: &mut Queue, t| {
        let claims = queue.report(at(t)).queue.claims;
        claims.iter().map(|claim| claim.id).collect::<Vec<_>>()
    };
    assert_eq!(ids(&mut queue, 11), [3, 2, 1]);
    let pending = [1, 2, 3].map(|id| (id, quota::ClaimState::Pending));
    let answer = QueueGrant {
        claims: pending.into(),
        ..grant(11, 0, &[])
    };
    queue.granted(at(11), LATE, &answer);
    for id in 0..600 {
        queue.claim(at(11), token(100 + id, 9, None));
    }
    // All are of the same round, and user 2 arrived first.
    let second = ids(&mut queue, 12);
    assert_eq!((second[..3].to_vec(), second.len()), (vec![3, 2, 1], 256));
    let answer = QueueGrant {
        claims: second
            .iter()
            .map(|&id| (id, quota::ClaimState::Pending))
            .collect(),
        ..grant(12, 0, &[])
    };
    queue.granted(at(12), LATE, &answer);
    // The other tokens of that round come before these are repeated.
    let third = ids(&mut queue, 13);
    assert_eq!(third[0], 3);
    assert!(third[1..].iter().all(|id| !second.contains(id)));
}

#[test]
fn users_kept_without_a_lease_are_claimed_before_they_can_enter() {
    let mut queue = queue(quiet(), &open(10, 2));
    let seated = expect_seated(queue.arrive(at(10), 0));
    let stays = expect_seated(queue.arrive(at(10), 0));
    let [moved, here, leaves] = [(); 3].map(|()| expect_waiting(queue.arrive(at(11), 0)));
    queue.report(at(12));
    let reserve = QueueGrant {
        reserve: 2,
        ..grant(12, 2, &[])
    };
    queue.granted(at(12), LATE, &reserve);
    queue.lease_expired(at(20), true);
    queue.lease_ended();
    assert_eq!((queue.waiting(), queue.in_use()), (0, 2));
    assert_eq!(queue.poll(at(21), here.id), UserState::Checking);
    assert!(queue.leave(at(21), leaves.id));
    queue.check();
    let report = queue.report(at(22));
    assert_eq!(
        report.queue.complete_before_s, 11,
        "no other user may overtake them"
    );
    let mut claims = report.queue.claims;
    claims.sort_unstable_by_key(|claim| claim.id);
    let mut kept = [seated, stays, moved, here].map(|user| user.id);
    kept.sort_unstable();
    assert!(
        claims
            .iter()
            .all(|claim| claim.issuer == quota::KEPT_BY_CLAIMER)
    );
    assert_eq!(
        claims.iter().map(|claim| claim.id).collect::<Vec<_>>(),
        kept
    );

    // A waiting user and a seated one have gone to another front-end meanwhile.
    let (granted, refused) = (quota::ClaimState::Granted, quota::ClaimState::Refused);
    let told = QueueGrant {
        claims: vec![
            (seated.id, refused),
            (stays.id, granted),
            (moved.id, refused),
            (here.id, granted),
        ],
        ..grant(22, 0, &[])
    };
    queue.events().for_each(drop);
    queue.granted(at(22), LATE, &told);
    let events: Vec<_> = queue.events().collect();
    assert_eq!(events, [Event::Moved(seated), Event::Moved(moved)]);
    assert_eq!((queue.waiting(), queue.in_use()), (1, 1));
    assert_eq!(queue.poll(at(22), moved.id), UserState::Gone);
    let back = |user: User| queue.gave_up(user.id);
    assert_eq!([moved, seated, here].map(back), [true, true, false]);
    assert!(matches!(queue.poll(at(22), here.id), UserState::Waiting(_)));
    assert!(matches!(queue.poll(at(22), stays.id), UserState::Seated(_)));
    let report = queue.report(at(23));
    assert_eq!(
        (report.queue.claims.len(), report.queue.complete_before_s),
        (0, 24)
    );
    queue.check();
}

#[test]
fn a_released_token_is_not_reported_as_used_up() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    let user = expect_waiting(queue.arrive(at(10), 0));
    queue.lease_ended();
    queue.report(at(11));
    // Another front-end already has the user and claims the token here.
    let elsewhere = QueueGrant {
        claims: vec![(user.id, quota::ClaimState::Refused)],
        claimed: vec![user.id],
        ..grant(11, 0, &[])
    };
    queue.granted(at(11), LATE, &elsewhere);
    let report = queue.report(at(12));
    assert_eq!(
        (&report.queue.released[..], &report.queue.refused[..]),
        (&[user.id][..], &[][..])
    );
}

#[test]
fn users_called_to_the_reserve_are_claimed_too() {
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    let user = expect_waiting(queue.arrive(at(10), 0));
    let reserve = QueueGrant {
        reserve: 1,
        ..grant(11, 0, &[])
    };
    queue.report(at(11));
    queue.granted(at(11), LATE, &reserve);
    queue.lease_expired(at(20), true);
    assert_eq!(called(&mut queue), [user.id]);
    queue.lease_ended();
    let ids: Vec<u64> = queue
        .report(at(21))
        .queue
        .claims
        .iter()
        .map(|c| c.id)
        .collect();
    assert_eq!(ids, [user.id]);
    let elsewhere = QueueGrant {
        claims: vec![(user.id, quota::ClaimState::Refused)],
        ..grant(21, 0, &[])
    };
    queue.granted(at(21), LATE, &elsewhere);
    assert_eq!(queue.in_use(), 0);
    assert!(queue.gave_up(user.id));
    queue.check();
}

#[test]
fn users_who_arrive_before_a_leases_first_report_are_claimed() {
    let claimed = |report: Report| -> Vec<u64> {
        assert!(
            report
                .queue
                .claims
                .iter()
                .all(|c| c.issuer == quota::KEPT_BY_CLAIMER)
        );
        report.queue.claims.iter().map(|c| c.id).collect()
    };
    let mut queue = queue(quiet(), &grant(10, 0, &[]));
    queue.lease_expired(at(20), false);
    queue.lease_ended();
    let early = expect_waiting(queue.arrive(at(21), 0));
    // The front-end takes another lease and sends its first report.
    queue.lease_ended();
    assert_eq!(claimed(queue.report(at(22))), [early.id]);
    let late = expect_waiting(queue.arrive(at(22), 0));
    let kept = QueueGrant {
        claims: vec![(early.id, quota::ClaimState::Granted)],
        ..grant(22, 5, &[(0, 2, 22)])
    };
    queue.granted(at(22), LATE, &kept);
    assert_eq!(called(&mut queue), [early.id]);
    assert_eq!(queue.poll(at(22), late.id), UserState::Checking);
    assert_eq!(claimed(queue.report(at(23))), [late.id]);
    // From now on, other front-ends have to claim the users of this one.
    let other = expect_waiting(queue.arrive(at(23), 0));
    let settled = QueueGrant {
        claims: vec![(late.id, quota::ClaimState::Granted)],
        ..grant(23, 5, &[])
    };
    queue.granted(at(23), LATE, &settled);
    assert_eq!(queue.waiting(), 2);
    assert!(matches!(
        queue.poll(at(23), other.id),
        UserState::Waiting(_)
    ));
    queue.check();
}
