//! Who keeps a slot and who gives it up: classmates, the next pupil at a computer, and monitors.

use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use serde_json::json;
use simulation::country::{Country, Gate, Tabs, pass, run, story};
use testkit::site::PORTAL_SECRET;
use testkit::site::{LOG_OUT, QUIZ, RULES};
use testkit::until;
use testkit::user::{APP, BROWSER, FRAME, IMAGE, PRERENDER, SCRIPT, User, fill};

/// Starts a gate with the shipped rules.
async fn with_rules(slots: usize, pool: &str) -> Country {
    Country::with_slots(slots)
        .pool(pool)
        .settings(&RULES.concat())
        .start()
        .await
}

#[test]
fn preflight_passes_until_the_last_classmate_has_left() {
    story(async || {
        let country = Country::with_slots(50).start().await;
        let gate = country.gate(0);
        let mut class = gate.users::<3>();
        for pupil in &mut class {
            pupil.get_in().await;
        }
        run("pool pause ent --reason Test.").await;
        gate.wait_for_metric("slots", 3).await;
        for (pupil, wanted) in class.iter_mut().rev().zip([200, 200, 429]) {
            pupil.leave().await;
            let (mut browser, origin) = (gate.user(), [("origin", "https://app.example")]);
            let preflight = browser.send(Method::OPTIONS, "/api", &origin, Bytes::new());
            assert_eq!(preflight.await.unwrap().status, wanted);
        }
    });
}

#[test]
fn browser_has_its_grace_however_its_session_began() {
    story(async || {
        let country = with_rules(50, "session = { max_s = 60 }").await;
        let mut users = Vec::new();
        for (method, path, headers) in [
            (Method::GET, "/", FRAME),
            (Method::GET, "/api", &SCRIPT[..1]),
            (Method::POST, "/save", BROWSER),
            (Method::GET, "/admin/oauth2callback.php", BROWSER),
            (Method::GET, "/mod/quiz/review.php", BROWSER),
        ] {
            let mut user = country.gate(0).user();
            for _ in 0..3 {
                let answer = user.send(method.clone(), path, headers, Bytes::new()).await;
                assert_eq!(answer.unwrap().status, 200, "{path}");
            }
            users.push((path, user));
        }
        pass(90).await;
        for (path, mut user) in users {
            assert_eq!(user.state().await, "ending", "{path}");
        }
    });
}

#[test]
#[ignore = "long: 121 simulated minutes"]
fn pupil_who_never_finishes_her_quiz_loses_her_seat_at_the_bound() {
    story(async || {
        let country = with_rules(1, "session = { max_s = 60 }").await;
        let [mut pupil, mut next] = fill(country.gate(0).port()).await;
        let _tabs = Tabs::open([&next]);
        // Work puts the limit off for two hours.
        let mut minutes = 0;
        while pupil.status(QUIZ, BROWSER).await == 200 {
            minutes += 1;
            assert!(minutes <= 122);
            pass(60).await;
        }
        assert!(minutes >= 120, "only {minutes} minutes");
        next.get_in().await;
    });
}

#[test]
fn next_pupil_at_a_computer_gets_a_session_of_her_own_or_queues_before_she_types() {
    story(async || {
        let country = with_rules(1, "").await;
        let [mut computer, mut next] = fill(country.gate(0).port()).await;
        assert_eq!(computer.status(LOG_OUT, BROWSER).await, 200);
        pass(7).await;
        assert_eq!(computer.status("/login/index.php", BROWSER).await, 503);
        next.look_until("called").await;
        computer.leave().await;
        next.get_in().await;

        // With room, the login's form is the last page of the logout.
        let ending = next.id();
        for path in [LOG_OUT, "/login/index.php"] {
            assert_eq!(next.status(path, BROWSER).await, 200);
        }
        assert_eq!(next.post("/login/index.php", BROWSER).await.status, 200);
        assert_ne!(next.id(), ending);
        assert_eq!(next.state().await, "seated");
    });
}

