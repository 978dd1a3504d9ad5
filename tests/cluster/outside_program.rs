//! The program of the client's README, built outside the workspace against the repository's URL.

use std::path::PathBuf;
use std::process::Command;

use testkit::paths::repository;
use testkit::releases::{build, build_dir};
use testkit::{Cluster, Ran};

/// Builds the program against the last commit. `None` if this source tree has no history.
fn program() -> Option<PathBuf> {
    let root = repository();
    if !root.join(".git").exists() {
        needs::skip("this source tree is no git repository");
        return None;
    }
    let readme = std::fs::read_to_string(root.join("crates/client/README.md")).unwrap();
    let block = |language: &str| {
        let (_, rest) = readme.split_once(&format!("```{language}\n")).unwrap();
        rest.split_once("```").unwrap().0
    };
    let dependencies = block("toml").replace("URL", &format!("file://{}", root.display()));
    let manifest = format!("[package]\nname = 'portal'\nedition = '2024'\n{dependencies}");
    let source = tempfile::tempdir().unwrap();
    std::fs::create_dir(source.path().join("src")).unwrap();
    std::fs::write(source.path().join("Cargo.toml"), manifest).unwrap();
    // Without its last step, each run ends like a crash.
    let crashing = block("rust,no_run").replace("sessions.close().await;", "");
    std::fs::write(source.path().join("src/main.rs"), crashing).unwrap();
    // With the same versions, most crates are those that the releases have built.
    std::fs::copy(root.join("Cargo.lock"), source.path().join("Cargo.lock")).unwrap();
    let (dir, _only_build) = build_dir();
    Some(build(&dir, source.path(), "portal", &[]))
}

/// CI runs this beside the tests that wait, ahead of the test below.
#[test]
#[ignore = "release: builds the program ahead of time"]
fn outside_program_builds() {
    assert!(program().is_none_or(|program| program.exists()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds a program against the repository"]
async fn readme_program_leases_with_tls_and_its_crash_loop_costs_no_slots() {
    let Some(program) = program() else {
        return;
    };
    let cluster = Cluster::start_secure(3).await;
    cluster.new_cert(&["portal"]);
    let grant = ["access", "grant", "portal", "front-end"];
    cluster.run_eventually(&grant).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "40"]);
    cluster.run(&["region", "set", "ent", "normandie"]);
    // Each run asks for 16 slots, and ends without returning them.
    for _ in 0..5 {
        let mut run = Command::new(&program);
        run.env("PREAU_NODES", cluster.addresses().join(","));
        let ran = run.current_dir(cluster.certs()).output().unwrap();
        let ran = Ran::from(ran);
        assert_eq!(ran.out, "come in\n", "{ran}");
    }
    let leases = cluster.leases("ent").await;
    assert_eq!(Vec::from_iter(leases.iter().map(|it| it.slots)), [16]);
}
