//! Nodes join and leave under load.

use testkit::{Cluster, eventually};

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
#[ignore = "release: 12 s"]
async fn member_is_replaced_under_load() {
    let mut cluster = Cluster::start_with(PURGE_SOON).await;
    let load = Load::start(&cluster, 10);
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
