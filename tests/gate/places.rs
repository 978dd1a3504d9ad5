//! A place belongs to one user. Other sites can't take it away, several tabs and devices share it, and the next person
//! at the same browser can't use it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::http::Method;
use bytes::Bytes;
use client::tokens::Kind;
use testkit::{Cluster, eventually};

use crate::full::SETTINGS;
use crate::portal::id;
use crate::site::{COOKIE_NAME, IDENTITY_HEADER, IDENTITY_SECRET, POOL, Site};
use crate::user::{APP, Answer, BROWSER, IMAGE, User};

/// Headers of a browser that submits a form of the gate's own page, or of another site.
const FORM: &[(&str, &str)] = &[
    ("accept", "text/html"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "same-origin"),
    ("content-type", "application/x-www-form-urlencoded"),
];
const FORM_OF_ANOTHER_SITE: &[(&str, &str)] = &[
    ("accept", "text/html"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "cross-site"),
    ("origin", "https://login.example"),
    ("content-type", "application/x-www-form-urlencoded"),
];

async fn post(user: &mut User, path: &str, headers: &[(&str, &str)]) -> Answer {
    let answer = user.send(Method::POST, path, headers, Bytes::new());
    answer.await.unwrap()
}

fn kind(user: &User) -> Option<Kind> {
    user.token.as_deref().and_then(Kind::of)
}

