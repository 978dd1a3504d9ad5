//! Pauses and calendars through followers and elections, slow links, and a member's machine.

use std::time::Duration;

use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use client::{Nodes, Options};
use jiff::Timestamp;
use serde_json::Value;
use simulation::country::{
    Cluster, Country, findings, net, pass, pass_until, preau, preau_as, preau_with, run, story,
    wait_for_health,
};
use simulation::names::OPERATOR;
use testkit::TIMEOUT;
use testkit::site::POOL;
use testkit::{eventually, until};

const REASON: &str = "The portal is being repaired. You keep your place.";

async fn start(nodes: u64) -> Cluster {
    Country::with_slots(100)
        .nodes(nodes)
        .gates(0)
        .start()
        .await
        .cluster
}

/// Renews a lease at one node with three waiting users, and returns the answer.
async fn renew(cluster: &Cluster, node: u64, lease_id: u64, seq: u64) -> v1::RenewResponse {
    let waiting = v1::WaitingClass {
        class: "everyone".into(),
        buckets: vec![v1::Bucket {
            second: 0,
            users: 3,
        }],
    };
    let queue = v1::QueueReport {
        waiting: vec![waiting],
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
    let options: Options = testkit::certificates::options(Some("certs".as_ref()), "gate").unwrap();
    let node = Nodes::with([cluster.address(node)], options).unwrap();
    let renew = |it| async { LeaseServiceClient::new(it).renew(request.clone()).await };
    node.call(TIMEOUT, renew).await.unwrap().into_inner()
}

/// Delays everything between these machines.
fn delay(machines: &[u64], one_way_ms: u64) {
    for &from in machines {
        for &to in machines {
            net().delay(from, to, Duration::from_millis(one_way_ms));
        }
    }
}

#[test]
fn front_ends_get_the_reason_of_a_pause_from_any_node() {
    story(async || {
        let cluster = start(3).await;
        let [leader, follower, _] = cluster.roles().await;
        let taken = preau_as(
            "gate",
            "lease take ent normandie portal-7 --wanted 0 --output json",
        )
        .await;
        let lease = testkit::number(&taken.json(), "lease_id");

        run(&format!("pool pause ent --reason '{REASON}'")).await;
        let renewed = renew(&cluster, follower, lease, 2).await;
        let answer = renewed.queue.expect("a queue");
        assert_eq!(
            (answer.mode(), answer.reason.as_str()),
            (v1::Mode::Paused, REASON)
        );
        assert!(answer.admissions.is_empty(), "{answer:?}");
        assert_eq!(
            answer.rules.expect("the first answer has them").classes[0].name,
            "everyone"
        );
        // A retry through another node gets the same grant.
        assert_eq!(renew(&cluster, leader, lease, 2).await.grant, renewed.grant);

        run("pool open ent").await;
        let mut seq = 2;
        let answer = eventually("the admission of all users", async || {
            seq += 1;
            let answer = renew(&cluster, follower, lease, seq).await.queue.unwrap();
            let admitted: u64 = answer.admissions.iter().map(|it| it.users).sum();
            (admitted == 3)
                .then_some(answer)
                .ok_or(admitted.to_string())
        })
        .await;
        assert_eq!(answer.mode(), v1::Mode::Open);
        assert_eq!(answer.admissions[0].class, "everyone");
    });
}

#[test]
fn calendar_entry_takes_effect_once_if_the_leader_dies() {
    story(async || {
        let cluster = start(3).await;
        let due: Timestamp = "2026-06-15T00:00:10Z".parse().unwrap();
        let entry = format!(
            "[[pool.calendar]]\nname = 'cut'\nat = '{due}'\naction = 'capacity'\ncapacity = 60"
        );
        let file = format!("[[pool]]\nname = 'ent'\ncapacity = 100\n{entry}");
        preau_with("apply -f - --prune", &file).await.ok();
        let capacity_at =
            async |node| Some(cluster.pool_at(node, POOL).await.ok()?.status?.capacity);

        // The leader dies just before the entry is due, and comes back after the next one has applied it.
        let leader = cluster.leader().await;
        pass_until(due - Duration::from_secs(1)).await;
        assert_eq!(capacity_at(leader).await, Some(100));
        cluster.kill(leader);
        let next = cluster.leader().await;
        until("the lower capacity", async || {
            capacity_at(next).await == Some(60)
        })
        .await;
        assert!(Timestamp::now() >= due, "the entry took effect too early");

        // Neither the node that comes back nor a later leader may repeat the entry.
        run("pool capacity ent 80").await;
        cluster.spawn(leader);
        until("the new capacity", async || {
            capacity_at(leader).await == Some(80)
        })
        .await;
        run("leader transfer").await;
        pass(2).await;
        let pool = cluster.pool_at(cluster.leader().await, POOL).await.unwrap();
        assert_eq!(pool.status.unwrap().capacity, 80);
        assert_eq!(pool.calendar[0].last_unix_s, Some(due.as_second()));
    });
}

#[test]
fn commands_work_at_a_round_trip_of_two_seconds() {
    story(async || {
        let _cluster = start(1).await;
        delay(&[1, OPERATOR], 1_000);
        let quality = simulation::net::Quality {
            slowest_ns: 0,
            lost_permille: 20,
        };
        net().set_quality(quality);
        assert_eq!(findings().await, [Value::Null; 0]);
        run("pool pause ent --reason Test.").await;
    });
}

#[test]
fn nodes_commit_and_elect_at_a_round_trip_of_600_ms() {
    story(async || {
        let cluster = start(3).await;
        let [_, next, _] = cluster.roles().await;
        delay(&[1, 2, 3, OPERATOR], 300);
        run("pool set ent --capacity 105").await;
        assert_eq!(findings().await, [Value::Null; 0]);
        run(&format!("leader transfer --to {next}")).await;
        cluster.kill(next);
        until("a pause", async || {
            preau("pool pause ent --reason Test.").await.code == 0
        })
        .await;
    });
}

#[test]
fn machine_of_a_member_founds_no_cluster_and_can_replace_that_member() {
    story(async || {
        let cluster = start(3).await;
        cluster.kill(3);
        cluster.replace(3, 13).await;
        until("the members call", async || {
            let status = cluster.status(13).await;
            status.is_ok_and(|it| !it.claimed_by.is_empty())
        })
        .await;
        let address = cluster.address(13);
        let error = preau(&format!("init --nodes {address}")).await.failed(1);
        assert!(error.contains("preau member replace"), "{error}");
        run(&format!("member replace 3 13={address}")).await;
        wait_for_health().await;
    });
}
