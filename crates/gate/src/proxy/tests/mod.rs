//! The proxy before a portal that misbehaves on request.

mod http2;

use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::*;
use crate::address::TrustedProxies;
use crate::config::Config;
use crate::endpoints::Endpoints;
use crate::server::{self, Certificate, ServerLimits, Workers};

const TIMEOUT: Duration = Duration::from_secs(2);
const PAGE: &str = "Sec-Fetch-Mode: navigate\r\n";

type Stream = BufReader<TcpStream>;
/// The heads of the requests that the portal has got.
type Log = Arc<Mutex<Vec<String>>>;

struct Setup {
    gate: SocketAddr,
    log: Log,
    room: Arc<WaitingRoom>,
    _stop: DropGuard,
}

/// Reads the head of a request or an answer, in lower case. It is empty at the connection's end.
async fn read_head(stream: &mut Stream) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await.unwrap_or(0) > 0 {}
    head.to_lowercase()
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let value = |line: &'a str| line.strip_prefix(name)?.strip_prefix(": ");
    head.lines().find_map(value)
}

async fn read_body(stream: &mut Stream, head: &str) -> Option<String> {
    let mut body = vec![0; header(head, "content-length").map_or(0, |it| it.parse().unwrap())];
    stream.read_exact(&mut body).await.ok()?;
    String::from_utf8(body).ok()
}

/// Serves one connection. By default, it answers with that connection's login and the body's size.
async fn portal(mut stream: Stream, log: Log) -> Option<()> {
    let mut login = "nobody".to_owned();
    for nth in 0.. {
        let head = read_head(&mut stream).await;
        let path = head.split(' ').nth(1)?;
        log.lock().unwrap().push(head.clone());
        let body = match path {
            "/deaf" => std::future::pending().await,
            "/empty" => {
                let answer = b"HTTP/1.1 204 No Content\r\nContent-Length: 5\r\n\r\n";
                stream.write_all(answer).await.ok()?;
                return None;
            }
            "/refuse" => String::new(),
            _ => read_body(&mut stream, &head).await?,
        };
        login = header(&head, "authorization").map_or(login, str::to_owned);
        let status = match path {
            "/stale" if nth > 0 => return None,
            "/half" => {
                return stream
                    .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nab")
                    .await
                    .ok();
            }
            "/endless" => {
                stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.ok()?;
                loop {
                    stream.write_all(&[0; 4_096]).await.ok()?;
                }
            }
            "/refuse" => "413 Too Much",
            "/challenge" => "401 Who\r\nWWW-Authenticate: Basic, NTLM",
            "/slow" => sleep(TIMEOUT / 10).map(|()| "200 OK").await,
            "/never" => {
                let _ = stream.read_u8().await;
                log.lock().unwrap().push("closed".into());
                return None;
            }
            _ => "200 OK",
        };
        let text = format!("{login} {}", body.len());
        let answer = format!(
            "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{text}",
            text.len()
        );
        stream.write_all(answer.as_bytes()).await.ok()?;
        (path != "/refuse").then_some(())?;
    }
    None
}

async fn start() -> Setup {
    start_with(|_| {}).await
}

