//! TLS: everyone shows a certificate, and only nodes call as nodes.

use std::time::Duration;

use api::v1;
use api::v1::cluster_service_client::ClusterServiceClient;
use api::v1::peer_service_client::PeerServiceClient;
use node::{Node, StartError};
use tempfile::TempDir;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tonic::{Code, Request};

use crate::common::{PATIENCE, config, reason};
use crate::pki::Pki;

async fn start(dir: &TempDir, pki: &Pki) -> Node {
    let mut config = config(dir, 1);
    pki.secure(&mut config);
    Node::start(config).await.expect("a node")
}

fn vote() -> Request<v1::VoteRequest> {
    let ballot = v1::Ballot {
        term: u64::MAX,
        node_id: 7,
        committed: false,
    };
    let mut request = Request::new(v1::VoteRequest {
        ballot: Some(ballot),
        ..v1::VoteRequest::default()
    });
    let metadata = request.metadata_mut();
    for (key, value) in [
        ("preau-cluster", "x"),
        ("preau-node", "1"),
        ("preau-role", "voter"),
    ] {
        metadata.insert(key, value.parse().expect("ASCII"));
    }
    request
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_front_end_can_not_vote_or_stop_a_fresh_node() {
    let (dir, pki) = (TempDir::new().expect("a directory"), Pki::new());
    let node = start(&dir, &pki).await;
    let address = node.address().to_string();
    let mut gate = PeerServiceClient::new(pki.channel(&address, pki.caller("gate.normandie")));
    let status = gate.vote(vote()).await.expect_err("no node");
    assert_eq!(
        (status.code(), reason(&status).as_str()),
        (Code::PermissionDenied, "NOT_A_NODE")
    );
    let other = Pki::new();
    let mut forged = PeerServiceClient::new(pki.channel(&address, {
        let files = other.node(9);
        api::tls::Files {
            ca: pki.node(9).ca,
            ..files
        }
    }));
    let status = forged.vote(vote()).await.expect_err("another authority");
    assert_eq!(reason(&status), "");
    let still_runs = timeout(Duration::from_millis(100), node.stopped()).await;
    assert!(still_runs.is_err(), "{still_runs:?}");
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_strangers_are_cut_off_and_keep_no_one_out() {
    let (dir, pki) = (TempDir::new().expect("a directory"), Pki::new());
    let node = start(&dir, &pki).await;
    let mut silent = Vec::new();
    for _ in 0..600 {
        silent.push(TcpStream::connect(node.address()).await.expect("open"));
    }
    let channel = pki.channel(&node.address().to_string(), pki.caller("admin"));
    let mut admin = ClusterServiceClient::new(channel);
    let status = admin.status(v1::StatusRequest {}).await;
    status.expect("an answer in spite of the strangers");
    let began = Instant::now();
    for mut stranger in silent {
        let read = timeout(PATIENCE, stranger.read(&mut [0])).await;
        assert!(matches!(read, Ok(Ok(0) | Err(_))), "{read:?}");
    }
    assert!(began.elapsed() < PATIENCE);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_connections_end_when_their_certificate_is_revoked() {
    let (dir, pki) = (TempDir::new().expect("a directory"), Pki::new());
    let mut config = config(&dir, 1);
    pki.secure(&mut config);
    let crl = dir.path().join("crl.pem");
    let list = |revoked: &[_]| pki.authority.revocation_list(revoked).expect("a list");
    std::fs::write(&crl, list(&[])).expect("written");
    if let Some(tls) = &mut config.tls {
        tls.crl = Some(crl.clone());
    }
    let node = Node::start(config).await.expect("a node");

    let files = pki.caller("admin");
    let leaked = api::tls::certificates("cert", &files.cert).expect("a certificate");
    let channel = pki.channel(&node.address().to_string(), files);
    let mut admin = ClusterServiceClient::new(channel);
    let mut ask = async || admin.status(v1::StatusRequest {}).await;
    ask().await.expect("a status");
    std::fs::write(&crl, list(&leaked)).expect("written");
    let end = Instant::now() + PATIENCE;
    // The node refuses each call too, but that leaves the connection open.
    let is_refusal = |it: tonic::Status| it.code() == tonic::Code::PermissionDenied;
    while ask().await.err().is_none_or(is_refusal) {
        assert!(Instant::now() < end, "the connection is still open");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    node.shutdown().await;
}

#[tokio::test]
async fn a_node_needs_a_certificate_for_its_host_and_for_the_peer_name() {
    let (dir, pki) = (TempDir::new().expect("a directory"), Pki::new());
    let mut config = config(&dir, 1);
    pki.secure(&mut config);
    config.advertise = Some("node-1.example:4501".into());
    let error = Node::start(config.clone()).await.expect_err("another host");
    assert!(matches!(error, StartError::Tls(_)), "{error}");
    assert!(error.to_string().starts_with("tls.cert: "), "{error}");
    config.advertise = None;
    if let Some(tls) = &mut config.tls {
        tls.peer_name = "other.preau".into();
    }
    let error = Node::start(config).await.expect_err("another peer name");
    assert!(error.to_string().starts_with("tls.cert: "), "{error}");
}
