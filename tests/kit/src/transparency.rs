//! Sends every kind of request: it must arrive unchanged while there is room, and be no way in
//! while the portal is full.

use std::collections::BTreeSet;

use crate::portal::Portal;
use crate::request_kinds::{self, Kind};
use crate::site::{LOGOUT, metric};
use crate::user::{BROWSER, User};
use crate::wait::{TIMEOUT, within};

/// Slots of the portal.
pub const SLOTS: usize = 50;
/// Settings of the gate.
pub const RULES: &str = r#"
credentials = [{ header = "X-App-Token" }]
rules = [
    { action = "bypass", path = "/public/", methods = ["GET"] },
    { action = "bypass", host = "cdn.example", networks = ["127.0.0.0/8"] },
    { action = "bypass", networks = ["192.0.2.0/24"] },
    { action = "logout", query = "do=logout" },
    { action = "logout", path = "/logout.php" },
]"#;

/// Checks each named way to a portal of [`SLOTS`] slots, whose only gate has the [`RULES`].
/// `operate` runs a command line of `preau`.
pub async fn check(
    portal: &Portal,
    [gate, admin]: [u16; 2],
    ways: &[(String, u16)],
    operate: impl AsyncFn(&str),
) {
    let mut faults = Vec::new();
    let mut note = |way: &str, found: Vec<String>| {
        faults.extend(found.iter().map(|fault| format!("{way}: {fault:.300}")));
    };
    for (way, port) in ways {
        note(way, with_room(portal, way, *port).await);
    }
    let mut seated = User::new(gate);
    seated.get_in().await;
    let app = Kind::parse("app | program | GET /api | 0 | X-App-Token: secret");
    for _ in 0..2 {
        assert_eq!(app.send(gate, "app", None).await.0, 200);
    }
    operate("pool capacity ent 2").await;
    let is_full = async || match metric(admin, "slots").await {
        Some(2) => Ok(()),
        slots => Err(format!("{slots:?}")),
    };
    let ended = within(LOGOUT + TIMEOUT, "the end of all logouts", is_full);
    ended.await.unwrap();
    let mut waiting = User::new(gate);
    waiting.queue().await;
    portal.take_received();
    for (way, port) in ways {
        note(way, when_full(*port, &seated, &waiting).await);
        assert_eq!(app.send(*port, "app", None).await.0, 200, "{way}");
        let mut users: Vec<_> = portal.take_received().into_keys().collect();
        users.sort();
        assert_eq!(users, ["app", "seated"], "{way}: users at the portal");
        note(way, by_rules(*port).await);
        portal.take_received();
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

async fn with_room(portal: &Portal, way: &str, port: u16) -> Vec<String> {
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
            for port in [portal.port, port] {
                let (status, _) = kind.send(port, user, token.as_deref()).await;
                received.push((status, portal.take_received().remove(user)));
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
