//! Ordinary accidents of disks and data directories.

use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use testkit::certificates::ADMIN;
use testkit::{Cluster, TIMEOUT, eventually, within};
use tokio::time::sleep;

/// Restarts nodes with a fault of `faults.c`, which lasts while the file of its name exists.
fn restart_with_fault(cluster: &mut Cluster, ids: &[u64], fault: &str) {
    ids.iter().for_each(|&id| cluster.kill(id));
    start_with_fault(cluster, ids, fault);
}

fn start_with_fault(cluster: &mut Cluster, ids: &[u64], fault: &str) {
    let library = cluster.compile("cluster/faults.c");
    for &id in ids {
        let switch = cluster.file(fault);
        cluster.spawn_with(id, |node| {
            node.env("LD_PRELOAD", &library).env(fault, switch);
        });
    }
}

fn switch(cluster: &Cluster, fault: &str, is_on: bool) {
    match is_on {
        true => std::fs::write(cluster.file(fault), "").unwrap(),
        false => std::fs::remove_file(cluster.file(fault)).unwrap(),
    }
}

async fn follower(cluster: &Cluster) -> u64 {
    cluster.leader().await % 3 + 1
}

async fn change(cluster: &Cluster, capacity: u64) {
    let capacity = capacity.to_string();
    let set = ["pool", "set", "ent", "--capacity", &capacity];
    cluster.run_eventually(&set).await;
}

