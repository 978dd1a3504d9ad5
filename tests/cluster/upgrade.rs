//! A cluster is upgraded from each release node by node, under load, and can be taken back until
//! all nodes are new.

use std::path::PathBuf;
use std::time::Duration;

use crate::harness::{Cluster, preau};
use crate::load::Load;
use crate::releases::{self, RELEASES};

const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the releases"]
async fn cluster_is_upgraded_from_each_release_and_taken_back_under_load() {
    let new = PathBuf::from(preau().get_program());
    for old in RELEASES.into_iter().filter_map(releases::program) {
        let mut cluster = Cluster::start_program(&old).await;
        let load = Load::start(&cluster, 40);

        // The guide says: the leader last.
        let leader = cluster.leader().await;
        let followers: Vec<u64> = (1..=3).filter(|&id| id != leader).collect();
        cluster.upgrade(followers[0], &new, &[]).await;
        // An operator who changes their mind.
        cluster.upgrade(followers[0], &old, &[]).await;
        for id in [followers[0], followers[1], leader] {
            cluster.upgrade(id, &new, &[]).await;
        }

        let service = load.check(&cluster).await;
        println!("upgraded: {service}");
        assert!(service.gap < MAX_GAP, "{service}");
    }
}

/// CI runs this beside the tests that wait, ahead of the tests that need the programs.
#[test]
#[ignore = "builds the releases ahead of time"]
fn releases_build() {
    for program in RELEASES.into_iter().filter_map(releases::program) {
        let version = std::process::Command::new(program)
            .arg("--version")
            .output();
        assert!(version.unwrap().stdout.starts_with(b"preau 0.1.0"));
    }
}
