use std::net::SocketAddr;

use axum::http::HeaderMap;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Extension, Router};
use bytes::Bytes;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::config::Https;

const HEADER_BYTES: usize = 8 << 10;
const HEADER_TIMEOUT: Duration = Duration::from_millis(400);

type Started = (SocketAddr, CancellationToken, tokio::task::JoinHandle<()>);

/// Starts a server for up to 16 connections. `from_proxy` is whether the tests' connections count as a trusted proxy's.
async fn start(from_proxy: bool) -> Started {
    start_with(from_proxy, None, HEADER_TIMEOUT).await
}

async fn start_with(
    from_proxy: bool,
    tls: Option<TlsAcceptor>,
    header_timeout: Duration,
) -> Started {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
    let slow = get(async || {
        tokio::time::sleep(Duration::from_millis(300)).await;
        "slow"
    });
    let thread = async || format!("on {}.", std::thread::current().name().unwrap());
    let router = Router::new()
        .route("/thread", get(thread))
        .route("/urgent", get(async || (Extension(Urgent), "noted.")))
        .route("/", get("here"))
        .route("/slow", slow)
        .route("/body", post(async |body: Bytes| body))
        .route("/echo", get(echo));
    let trusted = if from_proxy {
        "127.0.0.0/8"
    } else {
        "10.0.0.0/8"
    };
    let limits = ServerLimits {
        connections: 16,
        header_bytes: HEADER_BYTES,
        header_timeout,
        stall_timeout: HEADER_TIMEOUT,
        trusted_proxies: TrustedProxies::new(vec![trusted.parse().unwrap()]),
    };
    let served = serve(
        (api::net::Listener::Tcp(listener), tls),
        arc_swap::ArcSwap::from_pointee(limits).into(),
        router,
        Workers::start().unwrap(),
        stop.clone(),
    );
    (address, stop, tokio::spawn(served))
}

/// Switches to another protocol, in which the server repeats each byte twice.
async fn echo(mut request: Request<Body>) -> impl IntoResponse {
    let upgrade = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let mut stream = TokioIo::new(upgrade.await.unwrap());
        while let Ok(byte) = stream.read_u8().await {
            stream.write_all(&[byte, byte]).await.unwrap();
        }
    });
    let mut headers = HeaderMap::new();
    headers.insert("upgrade", "echo".parse().unwrap());
    headers.insert("connection", "upgrade".parse().unwrap());
    (axum::http::StatusCode::SWITCHING_PROTOCOLS, headers)
}

async fn connect(address: SocketAddr) -> TcpStream {
    TcpStream::connect(address).await.unwrap()
}

/// Reads until the connection ends.
async fn read(stream: &mut TcpStream) -> String {
    let mut text = Vec::new();
    // The server may reset the connection after its answer.
    let _ = stream.read_to_end(&mut text).await;
    String::from_utf8(text).unwrap()
}

async fn send(stream: &mut TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).await.unwrap();
}

#[tokio::test]
async fn urgent_connection_leaves_the_users_thread_and_ends_with_the_server() {
    let (address, _stop, server) = start_with(true, None, Duration::from_secs(3_600)).await;
    let ask = async |stream: &mut TcpStream, path: &str| {
        send(stream, &format!("GET {path} HTTP/1.1\r\nHost: a\r\n\r\n")).await;
        let mut text = Vec::new();
        while !text.ends_with(b".") {
            assert_ne!(stream.read_buf(&mut text).await.unwrap(), 0);
        }
        String::from_utf8(text).unwrap()
    };
    let (mut user, mut gate) = (connect(address).await, connect(address).await);
    ask(&mut gate, "/urgent").await;
    // The only worker has ended its turn for the other connection once it answers this one.
    assert!(ask(&mut user, "/thread").await.ends_with("on gate."));
    assert!(!ask(&mut gate, "/thread").await.ends_with("on gate."));
    server.abort();
    assert_eq!(read(&mut gate).await, "");
}

