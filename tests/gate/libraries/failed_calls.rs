//! No request makes a library take its gate for gone, and none gets in because its call has failed.

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::future::join_all;
use testkit::http::Client;
use testkit::{Cluster, Process, TIMEOUT, free_port};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::KINDS;
use super::machine::{Machine, fill};
use super::pupil::{PAGE, Pupil};
use crate::connected_portal::{install, launch, portal_command, settings, with_gates};
use crate::site::Site;

/// Part of a library's own answer to a request that no gate takes.
const INVALID: &str = "too long or invalid";

/// Returns the queries and headers of odd requests. A server may refuse some of them by itself.
fn odd_requests(proof_cookie: &str) -> Vec<(String, Vec<u8>)> {
    let line = |start: &str, byte, count| [start.as_bytes(), &vec![byte; count], b"\r\n"].concat();
    let lines = |count, byte, each| {
        Vec::from_iter((0..count).flat_map(|nth| line(&format!("x-{nth}: "), byte, each)))
    };
    let forged = format!("cookie: a=b; {proof_cookie}=");
    vec![
        // JSON takes up to six bytes for each of these.
        (String::new(), lines(40, 0xe9, 8_000)),
        (String::new(), lines(80, b'a', 8_000)),
        (String::new(), line(&forged, 0xff, 60_000)),
        (String::new(), line("cookie: a=", b'"', 300_000)),
        ("a".repeat(600_000), Vec::new()),
        ("%00%ff%ed%a0%80".into(), b"x: \xed\xa0\x80\xff\r\n".into()),
    ]
}

/// Sends a request that no ordinary client would. Returns the answer, which may be cut off.
async fn send_raw(pupil: &Pupil, target: &str, headers: &[u8]) -> String {
    let cookies = pupil.user.cookies.iter();
    let cookies = Vec::from_iter(cookies.map(|(name, value)| format!("{name}={value}"))).join("; ");
    let start = format!(
        "GET {target} HTTP/1.1\r\nhost: portal\r\nconnection: close\r\naccept: text/html\r\n\
         cookie: {cookies}\r\n"
    );
    let stream = TcpStream::connect(("127.0.0.1", pupil.user.port));
    let (mut stream, mut answer) = (stream.await.unwrap(), Vec::new());
    let request = [start.as_bytes(), headers, b"\r\n"].concat();
    let exchange = async {
        let _ = stream.write_all(&request).await;
        let _ = stream.read_to_end(&mut answer).await;
    };
    timeout(TIMEOUT, exchange).await.unwrap();
    String::from_utf8_lossy(&answer).into()
}

/// In an outage, these portals would admit the newcomer.
async fn check_still_counts(newcomer: &mut Pupil, after: &str) {
    let status = newcomer.get(PAGE).await.status;
    assert_eq!(status, 303, "{} after {after:.200}", newcomer.name);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn odd_requests_cause_no_outage_and_are_not_admitted() {
    let Some(dir) = install().await else { return };
    let (machine, ports) = (Machine::start(1).await, KINDS.map(|_| free_port()));
    let portals = KINDS.into_iter().zip(ports).map(async |portal| {
        let mut command = machine.with_variables(portal_command(&dir, portal, "admit"));
        command.env("WORKERS", "1");
        launch(command, portal, &machine.cluster.file(portal.0)).await
    });
    let _portals = join_all(portals).await;
    for seated in fill(ports).await {
        let (kind, port) = (&seated.name, seated.user.port);
        let mut cookies = seated.user.cookies.keys();
        let proof_cookie = cookies.find(|it| it.starts_with("preau-")).unwrap();
        let mut newcomer = Pupil::log_in(port, &format!("new-{kind}")).await;
        let (mut stranger, mut invalid) = (newcomer.clone(), 0);
        stranger.user.cookies.clear();
        for (query, headers) in odd_requests(proof_cookie) {
            let answer = send_raw(&stranger, &format!("/preau/turn?{query}"), &headers).await;
            check_still_counts(&mut newcomer, &answer).await;
            invalid += usize::from(answer.contains(INVALID));
            let answer = send_raw(&newcomer, &format!("/course?{query}"), &headers).await;
            assert!(!answer.contains("page of new"), "{kind}: {answer:.200}");
            check_still_counts(&mut newcomer, &answer).await;
        }
        assert!(invalid > 0, "no request has reached the library of {kind}");
    }
}

/// Passes calls on to a gate, except those for which a request's query names a fault.
async fn relay(State(gate): State<u16>, uri: Uri, headers: HeaderMap, body: Bytes) -> Response {
    let has = |fault: &str| String::from_utf8_lossy(&body).contains(&format!("fault={fault}"));
    if has("silence") {
        return std::future::pending().await;
    } else if has("hang-up") {
        let error = futures_util::stream::iter([Err::<Bytes, _>("hang up")]);
        return Body::from_stream(error).into_response();
    } else if has("unavailable") {
        return (StatusCode::SERVICE_UNAVAILABLE, "{}").into_response();
    } else if has("invalid") {
        return (StatusCode::BAD_REQUEST, "{}").into_response();
    } else if has("page") {
        return (StatusCode::BAD_GATEWAY, "<html>").into_response();
    }
    let secret = [("authorization", headers["authorization"].to_str().unwrap())];
    let (client, url) = (Client::default(), format!("http://127.0.0.1:{gate}{uri}"));
    let answer = client.send("POST", &url, &secret, body).await.unwrap();
    (answer.status, answer.body).into_response()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals, and outwaits a call"]
async fn failed_call_is_no_outage_while_the_gate_answers_a_probe() {
    let Some(dir) = install().await else { return };
    let (cluster, ports) = (Cluster::start(1).await, KINDS.map(|_| free_port()));
    let urls = ports.map(|port| format!("http://127.0.0.1:{port}"));
    let api = settings(&cluster, "", &Vec::from_iter(KINDS.into_iter().zip(urls)));
    let site = Site::start_with(cluster, "", &api, 5, 1).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new().fallback(relay);
    tokio::spawn(axum::serve(listener, router.with_state(site.gate(0).api_port)).into_future());
    let portals = KINDS.into_iter().zip(ports).map(async |portal| {
        let mut command = with_gates(&dir, &site, portal, "admit");
        command.env("PREAU_GATES", &address).env("WORKERS", "1");
        launch(command, portal, &site.cluster.file(portal.0)).await
    });
    let _portals: Vec<Process> = join_all(portals).await;
    let (gate, all) = (site.gate(0).port, KINDS.iter().zip(ports));
    let seated = join_all(all.map(|(kind, port)| Pupil::enter(port, kind, gate))).await;
    join_all(seated.into_iter().map(async |mut seated| {
        let mut newcomer = Pupil::log_in(seated.user.port, &format!("new-{}", seated.name)).await;
        for fault in ["hang-up", "unavailable", "page", "silence"] {
            let page = newcomer.get(&format!("/course?fault={fault}")).await;
            assert_eq!(page.status, 503, "{}: {fault}", newcomer.name);
            check_still_counts(&mut newcomer, fault).await;
        }
        // The start of work needs a call. Her verdict takes its place, unless she has spoilt it.
        for (fault, status) in [("unavailable", 200), ("invalid", 400)] {
            let page = seated.get(&format!("/quiz?fault={fault}")).await;
            assert_eq!(page.status, status, "{}: {fault}", seated.name);
        }
    }))
    .await;
}
