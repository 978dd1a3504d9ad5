//! Applications for which Préau ships no rules: their logouts and their polls.

use std::time::Duration;

use axum::http::Method;
use simulation::country::{Country, pass, preau, story, wait_for_finding, wait_for_turn};
use testkit::site::LOGOUT;
use testkit::until;
use testkit::user::{BROWSER, SCRIPT, User, fill};

/// Returns a user whose session has ended, and the one who has the only slot now.
async fn after_a_session(port: u16) -> [User; 2] {
    let [pupil, mut next] = fill(port).await;
    pupil.clone().leave().await;
    next.get_in().await;
    [pupil, next]
}

/// Follows six links for a logout. Returns how many reach the portal, and how many show its page.
async fn log_out_six_times(country: &Country, user: &mut User) -> (u64, u64) {
    let (before, mut pages) = (country.portal.requests().total, 0);
    for nth in 0..6 {
        let link = format!("/doku.php?id={nth}&do=logout&sectok=7f");
        let answer = user.get(&link, BROWSER).await.unwrap();
        pages += u64::from(answer.body == "the portal");
        let has_passed = country.portal.requests().total - before > nth;
        assert_eq!(answer.set_cookies("portal").len(), usize::from(has_passed));
    }
    (country.portal.requests().total - before, pages)
}

fn logout_with_a_token(is_proxy: bool) {
    story(async move || {
        let rules = "rules = [{ action = 'logout', query = 'do=logout' }]";
        let country = Country::with_slots(1).settings(rules).start().await;
        let port = match is_proxy {
            true => country.gate(0).port(),
            false => country.start_balancer().await,
        };
        let ([mut pupil, _], mut waiting) = (after_a_session(port).await, User::new(port));
        waiting.queue().await;
        assert_eq!(log_out_six_times(&country, &mut pupil).await, (3, 3));
        let passed = log_out_six_times(&country, &mut waiting).await;
        assert_eq!(passed, (3 * u64::from(is_proxy), 0));
    });
}

#[test]
fn logout_with_a_token_passes_and_is_no_way_to_browse() {
    logout_with_a_token(true);
}

#[test]
fn logout_with_a_token_passes_a_proxy_that_asks_only_for_an_ended_session() {
    logout_with_a_token(false);
}

#[test]
fn logout_in_the_fields_of_a_form_passes_and_frees_its_slot() {
    story(async || {
        // Only the rule knows this word.
        let rules = "rules = [{ action = 'logout', path = '/api.php', query = 'action=leave' }]";
        let country = Country::with_slots(1).settings(rules).start().await;
        let [mut pupil, mut seated] = after_a_session(country.gate(0).port()).await;
        let mut waiting = country.gate(0).user();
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
        wait_for_turn(&mut waiting, 2 * LOGOUT.as_secs()).await;
    });
}

#[test]
fn script_of_an_ended_session_takes_no_turn_until_its_user_asks() {
    story(async || {
        let credentials = "credentials = [{ header = 'x-token' }]";
        let country = Country::with_slots(1).settings(credentials).start().await;
        let [mut tab, mut second] = after_a_session(country.gate(0).port()).await;
        let seat = tab.token.clone();
        for headers in [SCRIPT, &[SCRIPT, &[("x-token", "a")]].concat()] {
            // The gate then believes that there may be room.
            pass(3).await;
            assert_eq!(tab.status("/api/kernels", headers).await, 429);
            assert_eq!(tab.post("/heartbeat", headers).await.status, 429);
            assert_eq!(tab.token, seat);
        }
        let mut third = country.gate(0).user();
        third.queue().await;
        second.leave().await;
        until("the next user is in", async || {
            assert_eq!(tab.status("/api/kernels", SCRIPT).await, 429);
            third.state().await == "seated"
        })
        .await;

        tab.get("/preau/turn?join=1", SCRIPT).await.unwrap();
        third.leave().await;
        let is_in = async || tab.status("/api/kernels", SCRIPT).await == 200;
        until("the tab is in", is_in).await;
    });
}

#[test]
#[ignore = "long: 22 simulated minutes"]
fn doctor_names_a_polled_path_that_has_no_rule() {
    story(async || {
        let rules = "rules = [{ action = 'background', path = '/chat' }]";
        let country = Country::with_slots(5).settings(rules).start().await;
        let mut tab = country.gate(0).user();
        tab.get_in().await;
        let mut beat = tokio::time::interval(Duration::from_secs(60));
        for nth in 0..23 {
            beat.tick().await;
            tab.status(&format!("/api/kernels?{nth}"), SCRIPT).await;
            tab.status("/chat", SCRIPT).await;
        }
        wait_for_finding("pages poll /api/kernels by").await;
        let said = preau("doctor").await.out;
        let advice = r#"[[rules]] with action = "background" and path = "/api/kernels""#;
        assert!(said.contains(advice), "{said}");
    });
}
