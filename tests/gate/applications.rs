//! Applications for which Préau ships no rules: their logouts, their polls and their policies.

use std::time::Duration;

use axum::http::Method;
use testkit::site::LOGOUT;
use testkit::user::{BROWSER, SCRIPT, User, fill};
use testkit::{Cluster, free_port, until, within};
use tokio::time::sleep;

use crate::browser::{browser_scripts, nginx, run_script};
use crate::site::Site;

const EDITOR: &str = "application.mjs";

/// Returns a user whose session has ended, and the one who has the only slot now.
async fn after_a_session(port: u16) -> [User; 2] {
    let [pupil, mut next] = fill(port).await;
    pupil.clone().leave().await;
    next.get_in().await;
    [pupil, next]
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: fills two portals"]
async fn logout_with_a_token_passes_and_is_no_way_to_browse() {
    let rules = "rules = [{ action = 'logout', query = 'do=logout' }]";
    for is_proxy in [true, false] {
        let site = Site::with_defaults(1, "", rules).await;
        let Some((nginx, _)) = nginx(&site).await else {
            return;
        };
        let port = if is_proxy {
            site.gate(0).port
        } else {
            nginx.port
        };
        let ([mut pupil, _], mut waiting) = (after_a_session(port).await, User::new(port));
        waiting.queue().await;
        for (user, wanted) in [
            (&mut pupil, (3, 3)),
            (&mut waiting, (3 * u64::from(is_proxy), 0)),
        ] {
            let (before, mut pages) = (site.portal.requests().total, 0);
            for nth in 0..6 {
                let link = format!("/doku.php?id={nth}&do=logout&sectok=7f");
                let answer = user.get(&link, BROWSER).await.unwrap();
                pages += u64::from(answer.body == "the portal");
                assert_eq!(
                    answer.set_cookies("portal").len(),
                    usize::from(nth < wanted.0)
                );
            }
            assert_eq!((site.portal.requests().total - before, pages), wanted);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a logout ends its session after 20 s"]
async fn logout_in_the_fields_of_a_form_passes_and_frees_its_slot() {
    // Only the rule knows this word.
    let rules = "rules = [{ action = 'logout', path = '/api.php', query = 'action=leave' }]";
    let site = Site::with_defaults(1, "", rules).await;
    let port = site.gate(0).port;
    let ([mut pupil, mut seated], mut waiting) = (after_a_session(port).await, User::new(port));
    waiting.queue().await;
    let kind = [("content-type", "application/x-www-form-urlencoded; a=b")];
    let passes = async |user: &mut User, path: &str, form: &'static str| {
        let headers = [SCRIPT, &kind].concat();
        let sent = user.send(Method::POST, path, &headers, form.into());
        sent.await.unwrap().status == 200
    };
    let logout = "action=leave&format=json&token=7f%2B";
    assert!(!passes(&mut waiting, "/api.php", logout).await);
    assert!(!passes(&mut pupil, "/other.php", logout).await);
    assert!(!passes(&mut pupil, "/api.php?action=query", logout).await);
    for nth in 0..4 {
        assert_eq!(passes(&mut pupil, "/api.php", logout).await, nth < 3);
    }

    assert!(passes(&mut seated, "/api.php", "action=edit&text=action%3Dleave").await);
    assert_eq!(seated.state().await, "seated");
    assert!(passes(&mut seated, "/api.php", logout).await);
    let entered = within(2 * LOGOUT, "the next user is in", async || {
        let state = waiting.state().await;
        if state == "seated" {
            Ok(())
        } else {
            Err(state)
        }
    });
    entered.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the gate asks for a slot for each request"]
async fn script_of_an_ended_session_takes_no_turn_until_its_user_asks() {
    let site = Site::with_defaults(1, "", "credentials = [{ header = 'x-token' }]").await;
    let port = site.gate(0).port;
    let [mut tab, mut second] = after_a_session(port).await;
    let seat = tab.token.clone();
    for headers in [SCRIPT, &[SCRIPT, &[("x-token", "a")]].concat()] {
        // The gate then believes that there may be room.
        sleep(Duration::from_secs(3)).await;
        assert_eq!(tab.status("/api/kernels", headers).await, 429);
        assert_eq!(tab.post("/heartbeat", headers).await.status, 429);
        assert_eq!(tab.token, seat);
    }
    let mut third = User::new(port);
    third.queue().await;
    second.leave().await;
    until("the next user is in", async || {
        assert_eq!(tab.status("/api/kernels", SCRIPT).await, 429);
        third.state().await == "seated"
    })
    .await;

    tab.get("/preau/turn?join=1", SCRIPT).await.unwrap();
    third.leave().await;
    until("the tab is in", async || {
        tab.status("/api/kernels", SCRIPT).await == 200
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a page polls for longer than the idle limit"]
async fn doctor_names_a_polled_path_that_has_no_rule() {
    let rules = "rules = [{ action = 'background', path = '/chat' }]";
    let site = Site::with_defaults(5, "idle_s = 10", rules).await;
    let mut tab = User::new(site.gate(0).port);
    tab.get_in().await;
    let polls = tokio::spawn(async move {
        let mut beat = tokio::time::interval(Duration::from_secs(2));
        for nth in 0..u32::MAX {
            beat.tick().await;
            tab.get(&format!("/api/kernels?{nth}"), SCRIPT)
                .await
                .unwrap();
            tab.get("/chat", SCRIPT).await.unwrap();
        }
    });
    sleep(Duration::from_secs(15)).await;
    site.cluster
        .wait_for_finding("pages poll /api/kernels by")
        .await;
    let said = site.cluster.preau(&["doctor"]).out;
    assert!(
        said.contains(r#"[[rules]] with action = "background" and path = "/api/kernels""#),
        "{said}"
    );
    polls.abort();
}

/// Runs a case of a script that is the portal too.
pub async fn in_chromium(script: &str, case: &str, session: &str, settings: &str) {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let (pool, portal) = (
        format!("[pool.session]\n{session}"),
        free_port().to_string(),
    );
    let mut site = Site::prepare(Cluster::start(1).await, &pool, settings, 1, 1).await;
    site.set_upstream(0, &format!("http://127.0.0.1:{portal}"));
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    let gate = site.gate(0).port.to_string();
    run_script(&scripts, script, &[case, &gate, &portal], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a time limit in Chromium"]
async fn chromium_reads_that_the_next_page_ends_the_session() {
    in_chromium(EDITOR, "limit", "max_s = 25\nwarning_s = 20", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits for the idle limit in Chromium"]
async fn chromium_frees_the_slot_of_a_forgotten_tab_and_keeps_its_text() {
    in_chromium(EDITOR, "forgotten", "idle_s = 15", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: pages reload themselves in Chromium"]
async fn chromium_enters_and_leaves_under_a_sites_own_policies() {
    in_chromium(EDITOR, "policies", "", "").await;
}
