//! Who keeps a slot and who gives it up: classmates, the next pupil at a computer, and monitors.

use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use serde_json::{Value, json};
use testkit::Cluster;
use tokio::time::sleep;

use crate::connected_portal::{PORTAL, SECRET, settings};
use crate::grace::{FRAME, LOG_OUT, QUIZ, RULES, fill, look_until, post, status};
use crate::portal::id;
use crate::site::{POOL, Site};
use crate::user::{APP, BROWSER, IMAGE, User};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a pause"]
async fn preflight_passes_until_the_last_classmate_has_left() {
    let site = Site::with_defaults(50, "", "").await;
    let port = site.gate(0).port;
    let mut class = [(); 3].map(|()| User::new(port));
    for pupil in &mut class {
        pupil.get_in().await;
    }
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    site.wait_for_metric("slots", 3).await;
    for (pupil, wanted) in class.iter_mut().rev().zip([200, 200, 429]) {
        pupil.leave().await;
        let (mut browser, origin) = (User::new(port), [("origin", "https://app.example")]);
        let preflight = browser.send(Method::OPTIONS, "/api", &origin, Bytes::new());
        assert_eq!(preflight.await.unwrap().status, wanted);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a limit"]
async fn browser_has_its_grace_however_its_session_began() {
    let site = Site::with_defaults(50, "max_s = 3", &RULES.concat()).await;
    let (script, mut users) = ([("sec-fetch-site", "same-origin")], Vec::new());
    for (method, path, headers) in [
        (Method::GET, "/", FRAME),
        (Method::GET, "/api", &script),
        (Method::POST, "/save", BROWSER),
        (Method::GET, "/admin/oauth2callback.php", BROWSER),
        (Method::GET, "/mod/quiz/review.php", BROWSER),
    ] {
        let mut user = User::new(site.gate(0).port);
        for _ in 0..3 {
            let answer = user.send(method.clone(), path, headers, Bytes::new()).await;
            assert_eq!(answer.unwrap().status, 200, "{path}");
        }
        users.push((path, user));
    }
    sleep(Duration::from_secs(6)).await;
    for (path, mut user) in users {
        assert_eq!(user.state().await, "ending", "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a limit"]
async fn pupil_who_never_finishes_her_quiz_loses_her_seat_at_the_bound() {
    let settings = format!("grace_s = 5\nwork_s = 10\n{}", RULES.concat());
    let site = Site::with_defaults(1, "max_s = 5", &settings).await;
    let [mut pupil, mut next] = fill(site.gate(0).port).await;
    let mut pages = 0;
    while status(&mut pupil, QUIZ, BROWSER).await == 200 {
        pages += 1;
        assert!(pages <= 17);
        sleep(Duration::from_secs(1)).await;
    }
    next.get_in().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits after a logout"]
async fn next_pupil_at_a_computer_gets_a_session_of_her_own_or_queues_before_she_types() {
    let site = Site::with_defaults(1, "", &RULES.concat()).await;
    let [mut computer, mut next] = fill(site.gate(0).port).await;
    assert_eq!(status(&mut computer, LOG_OUT, BROWSER).await, 200);
    sleep(Duration::from_secs(7)).await;
    assert_eq!(
        status(&mut computer, "/login/index.php", BROWSER).await,
        503
    );
    look_until(&next, "called").await;
    computer.leave().await;
    next.get_in().await;

    // With room, the login's form is the last page of the logout.
    let ending = id(next.token.as_deref().unwrap());
    for path in [LOG_OUT, "/login/index.php"] {
        assert_eq!(status(&mut next, path, BROWSER).await, 200);
    }
    assert_eq!(
        post(&mut next, "/login/index.php", BROWSER).await.status,
        200
    );
    assert_ne!(id(next.token.as_deref().unwrap()), ending);
    assert_eq!(next.state().await, "seated");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for 30 s"]
async fn monitor_gives_its_slot_up_but_neither_a_reader_nor_a_program_that_comes_back() {
    let site = Site::with_defaults(100, "", "").await;
    let visit = async |headers| {
        let mut user = User::new(site.gate(0).port);
        for path in ["/", "/login"] {
            assert_eq!(status(&mut user, path, headers).await, 200);
        }
        user
    };
    let (mut reader, monitor) = (visit(BROWSER).await, &[("user-agent", "Blackbox Exporter")]);
    for _ in 0..40 {
        visit(monitor).await;
    }
    let mut program = visit(&[]).await;
    sleep(Duration::from_secs(12)).await;
    assert_eq!(status(&mut program, "/logo.png", IMAGE).await, 200);
    sleep(Duration::from_secs(23)).await;
    site.wait_for_metric("in_use_slots", 2).await;
    assert_eq!([reader.state().await, program.state().await], ["seated"; 2]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for 30 s"]
async fn apps_keep_their_sessions_in_a_full_portal_and_a_repeated_check_only_its_last() {
    // Classmates share an address, and the name of their app.
    let apps = [
        "okhttp/4.12.0",
        "okhttp/4.12.0",
        "Cartable/3.1",
        "",
        "python-requests/2.31.0",
    ];
    let checks = ["curl/8.5.0", "curl/8.5.0", "Uptime-Kuma/1.23.0"];
    let (site, mut users) = (
        Site::with_defaults(9, "idle_s = 1_200", "").await,
        Vec::new(),
    );
    let port = site.gate(0).port;
    User::new(port).get_in().await;
    for name in apps.into_iter().chain(checks) {
        let (mut user, headers) = (User::new(port), [("user-agent", name)]);
        for path in ["/", "/homework", "/marks"] {
            assert_eq!(status(&mut user, path, &headers).await, 200, "{name}");
        }
        users.push((user, headers));
    }
    let mut waiting = [(); 9].map(|()| User::new(port));
    for user in &mut waiting {
        user.queue().await;
    }
    for _ in 0..15 {
        sleep(Duration::from_secs(2)).await;
        join_all(waiting.iter_mut().map(User::state)).await;
    }
    let answers = users.iter_mut().map(|(user, name)| status(user, "/", name));
    assert_eq!(
        join_all(answers).await,
        [200, 200, 200, 200, 200, 429, 200, 429]
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits after a logout"]
async fn pupil_who_hesitates_in_a_logout_can_follow_a_link_back_to_her_quiz() {
    let site = Site::with_defaults(1, "", &RULES.concat()).await;
    let [mut pupil, _next] = fill(site.gate(0).port).await;
    assert_eq!(status(&mut pupil, "/cas/logout", BROWSER).await, 200);
    sleep(Duration::from_secs(7)).await;
    let click = [("sec-fetch-site", "same-origin"), ("sec-fetch-user", "?1")];
    for path in ["/course/view.php", QUIZ] {
        assert_eq!(
            status(&mut pupil, path, &[BROWSER, &click].concat()).await,
            200
        );
    }
    assert_eq!(pupil.state().await, "seated");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for sessions to end"]
async fn after_a_sessions_end_work_is_handed_in_unless_a_rule_calls_it_a_start() {
    let (shipped, review) = (RULES.concat(), "/mod/quiz/review.php");
    let without_start = shipped.replace("action = \"start\"", "action = \"work\"");
    for (rules, last_page, was_at_work, starts) in [
        (&shipped, QUIZ, true, 429),
        // That may be the result of an earlier quiz, beside an open one.
        (&shipped, review, false, 429),
        (&without_start, review, false, 307),
    ] {
        let cluster = Cluster::start(1).await;
        let api = settings(&cluster, "", &[("portal", PORTAL.into())]);
        let lines = format!("work_s = 4\n{api}{rules}");
        let site = Site::start_with(cluster, "[pool.session]\nidle_s = 4", &lines, 2, 1).await;
        let acquire = async |call: Value| {
            let (secret, mut portal) = (
                format!("Bearer portal-{SECRET}"),
                User::new(site.gate(0).api_port),
            );
            let (path, headers) = (
                "/preau.v1.SessionService/Acquire",
                [("authorization", &*secret), ("prefer", "wait=0")],
            );
            let answer = portal.send(Method::POST, path, &headers, call.to_string().into());
            serde_json::from_slice::<Value>(&answer.await.unwrap().body).unwrap()
        };
        let call = json!({ "user": "pupil", "at_work": was_at_work });
        testkit::until("a session", async || {
            acquire(call.clone()).await["admitted"] == true
        })
        .await;
        let token = acquire(call).await["token"].take();
        let [mut pupil, mut first, mut second] = [(); 3].map(|()| User::new(site.gate(0).port));
        pupil.get_in().await;
        assert_eq!(status(&mut pupil, last_page, BROWSER).await, 200);
        look_until(&pupil, "over").await;
        site.cluster
            .run(&["pool", "set", POOL, "--session-idle-s", "900"]);
        first.get_in().await;
        second.get_in().await;
        User::new(site.gate(0).port).queue().await;

        let late = acquire(json!({ "user": "pupil", "at_work": true, "token": token })).await;
        assert_eq!([&late["admitted"], &late["may_submit"]], [false, true]);
        // A script's submission is redirected for as long as it waits for a loan.
        let script = [("sec-fetch-site", "same-origin")];
        let start = post(&mut pupil, "/mod/quiz/startattempt.php", &script).await;
        assert_eq!(start.status, starts);
        let work = post(&mut pupil, "/mod/quiz/processattempt.php", &script).await;
        assert_eq!(work.status, 307);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: fills a portal"]
async fn without_a_slot_logouts_of_openid_connect_pass_and_no_password_waits() {
    let site = Site::with_defaults(1, "", &RULES.concat()).await;
    let [_pupil, mut next] = fill(site.gate(0).port).await;
    assert_eq!(
        status(&mut next, "/redirect_uri?logout=%2Fbye", BROWSER).await,
        200
    );
    for is_told in [true, false] {
        let page = next.get("/bye", BROWSER).await.unwrap().body;
        assert_eq!(
            String::from_utf8_lossy(&page).contains("logout-delivered"),
            is_told
        );
    }
    assert_eq!(
        status(&mut next, "/redirect_uri?logout=get&sid=7", FRAME).await,
        200
    );
    assert_eq!(
        post(&mut next, "/redirect_uri?logout=backchannel", APP)
            .await
            .status,
        200
    );
    assert_eq!(
        status(&mut next, "/redirect_uri/page?logout", BROWSER).await,
        503
    );
    assert_eq!(
        status(&mut next, "/redirect_uri?code=1", BROWSER).await,
        303
    );
    for path in [
        "/oauth2/authorize?client_id=a",
        "/saml/singleSignOn",
        "/cas/login",
    ] {
        assert_eq!(post(&mut next, path, BROWSER).await.status, 303, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a limit"]
async fn moodles_app_hands_in_past_its_limit_by_the_token_in_its_form() {
    let site = Site::with_defaults(1, "max_s = 5", &RULES.concat()).await;
    let call = async |function: &str, token: &str| {
        let path = format!("/webservice/rest/server.php?wsfunction=mod_quiz_{function}");
        let form = format!("essay={}&wstoken={token}", "a".repeat(200_000));
        let kind = "application/x-www-form-urlencoded; charset=UTF-8";
        let (mut app, headers) = (User::new(site.gate(0).port), [("content-type", kind)]);
        let answer = app.send(Method::POST, &path, &headers, form.into()).await;
        answer.unwrap().status
    };
    testkit::until("a slot", async || call("start_attempt", "a").await == 200).await;
    assert_eq!(call("get_attempt_data", "a").await, 200);
    User::new(site.gate(0).port).queue().await;
    sleep(Duration::from_secs(7)).await;
    assert_eq!(call("process_attempt", "b").await, 429);
    assert_eq!(call("process_attempt", "a").await, 200);
}
