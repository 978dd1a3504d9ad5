//! Every kind of request, at the gate and behind each proxy: unchanged while there is room, and no
//! way in while the portal is full.

use std::collections::BTreeSet;

use testkit::request_kinds::{self, Kind};
use testkit::site::{LOGOUT, POOL};
use testkit::user::{BROWSER, User};

use crate::proxy_process::Proxy;
use crate::site::Site;

const RULES: &str = r#"
credentials = [{ header = "X-App-Token" }]
rules = [
    { action = "bypass", path = "/public/", methods = ["GET"] },
    { action = "bypass", host = "cdn.example", networks = ["127.0.0.0/8"] },
    { action = "bypass", networks = ["192.0.2.0/24"] },
    { action = "logout", query = "do=logout" },
    { action = "logout", path = "/logout.php" },
]"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: every kind of request"]
async fn gate_changes_no_request_and_lets_no_waiting_user_browse() {
    let site = Site::with_defaults(50, "", RULES).await;
    check(&site, &[("gate".into(), site.gate(0).port)]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts ten proxies"]
async fn proxies_change_no_request_and_let_no_waiting_user_browse() {
    let site = Site::with_defaults(50, "", RULES).await;
    let (mut running, mut ways) = (Vec::new(), Vec::new());
    for proxy in Proxy::all() {
        if let Some(binary) = proxy.find_or_skip().await {
            let process = proxy.start(&binary, &site).await;
            ways.push((format!("{proxy:?}"), process.port));
            running.push(process);
        }
    }
    check(&site, &ways).await;
}

async fn check(site: &Site, ways: &[(String, u16)]) {
    let mut faults = Vec::new();
    let mut note = |way: &str, found: Vec<String>| {
        faults.extend(found.iter().map(|fault| format!("{way}: {fault:.300}")));
    };
    for (way, port) in ways {
        note(way, with_room(site, way, *port).await);
    }
    let mut seated = User::new(site.gate(0).port);
    seated.get_in().await;
    let app = Kind::parse("app | program | GET /api | 0 | X-App-Token: secret");
    for _ in 0..2 {
        assert_eq!(app.send(site.gate(0).port, "app", None).await.0, 200);
    }
    site.cluster.run(&["pool", "capacity", POOL, "2"]);
    tokio::time::sleep(LOGOUT).await;
    site.wait_for_metric("slots", 2).await;
    let mut waiting = User::new(site.gate(0).port);
    waiting.queue().await;
    site.portal.take_received();
    for (way, port) in ways {
        note(way, when_full(*port, &seated, &waiting).await);
        assert_eq!(app.send(*port, "app", None).await.0, 200, "{way}");
        let mut users: Vec<_> = site.portal.take_received().into_keys().collect();
        users.sort();
        assert_eq!(users, ["app", "seated"], "{way}: users at the portal");
        note(way, by_rules(*port).await);
        site.portal.take_received();
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

async fn with_room(site: &Site, way: &str, port: u16) -> Vec<String> {
    let mut faults = Vec::new();
    let (mut seated, mut ended) = (User::new(port), User::new(port));
    seated.get_in().await;
    ended.get_in().await;
    log_out(&ended).await;
    for kind in request_kinds::all() {
        for (user, token) in [
            ("new", &None),
            ("seated", &seated.token),
            ("ended", &ended.token),
        ] {
            let mut received = Vec::new();
            for port in [site.portal.port, port] {
                let (status, _) = kind.send(port, user, token.as_deref()).await;
                received.push((status, site.portal.take_received().remove(user)));
            }
            let name = &kind.name;
            let [(200, Some(straight)), (200, Some(passed))] = &received[..] else {
                faults.push(format!("{name}, {user}: status {}", received[1].0));
                continue;
            };
            // The one change that the book names.
            let expected = straight.iter().map(|line| match way {
                "Traefik" => line.replace("/files/a%2Fb%2fc", "/files/a%2Fb%2Fc"),
                _ => line.clone(),
            });
            let expected: BTreeSet<String> = expected.collect();
            let changed = expected.symmetric_difference(passed);
            faults.extend(changed.map(|line| format!("{name}, {user}: {line}")));
        }
    }
    // All requests with the ended seat have shared one new session.
    for user in [seated, ended] {
        log_out(&user).await;
    }
    faults
}

async fn log_out(user: &User) {
    assert_eq!(
        user.clone()
            .get("/?do=logout", BROWSER)
            .await
            .unwrap()
            .status,
        200
    );
    assert_eq!(user.clone().state().await, "over", "{user:?}");
}

async fn when_full(port: u16, seated: &User, waiting: &User) -> Vec<String> {
    let mut faults = Vec::new();
    for kind in request_kinds::all() {
        for (user, token, passes) in [
            ("seated", &seated.token, true),
            ("seated", &None, kind.is_anonymous_part),
            ("waiting", &waiting.token, false),
            ("waiting", &None, false),
        ] {
            let (status, head) = kind.send(port, user, token.as_deref()).await;
            let is_refusal = matches!(status, 303 | 429 | 503) && head.contains("urrogate");
            if !(if passes { status == 200 } else { is_refusal }) {
                faults.push(format!(
                    "full: {}, {user}, {}: {head}",
                    kind.name,
                    token.is_some()
                ));
            }
        }
    }
    // The way to the waiting page keeps a long address.
    let path = format!("/sso?{}", "a=%2F/:&".repeat(1_000));
    let mut user = User::new(port);
    let first = user.get(&path, BROWSER).await.unwrap();
    let page = user.get(first.header("location"), BROWSER).await.unwrap();
    let page = String::from_utf8_lossy(&page.body);
    if !page.contains(&format!("data-to=\"{}\"", path.replace('&', "&#38;"))) {
        faults.push(format!("long address: {page}"));
    }
    faults
}

async fn by_rules(port: u16) -> Vec<String> {
    let mut faults = Vec::new();
    for (request, passes) in [
        ("GET /public/a | 0", true),
        ("GET /a | 0 | Host: CDN.example:8443", true),
        (
            "POST /public/a | 1 | X-Forwarded-Method: GET | X-Original-Method: GET",
            false,
        ),
        (
            "GET /a | 0 | X-Forwarded-Uri: /public/a | X-Original-URI: /public/a",
            false,
        ),
        ("GET /a | 0 | X-Forwarded-Host: cdn.example", false),
        ("GET /public/../private | 0", false),
        ("GET /public/%2e%2e/private | 0", false),
        ("GET /public/..%2Fprivate | 0", false),
        ("GET /public/..;/private | 0", false),
        ("GET /preau/../private | 0", false),
        ("GET /private?do=logout | 0", false),
        ("GET /logout.php?key=1 | 0", true),
        ("GET /logout.php/../private | 0", false),
    ] {
        let kind = Kind::parse(&format!("rule | program | {request}"));
        let (status, _) = kind.send(port, "stranger", None).await;
        if (status == 200) != passes {
            faults.push(format!("{request}: {status}"));
        }
    }
    faults
}
