//! Renewals with a queue: any node takes the waiting users of a front-end, and answers whom to admit.

use std::time::Duration;

use api::v1;
use api::v1::change::Change;
use tonic::Code;

use crate::common::{self, Cluster, assert_refused, take};

async fn configure(cluster: &Cluster, id: &str, change: Change) {
    let request = v1::EditBudgetRequest {
        changes: vec![change.into()],
        expected_revision: 0,
        request_id: id.into(),
    };
    let made = cluster
        .budget(cluster.leader().await)
        .edit_budget(request)
        .await;
    made.expect("a change");
}

/// Two classes: teachers first.
async fn set_classes(cluster: &Cluster) {
    let class = |name: &str, priority: v1::ClassPriority| v1::Class {
        name: name.into(),
        priority: priority.into(),
        ..Default::default()
    };
    let set = v1::SetRules {
        pool: "ent".into(),
        rules: Some(v1::Rules {
            classes: vec![
                class("teachers", v1::ClassPriority::First),
                class("everyone", v1::ClassPriority::Normal),
            ],
            ..v1::Rules::default()
        }),
    };
    configure(cluster, "classes", Change::SetRules(set)).await;
}

/// A lease that wants nothing yet.
async fn lease(cluster: &Cluster, at: usize, holder: &str) -> u64 {
    let answer = cluster.leases(at).lease(take(holder, 1, 0)).await;
    let grant = answer.expect("a lease").into_inner().grant;
    grant.expect("a grant").lease_id
}

fn waiting(class: &str, second: u32, users: u64) -> v1::WaitingClass {
    v1::WaitingClass {
        class: class.into(),
        buckets: vec![v1::Bucket { second, users }],
    }
}

fn queue(waiting: Vec<v1::WaitingClass>) -> v1::QueueReport {
    v1::QueueReport {
        waiting,
        complete_before_s: u32::MAX,
        ..v1::QueueReport::default()
    }
}

/// A renewal that keeps the slots in use, and wants one more for each waiting user.
fn renew(lease_id: u64, seq: u64, queue: v1::QueueReport) -> v1::RenewRequest {
    let buckets = queue.waiting.iter().flat_map(|class| &class.buckets);
    let waiting: u64 = buckets.map(|bucket| bucket.users).sum();
    v1::RenewRequest {
        lease_id,
        seq,
        kept: queue.in_use,
        wanted: queue.in_use + waiting,
        queue: Some(queue),
    }
}

async fn renewed(
    cluster: &Cluster,
    at: usize,
    request: v1::RenewRequest,
) -> (v1::Grant, v1::QueueGrant) {
    let answer = cluster.leases(at).renew(request).await;
    let answer = answer.expect("an answer").into_inner();
    (
        answer.grant.expect("a grant"),
        answer.queue.expect("a queue"),
    )
}

