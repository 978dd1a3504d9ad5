//! Attacks on a cluster with TLS: by strangers without a certificate, and by a front-end of another region.

use std::process::Command;

use testkit::paths::repository;
use testkit::{Cluster, Ran};

use crate::python_client::python;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: installs grpcio"]
async fn strangers_and_other_regions_change_nothing() {
    let Some(python) = python().await else {
        return;
    };
    let cluster = Cluster::start_secure(3).await;
    let set_up = [
        "pool set ent --capacity 120 --ttl-ms 600000",
        "region set ent normandie",
        "region set ent bretagne",
        "pool set exams --capacity 100 --ttl-ms 2000 --reclaim-after-s 1",
        "region set exams normandie --nominal 50",
        "region set exams bretagne --nominal 50",
        "access grant gate.normandie front-end --region normandie",
        "access grant gate.rival front-end --region bretagne",
    ];
    for command in set_up {
        let words: Vec<&str> = command.split(' ').collect();
        cluster.run_eventually(&words).await;
    }
    for name in ["gate.normandie", "gate.rival"] {
        cluster.new_cert(&[name]);
    }
    let taken = cluster.preau_as(
        "gate.normandie",
        &[
            "lease",
            "take",
            "ent",
            "normandie",
            "portal",
            "--wanted",
            "50",
        ],
    );
    taken.ok();
    let before = cluster.leases("ent").await;
    assert_eq!(before.len(), 1);

    let root = repository();
    let stubs = cluster.file("stubs");
    std::fs::create_dir(&stubs).unwrap();
    let mut attacks = Command::new(python);
    attacks
        .arg(root.join("tests/interop/attacks.py"))
        .arg(root.join("proto"))
        .arg(stubs)
        .arg(cluster.certs())
        .arg(before[0].lease_id.to_string())
        .args(cluster.addresses());
    let ran = tokio::task::spawn_blocking(move || attacks.output())
        .await
        .unwrap()
        .unwrap();
    println!("{}", Ran::from(ran).ok());

    assert_eq!(cluster.leases("ent").await, before);
    let leader = cluster.leader().await;
    let status = cluster.status(leader).await.unwrap();
    assert_eq!(status.members.len(), 3);
    for id in 1..=3 {
        let log = cluster.log(id);
        assert!(log.contains("refused a call"), "{log}");
        assert!(log.contains("closed a connection"), "{log}");
        // They still run, and stop when they should.
        assert!(cluster.status(id).await.is_some());
    }
}