/// Starts a gate with one thread, which by default lets everyone in.
async fn start_with(change: impl FnOnce(&mut Config)) -> Setup {
    let log = Log::default();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut config = Config::new("ent", "normandie", Vec::new());
    let port = listener.local_addr().unwrap().port();
    (config.upstream, config.observe) = (Some(format!("http://127.0.0.1:{port}")), true);
    config.limits.upload_bytes = 64 << 20;
    let limits = &mut config.limits;
    (limits.upstream_s, limits.header_s, limits.connections) = (2, 2, 100);
    change(&mut config);
    let portal_log = Arc::clone(&log);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(portal(BufReader::new(stream), Arc::clone(&portal_log)));
        }
    });
    let room = WaitingRoom::for_test(&config);
    let mut upstream = Upstream::new(&config).unwrap().unwrap();
    upstream.timeout = Duration::from_secs(config.limits.upstream_s.into());
    tokio::spawn(upstream.sweep());
    let endpoints = Endpoints::new(&room, Some(Proxy::new(&room, upstream, true).into()));
    let limits = ServerLimits {
        connections: config.limits.connections,
        header_bytes: 64 << 10,
        header_timeout: Duration::from_secs(config.limits.header_s.into()),
        stall_timeout: 30 * TIMEOUT,
        trusted_proxies: TrustedProxies::new(Vec::new()),
    };
    let tls = config.https.map(|it| {
        Certificate::load(&it, ["cert", "key"])
            .unwrap()
            .acceptor()
            .unwrap()
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (gate, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
    let workers = Workers::start().unwrap();
    tokio::spawn(server::serve(
        (api::net::Listener::Tcp(listener), tls),
        arc_swap::ArcSwap::from_pointee(limits).into(),
        endpoints,
        workers,
        stop.clone(),
    ));
    let _stop = stop.drop_guard();
    Setup {
        gate,
        log,
        room,
        _stop,
    }
}

impl Setup {
    async fn connect(&self) -> Stream {
        BufReader::new(TcpStream::connect(self.gate).await.unwrap())
    }

    /// Sends a request on a new connection.
    async fn ask(&self, line: &str, headers: &str, bytes: usize) -> (u16, String) {
        ask(&mut self.connect().await, line, headers, bytes).await
    }

    /// Counts the portal's open connections. The test and the listener have the log too.
    fn open(&self) -> usize {
        Arc::strong_count(&self.log) - 2
    }

    fn count(&self, start: &str) -> usize {
        let log = self.log.lock().unwrap();
        log.iter().filter(|it| it.starts_with(start)).count()
    }
}

async fn send(stream: &mut Stream, line: &str, headers: &str, bytes: usize) {
    let body = "x".repeat(bytes);
    let request =
        format!("{line} HTTP/1.1\r\nHost: a\r\nContent-Length: {bytes}\r\n{headers}\r\n{body}");
    stream.write_all(request.as_bytes()).await.unwrap();
}

async fn answer(stream: &mut Stream) -> (u16, String) {
    let head = read_head(stream).await;
    let status = head.split(' ').nth(1).map_or(0, |it| it.parse().unwrap());
    (status, read_body(stream, &head).await.unwrap())
}

async fn ask(stream: &mut Stream, line: &str, headers: &str, bytes: usize) -> (u16, String) {
    send(stream, line, headers, bytes).await;
    answer(stream).await
}

#[tokio::test]
async fn connection_with_a_login_serves_only_its_user() {
    let setup = start().await;
    for scheme in ["NTLM", "negotiate"] {
        let mut teacher = setup.connect().await;
        let login = format!("Authorization: {scheme} teacher\r\n");
        let theirs = (200, format!("{} teacher 0", scheme.to_lowercase()));
        let nobodys = (200, "nobody 0".to_owned());
        assert_eq!(ask(&mut teacher, "GET /", &login, 0).await, theirs);
        assert_eq!(setup.ask("GET /", "", 0).await, nobodys);
        assert_eq!(ask(&mut teacher, "POST /", "", 0).await, theirs);
        // A balancer passes on another user's request on the same connection.
        let pupil = "X-Forwarded-For: 192.0.2.7\r\n";
        assert_eq!(ask(&mut teacher, "GET /", pupil, 0).await, nobodys);
        assert_eq!(ask(&mut teacher, "GET /", &login, 0).await, theirs);
        drop(teacher);
        assert_eq!(setup.ask("GET /", "", 0).await, nobodys);
    }
}

#[tokio::test]
async fn only_an_idempotent_request_is_sent_again_after_a_stale_connection() {
    let setup = start().await;
    for (method, bytes) in [("GET", 0), ("DELETE", 0), ("PUT", 9_000), ("PUT", 900_000)] {
        assert_eq!(setup.ask("GET /", "", 0).await.0, 200);
        let answer = setup.ask(&format!("{method} /stale"), "", bytes).await;
        assert_eq!(answer, (200, format!("nobody {bytes}")), "{method}");
    }
    assert_eq!(setup.count("get /stale"), 2);
    for (method, bytes) in [("POST", 0), ("PATCH", 9)] {
        // A connection with a login is the one that the next request takes, however late.
        let mut user = setup.connect().await;
        ask(&mut user, "GET /", "Authorization: NTLM a\r\n", 0).await;
        let answer = ask(&mut user, &format!("{method} /stale"), "", bytes).await;
        assert_eq!(answer, (502, "Bad Gateway".into()));
        assert_eq!(setup.count(&method.to_lowercase()), 1);
    }
    // The portal may be closing a connection that has been idle for a while.
    sleep(Duration::from_secs(1)).await;
    assert_eq!(setup.ask("POST /stale", "", 9).await.0, 200);
}

#[tokio::test]
async fn portal_that_is_down_gets_a_page_in_the_users_language_that_keeps_a_form() {
    let setup = start_with(|it| it.upstream = Some("http://127.0.0.1:0".into())).await;
    let (status, page) = setup.ask("GET /course?id=7", PAGE, 0).await;
    assert!(
        status == 502 && page.contains("Le site ne répond pas"),
        "{page}"
    );
    assert!(page.contains("href=\"/course?id=7\""), "{page}");
    let english = format!("{PAGE}Accept-Language: en\r\n");
    let (status, page) = setup.ask("POST /essay", &english, 20 << 20).await;
    assert!(status == 502 && page.contains("has not arrived"), "{page}");
    assert!(!page.contains("href="), "{page}");
    assert_eq!(
        setup.ask("GET /api", "", 0).await,
        (502, "Bad Gateway".into())
    );
}

#[tokio::test]
async fn portal_that_does_not_answer_or_read_gets_504_and_a_slow_upload_does_not() {
    let setup = start().await;
    let form = setup.ask("POST /never", PAGE, 9);
    let unread = setup.ask("POST /deaf", "", 60 << 20);
    let slow = async {
        let mut user = setup.connect().await;
        let head = b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\n";
        user.write_all(head).await.unwrap();
        for _ in 0..6 {
            sleep(TIMEOUT / 4).await;
            user.write_u8(b'x').await.unwrap();
        }
        answer(&mut user).await
    };
    let ((status, page), unread, slow) = tokio::join!(form, unread, slow);
    assert!(
        status == 504 && page.contains("Nous ne savons pas si"),
        "{page}"
    );
    assert_eq!(unread, (504, "Gateway Timeout".into()));
    assert_eq!(slow, (200, "nobody 6".into()));
}

#[tokio::test]
async fn refusal_of_an_upload_reaches_a_client_that_reads_only_after_sending() {
    let setup = start().await;
    for _ in 0..5 {
        let answer = setup.ask("POST /refuse", "", 20 << 20).await;
        assert_eq!(answer, (413, "nobody 0".into()));
    }
    assert_eq!(setup.ask("POST /", "", 65 << 20).await.0, 413);
    assert_eq!(setup.count("post / "), 0);
}

#[tokio::test]
async fn client_that_half_closes_gets_its_answer_and_one_that_leaves_frees_the_portal() {
    let setup = start().await;
    for (line, bytes) in [("GET /slow", 0), ("POST /slow", 9), ("POST /slow", 3 << 20)] {
        let mut user = setup.connect().await;
        send(&mut user, line, "", bytes).await;
        user.shutdown().await.unwrap();
        assert_eq!(answer(&mut user).await, (200, format!("nobody {bytes}")));
        assert_eq!(read_head(&mut user).await, "");
    }
    let mut user = setup.connect().await;
    let cut = b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\nabc";
    user.write_all(cut).await.unwrap();
    user.shutdown().await.unwrap();
    assert_eq!(answer(&mut user).await.0, 400);

    let mut user = setup.connect().await;
    send(&mut user, "GET /never", "", 0).await;
    while setup.count("get /never") == 0 {
        sleep(TIMEOUT / 100).await;
    }
    sleep(Duration::from_millis(1_100)).await;
    user.shutdown().await.unwrap();
    assert_eq!(read_head(&mut user).await, "");
    while setup.count("closed") == 0 {
        sleep(TIMEOUT / 100).await;
    }
}

#[tokio::test]
async fn answer_that_the_portal_breaks_off_begins_at_the_browser_too() {
    let setup = start().await;
    for _ in 0..10 {
        let mut user = setup.connect().await;
        send(&mut user, "POST /half", PAGE, 9).await;
        let head = read_head(&mut user).await;
        assert!(head.starts_with("http/1.1 200"), "{head}");
        assert_eq!(read_body(&mut user, &head).await, None);
    }
}

#[tokio::test]
async fn headers_of_the_hop_cannot_remove_those_of_the_gate() {
    let setup = start().await;
    let headers = "Connection: x-forwarded-for, host, x-own\r\nX-Own: 1\r\nHost: b\r\nTE: gzip\r\n";
    assert_eq!(setup.ask("GET /", headers, 0).await.0, 200);
    let head = setup.log.lock().unwrap().remove(0);
    let names = ["x-forwarded-for", "host", "x-own", "te", "connection"];
    let values = names.map(|name| header(&head, name));
    assert_eq!(values, [Some("127.0.0.1"), Some("a"), None, None, None]);
    assert!(!head.contains("host: b"), "{head}");
}

#[tokio::test]
#[ignore = "long: holds locks for seconds"]
async fn seated_user_passes_while_another_thread_holds_the_locks_that_all_share() {
    let setup = start_with(|it| it.observe = false).await;
    // A front-end with a lease file needs no node.
    let dir = tempfile::tempdir().unwrap();
    let (now, end) = (client::clock::now(), client::clock::now() + 100 * TIMEOUT);
    let run = serde_json::json!({
        "pool": "ent", "region": "normandie", "holder": "gate", "epoch": 1,
        "lease": { "id": 1, "slots": 1, "deadline": end },
        "queue": { "reserve": 1, "deadline": end },
        "rules": { "classes": [["all", quota::ClassPriority::Normal]] },
        "saved": { "clock": client::clock::id(), "own": now, "cluster": TIMEOUT },
    });
    std::fs::write(dir.path().join("lease"), format!("preau-lease-1 {run}\n")).unwrap();
    let file = client::LeaseFile::open(&dir.path().join("lease")).unwrap();
    // Its task would block the test's only thread.
    let threads = Workers::start().unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let node = silent.local_addr().unwrap().to_string();
    let front_end = threads.next().spawn(async {
        let builder = client::Holder::connect([node])
            .pool("ent")
            .region("normandie");
        builder.name("gate").lease_file(file).front_end().await
    });
    let front_end = setup.room.admission.open(front_end.await.unwrap().unwrap());
    let mut answer = front_end.arrive("all").unwrap();
    let seat = loop {
        match answer {
            client::QueueAnswer::Waiting { ticket, .. } => {
                sleep(TIMEOUT / 20).await;
                answer = front_end.poll(&ticket).unwrap();
            }
            client::QueueAnswer::Seated { seat, .. } => break seat,
            client::QueueAnswer::Checking => panic!("the ticket is unknown"),
        }
    };
    let headers = format!("{PAGE}X-Preau-Ticket: {seat}\r\n");
    assert_eq!(setup.ask("GET /", &headers, 0).await.0, 200);

    let (room, locked) = (Arc::clone(&setup.room), CancellationToken::new());
    let (release, released) = std::sync::mpsc::channel();
    let is_locked = locked.clone();
    let holder = std::thread::spawn(move || {
        let hold = || {
            is_locked.cancel();
            released.recv_timeout(10 * TIMEOUT)
        };
        let front_end = room.admission.front_end().unwrap();
        front_end
            .shared()
            .inspect(|_| room.status_cache.while_locked(hold))
    });
    locked.cancelled().await;
    let mut user = setup.connect().await;
    for (line, status) in [("GET /", 200), ("POST /", 200), ("GET /preau/auth", 204)] {
        assert_eq!(ask(&mut user, line, &headers, 0).await.0, status);
    }
    let _ = release.send(());
    holder
        .join()
        .unwrap()
        .expect("a request has waited for a lock");

    let forged = headers.replace(&seat, &format!("{}AAAA", &seat[..seat.len() - 4]));
    assert_eq!(setup.ask("GET /preau/auth", &forged, 0).await.0, 401);
    front_end.leave(&seat).unwrap();
    front_end.arrive("all").unwrap();
    assert_eq!(setup.ask("GET /preau/auth", &headers, 0).await.0, 401);
}

#[test]
fn only_a_portal_that_fails_or_has_too_much_load_counts_as_slow() {
    let statuses = [200, 404, 500, 502, 503, 504].map(|it| StatusCode::from_u16(it).unwrap());
    assert_eq!(
        statuses.map(is_overload),
        [false, false, false, true, true, true]
    );
}
