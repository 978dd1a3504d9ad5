//! One bit of a node's log flips while the node is stopped.

use std::path::{Path, PathBuf};

use testkit::Cluster;

use crate::load::Load;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a cluster under full load"]
async fn node_with_a_damaged_log_refuses_to_start_and_says_what_to_do() {
    let mut cluster = Cluster::start(3).await;
    let load = Load::start(&cluster, 2);
    load.check(&cluster).await;
    cluster.wait_until_stored().await;
    let damaged = if cluster.leader().await == 3 { 2 } else { 3 };
    assert!(cluster.terminate(damaged).await.success());

    // The name of a holder is in the middle of the entry in which it took its lease.
    let name = b"bench-17";
    let mut flipped = None;
    for file in files(&cluster.data(damaged).join("log")) {
        let mut bytes = std::fs::read(&file).unwrap();
        if let Some(at) = bytes.windows(name.len()).position(|window| window == name) {
            bytes[at] ^= 0x01;
            std::fs::write(&file, bytes).unwrap();
            flipped = Some(file);
            break;
        }
    }
    let file = flipped.expect("no log entry names the holder");

    cluster.spawn(damaged);
    let status = cluster.wait_for_exit(damaged).await;
    assert_eq!(status.code(), Some(1), "{status}");
    let log = cluster.log(damaged);
    let last = log.lines().last().unwrap();
    println!("{last}");
    for part in [
        file.parent().unwrap().to_str().unwrap(),
        "is damaged",
        "under a new node id",
    ] {
        assert!(last.contains(part), "{part:?} is missing: {log}");
    }

    // The other two nodes still accept changes.
    cluster
        .run_eventually(&["pool", "set", "other", "--capacity", "5"])
        .await;
}

/// All files below a directory, in a fixed order.
fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found.sort();
    found
}
