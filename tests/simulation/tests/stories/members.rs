//! Nodes die, move, lose their disks and are replaced, and operators make slips meanwhile.

use client::{Holder, Nodes};
use simulation::country::{
    Cluster, allow_gates, net, operate, pass, preau, preau_as, report, run, start_relay, story,
    wait_for_finding, wait_for_health,
};
use simulation::names::{OPERATOR, listen};
use store::Storage as _;
use testkit::certificates;
use testkit::{eventually, until};

/// Starts three nodes that take a snapshot after 100 entries, and keep few entries before it.
async fn with_early_snapshots() -> Cluster {
    let cluster = Cluster::start_apart(1..=3, |it| {
        (it.raft.snapshot_every, it.raft.keep_entries) = (100, 20);
    })
    .await;
    cluster.found().await;
    cluster
}

/// Changes the capacity, and waits until every running node has applied that.
async fn change_everywhere(cluster: &Cluster, capacity: u64) {
    operate(&format!("pool set ent --capacity {capacity}")).await;
    for id in cluster.running() {
        eventually("the change on each node", async || {
            let status = cluster.pool_at(id, "ent").await?.status.unwrap();
            let is_there = status.capacity == capacity;
            is_there.then_some(()).ok_or(format!("{id}: {status:?}"))
        })
        .await;
    }
}

/// Lets holders renew their leases, which takes some hundred entries of the log.
async fn fill_the_log(cluster: &Cluster) -> Vec<Holder> {
    run("pool set ent --capacity 100").await;
    run("region set ent corse").await;
    allow_gates().await;
    let mut holders = Vec::new();
    for nth in 0..5 {
        let builder = Holder::on(Ok(cluster.nodes_as("gate"))).pool("ent");
        let builder = builder.region("corse").name(format!("portal-{nth}"));
        holders.push(builder.spare(5).await.unwrap());
    }
    while cluster.status(1).await.unwrap().purged_index == 0 {
        pass(5).await;
    }
    holders
}

/// Gives a stopped node another address, and starts it.
fn spawn_elsewhere(cluster: &Cluster, id: u64) {
    cluster.reconfigure(id, |it| it.listen.set_port(it.listen.port() + 10));
    cluster.spawn(id);
}

#[test]
fn diagnosis_names_a_dead_node_and_a_full_set_of_healthy_ones() {
    story(async || {
        let cluster = Cluster::start(1..=3).await;
        let well = preau("doctor").await.out;
        // Only the real machine's clock may be at fault.
        assert!(
            well.starts_with("No problem found. Checked: ") && well.contains("no budget")
                || well.starts_with("WARNING: This machine does not synchronise its clock."),
            "{well}"
        );
        cluster.kill(3);
        let error = format!(
            "ERROR: node 3 ({}) can't be reached from here: ",
            cluster.address(3)
        );
        until("doctor finds it", async || {
            let ran = preau("doctor").await;
            ran.code == 1 && ran.out.starts_with(&error)
        })
        .await;

        cluster.kill(2);
        let alone = preau("pool set ent --capacity 5").await;
        assert_ne!(alone.code, 0, "{alone}");
        assert!(!alone.err.contains("no node answered"), "{alone}");
    });
}

#[test]
fn diagnosis_names_a_frozen_leader_and_a_lost_majority() {
    story(async || {
        let cluster = Cluster::start(1..=3).await;
        let [leader, other, _] = cluster.roles().await;
        cluster.set_node_frozen(leader, true);
        wait_for_finding(&format!("node {leader} (")).await;
        cluster.kill(other);
        wait_for_finding("Only 1 of 3 voters").await;
        cluster.set_node_frozen(leader, false);
        cluster.spawn(other);
        wait_for_health().await;
    });
}

#[test]
fn one_command_mends_the_addresses_of_one_node_or_of_all() {
    story(async || {
        let cluster = Cluster::start(1..=3).await;
        let [_, one, _] = cluster.roles().await;
        for (capacity, ids) in [(1, vec![one]), (2, vec![1, 2, 3])] {
            pass(1).await;
            let from = cluster.address(one);
            ids.iter().for_each(|&id| cluster.kill(id));
            ids.iter().for_each(|&id| spawn_elsewhere(&cluster, id));
            let both = format!("at {from}, but it is at {} now", cluster.address(one));
            wait_for_finding(&both).await;
            assert!(cluster.log(one).contains(&both), "{}", cluster.log(one));

            let moved = ids
                .iter()
                .map(|&it| format!(" {it}={}", cluster.address(it)));
            run(&format!("member move{}", String::from_iter(moved))).await;
            change_everywhere(&cluster, capacity).await;
            wait_for_health().await;
        }
        // The addresses are in the log, and not only in memory.
        pass(1).await;
        cluster.kill_all();
        cluster.spawn_all().await;
        change_everywhere(&cluster, 3).await;
    });
}

#[test]
fn node_that_has_moved_without_its_data_is_found_and_told_the_cure() {
    story(async || {
        let cluster = Cluster::start(1..=3).await;
        let [_, id, _] = cluster.roles().await;
        let from = cluster.address(id);
        pass(1).await;
        cluster.kill(id);
        let left_behind = cluster.swap_disk(id, None);
        spawn_elsewhere(&cluster, id);
        let to = cluster.address(id);
        wait_for_finding(&format!("at {from}, but it is at {to} now")).await;

        let refused = preau(&format!("member move {id}={to}")).await;
        assert_eq!(refused.code, 1, "{refused}");
        for words in ["has an empty log", &format!("member replace {id} NEW")] {
            assert!(refused.err.contains(words), "{refused}");
        }

        cluster.kill(id);
        cluster.swap_disk(id, Some(left_behind));
        cluster.spawn(id);
        pass(1).await;
        run(&format!("member move {id}={to}")).await;
        change_everywhere(&cluster, 1).await;
    });
}

