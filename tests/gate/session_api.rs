//! The session API, with stubs that real tools generate.

use std::process::Command;

use axum::http::Method;
use serde_json::Value;
use testkit::Cluster;
use testkit::paths::repository;
use testkit::site::PORTAL_URL;
use testkit::user::{Answer, User};

use crate::connected_portal::{SECRET, is_installed, settings};
use crate::site::{Site, run};

pub async fn start(capacity: usize, pool: &str, gates: usize) -> Site {
    start_on(Cluster::start(1).await, capacity, pool, gates).await
}

async fn start_on(cluster: Cluster, capacity: usize, pool: &str, gates: usize) -> Site {
    let settings = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
    let site = Site::start_with(cluster, pool, &settings, capacity, gates).await;
    site.wait_until_met().await;
    site
}

pub async fn post(port: u16, secret: &str, call: &str, body: String) -> Answer {
    let (mut portal, secret) = (User::new(port), format!("Bearer {secret}"));
    let (path, headers) = (
        format!("/preau.v1.SessionService/{call}"),
        [("authorization", secret.as_str())],
    );
    let answer = portal.send(Method::POST, &path, &headers, body.into());
    answer.await.unwrap()
}

pub async fn call(site: &Site, gate: usize, call: &str, request: Value) -> Value {
    let secret = format!("portal-{SECRET}");
    let answer = post(site.gate(gate).api_port, &secret, call, request.to_string()).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    serde_json::from_slice(&answer.body).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: generates and compiles stubs"]
async fn stubs_from_the_books_commands_make_the_three_calls() {
    if !is_installed(&["protoc", "grpc_java_plugin", "protoc-gen-go-grpc", "javac"]) {
        return;
    }
    let site = start_on(Cluster::start(3).await, 100, "", 1).await;
    let root = repository();
    let book = std::fs::read_to_string(root.join("docs/src/reference/protocol.md")).unwrap();
    let (_, commands) = book.split_once("```sh\n").unwrap();
    let (commands, _) = commands.split_once("```").unwrap();
    let dir = site.cluster.file("");
    std::os::unix::fs::symlink(root.join("proto"), dir.join("proto")).unwrap();
    run(Command::new("bash")
        .args(["-ec", commands])
        .current_dir(&dir))
    .unwrap();
    let go = std::fs::read_to_string(dir.join("go/preauv1/session_grpc.pb.go")).unwrap();
    assert!(go.contains("package preauv1") && go.contains("func NewSessionServiceClient("));

    let follower = site.cluster.leader().await % 3 + 1;
    let mut java = Command::new("bash");
    java.arg(root.join("tests/interop/calls.sh"))
        .arg(format!("127.0.0.1:{}", site.gate(0).api_port))
        .arg(format!("portal-{SECRET}"))
        .arg(site.cluster.address(follower))
        .current_dir(&dir);
    let said = tokio::task::spawn_blocking(move || run(&mut java));
    let expected = [
        "in: seated",
        "ending: [stranger]",
        "ending: [pupil, stranger]",
        "INVALID_ARGUMENT user: 0 bytes given",
        "UNAUTHENTICATED authorization: no secret given",
        "reason: NO_SUCH_POOL",
    ];
    assert_eq!(said.await.unwrap().unwrap(), expected.join("\n"));
}
