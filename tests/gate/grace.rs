//! Limits, logouts, logins and speculation in a full portal, behind nginx and three gates.

use std::time::Duration;

use testkit::portal::id;
use testkit::site::{LOG_OUT, LOGOUT, POOL, QUIZ, RULES};
use testkit::user::{Answer, BROWSER, FRAME, IMAGE, PRERENDER, User, fill};
use testkit::{Cluster, eventually};
use tokio::time::sleep;

use crate::browser::nginx;
use crate::proxy_process::ProxyProcess;
use crate::site::Site;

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

fn shows(page: &Answer, text: &str) -> bool {
    String::from_utf8_lossy(&page.body).contains(text)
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
    assert_eq!(pupil.status("/essay", BROWSER).await, 200);
    site.cluster.run(&["pool", "reset", POOL]);
    pupil.look_until("ending").await;
    let mut next = User::new(proxy.port);
    eventually("a full portal", || async {
        let status = next.clone().status("/", BROWSER).await;
        (status == 303).then_some(()).ok_or(status.to_string())
    })
    .await;
    next.queue().await;
    for _ in 0..3 {
        assert_eq!(pupil.status("/logo.png", IMAGE).await, 200);
        assert_eq!(pupil.status("/editor", FRAME).await, 200);
    }
    assert_eq!(pupil.post("/save", BROWSER).await.status, 200);
    assert_eq!(pupil.status("/saved", BROWSER).await, 200);
    sleep(Duration::from_secs(5)).await;
    assert_eq!(pupil.status("/course", PRERENDER).await, 503);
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
    assert_eq!(pupil.status(QUIZ, BROWSER).await, 200);
    let limits = ["--session-max-s", "3", "--session-idle-s", "3"];
    site.cluster
        .run(&[&["pool", "set", POOL], &limits[..]].concat());
    sleep(Duration::from_secs(7)).await;
    for _ in 0..3 {
        assert_eq!(pupil.status("/map.pdf", BROWSER).await, 200);
        assert_eq!(pupil.status(QUIZ, BROWSER).await, 200);
        assert_eq!(next.status(QUIZ, BROWSER).await, 503);
    }
    let finish = pupil.post("/mod/quiz/processattempt.php", BROWSER).await;
    assert_eq!(finish.status, 200);
    assert_eq!(pupil.status("/mod/quiz/review.php", BROWSER).await, 200);
    assert_eq!(site.portal.requests().sessions.len(), 1);
    pupil.leave().await;
    next.get_in().await;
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
        assert_eq!(user.status("/login/logout.php", BROWSER).await, 200);
    }
    assert_eq!(pupil.state().await, "seated");
    let chain = [LOG_OUT, "/unlisted", "/cas/logout", "/", "/login/"];
    let pass = [BROWSER, &[("cookie", "preau-ent-pass=proof")]].concat();
    let first = pupil.get(chain[0], &pass).await.unwrap();
    assert_eq!(first.set_cookies("preau-ent-pass"), [""]);
    for path in chain {
        assert_eq!(pupil.status(path, BROWSER).await, 200, "{path}");
    }
    for path in chain {
        // A waiting user's logout gets them nothing else.
        let wanted = if path.contains("logout") { 200 } else { 503 };
        assert_eq!(next.status(path, BROWSER).await, wanted, "{path}");
    }
    assert_eq!(pupil.state().await, "over");
    sleep(LOGOUT).await;
    next.get_in().await;
    assert_eq!(pupil.status("/", BROWSER).await, 503);
    assert_eq!(pupil.status("/cas/logout", BROWSER).await, 200);
    // A gate that took the slot for free has queued her.
    pupil.leave().await;

    let seat = id(next.token.as_deref().unwrap());
    for path in chain {
        assert_eq!(next.status(path, BROWSER).await, 200, "{path}");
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
    assert_eq!(pupil.status("/", BROWSER).await, 200);
    // Otherwise the sum may be from before the loan.
    sleep(Duration::from_secs(2)).await;
    site.wait_for_sum("in_use_slots", 0).await;
    let [mut seated, mut later] = fill(proxy.port).await;

    let answer = pupil.post(SAML_ANSWER, BROWSER).await;
    assert_eq!(answer.header("location"), "/preau/enter?to=%2F");
    let ticket = "/login/index.php?a=1&ticket=ST-7";
    let answer = pupil.get(ticket, BROWSER).await.unwrap();
    let location = answer.header("location");
    assert!(
        location.contains("index.php") && !location.contains("ST-7"),
        "{location}"
    );
    // The redirect gives her a place. Her order counts once her gate has reported it.
    assert_eq!(pupil.status(location, BROWSER).await, 503);
    later.look_for("Une personne est devant vous").await;
    eventually("both users in the cluster's queue", || async {
        let pool = site.cluster.try_json(&["pool", "show", POOL])?;
        let has_both = pool["regions"][0]["queues"][0]["waiting"] == 2;
        has_both.then_some(()).ok_or(pool.to_string())
    })
    .await;
    seated.leave().await;
    pupil.get_in().await;
    assert_eq!(later.state().await, "waiting");
    assert_eq!(pupil.post(SAML_ANSWER, BROWSER).await.status, 200);
}
