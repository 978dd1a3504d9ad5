//! Refusals of queue reports, with each limit at its edge.

use quota::limits::*;
use quota::{
    Bucket, ClassCount, Command, LeaseId, Outcome, PassCount, PortalAnswers, Renew, Reply,
    TokenClaim,
};

use super::fixture::*;
use crate::common::*;

fn report(lease: LeaseId, kept: u64) -> Report {
    Report {
        lease,
        seq: 9,
        kept,
        in_use: kept,
        spare: 0,
        waiting: Vec::new(),
        complete_before_s: 0,
        counts: Vec::new(),
        passes: Vec::new(),
        reserve: 0,
        claims: Vec::new(),
        released: Vec::new(),
        refused: Vec::new(),
        portal: PortalAnswers::default(),
    }
}

fn bucket(class: u8, second: u32, users: u32) -> Bucket {
    Bucket {
        class,
        second,
        users,
    }
}

/// Checks the refusal of a report that was valid before the change.
#[track_caller]
fn report_refused(change: impl FnOnce(&mut Report), words: &str) {
    let mut fixture = fixture();
    let mut report = report(fixture.live, 30);
    change(&mut report);
    refused(&mut fixture, report.command(), words);
}

fn accepted(change: impl FnOnce(&mut Report)) -> Outcome {
    let mut fixture = fixture();
    let mut report = report(fixture.live, 30);
    change(&mut report);
    run(&mut fixture.state, NOW, report.command())
}

#[test]
fn report_with_invalid_fields() {
    report_refused(|r| r.seq = 0, "seq: 0 given, expected at least 1");
    report_refused(
        |r| r.kept = 29,
        "queue.in_use: 30 given, expected at most the 29 slots kept",
    );
    let seen = |answers, slow| PortalAnswers { answers, slow };
    report_refused(
        |r| r.portal = seen(4, 5),
        "queue.portal.slow: 5 given, expected at most the 4 answers",
    );
    assert!(accepted(|r| r.portal = seen(u32::MAX, u32::MAX)).is_ok());
    report_refused(
        |r| r.kept = 31,
        "kept: 31 given, expected at most the 30 slots of the lease",
    );
    let over = MAX_SLOTS + 1;
    report_refused(
        |r| r.spare = over,
        "wanted: 1000000000031 given, expected 0 to 1000000000000",
    );
    report_refused(
        |r| r.reserve = 1,
        "queue.reserve: 1 given, expected at most the 0 that the holder was promised",
    );
    report_refused(
        |r| r.seq = 4,
        "seq: 4 given, and the holder is at 5; the answer to it is no longer known",
    );
    assert!(accepted(|r| r.spare = MAX_SLOTS - 30).is_ok());

    let mut fixture = fixture();
    let (closing, ended) = (fixture.closing, fixture.ended);
    let words = format!(
        "lease {closing} is closing: its holder was removed or has restarted; return it, or take a new one"
    );
    refused(&mut fixture, report(closing, 20).command(), &words);
    let words = format!("lease {ended} has ended; take a new one");
    refused(&mut fixture, report(ended, 0).command(), &words);
    let words = "lease 7 is not known: it ended, or never was; take a new one";
    refused(&mut fixture, report(LeaseId(7), 0).command(), words);
}

#[test]
fn wanted_slots_cover_every_session_and_waiting_user() {
    let mut fixture = fixture();
    let mut report = report(fixture.live, 30);
    report.waiting = vec![bucket(0, 1, 4)];
    let Command::Renew(renew) = report.command() else {
        panic!("a renewal")
    };
    let fewer = Renew {
        wanted: 33,
        ..renew
    };
    let words = "wanted: 33 given, expected at least the 34 in use and waited for";
    refused(&mut fixture, Command::Renew(fewer), words);
}