/// Changes the capacity, and waits until every node has applied that.
async fn change_everywhere(cluster: &Cluster, capacity: u64) {
    change(cluster, capacity).await;
    for id in cluster.running() {
        eventually("the change on each node", || async {
            let status = cluster.pool_at(id, "ent").await?.status.unwrap();
            (status.capacity == capacity)
                .then_some(())
                .ok_or(format!("node {id}: {status:?}"))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: every sync takes half a second"]
async fn nodes_on_slow_disks_elect_a_leader_and_commit() {
    let mut cluster = Cluster::start(3).await;
    switch(&cluster, "SLOW_DISK", true);
    restart_with_fault(&mut cluster, &[1, 2, 3], "SLOW_DISK");
    change(&cluster, 1).await;
    let (leader, started) = (cluster.leader().await, std::time::Instant::now());
    cluster.kill(leader);
    cluster.leader().await;
    println!("a new leader after {:?}", started.elapsed());
    change(&cluster, 2).await;
    cluster.wait_for_finding("ms to store a change").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the watchdog"]
async fn cluster_goes_on_while_the_leaders_disk_hangs() {
    let mut cluster = Cluster::start(3).await;
    restart_with_fault(&mut cluster, &[1], "HUNG_DISK");
    change_everywhere(&cluster, 1).await;
    eventually("node 1 leads", || async {
        let asked = cluster
            .preau(&["leader", "transfer", "--to", "1"])
            .to_string();
        (cluster.leader().await == 1).then_some(()).ok_or(asked)
    })
    .await;
    switch(&cluster, "HUNG_DISK", true);
    change(&cluster, 2).await;
    cluster.wait_for_finding("The disk of node 1 ").await;
    switch(&cluster, "HUNG_DISK", false);
    change_everywhere(&cluster, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a write may take 30 s"]
async fn write_stops_a_node_if_its_disk_hangs_but_not_if_its_machine_was_frozen() {
    let mut nodes = [Cluster::start(1).await, Cluster::start(1).await];
    for node in &mut nodes {
        restart_with_fault(node, &[1], "HUNG_DISK");
        change(node, 1).await;
        switch(node, "HUNG_DISK", true);
        let set = node.preau(&["pool", "set", "ent", "--capacity=2", "--timeout-ms=500"]);
        assert_ne!(set.code, 0, "{set}");
    }
    // The frozen node's write is the older one.
    let [frozen, mut hung] = nodes;
    frozen.signal(1, Signal::STOP);
    let gives_up = within(3 * TIMEOUT, "the watchdog", async || {
        let log = hung.log(1);
        log.contains("so the disk hangs").then_some(()).ok_or(log)
    });
    gives_up.await.unwrap();
    frozen.signal(1, Signal::CONT);
    // The watchdog runs before the write ends.
    sleep(Duration::from_secs(1)).await;
    switch(&frozen, "HUNG_DISK", false);
    change(&frozen, 3).await;

    assert!(!hung.wait_for_exit(1).await.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_pass_over_a_node_that_has_yet_to_join() {
    let mut cluster = Cluster::start_secure(3).await;
    // The new node accepts the first admin, and knows no other role.
    cluster.new_cert(&["deputy"]);
    cluster.operate("access grant deputy admin").await;
    cluster.operate("pool set ent --capacity 9").await;
    cluster.operate("region set ent lyon --nominal 5").await;
    cluster.new_cert(&["portal"]);
    cluster.operate("access grant portal front-end").await;
    let take = ["lease", "take", "ent", "lyon", "portal", "--wanted", "2"];
    cluster.preau_as("portal", &take).ok();
    change_everywhere(&cluster, 10).await;
    let lost = follower(&cluster).await;
    cluster.kill(lost);
    cluster.replace(lost, 4);
    cluster.wait_until_up(4).await;

    let new_first = Vec::from_iter(cluster.addresses().into_iter().rev()).join(",");
    let run = |caller, command: &str| {
        let command = format!("{command} --nodes {new_first} --output json");
        cluster.preau_as(caller, &Vec::from_iter(command.split(' ')))
    };
    for caller in [ADMIN, "deputy"] {
        for (command, field, count) in [
            ("member list", "members", 3),
            ("pool list --stale", "pools", 1),
            ("lease list --stale", "leases", 1),
        ] {
            let listed = run(caller, command).json();
            assert_eq!(listed[field].as_array().unwrap().len(), count, "{listed}");
        }
    }
    cluster.new_cert(&["stranger"]);
    assert!(
        run("stranger", "member list")
            .failed(1)
            .contains("NO_ACCESS")
    );
    let moved = run("deputy", &format!("member move 4={}", cluster.address(4)));
    assert!(moved.failed(1).contains("knows no roles"));
    let displaced = format!("node 4 answers there instead of node {lost}");
    assert!(
        cluster
            .wait_for_finding(&displaced)
            .await
            .contains("member replace")
    );

    let replace = format!("member replace {lost} 4={}", cluster.address(4));
    assert_eq!(run("deputy", &replace).json()["new"], 4);

    cluster.add(5);
    cluster.wait_until_up(5).await;
    let report = cluster.preau_as("deputy", &["doctor", "--timeout-ms", "20000"]);
    assert!(report.out.contains("a node without a cluster"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_starts_from_an_older_copy_is_reported_and_catches_up() {
    let mut cluster = Cluster::start(3).await;
    let id = follower(&cluster).await;
    let (data, copy) = (cluster.data(id), cluster.file("copy"));
    cluster.terminate(id).await;
    let copied = Command::new("cp").arg("-a").args([&data, &copy]).status();
    assert!(copied.unwrap().success());
    cluster.spawn(id);
    for capacity in 1..=5 {
        change_everywhere(&cluster, capacity).await;
    }
    cluster.terminate(id).await;
    cluster.delete_data(id);
    std::fs::rename(copy, data).unwrap();
    cluster.spawn(id);
    let finding = format!("Node {id} started without");
    cluster.wait_for_finding(&finding).await;
    change_everywhere(&cluster, 6).await;
    assert!(cluster.log(id).contains("has gone back in time"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each sync takes half a second"]
async fn init_waits_for_slow_disks() {
    let mut cluster = Cluster::start(3).await;
    (1..=3).for_each(|id| cluster.kill(id));
    (1..=3).for_each(|id| cluster.delete_data(id));
    start_with_fault(&mut cluster, &[1, 2, 3], "SLOW_DISK");
    for id in 1..=3 {
        cluster.wait_until_up(id).await;
    }
    std::fs::write(cluster.file("SLOW_DISK"), "").unwrap();
    cluster.run(&["init"]);
}
