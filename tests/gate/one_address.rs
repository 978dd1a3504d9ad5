//! Applications that post their logins, polls and users' work to `/`, as Roundcube does.

use axum::http::Method;
use testkit::site::LOGOUT;
use testkit::user::{Answer, BROWSER, SCRIPT, User, fill};
use testkit::{Cluster, within};

use crate::applications::in_chromium;
use crate::browser::nginx;
use crate::site::Site;

const RULE: &str = "rules = [{ action = 'logout', query = '_task=logout' }]";
const LOG_OUT: &str = "/?_task=logout&_token=7f";
const LOG_IN: &str = "/?_task=login";
/// A login whose fields have names that say nothing.
const NAMELESS: &str = "token=7f&field1=lea&field2=s3cret";
const FORM: &[(&str, &str)] = &[
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "navigate"),
];

async fn send(user: &mut User, kind: &[(&str, &str)], path: &str, form: &str) -> Answer {
    let fields = [("content-type", "application/x-www-form-urlencoded")];
    let (headers, form) = ([kind, &fields].concat(), form.to_owned());
    let sent = user.send(Method::POST, path, &headers, form.into());
    sent.await.unwrap()
}

/// Returns what has become of a form. The portal counts, and not the gate's word.
async fn fate(site: &Site, user: &mut User, form: &str) -> &'static str {
    let before = site.portal.requests().total;
    let answer = send(user, FORM, LOG_IN, form).await;
    if site.portal.requests().total > before {
        "passed"
    } else if String::from_utf8_lossy(&answer.body).contains("id=\"kept\"") {
        "kept"
    } else {
        let next = answer.header("location");
        assert_eq!(next, "/preau/enter?to=%2F%3F_task%3Dlogin", "{answer:?}");
        "dropped"
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a logout ends its session after 20 s"]
async fn form_after_a_logout_waits_in_no_tab_behind_nginx_and_three_gates() {
    let site = Site::start_with(Cluster::start(1).await, "", RULE, 1, 3).await;
    site.wait_until_met().await;
    let Some((nginx, _)) = nginx(&site).await else {
        return;
    };
    let [mut computer, mut next] = fill(nginx.port).await;
    assert_eq!(computer.status(LOG_OUT, BROWSER).await, 200);
    let entered = within(2 * LOGOUT, "the next user is in", async || {
        let state = next.state().await;
        (state == "seated").then_some(()).ok_or(state)
    });
    entered.await.unwrap();
    let mut tab = computer.clone();
    assert_eq!(send(&mut tab, SCRIPT, "/", "a=b").await.status, 429);
    // The second attempt comes with a ticket.
    for _ in 0..2 {
        assert_eq!(fate(&site, &mut computer, NAMELESS).await, "dropped");
    }
    assert_eq!(computer.state().await, "waiting");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits for the idle limit in Chromium"]
async fn chromium_keeps_the_banner_off_the_controls_and_says_when_to_save() {
    in_chromium("webmail.mjs", "banner", "idle_s = 10", RULE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: pupils share a computer in Chromium"]
async fn chromium_treats_the_next_pupil_as_a_new_user() {
    in_chromium("webmail.mjs", "handover", "idle_s = 10", RULE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits for the idle limit in Chromium"]
async fn chromium_frees_a_tab_with_a_shared_cookie_but_not_while_another_host_is_in_use() {
    let settings = "cookie = { domain = 'ent.test' }";
    in_chromium("webmail.mjs", "hosts", "idle_s = 10", settings).await;
}