#[test]
fn monitor_gives_its_slot_up_but_neither_a_reader_nor_a_program_that_comes_back() {
    story(async || {
        let country = Country::with_slots(100).start().await;
        let visit = async |headers| {
            let mut user = country.gate(0).user();
            for path in ["/", "/login"] {
                assert_eq!(user.status(path, headers).await, 200);
            }
            user
        };
        let mut reader = visit(BROWSER).await;
        for _ in 0..40 {
            visit(&[("user-agent", "Blackbox Exporter")]).await;
        }
        let mut program = visit(&[]).await;
        pass(12).await;
        assert_eq!(program.status("/logo.png", IMAGE).await, 200);
        pass(23).await;
        country.gate(0).wait_for_metric("in_use_slots", 2).await;
        assert_eq!([reader.state().await, program.state().await], ["seated"; 2]);
    });
}

#[test]
fn apps_keep_their_sessions_in_a_full_portal_and_a_repeated_check_only_its_last() {
    story(async || {
        // Classmates share an address, and the name of their app.
        let apps = [
            "okhttp/4.12.0",
            "okhttp/4.12.0",
            "Cartable/3.1",
            "",
            "python-requests/2.31.0",
        ];
        let checks = ["curl/8.5.0", "curl/8.5.0", "Uptime-Kuma/1.23.0"];
        let country = Country::with_slots(9).start().await;
        let gate = country.gate(0);
        gate.user().get_in().await;
        let mut users = Vec::new();
        for name in apps.into_iter().chain(checks) {
            let (mut user, headers) = (gate.user(), [("user-agent", name)]);
            for path in ["/", "/homework", "/marks"] {
                assert_eq!(user.status(path, &headers).await, 200, "{name}");
            }
            users.push((user, headers));
        }
        let mut waiting = gate.users::<9>();
        for user in &mut waiting {
            user.queue().await;
        }
        for _ in 0..15 {
            pass(2).await;
            join_all(waiting.iter_mut().map(User::state)).await;
        }
        let answers = users.iter_mut().map(|(user, name)| user.status("/", name));
        assert_eq!(
            join_all(answers).await,
            [200, 200, 200, 200, 200, 429, 200, 429]
        );
    });
}

#[test]
fn pupil_who_hesitates_in_a_logout_can_follow_a_link_back_to_her_quiz() {
    story(async || {
        let country = with_rules(1, "").await;
        let [mut pupil, _next] = fill(country.gate(0).port()).await;
        assert_eq!(pupil.status("/cas/logout", BROWSER).await, 200);
        pass(7).await;
        let click = [
            BROWSER,
            &[("sec-fetch-site", "same-origin"), ("sec-fetch-user", "?1")],
        ]
        .concat();
        for path in ["/course/view.php", QUIZ] {
            assert_eq!(pupil.status(path, &click).await, 200);
        }
        assert_eq!(pupil.state().await, "seated");
    });
}

/// Lets the sessions of a browser and of a portal's user end, fills the portal, and checks that
/// their work is handed in. Returns the status of the request that starts a quiz.
async fn start_after_the_sessions_end(rules: &str, last_page: &str, was_at_work: bool) -> u16 {
    let settings = format!("work_s = 60\n{rules}");
    let country = Country::with_slots(2)
        .pool("session = { idle_s = 60 }")
        .settings(&settings)
        .start()
        .await;
    let gate = country.gate(0);
    let call = json!({ "user": "pupil", "at_work": was_at_work });
    let token = gate.acquire_until(call, "admitted", true.into()).await["token"].take();
    let mut pupil = gate.user();
    pupil.get_in().await;
    assert_eq!(pupil.status(last_page, BROWSER).await, 200);
    pass(120).await;
    pupil.look_until("over").await;
    gate.user().get_in().await;
    fill(gate.port()).await;

    let secret = format!("Bearer {PORTAL_SECRET}");
    let headers = [("authorization", &*secret), ("prefer", "wait=0")];
    let call = json!({ "user": "pupil", "at_work": true, "token": token }).to_string();
    let mut portal = User::new(gate.api_port());
    let late = portal.send(
        Method::POST,
        "/preau.v1.SessionService/Acquire",
        &headers,
        call.into(),
    );
    let late = late.await.unwrap().json();
    assert_eq!([&late["admitted"], &late["may_submit"]], [false, true]);
    // A script's submission is redirected for as long as it waits for a loan.
    let start = pupil.post("/mod/quiz/startattempt.php", &SCRIPT[..1]).await;
    let work = pupil
        .post("/mod/quiz/processattempt.php", &SCRIPT[..1])
        .await;
    assert_eq!(work.status, 307);
    start.status.as_u16()
}

