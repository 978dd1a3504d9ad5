//! A cluster is upgraded from each release node by node, under load, and can be taken back until
//! all nodes are new.

use std::path::Path;
use std::time::Duration;

use testkit::paths::program;
use testkit::{Cluster, releases};

use crate::load::Load;

const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the release"]
async fn cluster_is_upgraded_from_the_last_release_and_taken_back_under_load() {
    if let Some(old) = releases::last() {
        upgrade(&old.program).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the releases"]
async fn cluster_is_upgraded_from_older_releases_and_taken_back_under_load() {
    for old in releases::older() {
        upgrade(&old.program).await;
    }
}

async fn upgrade(old: &Path) {
    let new = program();
    let mut cluster = Cluster::start_program(old).await;
    let load = Load::start(&cluster, 40);

    // The guide says: the leader last.
    let leader = cluster.leader().await;
    let followers: Vec<u64> = (1..=3).filter(|&id| id != leader).collect();
    cluster.upgrade(followers[0], &new, &[]).await;
    // An operator who changes their mind.
    cluster.upgrade(followers[0], old, &[]).await;
    for id in [followers[0], followers[1], leader] {
        cluster.upgrade(id, &new, &[]).await;
    }

    let service = load.check(&cluster).await;
    println!("upgraded: {service}");
    assert!(service.gap < MAX_GAP, "{service}");
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_release_0_5_0_is_restored_with_its_settings_and_audit_trail() {
    let cluster = Cluster::start(1).await;
    let file = testkit::paths::repository().join("tests/cluster/backup-0.5.0.bin");
    cluster
        .run_eventually(&["restore", file.to_str().unwrap()])
        .await;
    assert!(
        cluster
            .run(&["export"])
            .contains("new_users_per_minute = 60")
    );
    assert!(cluster.run(&["audit"]).contains("2027-01-04"));
}

/// CI runs this beside the tests that wait, ahead of the tests that need the program.
#[test]
#[ignore = "builds the release ahead of time"]
fn last_release_builds() {
    check_version(releases::last());
}

#[test]
#[ignore = "builds the releases ahead of time"]
fn each_of_the_older_releases_builds() {
    check_version(releases::older());
}

fn check_version(releases: impl IntoIterator<Item = releases::Release>) {
    for release in releases {
        let version =
            needs::run(std::process::Command::new(release.program).arg("--version")).unwrap();
        assert!(
            version.starts_with(&format!("preau {}", release.version)),
            "{version}"
        );
    }
}
