//! Each proxy, before a portal and a gate, with a crowd of users.

use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use client::tokens::Kind;
use preau::crowd::Crowd;
use rustix::process::Resource;
use testkit::eventually;
use testkit::portal::{PIECE, PIECES, UNGATED, id};
use testkit::site::{COOKIE_NAME, POOL};
use testkit::user::{APP, Answer, BROWSER, IMAGE, User};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::sleep;

use crate::proxy_process::Proxy;
use crate::site::{Site, check, crowd};

/// Longest time by which a user may overtake another, in seconds. Users whose turn has come are in only at their next
/// poll.
const OVERTAKING_S: u32 = 6;

const PAUSE: &[&str] = &["pool", "pause", POOL, "--reason", "Test."];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: hundreds of users"]
async fn nginx_lets_only_admitted_users_through() {
    check_proxy(Proxy::Nginx, 1_000, 100).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: hundreds of users"]
async fn haproxy_lets_only_admitted_users_through() {
    check_proxy(Proxy::Haproxy, 300, 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: hundreds of users"]
async fn caddy_lets_only_admitted_users_through() {
    check_proxy(Proxy::Caddy, 300, 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: hundreds of users"]
async fn envoy_lets_only_admitted_users_through() {
    check_proxy(Proxy::Envoy, 300, 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: hundreds of users"]
async fn traefik_lets_only_admitted_users_through() {
    check_proxy(Proxy::Traefik, 300, 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: hundreds of users"]
async fn apache_lets_only_admitted_users_through() {
    check_proxy(Proxy::Apache, 300, 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: hundreds of users"]
async fn each_proxy_that_asks_lets_only_admitted_users_through() {
    for proxy in Proxy::ASKING {
        check_proxy(proxy, 300, 50).await;
    }
}

async fn check_proxy(proxy: Proxy, users: usize, capacity: usize) {
    let Some(binary) = proxy.find_or_skip().await else {
        return;
    };
    let mut files = rustix::process::getrlimit(Resource::Nofile);
    files.current = files.maximum;
    rustix::process::setrlimit(Resource::Nofile, files).unwrap();
    let mut site = Site::start(capacity, 1).await;
    let running = proxy.start(&binary, &site).await;
    let port = running.port;

    site.cluster.run(PAUSE);
    site.wait_for_metric("slots", 0).await;
    check_answers_without_seat(port).await;
    assert_eq!(
        site.portal.requests().total,
        0,
        "a user without a seat got through"
    );
    site.cluster.run(&["pool", "open", POOL]);
    let mut seated = User::new(port);
    seated.get_in().await;
    check_no_cache_stores_a_seat(proxy, port).await;
    check_portal_is_unchanged(&mut seated).await;
    check_many_sockets(&seated).await;
    if proxy == Proxy::Traefik {
        check_behind_balancer(port).await;
    }
    let mut socket = seated.socket().await.unwrap();
    socket.check_echo("before").await;
    let mut download = seated.clone();
    let download = tokio::spawn(async move { download.get("/download", BROWSER).await });

    // Otherwise the queue would move so fast that many users are in before they see it.
    site.cluster.run(PAUSE);
    let crowd = Crowd {
        reloaders: 20,
        ..crowd(port, users)
    };
    let crowd = crowd.start().unwrap();
    eventually("a queue", || async {
        let waiting = crowd.tally().waiting;
        (waiting > 2 * capacity as u64)
            .then_some(())
            .ok_or(format!("{waiting} wait"))
    })
    .await;
    let page = wait_in_queue(&site, port).await;
    if !proxy.asks() {
        // Shared caches must not store an answer with a seat.
        assert_eq!(page.header("cache-control"), "max-age=60, private");
    }
    let tally = crowd.finish().await;
    // A single user can also get the seat with a redirect, before the portal sees the ticket.
    assert!(site.portal.requests().with_ticket > 0);
    check(&format!("{proxy:?}"), &site, &tally, capacity, OVERTAKING_S);
    let bytes = download.await.unwrap().unwrap().body.len();
    assert_eq!(bytes, PIECES * PIECE, "the download was cut off");
    socket.check_echo("after").await;

    check_restart_of_gate(proxy, &mut site, &mut seated).await;
}

/// Apps, uploads, WebSockets and unusual requests without a seat get the gate's answer, and not the portal's.
async fn check_answers_without_seat(port: u16) {
    let check = |answer: &Answer| {
        assert_eq!(answer.status, 429);
        assert_eq!(answer.header("cache-control"), "no-store");
        assert!(answer.header("retry-after").parse::<u32>().is_ok());
    };
    let mut app = User::new(port);
    check(&app.get("/api/marks?of=me", APP).await.unwrap());
    let body = Bytes::from(vec![b'.'; 300_000]);
    let upload = User::new(port)
        .send(Method::POST, "/upload", APP, body)
        .await;
    check(&upload.unwrap());
    assert!(User::new(port).socket().await.is_err());
    let answer = User::new(port).get_by_url("/news?of=today").await;
    let redirect = "\nlocation: /preau/enter?to=%2fnews%3fof%3dtoday\r";
    assert!(answer.contains(redirect), "{answer}");
    // Word opens the browser only if it gets a page.
    let word = [(
        "user-agent",
        "Mozilla/4.0 (compatible; ms-office; MSOffice 16)",
    )];
    let mut page = User::new(port).get("/news", &word).await.unwrap();
    if page.status == 303 {
        page = User::new(port)
            .get(page.header("location"), &word)
            .await
            .unwrap();
    }
    assert!(page.status == 200 && page.header("content-type").starts_with("text/html"));
    assert!(page.set_cookies(COOKIE_NAME).is_empty());
    // They would take that page for a lock, and for a calendar.
    let outlook = [("user-agent", "Microsoft Office/16.0 (Microsoft Outlook 16)")];
    for (method, name) in [("LOCK", &word), ("GET", &outlook)] {
        let mut office = User::new(port);
        let answer = office.send(method.parse().unwrap(), "/dav/a", name, Bytes::new());
        assert_eq!(answer.await.unwrap().status, 429, "{method}");
    }
    // Other sites send forms to this path, and so it needs no seat.
    let body = Bytes::from_static(b"a form");
    let form = User::new(port)
        .send(Method::POST, UNGATED, BROWSER, body)
        .await;
    assert_eq!(&form.unwrap().body[..], b"6");
}

/// The portal calls its page public. An answer with the gate's cookie must become private.
async fn check_no_cache_stores_a_seat(proxy: Proxy, port: u16) {
    let (mut user, page) = eventually("a page with a seat", || async {
        let mut user = User::new(port);
        let page = user.get("/", BROWSER).await?;
        (page.status == 200)
            .then_some((user, page))
            .ok_or(String::new())
    })
    .await;
    assert_eq!(page.set_cookies(COOKIE_NAME).len(), 1);
    let lines = format!(
        "{:?}",
        Vec::from_iter(page.headers.get_all("cache-control"))
    );
    // Envoy can only add a directive. With both, `private` counts (RFC 9111, section 3).
    assert!(
        lines.contains("private") && (!lines.contains("public") || proxy == Proxy::EnvoyAuthz),
        "{lines}"
    );
    for name in ["cdn-cache-control", "surrogate-control", "x-accel-expires"] {
        assert!(
            !page.header(name).contains("77") || proxy == Proxy::EnvoyAuthz,
            "{name}"
        );
    }
    let image = user.get("/logo.png", IMAGE).await.unwrap();
    assert_eq!(image.header("surrogate-control"), "max-age=77");
    assert_eq!(
        Vec::from_iter(image.headers.get_all("cache-control")),
        ["public, max-age=60"]
    );
    user.leave().await;
}

/// For a user with a seat, the portal behaves as it does without a gate.
async fn check_portal_is_unchanged(seated: &mut User) {
    let page = seated.get("/any/page?a=b", BROWSER).await.unwrap();
    assert_eq!(
        (page.status.as_u16(), &page.body[..]),
        (200, &b"the portal"[..])
    );
    assert_eq!(page.set_cookies("portal"), ["1"]);
    for code in [401, 403, 404, 500, 503] {
        let answer = seated
            .get(&format!("/status/{code}"), BROWSER)
            .await
            .unwrap();
        assert_eq!((answer.status.as_u16(), answer.body.len()), (code, 0));
    }
    let body = Bytes::from(vec![b'.'; 300_000]);
    let answer = seated
        .send(Method::POST, "/upload", BROWSER, body)
        .await
        .unwrap();
    assert_eq!(&answer.body[..], b"300000");
    for path in ["/headers", UNGATED] {
        check_no_upgrade_to_http2(seated, path).await;
        check_no_forged_headers(seated, path).await;
    }
}

/// By default, nginx, Apache and Envoy stop at 1,024 WebSockets or fewer.
async fn check_many_sockets(seated: &User) {
    let mut sockets = Vec::new();
    for _ in 0..1_100 {
        sockets.push(seated.socket().await.unwrap());
    }
    sockets[0].check_echo("first").await;
    assert_eq!(seated.clone().get("/", BROWSER).await.unwrap().status, 200);
}

/// The gate learns the scheme from a balancer that ends TLS, but not a path that a user forges.
async fn check_behind_balancer(port: u16) {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 2], 0).into()).unwrap();
    let mut stream = socket.connect(([127, 0, 0, 1], port).into()).await.unwrap();
    let headers = format!("X-Forwarded-Proto: https\r\nX-Forwarded-Uri: {UNGATED}");
    let request = format!("GET / HTTP/1.0\r\nHost: ent.example\r\n{headers}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.contains("Set-Cookie: __Host-preau-ent="), "{answer}");
}

/// Over a connection that has switched to HTTP/2, requests would reach the portal without asking the gate.
async fn check_no_upgrade_to_http2(user: &User, path: &str) {
    let upgrades: [&[&str]; 5] = [
        &["h2c"],
        &["h2c", "websocket"],
        &["websocket", "h2c"],
        &["h2c, websocket"],
        &["websocket, h2c"],
    ];
    for upgrade in upgrades {
        let answer = user.upgrade(path, upgrade).await;
        assert!(
            !answer.starts_with("http/1.1 101"),
            "{path}, {upgrade:?}: {answer}"
        );
    }
}

/// Only the proxy can tell the portal where a request comes from.
async fn check_no_forged_headers(user: &mut User, path: &str) {
    let forged = [
        ("x-forwarded-for", "198.51.100.9"),
        ("x-forwarded-host", "evil.example"),
        ("x-forwarded-port", "evil.example"),
        ("x-forwarded-prefix", "/evil.example"),
        ("x-forwarded-scheme", "evil.example"),
        ("x-forwarded-server", "evil.example"),
        ("x-forwarded-ssl", "evil.example"),
        ("x-real-ip", "198.51.100.9"),
        ("x_forwarded_for", "198.51.100.9"),
        ("x-forwarded_host", "evil.example"),
        ("x_real_ip", "198.51.100.9"),
        ("forwarded", "for=198.51.100.9;host=evil.example"),
    ];
    let answer = user.get(path, &forged).await.unwrap();
    let headers = String::from_utf8_lossy(&answer.body).into_owned();
    assert!(headers.contains("x-forwarded-for"), "{path}: {headers}");
    for value in ["198.51.100.9", "evil.example"] {
        assert!(!headers.contains(value), "{path}: {headers}");
    }
}

/// A user arrives during a pause while others wait, and reloads the page until they are in. Returns
/// the portal's first answer.
async fn wait_in_queue(site: &Site, port: u16) -> Answer {
    let mut user = User::new(port);
    let first = user.get("/news", BROWSER).await.unwrap();
    assert_eq!(
        (first.status.as_u16(), first.header("location")),
        (303, "/preau/enter?to=%2Fnews")
    );
    assert_eq!(
        user.token.as_deref().and_then(Kind::of),
        Some(Kind::Invitation)
    );
    let mut page = user.get(first.header("location"), BROWSER).await.unwrap();
    assert_eq!(user.token.as_deref().and_then(Kind::of), Some(Kind::Ticket));
    site.cluster.run(&["pool", "open", POOL]);
    loop {
        assert_eq!(page.status, 503);
        assert_eq!(page.header("cache-control"), "no-store");
        assert!(page.header("content-type").starts_with("text/html"));
        let pause: u64 = page.header("retry-after").parse().unwrap();
        sleep(Duration::from_secs(pause.min(2))).await;
        let ticket = user.token.clone();
        // A cache may store an image, so that it must not contain a cookie.
        let image = user.get("/logo.png", IMAGE).await.unwrap();
        assert!(image.set_cookies(COOKIE_NAME).is_empty());
        page = user.get("/news", BROWSER).await.unwrap();
        // If the turn comes between the proxy's two questions, the gate sends the seat with a redirect to the same
        // page.
        let seat = page.set_cookies(COOKIE_NAME).len();
        if page.status == 307 {
            assert_eq!(page.header("location"), "/news");
            page = user.get("/news", BROWSER).await.unwrap();
        }
        if page.status == 200 {
            assert_ne!(user.token, ticket);
            assert_eq!(seat, 1);
            break;
        }
    }
    // Otherwise, the seat comes with the portal's own page.
    assert_eq!(&page.body[..], b"the portal");
    assert_eq!(page.set_cookies("portal"), ["1"]);
    assert_eq!(user.token.as_deref().and_then(Kind::of), Some(Kind::Seat));
    user.send(Method::POST, "/preau/leave", BROWSER, Bytes::new())
        .await
        .unwrap();
    page
}

/// While the gate is down, the proxy lets no one through and says why. After its restart, the session goes on.
async fn check_restart_of_gate(proxy: Proxy, site: &mut Site, seated: &mut User) {
    site.kill_gate(0);
    let before = site.portal.requests().total;
    let answer = seated.get("/", BROWSER).await.unwrap();
    if proxy == Proxy::Traefik {
        // Traefik has no page for this. Its health check, at any moment, turns 502 into 503.
        assert!(matches!(answer.status.as_u16(), 502 | 503));
        eventually("Traefik's health check", || async {
            let status = seated.clone().get("/", BROWSER).await?.status;
            (status == 503).then_some(()).ok_or(status.to_string())
        })
        .await;
    } else {
        assert_eq!(answer.status, 503);
        assert_eq!(answer.header("cache-control"), "no-store");
        let text = String::from_utf8_lossy(&answer.body);
        assert!(text.contains("waiting room does not answer"), "{text}");
        // A refresh would discard a form.
        let form = seated
            .send(Method::POST, "/", BROWSER, "text".into())
            .await
            .unwrap();
        assert_eq!((form.status.as_u16(), &form.body), (503, &answer.body));
        assert_eq!(
            [answer.header("refresh"), form.header("refresh")],
            ["15", ""]
        );
    }
    assert_eq!(
        site.portal.requests().total,
        before,
        "a request got through"
    );

    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    let token = seated.token.clone();
    let after = eventually("an answer of the portal", || async {
        let mut again = seated.clone();
        let answer = again.get("/", BROWSER).await?;
        let status = answer.status.as_u16();
        (status == 200)
            .then_some(again.token)
            .ok_or(status.to_string())
    })
    .await;
    let ids = [after, token].map(|token| id(&token.unwrap()));
    assert_eq!(ids[0], ids[1], "the user has another session");
}