#[test]
#[ignore = "long: hundreds of entries"]
fn node_whose_state_differs_stops_for_good() {
    story(async || {
        let cluster = with_early_snapshots().await;
        let _holders = fill_the_log(&cluster).await;
        let [_, id, _] = cluster.roles().await;
        let disk = cluster.disk(id);
        let latest = || disk.snapshots().latest().unwrap();
        let earlier = latest().read_all().unwrap();
        change_everywhere(&cluster, 200).await;
        while latest().read_all().unwrap() == earlier {
            pass(5).await;
        }
        // Valid in itself, like the state that a bug in a rule would leave.
        cluster.kill(id);
        let mut writer = disk.snapshots().begin(latest().meta).unwrap();
        writer.write(&earlier).unwrap();
        writer.finish().unwrap();

        for _ in 0..2 {
            let stopped = cluster.expect_stop(id);
            cluster.spawn(id);
            let why = stopped.await;
            assert!(why.contains("differs from that of the majority"), "{why}");
            wait_for_finding(&format!("The state of node {id} differs")).await;
        }
        change_everywhere(&cluster, 100).await;
    });
}

#[test]
#[ignore = "long: hundreds of entries"]
fn node_that_lost_its_disk_is_replaced_by_a_new_one() {
    story(async || {
        let cluster = with_early_snapshots().await;
        let _holders = fill_the_log(&cluster).await;
        let ids = async || Vec::from_iter(cluster.leases("ent").await.iter().map(|it| it.lease_id));
        let ([leader, other, lost], leases) = (cluster.roles().await, ids().await);
        cluster.kill(lost);
        cluster.replace(lost, 4).await;
        let replace = format!("member replace {lost} 4={}", cluster.address(4));
        operate(&replace).await;
        assert!(cluster.status(4).await.unwrap().snapshot_index > 0);
        // After an interruption, the operator runs it again.
        run(&replace).await;
        assert_eq!(cluster.status(leader).await.unwrap().members.len(), 3);

        // Without the new node's vote, no change could succeed now.
        cluster.kill(other);
        change_everywhere(&cluster, 7_777).await;
        until("the same pool on both", async || {
            cluster.pool_at(4, "ent").await == cluster.pool_at(leader, "ent").await
        })
        .await;
        assert_eq!(ids().await, leases);
    });
}

#[test]
#[ignore = "long: each refusal waits for the dead node"]
fn change_of_the_members_that_needs_a_dead_node_is_refused() {
    story(async || {
        let cluster = Cluster::start(1..=3).await;
        run("pool set ent --capacity 100").await;
        run("region set ent corse").await;
        allow_gates().await;
        let [leader, follower, dead] = cluster.roles().await;
        cluster.add(4).await;
        let (new, at) = (cluster.address(4), |id| cluster.address(id));
        operate(&format!("member add 4={new}")).await;
        pass(1).await;
        cluster.kill(dead);
        // At once, while the leader has yet to miss an answer.
        for line in [
            format!("member remove {follower}"),
            format!("member remove {leader}"),
            format!("leader transfer --to {dead}"),
        ] {
            let error = preau(&line).await.failed(1);
            let named = format!("node {dead} at {} did not answer", at(dead));
            assert!(error.contains(&named), "{line}: {error}");
            preau_as("gate", "lease take ent corse portal --wanted 1")
                .await
                .ok();
        }
        cluster.set_node_frozen(4, true);
        run("pool set ent --capacity 101").await;
        let refused = preau(&format!("member promote 4 --nodes {}", at(leader))).await;
        assert!(refused.failed(1).contains(" and node 4 at "));
        cluster.set_node_frozen(4, false);
        assert!(!run("audit").await.contains("removed"));

        assert_eq!(report("leader transfer").await["leader_id"], follower);
        // The wrong node goes, but a majority works.
        let ran = preau(&format!("member replace {leader} 4={new}")).await;
        let names_dead = ran.err.contains(&format!("node {dead} at "));
        assert!(ran.code == 0 && names_dead, "{ran}");
        let ran = preau(&format!("member remove {dead} --nodes {}", at(follower))).await;
        assert!(ran.code == 0 && ran.err.contains("2 voters"), "{ran}");
    });
}

#[test]
fn callers_behind_one_address_leave_a_node_that_has_lost_its_peers() {
    story(async || {
        let _cluster = Cluster::start(1..=3).await;
        run("pool set ent --capacity 5").await;
        run("region set ent corse").await;
        allow_gates().await;
        (1..=3).for_each(|id| net().block(OPERATOR, id));
        // Each caller gets a balancer of its own, and so begins at node 1.
        let ports = || Vec::from_iter((1..=3).map(|id| listen(id).port()));
        let balancer = async || format!("127.0.0.1:{}", start_relay(ports()).await);
        let command = async |line: &str| run(&format!("{line} --nodes {}", balancer().await)).await;
        let options = certificates::options(Some("certs".as_ref()), "gate").unwrap();
        let builder = Holder::on(Nodes::with([balancer().await], options));
        let holder = builder.pool("ent").region("corse").await.unwrap();
        let status = command("status").await;
        assert!(status.starts_with("cluster "), "{status}");
        assert!(!status.contains("ERROR"), "{status}");

        for other in [2, 3] {
            net().cut(1, other);
            net().cut(other, 1);
        }
        pass(2).await;
        command("pool pause ent --reason Test.").await;
        until("the holder's pause", async || holder.status().target == 0).await;
        let status = command("status").await;
        assert!(status.starts_with("cluster "), "{status}");
        let words = "Node 1 runs, but doesn't answer the leader";
        assert!(status.contains(words), "{status}");
    });
}