/// Returns a user's state, without being a sign that the user is there.
async fn state(user: &User) -> String {
    let answer = user.clone().get("/preau/turn?look=1", &[]).await.unwrap();
    let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
    status["state"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_without_the_cookie_do_not_take_a_users_place() {
    let site = Site::start(1, 1).await;
    let port = site.gate(0).port;
    let (mut seated, mut waiting) = (User::new(port), User::new(port));
    seated.get_in().await;
    waiting.queue().await;

    // With another site's form, the browser doesn't send the cookie. The answer must not replace it.
    let form = post(&mut User::new(port), "/acs?a=b", FORM_OF_ANOTHER_SITE).await;
    assert_eq!((form.status.as_u16(), form.header("location")), (503, ""));
    assert!(form.set_cookies(COOKIE_NAME).is_empty());
    for (method, headers) in [(Method::GET, APP), (Method::POST, APP)] {
        let answer = User::new(port)
            .send(method, "/api", headers, Bytes::new())
            .await
            .unwrap();
        assert_eq!(answer.status, 429);
        assert!(answer.set_cookies(COOKIE_NAME).is_empty());
        let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
        assert_eq!(
            status["token"].as_str().and_then(Kind::of),
            Some(Kind::Invitation)
        );
    }
    let form = post(&mut waiting, "/send", FORM).await;
    assert_eq!((form.status.as_u16(), form.header("location")), (503, ""));

    for path in ["/preau/again", "/preau/leave"] {
        for user in [&mut seated, &mut waiting] {
            let before = user.token.clone();
            let answer = post(user, path, FORM_OF_ANOTHER_SITE).await;
            assert_eq!((answer.status.as_u16(), &user.token), (403, &before));
        }
    }
    // A user who already has a place, for example from another tab, keeps it.
    for (user, expected) in [(&mut seated, "seated"), (&mut waiting, "waiting")] {
        let before = id(user.token.as_deref().unwrap());
        let answer = post(user, "/preau/again", FORM).await;
        assert_eq!(
            (answer.status.as_u16(), answer.header("location")),
            (303, "/preau/enter?to=%2F")
        );
        assert_eq!(id(user.token.as_deref().unwrap()), before);
        assert_eq!(state(user).await, expected);
    }

    // If a browser sends several cookies with the gate's name, the valid one counts.
    let mut left = User::new(port);
    left.queue().await;
    let lost = left.token.clone().unwrap();
    let answer = post(&mut left, "/preau/leave", FORM).await;
    assert_eq!(answer.header("location"), "/preau/session?to=%2F&left=lost");
    assert_eq!(
        (answer.set_cookies(COOKIE_NAME), &left.token),
        (vec![String::new()], &None)
    );
    left.token = Some(lost.clone());
    assert_eq!(state(&left).await, "lost");
    let mut both = waiting.clone();
    both.token = Some(format!(
        "{lost}; {COOKIE_NAME}={}",
        waiting.token.clone().unwrap()
    ));
    assert_eq!(state(&both).await, "waiting");

    // A user whose place is gone can queue again.
    let answer = post(&mut left, "/preau/again", FORM).await;
    assert_eq!(
        (answer.status.as_u16(), kind(&left)),
        (303, Some(Kind::Invitation))
    );

    // A tab that still has the invitation can give up the place that another tab got for it.
    let mut redeemed = User::new(port);
    redeemed.get("/", BROWSER).await.unwrap();
    let mut other_tab = redeemed.clone();
    assert_eq!(
        redeemed
            .get("/preau/enter?to=/", BROWSER)
            .await
            .unwrap()
            .status,
        503
    );
    post(&mut other_tab, "/preau/leave", FORM).await;
    assert_eq!(state(&redeemed).await, "lost");

    // The answer tells an app whose session is over when to retry.
    let over = seated.token.clone().unwrap();
    post(&mut seated, "/preau/leave", FORM).await;
    let headers = [
        ("accept", "application/json"),
        ("x-preau-ticket", over.as_str()),
    ];
    let answer = User::new(port).get("/api", &headers).await.unwrap();
    let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
    // Until the gate learns that the freed slot is taken, it asks for a new session for the app.
    let is_queued = status["token"].as_str().and_then(Kind::of) == Some(Kind::Ticket);
    // The waiting user is then ahead of the app, unless both came in the same second.
    let (expected, retry_s) = match (is_queued, status["ahead"].as_u64()) {
        (true, Some(0)) => ("waiting", 2..=2),
        (true, Some(1)) => ("waiting", 8..=12),
        (false, None) => ("over", 10..=10),
        _ => panic!("{status}"),
    };
    assert_eq!(status["state"], expected);
    assert_eq!(answer.status, 429);
    let told_s: u64 = answer.header("retry-after").parse().unwrap();
    assert!(retry_s.contains(&told_s), "{told_s} s for {status}");

    // A cache may store an image with its cookie. For that reason, a user whose turn has come gets the seat only with a
    // page.
    let ticket = waiting.token.clone();
    eventually("the user's turn", || async {
        let answer = waiting.clone().get("/logo.png", IMAGE).await?;
        assert!(answer.set_cookies(COOKIE_NAME).is_empty());
        (answer.status == 200)
            .then_some(())
            .ok_or(answer.status.to_string())
    })
    .await;
    assert_eq!(waiting.get("/", BROWSER).await.unwrap().status, 200);
    assert_eq!(
        (waiting.token != ticket, kind(&waiting)),
        (true, Some(Kind::Seat))
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: gates stop and start"]
async fn users_of_another_gate_can_leave_and_are_told_of_a_pause() {
    let mut site = Site::start(1, 2).await;
    let ports = [0, 1].map(|nth| site.gate(nth).port);
    let (mut seated, mut waiting) = (User::new(ports[0]), User::new(ports[0]));
    seated.get_in().await;
    waiting.queue().await;
    let at_other_gate = |user: &User| {
        let mut there = User::new(ports[1]);
        there.token = user.token.clone();
        there
    };
    let answer = eventually("the end of the place", || async {
        let mut there = at_other_gate(&waiting);
        let answer = post(&mut there, "/preau/leave", FORM).await;
        let to = answer.header("location").to_owned();
        // If the gate can't give up the place yet, the user keeps the token.
        assert_eq!(there.token.is_none(), to.contains("left="), "{to}");
        to.contains("left=").then_some(to.clone()).ok_or(to)
    })
    .await;
    assert_eq!(answer, "/preau/session?to=%2F&left=lost");
    eventually("empty queues", || async {
        let mut waiting = Vec::new();
        for port in ports {
            let answer = User::new(port).get("/preau/v1/status", APP).await?;
            let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
            waiting.push(status["waiting"].as_u64().unwrap());
        }
        (waiting == [0, 0])
            .then_some(())
            .ok_or(format!("{waiting:?}"))
    })
    .await;

    // The gate of a session dies while the pool is paused.
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Un incident."]);
    site.kill_gate(0);
    let there = at_other_gate(&seated);
    let status = eventually("the state paused", || async {
        let answer = there.clone().get("/preau/turn", &[]).await?;
        let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
        let is_paused = status["state"] == "paused";
        is_paused
            .then_some(status.clone())
            .ok_or(status.to_string())
    })
    .await;
    assert!(
        status["page"]["said"]
            .as_str()
            .unwrap()
            .contains("Un incident."),
        "{status}"
    );
    // Before the region opens, users don't see how many are ahead. Otherwise they could draw lots until they like the
    // result.
    site.cluster
        .run(&["pool", "close", POOL, "--reason", "Avant l’heure."]);
    eventually("a place before the opening", || async {
        let mut early = User::new(ports[1]);
        early.get("/", BROWSER).await?;
        early.get("/preau/enter?to=/", BROWSER).await?;
        let bearer = format!("Bearer {}", early.token.clone().unwrap_or_default());
        let answer = User::new(ports[1])
            .get("/preau/v1/ticket", &[("authorization", &bearer)])
            .await?;
        let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
        let is_before = status["state"] == "before" && status.get("ahead").is_none();
        is_before.then_some(()).ok_or(status.to_string())
    })
    .await;
    assert!(status["ask_in_s"].as_u64().unwrap() >= 25, "{status}");
}

/// An identity token of the portal's login.
pub fn identity(person: &str, profile: &str) -> String {
    let exp = SystemTime::now().duration_since(UNIX_EPOCH).unwrap() + Duration::from_secs(600);
    let claims = serde_json::json!({ "sub": person, "exp": exp.as_secs(), "profile": profile });
    testkit::jwt::by_secret(IDENTITY_SECRET, None, &claims)
}

#[tokio::test(flavor = "multi_thread")]
async fn person_has_one_place_on_all_devices_and_no_one_else_can_use_it() {
    let site = Site::start(2, 1).await;
    let port = site.gate(0).port;
    let [ada, ben, eve] = ["ada", "ben", "eve"].map(|person| identity(person, "pupil"));
    // Opens a page as a person who is logged in.
    let by = |identity: &str| {
        let identity = identity.to_owned();
        move |browser: User, path: &'static str| {
            let identity = identity.clone();
            async move {
                let mut browser = browser;
                let headers = [&[(IDENTITY_HEADER, identity.as_str())], BROWSER].concat();
                let answer = browser.get(path, &headers).await.unwrap();
                (browser, answer)
            }
        }
    };
    let (ada, ben, eve) = (by(&ada), by(&ben), by(&eve));

    // Ada is in. Then Ben logs in at the same computer: he gets his own seat, and Ada is still in.
    let mut school = User::new(port);
    school.get_in().await;
    let adas = id(school.token.as_deref().unwrap());
    let (school, answer) = ada(school, "/").await;
    assert_eq!(answer.status, 200);
    let (after, answer) = ben(school.clone(), "/").await;
    assert_eq!(answer.status, 200);
    assert_ne!(id(after.token.as_deref().unwrap()), adas);
    post(&mut { after }, "/preau/leave", FORM).await;
    let (_, answer) = ada(school.clone(), "/").await;
    assert_eq!(answer.status, 200);
    let (home, answer) = ada(User::new(port), "/").await;
    assert_eq!(
        (answer.status.as_u16(), id(home.token.as_deref().unwrap())),
        (200, adas)
    );

    // Eve gets in with a browser before she logs in there, and waits with her telephone. She keeps the session.
    let mut browser = User::new(port);
    browser.get_in().await;
    let eves = id(browser.token.as_deref().unwrap());
    let (phone, _) = eve(User::new(port), "/").await;
    let (phone, answer) = eve(phone, "/preau/enter?to=/").await;
    assert_eq!(
        (answer.status.as_u16(), kind(&phone)),
        (503, Some(Kind::Ticket))
    );
    let (browser, answer) = eve(browser, "/").await;
    assert_eq!(
        (
            answer.status.as_u16(),
            id(browser.token.as_deref().unwrap())
        ),
        (200, eves)
    );
    // The gate gives up the telephone's place, and the telephone uses the same session.
    assert_eq!(state(&phone).await, "lost");
    let (phone, answer) = eve(phone, "/").await;
    assert_eq!(
        (answer.status.as_u16(), id(phone.token.as_deref().unwrap())),
        (200, eves)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn portal_frees_the_slot_of_a_user_who_logs_out_with_one_call() {
    let site = Site::start(1, 1).await;
    let port = site.gate(0).port;
    let mut leaving = User::new(port);
    leaving.get_in().await;
    let mut next = User::new(port);
    next.queue().await;

    // The portal has the cookie from the user's last request. It needs nothing else.
    let bearer = format!("Bearer {}", leaving.token.as_deref().unwrap());
    let mut portal = User::new(port);
    let headers = [("authorization", bearer.as_str())];
    let logout = portal.send(Method::DELETE, "/preau/v1/ticket", &headers, Bytes::new());
    assert_eq!(logout.await.unwrap().status, 204);
    assert_eq!(state(&leaving).await, "over");
    next.get_in().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: stops a gate several times"]
async fn newcomers_get_a_place_while_another_gate_stops() {
    let settings = format!("drain_s = 0\n{SETTINGS}");
    let mut site = Site::prepare(Cluster::start(1).await, "", &settings, 1, 2).await;
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    let port = site.gate(0).port;
    for _ in 0..4 {
        site.spawn_gate(1);
        site.wait_until_ready(1).await;
        site.wait_until_met().await;
        let newcomers = async {
            loop {
                User::new(port).queue().await;
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            () = site.stop_gate(1) => {}
            _ = newcomers => {}
        }
    }
}
