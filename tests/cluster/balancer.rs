//! Callers reach the nodes only through one address, and one node behind it loses its peers.

use std::time::Duration;

use client::Holder;
use testkit::network::{CLIENTS, Links, OWN_ADDRESS, Proxies};
use testkit::{Cluster, preau, until};
use tokio::net::{TcpListener, TcpStream};

/// Gives each connection to the next node, without any health check.
async fn balance(nodes: Vec<String>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        for node in nodes.into_iter().cycle() {
            let (mut caller, _) = listener.accept().await.unwrap();
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut caller, &mut TcpStream::connect(node).await?)
                    .await
            });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for nodes that it can't reach"]
async fn callers_leave_a_node_that_has_lost_its_peers_and_judge_by_commits() {
    let (mut cluster, proxies) = (Cluster::start(3).await, Proxies::new(Links::new(1)));
    let (own, library) = (cluster.addresses(), cluster.compile(OWN_ADDRESS));
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    cluster.run(&["region", "set", "ent", "corse"]);
    cluster.move_behind(&proxies).await;
    for id in 1..=3 {
        cluster.kill(id);
        cluster.spawn_with(id, |node| {
            node.env("LD_PRELOAD", &library)
                .env("TEST_END", id.to_string());
        });
    }
    cluster.wait_for_health().await;
    proxies.links.part(&[CLIENTS], &[1, 2, 3]);
    // Each caller begins at node 1.
    let command =
        async |args: &[&str]| preau(&[args, &["--nodes", &balance(own.clone()).await]].concat());
    let holder = Holder::connect([balance(own.clone()).await])
        .pool("ent")
        .region("corse");
    let holder = holder.await.unwrap();
    let status = command(&["status"]).await.ok();
    assert!(
        status.starts_with("cluster ") && !status.contains("ERROR"),
        "{status}"
    );

    proxies.links.part(&[1], &[2, 3]);
    tokio::time::sleep(Duration::from_secs(3)).await;
    command(&["pool", "pause", "ent", "--reason", "Test."])
        .await
        .ok();
    until("the holder hears of the pause", async || {
        holder.status().target == 0
    })
    .await;
    let status = command(&["status"]).await.ok();
    assert!(status.starts_with("cluster "), "{status}");
    assert!(
        status.contains("Node 1 runs, but doesn't answer the leader"),
        "{status}"
    );
}
