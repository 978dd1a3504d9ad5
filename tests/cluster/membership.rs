//! Nodes join and leave under load, and a member's machine gets another cluster.

use std::time::Duration;

use testkit::{Cluster, Node, TIMEOUT, eventually, node, until};
use tokio::time::sleep;

use crate::load::Load;

/// Takes snapshots so often that the start of the log is purged within seconds. A new node then needs a snapshot.
const PURGE_SOON: &[&str] = &[
    "--raft-snapshot-every",
    "100",
    "--raft-keep-entries",
    "20",
    "--limits-group-commands",
    "8",
];

/// Waits until the leader has purged the start of its log.
async fn wait_for_purge(cluster: &Cluster) {
    let leader = cluster.leader().await;
    eventually("a purge", || async {
        let status = cluster.status(leader).await.ok_or("no answer")?;
        (status.purged_index > 0)
            .then_some(())
            .ok_or(format!("{status:?}"))
    })
    .await;
}

/// Waits until a new node has all committed entries, and checks that it got a snapshot.
async fn wait_for_snapshot(cluster: &Cluster, id: u64) {
    let leader = cluster.leader().await;
    let committed = cluster.status(leader).await.unwrap().committed_index;
    let status = eventually("to catch up", || async {
        let status = cluster.status(id).await.ok_or("no answer")?;
        (status.applied_index >= committed)
            .then_some(status.clone())
            .ok_or(format!("{status:?}"))
    })
    .await;
    assert!(status.snapshot_index > 0, "{status:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: replaces a node under load"]
async fn node_that_lost_its_disk_is_replaced_by_a_new_one() {
    let mut cluster = Cluster::start_with(PURGE_SOON).await;
    let load = Load::start(&cluster, 3);
    sleep(Duration::from_secs(1)).await;
    wait_for_purge(&cluster).await;
    load.check(&cluster).await;

    let lost = if cluster.leader().await == 3 { 2 } else { 3 };
    cluster.kill(lost);
    cluster.delete_data(lost);
    cluster.replace(lost, 4);
    let (lost, new) = (lost.to_string(), format!("4={}", cluster.address(4)));
    let replace = ["member", "replace", &lost, &new];
    cluster.run_eventually(&replace).await;
    wait_for_snapshot(&cluster, 4).await;
    // After an interruption, the operator runs it again.
    cluster.run(&replace);
    let leader = cluster.leader().await;
    let members = cluster.status(leader).await.unwrap().members;
    assert_eq!(members.len(), 3, "{members:?}");

    // The new node has the same data as the leader, and its vote counts. Without it, no change could succeed once the
    // other follower is gone.
    let leader = cluster.leader().await;
    let other = cluster
        .running()
        .into_iter()
        .find(|id| ![4, leader].contains(id));
    cluster.kill(other.unwrap());
    cluster
        .run_eventually(&["pool", "set", "bench", "--capacity", "7777"])
        .await;
    eventually("the same pool on both", || async {
        let (here, there) = (
            cluster.pool_at(4, "bench").await?,
            cluster.pool_at(leader, "bench").await?,
        );
        let changed = here
            .status
            .as_ref()
            .is_some_and(|pool| pool.capacity == 7_777);
        (changed && here == there)
            .then_some(())
            .ok_or(format!("{here:?}\n{there:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: 12 s"]
async fn member_is_replaced_under_load() {
    let mut cluster = Cluster::start_with(PURGE_SOON).await;
    let load = Load::start(&cluster, 10);
    sleep(Duration::from_secs(1)).await;
    wait_for_purge(&cluster).await;
    cluster.add(4);
    let member = format!("4={}", cluster.address(4));
    cluster.run_eventually(&["member", "add", &member]).await;
    wait_for_snapshot(&cluster, 4).await;
    cluster.run_eventually(&["member", "promote", "4"]).await;
    cluster.run_eventually(&["member", "remove", "1"]).await;
    cluster.kill(1);
    let service = load.check(&cluster).await;
    println!("node 1 replaced by node 4: {service}");

    let leader = cluster.leader().await;
    let status = cluster.status(leader).await.unwrap();
    let members: Vec<_> = status
        .members
        .iter()
        .map(|member| (member.node_id, member.voter))
        .collect();
    assert_eq!(members, [(2, true), (3, true), (4, true)]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for elections and for the members' calls"]
async fn cluster_of_its_own_at_the_address_of_a_member_is_an_error() {
    let mut cluster = Cluster::start(3).await;
    cluster.operate("pool set ent --capacity 5").await;
    let own_id = cluster.status(1).await.unwrap().cluster_id;
    cluster.kill(3);
    cluster.operate("pool capacity ent 6").await;
    // With the lost member's id, with another member's, and with a new one.
    for id in [3, 1, 13] {
        let dir = tempfile::tempdir().unwrap();
        let mut other = Node::new(id, dir.path());
        other.start(testkit::command(), |_| {}).unwrap();
        node::found(vec![&mut other]).await.unwrap();
        other.process = None;
        other.address = cluster.address(3).into();
        other.start(testkit::command(), |_| {}).unwrap();
        other.wait_until_up(TIMEOUT).await.unwrap();

        let advice = cluster.wait_for_finding("belongs to another cluster").await;
        assert!(advice.contains("preau member replace 3 "), "{advice}");
        let nodes = [3, 1, 2].map(|it| cluster.address(it)).join(",");
        let status = cluster.json(&["status", "--nodes", &nodes]);
        let rows = status["nodes"].as_array().unwrap();
        assert!(
            rows.len() == 3 && rows[2]["role"] == "other cluster",
            "{status}"
        );
        assert_eq!(status["cluster_id"], own_id);
        assert_eq!(status["budget"]["pools"][0]["capacity"], 6);
        // On that machine, commands know only its own node.
        until("its own doctor fails", async || {
            let ran = cluster.preau_at(3, &["doctor"]);
            ran.code == 1 && ran.out.contains(&own_id)
        })
        .await;
    }
}