#[test]
fn after_a_sessions_end_a_quiz_is_handed_in_but_none_starts() {
    story(async || {
        assert_eq!(
            start_after_the_sessions_end(&RULES.concat(), QUIZ, true).await,
            429
        );
    });
}

/// The review may show the result of an earlier quiz, while another quiz is open.
#[test]
fn after_a_review_and_a_sessions_end_a_quiz_is_still_handed_in() {
    story(async || {
        let review = "/mod/quiz/review.php";
        assert_eq!(
            start_after_the_sessions_end(&RULES.concat(), review, false).await,
            429
        );
    });
}

#[test]
fn after_a_sessions_end_a_start_without_its_rule_counts_as_work() {
    story(async || {
        let rules = RULES
            .concat()
            .replace("action = \"start\"", "action = \"work\"");
        assert_eq!(
            start_after_the_sessions_end(&rules, "/mod/quiz/review.php", false).await,
            307
        );
    });
}

#[test]
fn without_a_slot_logouts_of_openid_connect_pass_and_no_password_waits() {
    story(async || {
        let country = with_rules(1, "").await;
        let [_pupil, mut next] = fill(country.gate(0).port()).await;
        assert_eq!(
            next.status("/redirect_uri?logout=%2Fbye", BROWSER).await,
            200
        );
        for is_told in [true, false] {
            assert_eq!(
                next.open("/bye").await.contains("logout-delivered"),
                is_told
            );
        }
        assert_eq!(
            next.status("/redirect_uri?logout=get&sid=7", FRAME).await,
            200
        );
        assert_eq!(
            next.post("/redirect_uri?logout=backchannel", APP)
                .await
                .status,
            200
        );
        assert_eq!(next.status("/redirect_uri/page?logout", BROWSER).await, 503);
        assert_eq!(next.status("/redirect_uri?code=1", BROWSER).await, 303);
        for path in [
            "/oauth2/authorize?client_id=a",
            "/saml/singleSignOn",
            "/cas/login",
        ] {
            assert_eq!(next.post(path, BROWSER).await.status, 303, "{path}");
        }
    });
}

#[test]
fn moodles_app_hands_in_past_its_limit_by_the_token_in_its_form() {
    story(async || {
        let country = with_rules(1, "session = { max_s = 60 }").await;
        let call = async |function: &str, token: &str| {
            let path = format!("/webservice/rest/server.php?wsfunction=mod_quiz_{function}");
            let form = format!("essay={}&wstoken={token}", "a".repeat(200_000));
            let headers = [(
                "content-type",
                "application/x-www-form-urlencoded; charset=UTF-8",
            )];
            let mut app = country.gate(0).user();
            app.send(Method::POST, &path, &headers, form.into())
                .await
                .unwrap()
                .status
        };
        until("a slot", async || call("start_attempt", "a").await == 200).await;
        assert_eq!(call("get_attempt_data", "a").await, 200);
        country.gate(0).user().queue().await;
        pass(90).await;
        assert_eq!(call("process_attempt", "b").await, 429);
        assert_eq!(call("process_attempt", "a").await, 200);
    });
}

#[test]
fn silent_pupil_keeps_her_quiz_when_a_lone_gate_stops() {
    story(async || {
        silent_pupil_keeps_her_quiz(1, async |gate| gate.stop().await).await;
    });
}

