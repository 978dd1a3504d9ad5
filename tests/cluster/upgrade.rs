//! A cluster is upgraded from the last release node by node, under load, and can be taken back until all nodes are new.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::harness::{Cluster, eventually, preau, said};
use crate::load::Load;

/// The release that nodes of this version work with, by its commit: a clone may lack the tag.
const LAST_RELEASE: &str = "319b85351e00364708853478100c5bb596fe52db";

const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the last release"]
async fn cluster_is_upgraded_from_the_last_release_and_taken_back_under_load() {
    let Some(old) = last_release() else {
        println!("SKIPPED: this source tree has no history, so the last release can't be built");
        return;
    };
    let new = PathBuf::from(preau().get_program());
    let mut cluster = Cluster::start_program(&old).await;
    let load = Load::start(&cluster, 40);

    // The guide says: the leader last.
    let leader = cluster.leader().await;
    let followers: Vec<u64> = (1..=3).filter(|&id| id != leader).collect();
    replace(&mut cluster, &new, followers[0]).await;
    // An operator who changes their mind.
    replace(&mut cluster, &old, followers[0]).await;
    replace(&mut cluster, &new, followers[0]).await;
    replace(&mut cluster, &new, followers[1]).await;
    replace(&mut cluster, &new, leader).await;

    let service = load.check(&cluster).await;
    println!("upgraded: {service}");
    assert!(service.gap < MAX_GAP, "{service}");
}

/// Stops a node, and starts it with another `preau` binary. Returns when it has all entries.
async fn replace(cluster: &mut Cluster, program: &Path, id: u64) {
    let status = cluster.terminate(id).await;
    assert!(status.success(), "{status}: {}", cluster.log(id));
    cluster.program = program.to_owned();
    let leader = cluster.leader().await;
    let applied = cluster
        .status(leader)
        .await
        .map(|status| status.applied_index);
    cluster.spawn(id);
    eventually("the node catches up", || async {
        let status = cluster.status(id).await.ok_or("no answer")?;
        match Some(status.applied_index) >= applied {
            true => Ok(()),
            false => Err(format!("{} applied of {applied:?}", status.applied_index)),
        }
    })
    .await;
}

/// Builds the last release, unless it was built before. `None` if this source tree has no history.
fn last_release() -> Option<PathBuf> {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("release-{LAST_RELEASE}"));
    let program = dir.join("target/debug/preau");
    if program.exists() {
        return Some(program);
    }
    std::fs::create_dir_all(&dir).unwrap();
    let archive = dir.join("source.tar");
    let run = |command: &mut Command| command.stdin(Stdio::null()).output().unwrap();
    let archived = run(Command::new("git")
        .args(["archive", LAST_RELEASE, "--output"])
        .arg(&archive)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")));
    if !archived.status.success() {
        eprintln!("git archive: {}", said(&archived));
        return None;
    }
    let unpacked = run(Command::new("tar")
        .arg("-xf")
        .arg(&archive)
        .arg("-C")
        .arg(&dir));
    assert!(unpacked.status.success(), "tar: {}", said(&unpacked));
    let built = run(Command::new(env!("CARGO"))
        .args(["build", "--locked", "--bin", "preau"])
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_PROFILE_DEV_LTO", "off")
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_TARGET_DIR", dir.join("target"))
        // Not the folder of this build: cargo would take the release's libraries for those of this version.
        .env_remove("CARGO_BUILD_BUILD_DIR")
        .current_dir(&dir));
    assert!(built.status.success(), "cargo build: {}", said(&built));
    Some(program)
}
