//! An operator pauses a pool, and the calendar changes its capacity while the leader dies.

use std::time::Duration;

use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use client::Nodes;
use jiff::Timestamp;
use testkit::{Cluster, eventually};
use tokio::time::sleep;

const REASON: &str = "The portal is being repaired. You keep your place.";

/// Renews a lease at one node with three waiting users, and returns the answer.
async fn renew(cluster: &Cluster, at: u64, lease_id: u64, seq: u64) -> v1::RenewResponse {
    let queue = v1::QueueReport {
        waiting: vec![v1::WaitingClass {
            class: "everyone".into(),
            buckets: vec![v1::Bucket {
                second: 0,
                users: 3,
            }],
        }],
        complete_before_s: u32::MAX,
        ..v1::QueueReport::default()
    };
    let request = v1::RenewRequest {
        lease_id,
        seq,
        kept: 0,
        wanted: 3,
        queue: Some(queue),
    };
    Nodes::new([cluster.address(at)])
        .unwrap()
        .call(Duration::from_secs(5), |channel| {
            let request = request.clone();
            async move {
                let mut service = LeaseServiceClient::new(channel);
                Ok(service.renew(request).await?.into_inner())
            }
        })
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn front_ends_get_the_reason_of_a_pause_from_any_node() {
    let cluster = Cluster::start(3).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "100"]);
    cluster.run(&["region", "set", "ent", "normandie", "--nominal", "50"]);
    let leader = cluster.leader().await;
    let follower = cluster.running().into_iter().find(|&id| id != leader);
    let follower = follower.unwrap();
    let take = v1::LeaseRequest {
        pool: "ent".into(),
        region: "normandie".into(),
        holder: "portal-7".into(),
        epoch: 1,
        seq: 1,
        wanted: 0,
        kept: 0,
    };
    let grant = cluster
        .nodes()
        .call(Duration::from_secs(5), |channel| {
            let take = take.clone();
            async move {
                let mut service = LeaseServiceClient::new(channel);
                Ok(service.lease(take).await?.into_inner())
            }
        })
        .await
        .unwrap()
        .grant
        .unwrap();

    cluster.run(&["pool", "pause", "ent", "--reason", REASON]);
    let renewed = renew(&cluster, follower, grant.lease_id, 2).await;
    let answer = renewed.queue.expect("a queue");
    assert_eq!(
        (answer.mode(), answer.reason.as_str()),
        (v1::Mode::Paused, REASON)
    );
    assert!(answer.admissions.is_empty(), "{answer:?}");
    let rules = answer.rules.expect("the first answer has the rules");
    assert_eq!(rules.classes[0].name, "everyone");
    // A retry through another node gets the same grant.
    let retried = renew(&cluster, leader, grant.lease_id, 2).await;
    assert_eq!(retried.grant, renewed.grant);

    cluster.run(&["pool", "open", "ent"]);
    let mut seq = 2;
    let answer = eventually("admission of all users", || {
        seq += 1;
        let (cluster, lease_id) = (&cluster, grant.lease_id);
        async move {
            let renewed = renew(cluster, follower, lease_id, seq).await;
            let answer = renewed.queue.unwrap();
            let admitted: u64 = answer.admissions.iter().map(|admit| admit.users).sum();
            (admitted == 3)
                .then_some(answer.clone())
                .ok_or(format!("{answer:?}"))
        }
    })
    .await;
    assert_eq!(answer.mode(), v1::Mode::Open);
    assert_eq!(answer.admissions[0].class, "everyone");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the calendar"]
async fn calendar_entry_takes_effect_once_if_the_leader_dies() {
    let mut cluster = Cluster::start(3).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "100"]);
    let due_s = Timestamp::now().as_second() + 3;
    let at = Timestamp::from_second(due_s).unwrap();
    let file = cluster.file("budget.toml");
    let text = format!(
        "[[pool]]\nname = \"ent\"\ncapacity = 100\n[[pool.calendar]]\nname = \"cut\"\nat = \"{at}\"\n\
         action = \"capacity\"\ncapacity = 60\n"
    );
    std::fs::write(&file, text).unwrap();
    cluster.run(&["apply", "-f", file.to_str().unwrap()]);

    // The leader dies just before the entry is due, and comes back after the next leader has applied it.
    let leader = cluster.leader().await;
    while Timestamp::now().as_second() < due_s - 1 {
        sleep(Duration::from_millis(20)).await;
    }
    cluster.kill(leader);
    let next = cluster.leader().await;
    eventually("the lower capacity", || async {
        let pool = cluster.pool_at(next, "ent").await?;
        let status = pool.status.as_ref().unwrap();
        (status.capacity == 60)
            .then_some(())
            .ok_or(format!("{pool:?}"))
    })
    .await;
    assert!(
        Timestamp::now().as_second() >= due_s,
        "the entry took effect too early"
    );
    let pool = cluster.pool_at(next, "ent").await.unwrap();
    assert_eq!(pool.calendar[0].last_unix_s, Some(due_s));

    // An operator changes the capacity again. Neither the node that comes back nor a later leader may repeat the
    // calendar entry.
    cluster.run(&["pool", "capacity", "ent", "80"]);
    cluster.spawn(leader);
    eventually("the new capacity on the restarted node", || async {
        let here = cluster.pool_at(leader, "ent").await?;
        let status = here.status.as_ref().unwrap();
        (status.capacity == 80)
            .then_some(())
            .ok_or("not yet".to_owned())
    })
    .await;
    cluster.run_eventually(&["leader", "transfer"]).await;
    cluster.leader().await;
    sleep(Duration::from_secs(1)).await;
    let now = cluster.leader().await;
    let pool = cluster.pool_at(now, "ent").await.unwrap();
    assert_eq!(pool.status.unwrap().capacity, 80);
    assert_eq!(pool.calendar[0].last_unix_s, Some(due_s));
}
