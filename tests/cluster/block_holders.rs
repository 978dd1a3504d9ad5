//! Operators' commands reach holders without a queue, and `doctor` names faulty ones.

use std::time::{Duration, Instant};

use api::health::ANSWER_AGE;
use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use client::{Holder, Nodes};
use testkit::{Cluster, TIMEOUT, until};

async fn holder(nodes: &Nodes, name: &str) -> Holder {
    let builder = Holder::on(Ok(nodes.clone())).pool("ent").region("corse");
    builder.name(name).spare(5).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_outlast_a_revocation_that_is_undone_and_a_pause() {
    let cluster = Cluster::start_secure(1).await;
    cluster.operate("pool set ent --capacity 5").await;
    cluster.operate("region set ent corse").await;
    cluster.operate("access grant portal front-end").await;
    cluster.new_cert(&["portal", "--days", "3"]);
    let nodes = Nodes::with(cluster.addresses(), cluster.options_of("portal")).unwrap();
    let portal = holder(&nodes, "bastia").await;
    let (_seat, lease) = (
        portal.try_seat().unwrap(),
        cluster.leases("ent").await[0].lease_id,
    );

    let advice = cluster
        .wait_for_finding("caller \"portal\" expires in 2 days")
        .await;
    let mut renew = testkit::command();
    renew.args(advice.split_once(": preau ").unwrap().1.split(' '));
    needs::run(renew.current_dir(cluster.file(""))).unwrap();
    cluster.wait_for_health().await;

    let revoked = cluster.json(&["access", "revoke", "portal"]);
    assert_eq!(revoked["leases"][0]["holder"], "bastia");
    cluster.wait_for_finding("it has lost its role").await;
    cluster.operate("pool pause ent --reason Test").await;
    cluster.operate("access grant portal front-end").await;
    until("the pause", async || {
        cluster.leases("ent").await[0].slots == 1
    })
    .await;
    assert!(portal.try_seat().is_none());
    assert_eq!(portal.status().overdue, 0);
    let leases = cluster.leases("ent").await;
    assert_eq!((leases.len(), leases[0].lease_id), (1, lease));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a problem must last for 20 s"]
async fn doctor_names_holders_that_are_dead_deaf_or_above_their_target() {
    let cluster = Cluster::start_secure(1).await;
    cluster.operate("pool set ent --capacity 100").await;
    cluster.operate("region set ent corse").await;
    let caller = |name| {
        cluster.new_cert(&[name]);
        cluster.run(&["access", "grant", name, "front-end"]);
        Nodes::with(cluster.addresses(), cluster.options_of(name)).unwrap()
    };
    let (nodes, other) = (caller("portal"), caller("other"));
    drop(holder(&other, "sound").await);
    let _sound = holder(&nodes, "sound").await;
    for name in ["dead", "deaf", "greedy"] {
        drop(holder(&nodes, name).await);
    }
    let (leases, began) = (cluster.leases("ent").await, Instant::now());
    let node = nodes.call(TIMEOUT, async |it| Ok(LeaseServiceClient::new(it)));
    let mut node = node.await.unwrap();
    for seq in 100..123 {
        let age_ms = began.elapsed().as_millis() as u64;
        for (lease, wanted, age_ms) in [(&leases[1], 5, age_ms), (&leases[2], 2, 1_000)] {
            let (lease_id, kept, queue) = (lease.lease_id, 5, None);
            let mut request = tonic::Request::new(v1::RenewRequest {
                lease_id,
                seq,
                kept,
                wanted,
                queue,
            });
            request.metadata_mut().insert(ANSWER_AGE, age_ms.into());
            node.renew(request).await.unwrap();
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    for (name, what) in [
        ("deaf", "its renewals arrive"),
        ("greedy", "it has kept 5 slots"),
    ] {
        cluster
            .wait_for_finding(&format!("{name:?} of corse (ent): {what}"))
            .await;
    }
    let advice = cluster
        .wait_for_finding("\"dead\" of corse (ent): it has stopped")
        .await;
    cluster
        .operate(advice.split_once(": preau ").unwrap().1)
        .await;
    assert_eq!(cluster.findings().unwrap().len(), 3);
    let advice = cluster.wait_for_finding("has the same name").await;
    assert!(!advice.contains("holder remove"), "{advice}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a wish lapses after 10 s"]
async fn script_that_pauses_renews_with_its_last_wish() {
    let cluster = Cluster::start(1).await;
    let run = |line: &str| cluster.json(&Vec::from_iter(line.split(' ')));
    cluster.operate("pool set demo --capacity 120").await;
    cluster.operate("region set demo normandie").await;
    cluster
        .operate("region set demo bretagne --nominal 30")
        .await;
    let borrower = run("lease take demo normandie portal-7 --wanted 1000")["lease_id"].take();
    let owner = run("lease take demo bretagne portal-9 --wanted 30")["lease_id"].take();
    until("the lapse", async || run("pool show demo")["wanted"] == 120).await;
    assert_eq!(
        run("holder list --holder portal-9")["holders"][0]["wanted"],
        30
    );
    assert_eq!(
        run(&format!("lease renew {borrower} --kept 90"))["slots"],
        90
    );
    assert_eq!(run(&format!("lease renew {owner}"))["slots"], 30);
    cluster.operate("pool set demo --capacity 2000").await;
    assert_eq!(run(&format!("lease renew {borrower}"))["slots"], 1_000);
}
