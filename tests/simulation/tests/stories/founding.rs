//! Nodes form a cluster by themselves, and never a second one.

use node::NewCluster;
use simulation::country::{Cluster, pass, preau, report, run, story, wait_for_finding};
use simulation::names::address;
use testkit::until;

fn listing(name: &str, ids: &[u64]) -> Option<NewCluster> {
    Some(NewCluster {
        name: name.into(),
        nodes: ids.iter().copied().map(address).collect(),
    })
}

/// Starts three nodes whose settings list each other.
async fn start() -> Cluster {
    let settings = |it: &mut node::Config| it.new_cluster = listing("production", &[1, 2, 3]);
    let cluster = Cluster::start_apart(1..=3, settings).await;
    cluster.leader().await;
    run("pool set ent --capacity 5").await;
    cluster
}

async fn cluster_id(cluster: &Cluster, id: u64) -> String {
    cluster.status(id).await.unwrap().cluster_id
}

#[test]
fn nodes_that_list_each_other_form_one_cluster() {
    story(async || {
        let cluster = start().await;
        let id = cluster_id(&cluster, 1).await;
        assert!(id.starts_with("production-"), "{id}");
        for node in [2, 3] {
            assert_eq!(cluster_id(&cluster, node).await, id);
        }
    });
}

/// Empties the disk of node 1, which has the lowest address, and so founds a cluster if all disks
/// are empty. Its settings then list these nodes.
async fn lose_founder(listed: &[u64]) {
    let cluster = start().await;
    let id = cluster_id(&cluster, 2).await;
    pass(1).await;
    cluster.kill_all();
    cluster.swap_disk(1, None);
    cluster.reconfigure(1, |it| it.new_cluster = listing("production", listed));
    let stopped = cluster.expect_stop(1);
    (1..=3).for_each(|id| cluster.spawn(id));
    let why = stopped.await;
    assert!(why.contains("has forgotten its votes"), "{why}");
    assert_eq!(cluster_id(&cluster, cluster.leader().await).await, id);
}

#[test]
fn node_that_returns_with_an_empty_disk_founds_no_second_cluster() {
    story(async || lose_founder(&[1, 2, 3]).await);
}

#[test]
fn node_that_began_a_cluster_alone_founds_no_second_one() {
    story(async || lose_founder(&[1]).await);
}

#[test]
fn nodes_with_different_lists_form_no_cluster() {
    story(async || {
        let cluster = Cluster::start_apart(1..=2, |it| {
            let name = ["production", "test"][it.node_id as usize % 2];
            it.new_cluster = listing(name, &[1, 2]);
        })
        .await;
        pass(30).await;
        for node in [1, 2] {
            assert_eq!(cluster_id(&cluster, node).await, "");
        }
        cluster.reconfigure(1, |it| it.new_cluster = listing("production", &[1, 2]));
        cluster.restart(1);
        cluster.leader().await;
        let id = cluster_id(&cluster, 2).await;
        assert!(id.starts_with("production-"), "{id}");
    });
}

#[test]
#[ignore = "long: four clusters"]
fn cluster_of_its_own_at_the_address_of_a_member_is_an_error() {
    story(async || {
        let cluster = Cluster::start(1..=3).await;
        run("pool set ent --capacity 5").await;
        let own_id = cluster_id(&cluster, 1).await;
        cluster.kill(3);
        cluster.leader().await;
        run("pool capacity ent 6").await;
        // With the lost member's id, with another member's, and with a new one.
        for (machine, id) in [(11, 3), (12, 1), (13, 13)] {
            let other = Cluster::start_apart(machine..=machine, move |it| it.node_id = id).await;
            other.found().await;
            pass(1).await;
            other.reconfigure(machine, |it| it.listen = simulation::names::listen(3));
            other.restart(machine);
            cluster.select();

            let advice = wait_for_finding("belongs to another cluster").await;
            assert!(advice.contains("preau member replace 3 "), "{advice}");
            let nodes = [3, 1, 2].map(address).join(",");
            let status = report(&format!("status --nodes {nodes}")).await;
            let rows = status["nodes"].as_array().unwrap();
            assert_eq!((rows.len(), &rows[2]["role"]), (3, &"other cluster".into()));
            assert_eq!(status["cluster_id"], own_id);
            assert_eq!(status["budget"]["pools"][0]["capacity"], 6);
            // On that machine, commands know only its own node.
            other.select();
            until("its own doctor fails", async || {
                let ran = preau("doctor").await;
                ran.code == 1 && ran.out.contains(&own_id)
            })
            .await;
            other.kill(machine);
        }
    });
}
