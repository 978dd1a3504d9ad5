//! Limits, logouts, logins and speculation in a full portal, behind nginx and three gates.

use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use testkit::{Cluster, eventually};
use tokio::time::sleep;

use crate::browser::nginx;
use crate::portal::id;
use crate::proxy_process::ProxyProcess;
use crate::site::{POOL, Site};
use crate::user::{APP, Answer, BROWSER, IMAGE, User};

pub const RULES: [&str; 4] = [
    include_str!("../../deploy/rules/cas.toml"),
    include_str!("../../deploy/rules/saml.toml"),
    include_str!("../../deploy/rules/oidc.toml"),
    include_str!("../../deploy/rules/moodle.toml"),
];
const PRERENDER: &[(&str, &str)] = &[
    ("sec-fetch-mode", "navigate"),
    ("sec-purpose", "prefetch;prerender"),
];
pub const FRAME: &[(&str, &str)] = &[("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "iframe")];
/// Time for which a session outlasts the last page of its logout.
pub const LOGOUT: Duration = Duration::from_secs(20);
pub const QUIZ: &str = "/mod/quiz/attempt.php?attempt=1";
pub const LOG_OUT: &str = "/login/logout.php?sesskey=1";
const SAML_ANSWER: &str = "/Shibboleth.sso/SAML2/POST";

/// Starts gates with the shipped rules and defaults, before a portal of one slot.
async fn start(session: &str, gates: usize) -> Option<(Site, ProxyProcess)> {
    let (cluster, pool) = (
        Cluster::start(1).await,
        format!("[pool.session]\n{session}"),
    );
    let site = Site::start_with(cluster, &pool, &RULES.concat(), 1, gates).await;
    site.wait_until_met().await;
    let (proxy, _) = nginx(&site).await?;
    Some((site, proxy))
}

/// Returns a user who is in, and one who waits.
pub async fn fill(port: u16) -> [User; 2] {
    let (mut pupil, mut next) = (User::new(port), User::new(port));
    pupil.get_in().await;
    next.queue().await;
    [pupil, next]
}

pub async fn status(user: &mut User, path: &str, headers: &[(&str, &str)]) -> u16 {
    user.get(path, headers).await.unwrap().status.as_u16()
}

pub async fn post(user: &mut User, path: &str, headers: &[(&str, &str)]) -> Answer {
    let sent = user.send(Method::POST, path, headers, Bytes::from("answer=4"));
    sent.await.unwrap()
}

fn shows(page: &Answer, text: &str) -> bool {
    String::from_utf8_lossy(&page.body).contains(text)
}

/// Polls like a page whose user is away, until the user is in a state.
pub async fn look_until(user: &User, state: &str) {
    look_for(user, &format!("\"state\":\"{state}\"")).await;
}

pub async fn look_for(user: &User, text: &str) {
    eventually(text, || async {
        let answer = user.clone().get("/preau/turn?look=1", APP).await?;
        let is_so = shows(&answer, text);
        is_so.then_some(()).ok_or(format!("{answer:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts nginx, and waits for limits"]
async fn limit_that_a_reset_restores_waits_for_the_next_page_but_one_that_answers_a_form() {
    let Some((site, proxy)) = start("max_s = 2", 3).await else {
        return;
    };
    site.cluster.run(&["pool", "open", POOL, "--everyone"]);
    sleep(Duration::from_secs(2)).await;
    let mut pupil = User::new(proxy.port);
    pupil.get_in().await;
    assert_eq!(status(&mut pupil, "/essay", BROWSER).await, 200);
    site.cluster.run(&["pool", "reset", POOL]);
    look_until(&pupil, "ending").await;
    let mut next = User::new(proxy.port);
    eventually("a full portal", || async {
        let status = status(&mut next.clone(), "/", BROWSER).await;
        (status == 303).then_some(()).ok_or(status.to_string())
    })
    .await;
    next.queue().await;
    for _ in 0..3 {
        assert_eq!(status(&mut pupil, "/logo.png", IMAGE).await, 200);
        assert_eq!(status(&mut pupil, "/editor", FRAME).await, 200);
    }
    assert_eq!(post(&mut pupil, "/save", BROWSER).await.status, 200);
    assert_eq!(status(&mut pupil, "/saved", BROWSER).await, 200);
    sleep(Duration::from_secs(5)).await;
    assert_eq!(status(&mut pupil, "/course", PRERENDER).await, 503);
    assert_eq!(next.state().await, "waiting");

    // A gate at which no user waits tries for a new session, and so queues her at once.
    let page = pupil.get("/course", BROWSER).await.unwrap();
    let is_over = shows(&page, "data-state=\"over\"") && shows(&page, "ne vous déconnecte pas");
    assert!(
        is_over || shows(&page, "data-state=\"waiting\""),
        "{page:?}"
    );
    next.get_in().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts nginx, and waits for limits"]
async fn quiz_outlasts_all_limits_with_its_documents_and_gives_no_waiting_user_a_way_in() {
    let Some((site, proxy)) = start("idle_s = 900", 3).await else {
        return;
    };
    let [mut pupil, mut next] = fill(proxy.port).await;
    assert_eq!(status(&mut pupil, QUIZ, BROWSER).await, 200);
    let limits = ["--session-max-s", "3", "--session-idle-s", "3"];
    site.cluster
        .run(&[&["pool", "set", POOL], &limits[..]].concat());
    sleep(Duration::from_secs(7)).await;
    for _ in 0..3 {
        assert_eq!(status(&mut pupil, "/map.pdf", BROWSER).await, 200);
        assert_eq!(status(&mut pupil, QUIZ, BROWSER).await, 200);
        assert_eq!(status(&mut next, QUIZ, BROWSER).await, 503);
    }
    let finish = post(&mut pupil, "/mod/quiz/processattempt.php", BROWSER).await;
    assert_eq!(finish.status, 200);
    assert_eq!(
        status(&mut pupil, "/mod/quiz/review.php", BROWSER).await,
        200
    );
    assert_eq!(site.portal.requests().sessions.len(), 1);
    pupil.leave().await;
    next.get_in().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for limits"]
async fn silent_pupil_keeps_her_quiz_when_all_gates_restart() {
    let pool = "[pool.session]\nidle_s = 5\nmax_s = 8";
    let settings = format!("grace_s = 2\n{}", RULES[3]);
    for (gates, is_killed) in [(1, false), (1, true), (3, false)] {
        let cluster = Cluster::start(1).await;
        let mut site = Site::start_with(cluster, pool, &settings, 1, gates).await;
        site.wait_until_met().await;
        let [mut pupil, mut next] = [(); 2].map(|()| User::new(site.gate(0).port));
        pupil.get_in().await;
        assert_eq!(status(&mut pupil, QUIZ, BROWSER).await, 200);
        next.queue().await;
        // The lease file is written once a second.
        sleep(Duration::from_secs(3)).await;
        // One after the other, so that her seat goes to an heir.
        for nth in 0..gates {
            match is_killed {
                true => site.kill_gate(nth),
                false => site.stop_gate(nth).await,
            }
        }
        (0..gates).for_each(|nth| site.spawn_gate(nth));
        for nth in 0..gates {
            site.wait_until_ready(nth).await;
        }
        for _ in 0..10 {
            let state = next.state().await;
            assert!(["waiting", "checking"].contains(&state.as_str()), "{state}");
            sleep(Duration::from_secs(1)).await;
        }
        let saved = post(&mut pupil, "/mod/quiz/processattempt.php", BROWSER).await;
        assert_eq!(saved.status, 200, "{gates} gates");
        assert_eq!(status(&mut pupil, QUIZ, BROWSER).await, 200);
        assert_eq!(site.portal.requests().sessions.len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts nginx, and waits for a logout"]
async fn logout_passes_on_every_hop_and_then_frees_its_slot_also_with_room() {
    let Some((site, proxy)) = start("", 3).await else {
        return;
    };
    let [mut pupil, mut next] = fill(proxy.port).await;
    // The page that asks for a confirmation ends nothing.
    for user in [&mut pupil, &mut next] {
        assert_eq!(status(user, "/login/logout.php", BROWSER).await, 200);
    }
    assert_eq!(pupil.state().await, "seated");
    let chain = [LOG_OUT, "/unlisted", "/cas/logout", "/", "/login/"];
    let pass = [BROWSER, &[("cookie", "preau-ent-pass=proof")]].concat();
    let first = pupil.get(chain[0], &pass).await.unwrap();
    assert_eq!(first.set_cookies("preau-ent-pass"), [""]);
    for path in chain {
        assert_eq!(status(&mut pupil, path, BROWSER).await, 200, "{path}");
    }
    for path in chain {
        // A waiting user's logout gets them nothing else.
        let wanted = if path.contains("logout") { 200 } else { 503 };
        assert_eq!(status(&mut next, path, BROWSER).await, wanted, "{path}");
    }
    assert_eq!(pupil.state().await, "over");
    sleep(LOGOUT).await;
    next.get_in().await;
    assert_eq!(status(&mut pupil, "/", BROWSER).await, 503);
    assert_eq!(status(&mut pupil, "/cas/logout", BROWSER).await, 200);
    // A gate that took the slot for free has queued her.
    pupil.leave().await;

    let seat = id(next.token.as_deref().unwrap());
    for path in chain {
        assert_eq!(status(&mut next, path, BROWSER).await, 200, "{path}");
    }
    assert_eq!(id(next.token.as_deref().unwrap()), seat);
    sleep(LOGOUT).await;
    site.wait_for_sum("in_use_slots", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts nginx, and waits for a loan's end"]
async fn user_who_was_away_for_a_login_goes_first_and_begins_a_new_one() {
    let Some((site, proxy)) = start("", 3).await else {
        return;
    };
    let mut pupil = User::new(proxy.port);
    assert_eq!(status(&mut pupil, "/", BROWSER).await, 200);
    // Otherwise the sum may be from before the loan.
    sleep(Duration::from_secs(2)).await;
    site.wait_for_sum("in_use_slots", 0).await;
    let [mut seated, mut later] = fill(proxy.port).await;

    let answer = post(&mut pupil, SAML_ANSWER, BROWSER).await;
    assert_eq!(answer.header("location"), "/preau/enter?to=%2F");
    let ticket = "/login/index.php?a=1&ticket=ST-7";
    let answer = pupil.get(ticket, BROWSER).await.unwrap();
    let location = answer.header("location");
    assert!(
        location.contains("index.php") && !location.contains("ST-7"),
        "{location}"
    );
    // The redirect gives her a place. Her order counts once her gate has reported it.
    assert_eq!(status(&mut pupil, location, BROWSER).await, 503);
    look_for(&later, "Une personne est devant vous").await;
    eventually("both users in the cluster's queue", || async {
        let pool = site.cluster.try_json(&["pool", "show", POOL])?;
        let has_both = pool["regions"][0]["queues"][0]["waiting"] == 2;
        has_both.then_some(()).ok_or(pool.to_string())
    })
    .await;
    seated.leave().await;
    pupil.get_in().await;
    assert_eq!(later.state().await, "waiting");
    assert_eq!(post(&mut pupil, SAML_ANSWER, BROWSER).await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn speculation_changes_no_session_and_no_place() {
    let site = Site::with_defaults(1, "", &RULES.concat()).await;
    let port = site.gate(0).port;
    let mut newcomer = User::new(port);
    assert_eq!(status(&mut newcomer, "/", PRERENDER).await, 200);
    let [mut pupil, mut next] = fill(port).await;
    assert_eq!(status(&mut pupil, "/course", PRERENDER).await, 200);
    for path in [LOG_OUT, QUIZ, "/preau/turn"] {
        assert_eq!(status(&mut pupil, path, PRERENDER).await, 503, "{path}");
    }
    assert_eq!(pupil.state().await, "seated");
    pupil.leave().await;
    look_until(&next, "called").await;
    for path in ["/", "/preau/enter?to=/"] {
        for user in [&mut next, &mut newcomer] {
            assert_eq!(status(user, path, PRERENDER).await, 503, "{path}");
        }
    }
    look_until(&next, "called").await;
    assert_eq!(newcomer.token, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_pass_by_the_shipped_rules_and_the_log_names_the_others() {
    let site = Site::with_defaults(1, "", &RULES.concat()).await;
    let port = site.gate(0).port;
    let _users = fill(port).await;
    for path in [
        "/cas/serviceValidate?ticket=ST-1",
        "/oauth2/token",
        "/saml/metadata",
    ] {
        assert_eq!(status(&mut User::new(port), path, &[]).await, 200, "{path}");
    }
    let java = [("accept", "text/html, */*"), ("user-agent", "Java/17")];
    let chromium = [BROWSER, &[("user-agent", "Mozilla/5.0")]].concat();
    for _ in 0..3 {
        assert_eq!(
            status(&mut User::new(port), "/sso/check?key=7", &[]).await,
            429
        );
        assert_eq!(status(&mut User::new(port), "/sso/java", &java).await, 303);
        assert_eq!(
            status(&mut User::new(port), "/sso/page", &chromium).await,
            303
        );
    }
    let log = std::fs::read_to_string(site.cluster.file("gate-0.log")).unwrap();
    let lines = ["/sso/check", "/sso/java", "/sso/page", "key=7"].map(|it| log.matches(it).count());
    assert_eq!(lines, [1, 1, 0, 0], "{log}");
}
