//! A client in another language: Python's grpcio, with stubs generated from `proto/`.

use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::paths::repository;
use testkit::{Cluster, Ran};

/// All of the same minor version, because they share generated code.
const PACKAGES: &[&str] = &[
    "grpcio==1.85.3",
    "grpcio-tools==1.85.1",
    "grpcio-health-checking==1.85.1",
    "grpcio-reflection==1.85.1",
];

/// Returns a Python with gRPC, or skips the test if pip can't install it.
pub async fn python() -> Option<PathBuf> {
    let venv = Path::new(env!("CARGO_TARGET_TMPDIR")).join("interop-venv");
    let venv = tokio::task::spawn_blocking(move || needs::python(&venv, PACKAGES));
    Some(needs::or_skip(venv.await.unwrap())?.join("bin/python"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: installs grpcio"]
async fn python_client_takes_renews_and_returns_leases() {
    let Some(python) = python().await else {
        return;
    };
    let cluster = Cluster::start(3).await;
    cluster.run(&[
        "pool",
        "set",
        "ent",
        "--capacity",
        "120",
        "--ttl-ms",
        "30000",
    ]);
    cluster.run(&["region", "set", "ent", "normandie"]);
    cluster.run(&["region", "set", "ent", "bretagne", "--nominal", "30"]);
    let root = repository();
    let stubs = cluster.file("stubs");
    std::fs::create_dir(&stubs).unwrap();
    let ran = tokio::task::spawn_blocking({
        let addresses = cluster.addresses();
        move || {
            Command::new(python)
                .arg(root.join("tests/interop/client.py"))
                .arg(root.join("proto"))
                .arg(stubs)
                .args(addresses)
                .output()
        }
    })
    .await
    .unwrap()
    .unwrap();
    println!("{}", Ran::from(ran).ok());
    assert!(cluster.leases("ent").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: installs grpcio"]
async fn python_client_of_the_first_protocol_works_through_a_killed_leader() {
    let Some(python) = python().await else {
        return;
    };
    let root = repository();
    let mut git = Command::new("git");
    git.args(["show", "64cb931:proto/preau/v1/lease.proto"]);
    let proto = git.current_dir(root).output().unwrap();
    if !proto.status.success() {
        return needs::skip(format!("this clone has no history: {}", Ran::from(proto)));
    }
    let mut cluster = Cluster::start(3).await;
    let (stubs, budget) = (cluster.file("stubs"), cluster.file("budget.toml"));
    std::fs::create_dir_all(stubs.join("preau/v1")).unwrap();
    std::fs::write(stubs.join("preau/v1/lease.proto"), proto.stdout).unwrap();
    let regions = ["by_call", "by_batch", "by_stream"]
        .map(|name| format!("[[pool.region]]\nname = '{name}'\nnominal = 10\nceiling = 10\n"));
    let pool = "[[pool]]\nname = 'ent'\ncapacity = 30\nttl_ms = 600000\nsession.idle_s = 900\n\
                class = [{ name = 'pupils' }, { name = 'teachers', priority = 'first' }, \
                { name = 'parents', priority = 'last' }]\n";
    std::fs::write(&budget, pool.to_owned() + &regions.concat()).unwrap();
    cluster.run(&["apply", "-f", budget.to_str().unwrap()]);

    let leader = cluster.leader().await;
    let mut client = Command::new(python);
    client
        .arg("-B")
        .arg(root.join("tests/interop/first_protocol.py"));
    client
        .args([&stubs, &stubs])
        .arg(cluster.address(leader % 3 + 1));
    let ran = client
        .arg(cluster.pid(leader).to_string())
        .output()
        .unwrap();
    Ran::from(ran).ok();
    cluster.wait_for_exit(leader).await;
    assert!(cluster.leases("ent").await.is_empty());
}