#[tokio::test]
async fn slow_and_idle_connections_are_closed() {
    let (address, _stop, _task) = start(true).await;
    let mut stream = connect(address).await;
    send(&mut stream, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    let began = Instant::now();
    assert!(read(&mut stream).await.ends_with("here"));
    assert!(began.elapsed() >= HEADER_TIMEOUT / 2);
    let mut slow = connect(address).await;
    send(&mut slow, "GET / HTTP/1.1\r\nHost:").await;
    assert!(!read(&mut slow).await.contains("here"));
    let mut silent = connect(address).await;
    assert_eq!(read(&mut silent).await, "");
}

#[tokio::test]
async fn headers_beyond_the_limit_are_refused() {
    let (address, _stop, _task) = start(true).await;
    let mut stream = connect(address).await;
    let long = "a".repeat(HEADER_BYTES);
    send(
        &mut stream,
        &format!("GET / HTTP/1.1\r\nHost: a\r\nX-Long: {long}\r\n\r\n"),
    )
    .await;
    let answer = read(&mut stream).await;
    assert!(answer.starts_with("HTTP/1.1 431"), "{answer}");
}

#[tokio::test]
async fn one_address_gets_a_quarter_of_the_connections_and_a_proxy_all_of_them() {
    for (from_proxy, most) in [(false, 4), (true, 16)] {
        let (address, _stop, _task) = start(from_proxy).await;
        let mut held = Vec::new();
        for _ in 0..most {
            let mut stream = connect(address).await;
            send(&mut stream, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n").await;
            held.push(stream);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
        let refused = read(&mut connect(address).await).await;
        assert!(refused.starts_with("HTTP/1.1 503"), "{refused}");
        for mut stream in held {
            assert!(read(&mut stream).await.ends_with("slow"));
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
        let mut stream = connect(address).await;
        send(&mut stream, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
        assert!(read(&mut stream).await.ends_with("here"));
    }
}

#[tokio::test]
async fn request_fails_if_its_body_does_not_arrive() {
    let (address, _stop, _task) = start(true).await;
    let mut stream = connect(address).await;
    let head = "POST /body HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n";
    send(&mut stream, &format!("{head}ab")).await;
    let began = Instant::now();
    let answer = read(&mut stream).await;
    assert!(answer.starts_with("HTTP/1.1 400"), "{answer}");
    assert!(began.elapsed() >= HEADER_TIMEOUT / 2);
    let mut stream = connect(address).await;
    send(&mut stream, &format!("{head}abcd")).await;
    assert!(read(&mut stream).await.ends_with("abcd"));
}

#[tokio::test]
async fn upgraded_connections_count_and_may_be_silent() {
    let (address, _stop, _task) = start(false).await;
    let mut upgraded = Vec::new();
    for _ in 0..4 {
        let mut stream = connect(address).await;
        let head = "GET /echo HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n";
        send(&mut stream, head).await;
        let mut answer = Vec::new();
        while !answer.ends_with(b"\r\n\r\n") {
            answer.push(stream.read_u8().await.unwrap());
        }
        assert!(answer.starts_with(b"HTTP/1.1 101"));
        upgraded.push(stream);
    }
    tokio::time::sleep(2 * HEADER_TIMEOUT).await;
    let refused = read(&mut connect(address).await).await;
    assert!(refused.starts_with("HTTP/1.1 503"), "{refused}");
    for stream in &mut upgraded {
        stream.write_u8(b'x').await.unwrap();
        let mut answer = [0; 2];
        stream.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"xx");
    }
    drop(upgraded);
    tokio::time::sleep(Duration::from_millis(50)).await;
    let mut stream = connect(address).await;
    send(&mut stream, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    assert!(read(&mut stream).await.ends_with("here"));
}

#[tokio::test]
async fn longest_idle_connection_closes_if_all_are_taken() {
    let (address, _stop, _task) = start_with(false, None, Duration::from_secs(20)).await;
    let from = async |host: u8| {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, host], 0).into()).unwrap();
        socket.connect(address).await.unwrap()
    };
    let answered = async |stream: &mut TcpStream| {
        send(stream, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").await;
        let mut answer = Vec::new();
        while !answer.ends_with(b"here") {
            answer.push(stream.read_u8().await.unwrap());
        }
    };
    let mut held = Vec::new();
    for nth in 0..16 {
        let mut stream = from(1 + nth / 4).await;
        answered(&mut stream).await;
        held.push(stream);
    }
    // After another request on the first connection, the second one is idle for the longest time.
    answered(&mut held[0]).await;
    let mut newcomer = from(9).await;
    answered(&mut newcomer).await;
    assert_eq!(
        held[1].read(&mut [0]).await.unwrap(),
        0,
        "the connection is still open"
    );
    held.remove(1);
    for stream in &mut held {
        answered(stream).await;
    }
    // Connections with a request in progress don't close.
    for stream in held.iter_mut().chain([&mut newcomer]) {
        send(stream, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n").await;
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    let refused = read(&mut from(9).await).await;
    assert!(refused.starts_with("HTTP/1.1 503"), "{refused}");
}

#[tokio::test]
async fn requests_in_progress_are_answered_before_the_server_stops() {
    let (address, stop, task) = start(true).await;
    let mut stream = connect(address).await;
    send(&mut stream, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n").await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    stop.cancel();
    assert!(read(&mut stream).await.ends_with("slow"));
    task.await.unwrap();
    assert!(TcpStream::connect(address).await.is_err());
}

#[tokio::test]
async fn tls_offers_http_1_too_and_the_handshake_has_a_timeout() {
    use tokio_rustls::TlsConnector;
    use tokio_rustls::rustls::{ClientConfig, RootCertStore};
    let dir = tempfile::tempdir().unwrap();
    let made = rcgen::generate_simple_self_signed(vec!["portal.example".into()]).unwrap();
    let (cert, key) = (dir.path().join("cert"), dir.path().join("key"));
    std::fs::write(&cert, made.cert.pem()).unwrap();
    testkit::write_secret(&key, made.signing_key.serialize_pem());
    let swapped = Https {
        cert: key.clone(),
        key: cert.clone(),
    };
    let Err(error) = Certificate::load(&swapped, ["cert", "key"]) else {
        panic!("the key is no certificate");
    };
    assert!(error.to_string().contains("certificates in PEM"), "{error}");
    let tls = Certificate::load(&Https { cert, key }, ["cert", "key"]).unwrap();
    let tls = tls.acceptor().unwrap();
    let (full, _stop, _task) = start_with(true, Some(tls.clone()), Duration::from_secs(3)).await;
    let mut all = futures_util::future::join_all((0..20).map(|_| connect(full))).await;
    for stream in &mut all {
        assert_eq!(read(stream).await, "", "clear text");
    }
    let (address, _stop, _task) = start_with(true, Some(tls), HEADER_TIMEOUT).await;
    let mut roots = RootCertStore::empty();
    roots.add(made.cert.der().clone()).unwrap();
    let provider = Arc::new(tokio_rustls::rustls::crypto::aws_lc_rs::default_provider());
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let connector = TlsConnector::from(Arc::new(config));
    let name = "portal.example".try_into().unwrap();
    let stream = connect(address).await;
    let mut stream = connector.connect(name, stream).await.unwrap();
    assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"http/1.1"[..]));
    let group = stream.get_ref().1.negotiated_key_exchange_group().unwrap();
    assert_eq!(
        group.name(),
        tokio_rustls::rustls::NamedGroup::X25519MLKEM768
    );
    let head = b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    stream.write_all(head).await.unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.unwrap();
    assert!(answer.ends_with(b"here"));
    let mut silent = connect(address).await;
    assert_eq!(read(&mut silent).await, "");
}