#[test]
fn silent_pupil_keeps_her_quiz_when_a_lone_gate_crashes() {
    story(async || {
        silent_pupil_keeps_her_quiz(1, async |gate| gate.kill()).await;
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn silent_pupil_keeps_her_quiz_when_three_gates_stop() {
    story(async || {
        silent_pupil_keeps_her_quiz(3, async |gate| gate.stop().await).await;
    });
}

/// Ends one gate after the other, so that her seat goes to a successor. Without her quiz, her
/// time limit, its grace and her idle limit would all end her session afterwards.
async fn silent_pupil_keeps_her_quiz(gates: usize, end: impl AsyncFn(&Gate)) {
    let settings = format!("grace_s = 10\n{}", RULES[3]);
    let pool = "session = { idle_s = 40, max_s = 50 }";
    let country = Country::with_slots(1)
        .gates(gates)
        .pool(pool)
        .settings(&settings)
        .start()
        .await;
    let [mut pupil, mut next] = fill(country.gate(0).port()).await;
    assert_eq!(pupil.status(QUIZ, BROWSER).await, 200);
    // The lease file is written once a second.
    pass(3).await;
    for gate in &country.gates {
        end(gate).await;
    }
    country.gates.iter().for_each(Gate::start);
    country.wait_until_met().await;
    for _ in 0..14 {
        let state = next.state().await;
        assert!(["waiting", "checking"].contains(&state.as_str()), "{state}");
        pass(5).await;
    }
    assert_eq!(
        pupil
            .post("/mod/quiz/processattempt.php", BROWSER)
            .await
            .status,
        200
    );
    assert_eq!(pupil.status(QUIZ, BROWSER).await, 200);
    assert_eq!(country.portal.requests().sessions.len(), 1);
}

#[test]
fn speculation_changes_no_session_and_no_place() {
    story(async || {
        let country = with_rules(1, "").await;
        let mut newcomer = country.gate(0).user();
        assert_eq!(newcomer.status("/", PRERENDER).await, 200);
        let [mut pupil, mut next] = fill(country.gate(0).port()).await;
        assert_eq!(pupil.status("/course", PRERENDER).await, 200);
        for path in [LOG_OUT, QUIZ, "/preau/turn"] {
            assert_eq!(pupil.status(path, PRERENDER).await, 503, "{path}");
        }
        assert_eq!(pupil.state().await, "seated");
        pupil.leave().await;
        next.look_until("called").await;
        for path in ["/", "/preau/enter?to=/"] {
            for user in [&mut next, &mut newcomer] {
                assert_eq!(user.status(path, PRERENDER).await, 503, "{path}");
            }
        }
        next.look_until("called").await;
        assert_eq!(newcomer.token, None);
    });
}

#[test]
fn servers_pass_by_the_shipped_rules_and_the_log_names_the_others() {
    story(async || {
        let country = with_rules(1, "").await;
        let gate = country.gate(0);
        let _users = fill(gate.port()).await;
        for path in [
            "/cas/serviceValidate?ticket=ST-1",
            "/oauth2/token",
            "/saml/metadata",
        ] {
            assert_eq!(gate.user().status(path, &[]).await, 200, "{path}");
        }
        let java = [("accept", "text/html, */*"), ("user-agent", "Java/17")];
        let chromium = [BROWSER, &[("user-agent", "Mozilla/5.0")]].concat();
        for _ in 0..3 {
            assert_eq!(gate.user().status("/sso/check?key=7", &[]).await, 429);
            assert_eq!(gate.user().status("/sso/java", &java).await, 303);
            assert_eq!(gate.user().status("/sso/page", &chromium).await, 303);
        }
        let log = gate.log();
        let lines =
            ["/sso/check", "/sso/java", "/sso/page", "key=7"].map(|it| log.matches(it).count());
        assert_eq!(lines, [1, 1, 0, 0], "{log}");
    });
}
