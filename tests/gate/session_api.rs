//! The session API, as portals without a connector call it. Leases have their shipped length.

use std::process::Command;
use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use serde_json::{Value, json};
use testkit::network::{ALL, Links, Proxies};
use testkit::paths::repository;
use testkit::{Cluster, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::connected_portal::{PORTAL, SECRET, is_installed, settings};
use crate::portal::id;
use crate::site::{POOL, Site, run};
use crate::user::{Answer, BROWSER, User, attribute};

pub async fn start(capacity: usize, pool: &str, gates: usize) -> Site {
    start_on(Cluster::start(1).await, capacity, pool, gates).await
}

async fn start_on(cluster: Cluster, capacity: usize, pool: &str, gates: usize) -> Site {
    let settings = settings(&cluster, "", &[("portal", PORTAL.into())]);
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

pub async fn acquire(site: &Site, gate: usize, user: &str) -> Value {
    call(site, gate, "Acquire", json!({ "user": user })).await
}

pub async fn release(site: &Site, gate: usize, user: &str) {
    call(site, gate, "Release", json!({ "user": user })).await;
}

/// Repeats a request until its answer has this value in a field.
async fn wait_for(
    site: &Site,
    gate: usize,
    request: Value,
    (field, wanted): (&str, Value),
) -> Value {
    eventually(&format!("{field} of {request} is {wanted}"), || async {
        let answer = call(site, gate, "Acquire", request.clone()).await;
        match answer[field] == wanted {
            true => Ok(answer),
            false => Err(answer.to_string()),
        }
    })
    .await
}

pub async fn get_in(site: &Site, gate: usize, user: &str) -> Value {
    wait_for(
        site,
        gate,
        json!({ "user": user }),
        ("admitted", true.into()),
    )
    .await
}

/// Waits until a later arrival second.
async fn next_second() {
    sleep(Duration::from_millis(1_100)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for limits"]
async fn any_gate_takes_any_call_and_portals_share_the_queue_with_browsers() {
    let site = start(3, "[pool.session]\nidle_s = 100", 3).await;
    let users = ["a", "b", "c"];
    let at_once = (0..9).map(|nth| get_in(&site, nth % 3, users[nth / 3]));
    for answer in join_all(at_once).await {
        // A quarter of the idle limit, at most.
        assert!(
            (15..=25).contains(&answer["ask_in_s"].as_u64().unwrap()),
            "{answer}"
        );
        assert_eq!(answer["wait_url"], "");
    }

    // The key counts, so a damaged token costs no seat and takes no second place.
    let seat = acquire(&site, 0, "a").await["token"].take();
    let seat = seat.as_str().unwrap();
    for gate in 0..3 {
        let damaged = json!({ "user": "a", "token": &seat[..seat.len() - 5] });
        let answer = call(&site, gate, "Acquire", damaged).await;
        assert_eq!(answer["admitted"], true, "{answer}");
    }

    let first = join_all((0..3).map(|gate| acquire(&site, gate, "first"))).await;
    assert!(first.iter().all(|answer| answer["state"] == "waiting"));
    next_second().await;
    let mut browser = User::new(site.gate(1).port);
    browser.queue().await;
    next_second().await;
    for gate in 0..3 {
        let last = wait_for(&site, gate, json!({ "user": "last" }), ("ahead", 2.into())).await;
        assert_ne!(last["token"], "");
    }
    site.wait_for_sum("queue_users", 3).await;

    // Touch begins no session, and names those who have none.
    let active = json!({ "users": ["a", "first", "b", "unknown", "c"] });
    let ending = json!([{ "user": "first", "left_s": 0 }, { "user": "unknown", "left_s": 0 }]);
    for gate in 0..3 {
        assert_eq!(
            call(&site, gate, "Touch", active.clone()).await["ending"],
            ending
        );
    }

    for gate in [2, 2, 0] {
        release(&site, gate, "a").await;
        let ended = join_all((0..3).map(|at| call(&site, at, "Touch", json!({ "users": ["a"] }))));
        assert!(ended.await.iter().all(|it| it["ending"][0]["user"] == "a"));
    }
    get_in(&site, 1, "first").await;
    assert_eq!(browser.state().await, "waiting");
    release(&site, 0, "b").await;
    browser.get_in().await;
    assert_eq!(acquire(&site, 2, "last").await["state"], "waiting");
    release(&site, 1, "last").await;
    site.wait_for_sum("queue_users", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_at_once_give_a_user_one_place_while_a_gate_dies() {
    let mut site = start(3, "", 3).await;
    pause(&site).await;
    // Until their next pull, the others take this gate for running.
    site.kill_gate(2);
    check_one_place_each(&site, &[0, 1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_at_once_give_a_user_one_place_over_slow_links() {
    let (cluster, proxies) = (Cluster::start(1).await, Proxies::new(Links::new(1)));
    let settings = settings(&cluster, "", &[("portal", PORTAL.into())]);
    let mut site = Site::prepare(cluster, "", &settings, 3, 3).await;
    site.start_gates_behind(&proxies).await;
    pause(&site).await;
    let one_way = Duration::from_millis(150);
    proxies.links.delay(ALL, ALL, one_way, Duration::ZERO);
    check_one_place_each(&site, &[0, 1, 2]).await;
}

async fn pause(site: &Site) {
    let pause = ["pool", "pause", POOL, "--reason", "Test."];
    site.cluster.run(&pause);
    for gate in 0..3 {
        let paused = ("state", "paused".into());
        wait_for(site, gate, json!({ "user": "a" }), paused).await;
    }
}

/// Asks for each of many new users at all these gates at once.
async fn check_one_place_each(site: &Site, gates: &[usize]) {
    let users = Vec::from_iter((0..40).map(|nth| format!("user-{nth}")));
    let at_all = |user| join_all(gates.iter().map(move |&gate| acquire(site, gate, user)));
    for answers in join_all(users.iter().map(|user| at_all(user))).await {
        let ids = Vec::from_iter(answers.iter().map(|it| id(it["token"].as_str().unwrap())));
        assert!(ids.iter().all(|it| *it == ids[0]), "{ids:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_calls_name_their_field_and_change_nothing() {
    let site = start(3, "", 1).await;
    let (port, secret) = (site.gate(0).api_port, format!("portal-{SECRET}"));
    get_in(&site, 0, "in").await;
    let long = "é".repeat(129);
    for (name, body, start) in [
        ("Acquire", json!({}).to_string(), "user: 0 bytes given"),
        (
            "Acquire",
            json!({ "user": long }).to_string(),
            "user: 258 bytes given",
        ),
        (
            "Acquire",
            json!({ "user": 7 }).to_string(),
            "user: invalid type",
        ),
        (
            "Acquire",
            json!({ "usr": "a" }).to_string(),
            "usr: unknown field",
        ),
        (
            "Acquire",
            json!({ "user": "a", "class": "x" }).to_string(),
            "class: \"x\" given",
        ),
        ("Acquire", "user=a".into(), "body: expected value"),
        (
            "Release",
            r#"{"user":"in"} x"#.into(),
            "body: trailing characters",
        ),
        (
            "Touch",
            json!({ "users": ["in", ""] }).to_string(),
            "users[1]: 0 bytes given",
        ),
        (
            "Touch",
            json!({ "users": vec!["in"; 1_001] }).to_string(),
            "users: 1001 given",
        ),
        ("Touch", " ".repeat(513 << 10), "body: length limit"),
    ] {
        let answer = post(port, &secret, name, body).await;
        let error: Value = serde_json::from_slice(&answer.body).unwrap();
        assert_eq!(
            (answer.status.as_u16(), &error["code"]),
            (400, &json!("invalid_argument"))
        );
        assert!(
            error["message"].as_str().unwrap().starts_with(start),
            "{error}"
        );
    }
    // Many clients read the answer only once they have sent everything.
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let (body, mut status) = (" ".repeat(16 << 20), [0; 12]);
    let request = format!(
        "POST /preau.v1.SessionService/Touch HTTP/1.1\r\nauthorization: Bearer {secret}\r\n\
         host: gate\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 400");
    for (name, user) in [("Acquire", "a"), ("Release", "in")] {
        let body = || json!({ "user": user }).to_string();
        for wrong in ["", SECRET] {
            assert_eq!(post(port, wrong, name, body()).await.status, 401);
        }
    }
    let everyone = json!({ "users": ["in", "a"] });
    let ending = call(&site, 0, "Touch", everyone).await["ending"].take();
    assert_eq!(ending, json!([{ "user": "a", "left_s": 0 }]));
    let log = std::fs::read_to_string(site.cluster.file("gate-0.log")).unwrap();
    assert!(!log.contains(SECRET));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for several renewals"]
async fn touch_keeps_a_session_from_becoming_idle_and_announces_its_end() {
    let session = "[pool.session]\nidle_s = 4\nmax_s = 12\nwarning_s = 5";
    let site = start(100, session, 2).await;
    join_all(["idle", "active"].map(|user| get_in(&site, 0, user))).await;
    let touch = |user| call(&site, 1, "Touch", json!({ "users": [user] }));
    assert_eq!(touch("active").await["ending"], json!([]));
    let left_s = eventually("the warning", || async {
        let ending = touch("active").await["ending"].take();
        ending[0]["left_s"].as_u64().ok_or(ending.to_string())
    });
    assert!((1..=5).contains(&left_s.await));
    assert_eq!(touch("idle").await["ending"][0]["left_s"], 0);
    get_in(&site, 1, "idle").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: gates stop and start"]
async fn users_need_no_token_to_outlast_restarts_and_a_dead_gate() {
    let mut site = start(6, "", 3).await;
    let users = Vec::from_iter((0..6).map(|nth| format!("user-{nth}")));
    join_all(users.iter().map(|user| get_in(&site, 0, user))).await;
    acquire(&site, 0, "first").await;
    next_second().await;
    acquire(&site, 0, "second").await;
    let check_seated = async |site: &Site, gate| {
        for user in &users {
            assert_eq!(acquire(site, gate, user).await["state"], "seated");
        }
    };
    for nth in 0..3 {
        site.stop_gate(nth).await;
        check_seated(&site, (nth + 1) % 3).await;
        site.spawn_gate(nth);
        site.wait_until_ready(nth).await;
        site.wait_until_met().await;
        check_seated(&site, nth).await;
    }
    site.wait_for_sum("queue_users", 2).await;
    wait_for(&site, 1, json!({ "user": "second" }), ("ahead", 1.into())).await;
    release(&site, 2, "user-0").await;
    get_in(&site, 0, "first").await;
    release(&site, 2, "first").await;
    release(&site, 2, "second").await;
    get_in(&site, 0, "user-0").await;

    // The copies are a tenth of a second behind.
    sleep(Duration::from_secs(1)).await;
    let dead = site.busiest_gate().await;
    site.kill_gate(dead);
    check_seated(&site, (dead + 1) % 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: gates stop and start"]
async fn users_need_no_token_to_outlast_a_stop_of_all_gates() {
    let mut site = start(2, "", 2).await;
    site.wait_until_met().await;
    join_all([get_in(&site, 0, "one"), get_in(&site, 1, "two")]).await;
    site.stop_gates(&[0, 1]).await;
    (0..2).for_each(|nth| site.spawn_gate(nth));
    for nth in 0..2 {
        site.wait_until_ready(nth).await;
    }
    site.wait_until_met().await;
    for (user, state) in [("new", "waiting"), ("one", "seated"), ("two", "seated")] {
        assert_eq!(acquire(&site, 0, user).await["state"], state, "{user}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for several renewals"]
async fn user_needs_no_token_to_outlast_the_reboot_of_a_lone_gate() {
    let mut site = start(1, "", 1).await;
    let session = |answer: Value| id(answer["token"].as_str().unwrap());
    let before = session(get_in(&site, 0, "in").await);
    site.stop_gate(0).await;
    site.reboot_gate(0);
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    for _ in 0..3 {
        assert_eq!(acquire(&site, 0, "new").await["state"], "waiting");
        next_second().await;
    }
    assert_eq!(session(get_in(&site, 0, "in").await), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn confirmed_release_outlasts_the_crash_of_a_lone_gate() {
    let mut site = start(1, "", 1).await;
    get_in(&site, 0, "gone").await;
    // The lease file learns of the session with the next report.
    sleep(Duration::from_secs(2)).await;
    release(&site, 0, "gone").await;
    site.kill_gate(0);
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    get_in(&site, 0, "next").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for several renewals"]
async fn token_keeps_a_session_and_a_place_through_the_crash_of_a_lone_gate() {
    let mut site = start(1, "", 1).await;
    let seat = get_in(&site, 0, "in").await["token"].take();
    let ticket = acquire(&site, 0, "first").await["token"].take();
    // The lease file learns of the session with the next report.
    sleep(Duration::from_secs(2)).await;
    site.restart_with(0, |same| same).await;

    // A token is worth nothing to another user.
    let stolen = call(
        &site,
        0,
        "Acquire",
        json!({ "user": "late", "token": seat }),
    )
    .await;
    assert_eq!(stolen["state"], "waiting");
    let back = call(&site, 0, "Acquire", json!({ "user": "in", "token": seat })).await;
    assert_eq!(back["state"], "seated");
    let first = json!({ "user": "first", "token": ticket });
    wait_for(&site, 0, first, ("ahead", 0.into())).await;

    release(&site, 0, "in").await;
    let used_up = call(&site, 0, "Acquire", json!({ "user": "in", "token": seat })).await;
    assert_eq!(used_up["state"], "waiting");
    get_in(&site, 0, "first").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_page_needs_no_cookie_and_leads_only_to_the_portal() {
    let site = start(1, "", 2).await;
    get_in(&site, 0, "in").await;
    let link = async |path: &str| {
        let answer = call(
            &site,
            0,
            "Acquire",
            json!({ "user": "a", "return_path": path }),
        )
        .await;
        let own = format!("http://127.0.0.1:{}", site.gate(0).port);
        answer["wait_url"]
            .as_str()
            .unwrap()
            .strip_prefix(&own)
            .unwrap()
            .to_owned()
    };
    let mut browser = User::new(site.gate(1).port);
    let mut open = async |path: &str| {
        let answer = browser.get(path, BROWSER).await.unwrap();
        assert_eq!(answer.header("set-cookie"), "");
        answer
    };
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    wait_for(&site, 0, json!({ "user": "a" }), ("state", "paused".into())).await;
    let long = format!("/cours?{}", "q=%C3%A9&".repeat(400));
    for (path, back) in [
        ("/cours?a=1&b=%2F", "/cours?a=1&b=%2F"),
        (&long, &long),
        (&long.repeat(3), "/"),
        ("//evil.example/", "/"),
        ("@evil.example/", "/"),
        ("https://evil.example/", "/"),
    ] {
        let page = open(&link(path).await).await;
        let poll = open(&attribute(&page, "data-ask")).await;
        assert!(poll.body.starts_with(br#"{"state":"paused""#), "{poll:?}");
        let to = open(&attribute(&page, "data-to")).await;
        assert_eq!(to.header("location"), format!("{PORTAL}{back}"));
    }
    site.wait_for_sum("queue_users", 1).await;

    // Leaving works by the link, and an open tab doesn't queue the user again.
    let old = link("/").await;
    let (page, mut tab) = (open(&old).await, User::new(site.gate(0).port));
    let leave = attribute(&page, "action");
    let left = tab.send(Method::POST, &leave, BROWSER, Bytes::new()).await;
    for page in [
        open(left.unwrap().header("location")).await,
        open(&old).await,
    ] {
        assert_eq!(attribute(&page, "data-state"), "lost");
    }
    site.wait_for_sum("queue_users", 0).await;

    // The old link follows the user to their new place.
    let forged = link("/").await.replacen("return%2F", "return%2FA", 1);
    let refused = open(&forged).await;
    assert_eq!(open(refused.header("location")).await.status, 404);
    site.cluster.run(&["pool", "open", POOL]);
    release(&site, 1, "in").await;
    get_in(&site, 1, "a").await;
    assert!(
        open(&old)
            .await
            .header("location")
            .starts_with("/preau/return/")
    );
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