#[test]
fn report_with_invalid_buckets() {
    let buckets =
        |count: u32| -> Vec<Bucket> { (0..count).map(|second| bucket(0, second, 1)).collect() };
    let most = MAX_BUCKETS as u32;
    assert!(accepted(|r| r.waiting = buckets(most)).is_ok());
    report_refused(
        |r| r.waiting = buckets(most + 1),
        "queue.waiting: 129 buckets given, expected at most 128",
    );
    report_refused(
        |r| r.waiting = vec![bucket(0, 1, 0)],
        "queue.waiting[0].users: 0 given, expected at least 1",
    );
    let order = "expected buckets by class and then second, none twice";
    let twice = vec![bucket(0, 1, 1), bucket(0, 1, 1)];
    report_refused(
        |r| r.waiting = twice,
        &format!("queue.waiting[1]: class 0, second 1 given, {order}"),
    );
    let back = vec![bucket(0, 2, 1), bucket(0, 1, 1)];
    report_refused(
        |r| r.waiting = back,
        &format!("queue.waiting[1]: class 0, second 1 given, {order}"),
    );
    let unknown = vec![bucket(0, 2, 1), bucket(1, 1, 1)];
    report_refused(
        |r| r.waiting = unknown,
        "queue.waiting[1].class: 1 given, expected below the 1 classes of the pool",
    );
    // The most users and slots.
    let Ok(Reply::QueueGrant(reported)) = accepted(|r| {
        r.waiting = (0..most)
            .map(|second| bucket(0, second, u32::MAX))
            .collect();
        r.spare = MAX_SLOTS - 30 - u64::from(most) * u64::from(u32::MAX);
    }) else {
        panic!("refused the most users")
    };
    assert!(!is_open(&reported) && reported.others_wait);
}

#[test]
fn report_with_invalid_counts() {
    let count = |class| ClassCount {
        class,
        arrived: 1,
        admitted: 1,
        abandoned: 1,
        ended: Vec::new(),
    };
    assert!(accepted(|r| r.counts = vec![count(0)]).is_ok());
    report_refused(
        |r| r.counts = vec![count(1)],
        "queue.counts[0].class: 1 given, expected the 1 classes of the pool, in order and none twice",
    );
    report_refused(
        |r| r.counts = vec![count(0), count(0)],
        "queue.counts[1].class: 0 given, expected the 1 classes of the pool, in order and none twice",
    );
    let ended = |ended| vec![ClassCount { ended, ..count(0) }];
    assert!(accepted(|r| r.counts = ended(vec![MAX_SLOTS])).is_ok());
    report_refused(
        |r| r.counts = ended(vec![1, MAX_SLOTS]),
        "queue.counts[0].ended: 1000000000001 given, expected 0 to 1000000000000",
    );
    report_refused(
        |r| r.counts = ended(vec![0; 21]),
        "queue.counts[0].ended: 21 ages given, expected at most 20",
    );
}

#[test]
fn report_with_invalid_passes() {
    let count = |code_hash| PassCount {
        code_hash,
        users: 1,
    };
    let most: Vec<_> = (0..MAX_PASSES as u64).map(count).collect();
    assert!(accepted(|r| r.passes = most.clone()).is_ok());
    let words = "queue.passes: 257 passes given, expected at most 256";
    report_refused(|r| r.passes = [&most[..], &[count(256)]].concat(), words);
    let words = "queue.passes[1].code_hash: 7 given, expected passes by code_hash, none twice";
    report_refused(|r| r.passes = vec![count(7), count(7)], words);
    report_refused(|r| r.passes = vec![count(8), count(7)], words);
}

#[test]
fn report_with_too_many_claims() {
    let most = MAX_CLAIMS_PER_REPORT as u64;
    let claims = |count: u64| {
        (0..count)
            .map(|id| TokenClaim { id, issuer: 0 })
            .collect::<Vec<_>>()
    };
    assert!(accepted(|r| r.claims = claims(most)).is_ok());
    let words = "queue.claims: 257 claims, released and refused given, expected at most 256";
    report_refused(|r| r.claims = claims(most + 1), words);
    report_refused(|r| (r.claims, r.released) = (claims(most), vec![1]), words);
    report_refused(|r| (r.claims, r.refused) = (claims(most), vec![1]), words);
}

#[test]
fn a_lease_with_a_queue_is_not_renewed_without_one() {
    let mut fixture = fixture();
    let lease = fixture.live;
    run(&mut fixture.state, NOW, report(lease, 30).command()).unwrap();
    let words = format!(
        "queue: nothing given, and lease {lease} had one; report it, or take a lease with a higher epoch"
    );
    refused(&mut fixture, renew(lease, 10, 30, 30), &words);
    // A retry of the report is still answered.
    let again = run(&mut fixture.state, NOW, report(lease, 0).command()).unwrap();
    assert!(matches!(again, Reply::QueueGrant(reported) if reported.grant.slots == 30));
    // Taking the lease again keeps its slots.
    let grant = granted(run(
        &mut fixture.state,
        NOW,
        take("normandie", "rouen", 3, 10, 90),
    ));
    assert_eq!((grant.lease, grant.slots, grant.target), (lease, 30, 30));
}
