//! Certificates are replaced while front-ends renew their leases. A revocation reaches every node
//! through the log, and nothing undoes it.

use std::fs;
use std::path::Path;

use api::tls::Files;
use api::tls::authority::{Authority, Subject};
use client::Holder;
use simulation::country::{
    Cluster, Country, new_certificate, operate, pass, preau, preau_as, preau_with, report, run,
    story, wait_for_finding, wait_for_health,
};
use testkit::site::{POOL, REGION};
use testkit::until;

/// Longer than a process takes to notice new files, in seconds.
const NOTICED_S: u64 = 3;
const NODE: &str = "--node --host 127.0.0.1";

async fn start() -> Cluster {
    let plan = Country::with_slots(120).nodes(3).gates(0);
    plan.start().await.cluster
}

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap()
}

#[test]
fn every_certificate_is_replaced_without_losing_a_lease() {
    story(async || {
        let cluster = start().await;
        let builder = Holder::on(Ok(cluster.nodes_as("gate"))).pool(POOL);
        let holder = builder.region(REGION).spare(10).await.unwrap();
        let lease = cluster.leases(POOL).await[0].lease_id;

        // Everyone trusts both authorities until the last old certificate is gone.
        run("cert ca --out new").await;
        fs::copy("new/ca.key", "certs/ca.key").unwrap();
        fs::write("certs/ca.pem", read("certs/ca.pem") + &read("new/ca.pem")).unwrap();
        pass(NOTICED_S).await;
        for name in ["gate", "admin", "node-1", "node-2", "node-3"] {
            for ending in ["pem", "key"] {
                fs::remove_file(format!("certs/{name}.{ending}")).unwrap();
            }
            let flags = if name.starts_with("node") { NODE } else { "" };
            new_certificate(&format!("{name} {flags}")).await;
            pass(NOTICED_S).await;
        }
        fs::copy("new/ca.pem", "certs/ca.pem").unwrap();

        pass(NOTICED_S).await;
        let before = cluster.leases(POOL).await.remove(0);
        until("renewals that trust only the new authority", async || {
            assert!(holder.try_seat().is_some());
            cluster.leases(POOL).await[0].seq > before.seq + 1
        })
        .await;
        assert_eq!(cluster.leases(POOL).await[0].lease_id, lease);
        holder.close().await;
        assert_eq!(cluster.leases(POOL).await, []);
    });
}

#[test]
fn cluster_outlives_its_leader_after_all_nodes_got_certificates_without_client_auth() {
    story(async || {
        let cluster = start().await;
        let authority = Authority::load(read("certs/ca.pem"), &read("certs/ca.key")).unwrap();
        let subject = Subject::node("nodes.preau", vec!["127.0.0.1".into()], 90);
        for id in 1..=3 {
            let files = Files::in_dir(Path::new("certs"), &format!("node-{id}"));
            let issued = authority.issue_with(&subject, |it| _ = it.extended_key_usages.remove(0));
            issued.unwrap().write(&files).unwrap();
            wait_for_finding(&format!("node-{id}.pem: its extended key usage lacks")).await;
        }
        let line = "config check --node-id 1 --data-dir unused --listen 127.0.0.1:1";
        let check = preau_as("node-1", line).await;
        assert_eq!(check.code, 0, "{check}");
        assert!(check.err.contains("lacks clientAuth"), "{check}");
        let gate = "pool = 'ent'\nregion = 'a'\nnodes = ['127.0.0.1:4501']
            tls = { ca = 'certs/ca.pem', cert = 'certs/node-1.pem', key = 'certs/node-1.key' }";
        let check = preau_with("gate --check -c -", gate).await;
        assert!(check.failed(2).contains("lacks clientAuth"));
        cluster.kill(cluster.leader().await);
        operate("pool capacity ent 200").await;
    });
}

/// Starts a cluster whose authority lives on another machine: no process sees its `crl.pem`.
async fn start_with_marie() -> Cluster {
    let cluster = start().await;
    run("access grant marie operator").await;
    new_certificate("marie").await;
    testkit::sh("cp", &["-a", "certs", "authority"]).unwrap();
    // The leader raises the version only once it has heard every member.
    until("the newest version", async || {
        report("status").await["cluster_version"] == quota::NEWEST_VERSION
    })
    .await;
    cluster
}

