//! Nodes form a cluster by themselves, and never a second one.

use node::NewCluster;

use crate::common::Cluster;

/// Starts three nodes whose settings list each other.
async fn start() -> Cluster {
    let mut cluster = Cluster::start_apart(3, |_| {}).await;
    let new_cluster = NewCluster {
        name: "production".into(),
        nodes: (0..3).map(|at| cluster.address(at).to_owned()).collect(),
    };
    for at in 0..3 {
        cluster.stop(at).await;
        cluster.config(at).new_cluster = Some(new_cluster.clone());
    }
    for at in 0..3 {
        cluster.restart(at).await;
    }
    cluster.leader().await;
    cluster
}

async fn cluster_id(cluster: &Cluster, at: usize) -> String {
    let status = cluster.cluster(at).status(api::v1::StatusRequest {}).await;
    status.expect("a status").into_inner().cluster_id
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: waits for rounds of founding"]
async fn nodes_that_list_each_other_form_one_cluster() {
    let cluster = start().await;
    let id = cluster_id(&cluster, 0).await;
    assert!(id.starts_with("production-"), "{id}");
    for at in 1..3 {
        assert_eq!(cluster_id(&cluster, at).await, id);
    }
    cluster.make_pool().await;
    cluster.shutdown().await;
}

/// Deletes the data of the node that would found a cluster if all disks were empty. `lists` returns the nodes of its settings.
async fn lose_founder(lists: impl FnOnce(&NewCluster, String) -> Vec<String>) {
    let mut cluster = start().await;
    cluster.make_pool().await;
    let id = cluster_id(&cluster, 1).await;
    for at in 0..3 {
        cluster.stop(at).await;
    }
    let founder = (0..3).min_by_key(|&at| cluster.address(at).to_owned());
    let founder = founder.expect("three nodes");
    let address = cluster.address(founder).to_owned();
    if let Some(listed) = &mut cluster.config(founder).new_cluster {
        listed.nodes = lists(listed, address);
    }
    cluster.delete_data(founder);
    for at in 0..3 {
        cluster.restart(at).await;
    }
    let (_, why) = cluster.stopped(&[founder]).await;
    assert!(why.contains("has forgotten its votes"), "{why}");
    let leader = cluster.leader().await;
    assert_eq!(cluster_id(&cluster, leader).await, id);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: waits for rounds of founding"]
async fn node_that_returns_with_an_empty_disk_founds_no_second_cluster() {
    lose_founder(|listed, _| listed.nodes.clone()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: waits for rounds of founding"]
async fn node_that_began_a_cluster_alone_founds_no_second_one() {
    lose_founder(|_, own| vec![own]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: waits for rounds of founding"]
async fn nodes_with_different_lists_form_no_cluster() {
    let mut cluster = Cluster::start_apart(2, |_| {}).await;
    let nodes = [0, 1].map(|at| cluster.address(at).to_owned());
    for (at, name) in ["test", "production"].into_iter().enumerate() {
        cluster.stop(at).await;
        cluster.config(at).new_cluster = Some(NewCluster {
            name: name.into(),
            nodes: nodes.clone().into(),
        });
    }
    cluster.restart(1).await;
    cluster.restart(0).await;
    for at in 0..2 {
        assert_eq!(cluster_id(&cluster, at).await, "");
    }
    // Now both have the same settings.
    cluster.stop(0).await;
    cluster.config(0).new_cluster = cluster.config(1).new_cluster.clone();
    cluster.restart(0).await;
    cluster.leader().await;
    let id = cluster_id(&cluster, 1).await;
    assert!(id.starts_with("production-"), "{id}");
    cluster.shutdown().await;
}
