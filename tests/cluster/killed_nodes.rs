//! Nodes are killed or stopped under load.

use std::time::Duration;

use testkit::Cluster;

use crate::load::Load;

/// Longest accepted gap in the service after a kill: enough for two elections on a slow machine.
const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
async fn no_lease_is_lost_when_the_leader_is_killed() {
    let mut cluster = Cluster::start(3).await;
    let load = Load::start(&cluster, 8);
    load.wait_until_busy(&cluster).await;
    let leader = cluster.leader().await;
    cluster.kill(leader);
    let next = cluster.leader().await;
    assert_ne!(next, leader);
    cluster.spawn(leader);
    let service = load.check(&cluster).await;
    println!("leader killed: {service}");
    assert!(service.gap < MAX_GAP, "{service}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: 10 s"]
async fn no_lease_is_lost_when_all_nodes_are_killed() {
    let mut cluster = Cluster::start(3).await;
    let load = Load::start(&cluster, 8);
    load.wait_until_busy(&cluster).await;
    for id in 1..=3 {
        cluster.kill(id);
    }
    for id in 1..=3 {
        cluster.spawn(id);
    }
    cluster.leader().await;
    let service = load.check(&cluster).await;
    println!("all nodes killed and restarted: {service}");
    assert!(service.gap < MAX_GAP, "{service}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a cluster under full load"]
async fn leader_hands_over_before_it_stops() {
    let mut cluster = Cluster::start(3).await;
    let load = Load::start(&cluster, 6);
    load.wait_until_busy(&cluster).await;
    let leader = cluster.leader().await;
    let status = cluster.terminate(leader).await;
    assert!(status.success(), "{status}: {}", cluster.log(leader));
    assert_ne!(cluster.leader().await, leader);
    let service = load.check(&cluster).await;
    println!("leader stopped with SIGTERM: {service}");
    // Followers don't have to miss heartbeats first. On an idle machine the gap is well below a second.
    assert!(service.gap < Duration::from_secs(3), "{service}");
}