/// Whether Marie's key can change the capacity, when she is given only this node.
async fn lets_marie_in(cluster: &Cluster, node: u64) -> bool {
    let line = format!("pool capacity ent 200 --nodes {}", cluster.address(node));
    preau_as("marie", &line).await.code == 0
}

#[test]
#[ignore = "long: restarts nodes, and restores a backup"]
fn revoked_key_fails_at_once_at_every_node_and_after_a_total_loss() {
    story(async || {
        let cluster = start_with_marie().await;
        let [leader, follower, absent] = cluster.roles().await;
        assert!(lets_marie_in(&cluster, follower).await);
        cluster.kill(absent);
        run("backup older.backup").await;

        run("cert revoke marie --ca authority").await;
        assert!(!lets_marie_in(&cluster, leader).await);
        assert!(!lets_marie_in(&cluster, follower).await);
        cluster.spawn(absent);
        until("its start", async || cluster.status(absent).await.is_ok()).await;
        assert!(!lets_marie_in(&cluster, absent).await);
        let audit = run("audit").await;
        let is_it = |it: &&str| it.contains("caller \"marie\": 1 certificate revoked");
        assert!(audit.lines().find(is_it).expect(&audit).contains("admin"));

        run("restore older.backup --replace").await;
        run("backup newer.backup").await;
        cluster.lose_all_data().await;
        run("restore newer.backup").await;
        assert!(!lets_marie_in(&cluster, 1).await);

        // The name keeps its role.
        new_certificate("marie --renew").await;
        until("the new key works", async || {
            lets_marie_in(&cluster, 1).await
        })
        .await;
    });
}

#[test]
fn list_on_one_follower_reaches_all_nodes_and_an_older_one_undoes_nothing() {
    story(async || {
        let cluster = start_with_marie().await;
        let ([_, follower, _], older) = (cluster.roles().await, read("authority/crl.pem"));
        fs::write("own.crl", &older).unwrap();
        cluster.reconfigure(follower, |it| {
            it.tls.as_mut().unwrap().crl = Some("own.crl".into());
        });
        cluster.restart(follower);
        until("her entry", async || {
            lets_marie_in(&cluster, follower).await
        })
        .await;

        // Only an admin can tell the cluster. The list is written all the same.
        let refused = preau_as("gate", "cert revoke marie --ca authority").await;
        assert!(refused.failed(1).contains("Copy"));
        assert_ne!(read("authority/crl.pem"), older);
        assert!(lets_marie_in(&cluster, follower).await);
        fs::copy("authority/crl.pem", "own.crl").unwrap();
        let is_logged = async || run("audit").await.contains("by a node's list");
        until("the revocation is in the log", is_logged).await;

        fs::write("own.crl", &older).unwrap();
        cluster.restart(follower);
        until("its start", async || cluster.status(follower).await.is_ok()).await;
        for node in 1..=3 {
            assert!(!lets_marie_in(&cluster, node).await, "node {node}");
        }
    });
}

#[test]
fn revoked_leader_is_cut_off_but_no_revocation_stops_the_cluster() {
    story(async || {
        let cluster = start_with_marie().await;
        let [leader, second, _] = cluster.roles().await;
        run(&format!("cert revoke node-{leader} --ca authority")).await;
        until("another leader", async || {
            let status = cluster.status(second).await;
            status.is_ok_and(|it| ![0, leader].contains(&it.leader_id))
        })
        .await;

        let (before, at) = (read("authority/crl.pem"), cluster.address(second));
        let line = format!("cert revoke node-{second} --ca authority --nodes {at}");
        let refused = preau(&line).await;
        assert_eq!(refused.code, 1, "{refused}");
        assert!(refused.err.contains("cluster would stop"), "{refused}");
        assert_eq!(read("authority/crl.pem"), before);
        assert!(Path::new(&format!("authority/node-{second}.key")).exists());

        new_certificate(&format!("node-{leader} --renew {NODE}")).await;
        wait_for_health().await;
    });
}