/// Whether arrivals may enter at once, by the last step.
fn is_open(queue: &v1::QueueGrant) -> bool {
    let last = queue.walk_in.last();
    last.is_some_and(|step| step.before_s == u32::MAX)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_region_admits_by_class_and_a_retry_admits_no_user_twice() {
    let cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    set_classes(&cluster).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let (full, late) = (
        lease(&cluster, leader, "full").await,
        lease(&cluster, leader, "late").await,
    );

    // While the region is open, 100 pupils get all slots at the first front-end.
    let all = queue(vec![waiting("everyone", 0, 100)]);
    let (grant, told) = renewed(&cluster, follower, renew(full, 2, all)).await;
    assert_eq!((is_open(&told), grant.slots), (true, 100), "{told:?}");
    assert_eq!(told.mode(), v1::Mode::Open);
    let classes = told.rules.expect("news").classes;
    assert_eq!(classes.len(), 2);

    // Five pupils and then three teachers arrive at the other front-end. No slot is free.
    let now_s = u32::try_from(told.cluster_time_ms / 1_000).expect("seconds");
    let both = v1::QueueReport {
        rules_revision: told.rules_revision,
        ..queue(vec![
            waiting("everyone", now_s - 2, 5),
            waiting("teachers", now_s - 1, 3),
        ])
    };
    let (_, told) = renewed(&cluster, follower, renew(late, 2, both.clone())).await;
    assert!(!is_open(&told) && told.admissions.is_empty(), "{told:?}");
    assert_eq!(told.rules, None, "known already");

    // Four sessions end: three teachers are admitted, and one pupil.
    let fewer = v1::QueueReport {
        in_use: 96,
        ..queue(vec![])
    };
    renewed(&cluster, follower, renew(full, 3, fewer)).await;
    // A pool with queues is rebalanced at most once in 100 ms.
    tokio::time::sleep(Duration::from_millis(150)).await;
    let both = renew(late, 3, both);
    let (grant, told) = renewed(&cluster, follower, both.clone()).await;
    let admitted: Vec<_> = told
        .admissions
        .iter()
        .map(|admission| (admission.class.as_str(), admission.users))
        .collect();
    assert_eq!(admitted, [("teachers", 3), ("everyone", 1)], "{told:?}");
    let (grant_again, again) = renewed(&cluster, leader, both).await;
    assert_eq!((&again.admissions, grant_again), (&told.admissions, grant));

    // Any node tells how many users still wait.
    let inspect = v1::InspectRequest {
        pool: "ent".into(),
        region: "normandie".into(),
        stale: false,
    };
    // Both at once, because a report counts for only three seconds.
    let (mut leases, mut budget) = (cluster.leases(follower), cluster.budget(follower));
    let (read, listed) = tokio::join!(
        leases.inspect(inspect),
        budget.list_leases(v1::ListLeasesRequest::default())
    );
    let read = read.expect("an answer").into_inner();
    let region = &read.regions[0];
    let queues: Vec<_> = region
        .classes
        .iter()
        .map(|c| (c.class.as_str(), c.waiting))
        .collect();
    assert_eq!(queues, [("everyone", 4)]);
    assert!(!region.walk_in);
    let listed = listed.expect("leases").into_inner().leases;
    let reported = listed.iter().find(|lease| lease.lease_id == late);
    let reported = reported.expect("it counts").report.expect("it reports");
    assert_eq!(reported.waiting, 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_queue_changes_nothing() {
    let cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    let follower = cluster.follower().await;
    let id = lease(&cluster, follower, "portal").await;
    let before = cluster.budget_now(follower).await;
    let mut leases = cluster.leases(follower);
    let ids = v1::QueueReport {
        released: vec![1; 257],
        ..queue(vec![])
    };
    let invalid = [
        (
            renew(id, 2, queue(vec![waiting("pupils", 1, 1)])),
            "queue.waiting[0].class: \"pupils\" given, expected a class of the pool's rules: [\"everyone\"]",
        ),
        (
            renew(id, 2, queue(vec![waiting("everyone", 1, 0)])),
            "queue.waiting[0].buckets[0].users: 0 given, expected 1 to 4294967295",
        ),
        (
            renew(id, 2, ids),
            "queue.claims: 257 with released and refused given, expected at most 256 together",
        ),
        (
            renew(id, 0, queue(vec![])),
            "seq: 0 given, expected at least 1",
        ),
    ];
    for (request, message) in invalid {
        let answer = leases.renew(request).await;
        assert_refused(answer, Code::InvalidArgument, "INVALID_FIELD", message);
    }
    let right = renew(id, 2, queue(vec![]));
    let wrong_queue = |change: fn(&mut v1::QueueReport)| {
        let mut queue = queue(vec![]);
        change(&mut queue);
        v1::RenewRequest {
            queue: Some(queue),
            ..right.clone()
        }
    };
    for (field, request) in [
        (
            "kept",
            v1::RenewRequest {
                kept: 1,
                ..right.clone()
            },
        ),
        ("queue.in_use", wrong_queue(|queue| queue.in_use = 1)),
        ("queue.reserve", wrong_queue(|queue| queue.reserve = 1)),
    ] {
        let status = leases.renew(request).await.expect_err(field);
        assert_eq!(
            common::metadata(&status, "field").as_deref(),
            Some(field),
            "{status:?}"
        );
    }
    let unknown = leases.renew(renew(id + 1_000, 2, queue(vec![]))).await;
    assert_refused(
        unknown,
        Code::NotFound,
        "NO_SUCH_LEASE",
        &format!(
            "lease {} is not known: it ended, or never was; take a new one",
            id + 1_000
        ),
    );
    assert_eq!(cluster.budget_now(follower).await, before);

    // After a report with a queue, the lease can't be renewed without one. A new epoch of the holder can.
    leases.renew(right).await.expect("an answer");
    let plain = |lease_id, seq| v1::RenewRequest {
        lease_id,
        seq,
        ..v1::RenewRequest::default()
    };
    assert_refused(
        leases.renew(plain(id, 3)).await,
        Code::FailedPrecondition,
        "QUEUE_MISSING",
        &format!(
            "queue: nothing given, and lease {id} had one; report it, or take a lease with a higher epoch"
        ),
    );
    let anew = v1::LeaseRequest {
        epoch: 2,
        ..take("portal", 1, 0)
    };
    let grant = leases.lease(anew).await.expect("a lease").into_inner();
    let lease_id = grant.grant.expect("a grant").lease_id;
    leases.renew(plain(lease_id, 2)).await.expect("a grant");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_of_the_largest_size_is_answered() {
    let cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    // The largest number of classes, with the longest names.
    let names: Vec<String> = (0..16).map(|i| format!("{i:0>128}")).collect();
    let class = |name: &String| v1::Class {
        name: name.clone(),
        weight: Some(1_000_000),
        ..Default::default()
    };
    let set = v1::SetRules {
        pool: "ent".into(),
        rules: Some(v1::Rules {
            classes: names.iter().map(class).collect(),
            ..v1::Rules::default()
        }),
    };
    configure(&cluster, "classes", Change::SetRules(set)).await;
    let follower = cluster.follower().await;
    let id = lease(&cluster, follower, "portal").await;
    let bucket = |n: u32| v1::Bucket {
        second: u32::MAX - 10 + n,
        users: 1_000_000,
    };
    let longest = v1::QueueReport {
        waiting: names
            .iter()
            .map(|class| v1::WaitingClass {
                class: class.clone(),
                buckets: (0..8).map(bucket).collect(),
            })
            .collect(),
        claims: (0..256)
            .map(|n| v1::Claim {
                id: u64::MAX - n,
                issuer: u32::MAX,
            })
            .collect(),
        ..queue(vec![])
    };
    let (grant, told) = renewed(&cluster, follower, renew(id, 2, longest)).await;
    assert_eq!(told.claims.len(), 256);
    assert_eq!(grant.lease_id, id);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewal_and_its_retry_have_the_pace() {
    let cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    let follower = cluster.follower().await;
    let region = take("gate", 1, 0).region;
    let rate = v1::EditBudgetRequest {
        changes: vec![quota::EditRegion::rate("ent", &region, Some(120)).into()],
        expected_revision: 0,
        request_id: "rate".into(),
    };
    let edited = cluster.budget(follower).edit_budget(rate).await;
    edited.expect("a rate");
    let lease_id = lease(&cluster, follower, "gate").await;
    let request = renew(lease_id, 2, queue(Vec::new()));

    let forwarded = cluster.leases(follower).renew(request.clone()).await;
    assert_eq!(forwarded.expect("renewed").get_ref().pace_us, Some(500_000));
    let retried = cluster.leases(cluster.leader().await).renew(request).await;
    assert_eq!(retried.expect("renewed").get_ref().pace_us, Some(500_000));
    cluster.shutdown().await;
}
