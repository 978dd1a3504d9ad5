//! A cluster is upgraded from each release node by node, under load, and can be taken back until
//! all nodes are new.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::harness::{Cluster, preau};
use crate::load::Load;
use crate::releases;

const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the release"]
async fn cluster_is_upgraded_from_the_last_release_and_taken_back_under_load() {
    if let Some(old) = releases::last() {
        upgrade(&old).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the releases"]
async fn cluster_is_upgraded_from_older_releases_and_taken_back_under_load() {
    for old in releases::older() {
        upgrade(&old).await;
    }
}

async fn upgrade(old: &Path) {
    let new = PathBuf::from(preau().get_program());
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

/// CI runs this beside the tests that wait, ahead of the tests that need the program.
#[test]
#[ignore = "builds the release ahead of time"]
fn last_release_builds() {
    check_version(releases::last(), "preau 0.2.0");
}

#[test]
#[ignore = "builds the releases ahead of time"]
fn each_of_the_older_releases_builds() {
    check_version(releases::older(), "preau 0.1.0");
}

fn check_version(programs: impl IntoIterator<Item = PathBuf>, expected: &str) {
    for program in programs {
        let version = needs::run(std::process::Command::new(program).arg("--version")).unwrap();
        assert!(version.starts_with(expected), "{version}");
    }
}
