//! Forms that a browser sends twice, because their user taps again or reloads.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::Router;
use axum::http::Method;
use axum::response::Html;
use axum::routing::post;
use testkit::until;
use tokio::time::sleep;

use crate::applications::in_chromium;
use crate::grace::{fill, look_for, look_until};
use crate::script::before;
use crate::site::{POOL, Site};
use crate::user::{Answer, User, attribute};

const ESSAY: &str = "text=Il+%C3%A9tait+une+fois+un+roi";
const FORM: &[(&str, &str)] = &[
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "navigate"),
    ("content-type", "application/x-www-form-urlencoded"),
];
const IN_DOUBT: &str = "Nous ne savons pas si votre envoi";

/// Starts gates before a portal that answers forms with 200. Also returns a count of those forms.
async fn start(session: &str, gates: usize) -> (Site, impl Fn() -> usize) {
    let count = Arc::new(Mutex::new(0));
    let own = Arc::clone(&count);
    let save = async move |_: String| {
        *own.lock().unwrap() += 1;
        Html("<p>Saved")
    };
    let portal = Router::new().route("/save", post(save));
    let site = before(portal.fallback(async || "a page"), session, gates).await;
    (site, move || *count.lock().unwrap())
}

/// A copy of a user is a browser that drops the answer.
async fn send(user: &mut User, form: &str) -> Answer {
    let sent = user.send(Method::POST, "/save", FORM, form.to_owned().into());
    sent.await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn two_taps_after_the_time_limit_send_one_form() {
    let (site, count) = start("max_s = 2", 2).await;
    let mut pupil = User::new(site.gate(0).port);
    pupil.get_in().await;
    look_for(&pupil, "la prochaine page terminera").await;
    let [mut first, mut second] = [0, 1].map(|nth| pupil.clone().at(site.gate(nth).port).clone());
    tokio::join!(send(&mut first, ESSAY), send(&mut second, ESSAY));
    let page = send(&mut pupil, ESSAY).await;
    assert_eq!(count(), 1);
    assert!(page.text().contains(IN_DOUBT));

    // The page's button overrules the gate once, and forms that follow an answer pass.
    let missed = attribute(&page, "data-missed");
    pupil.cookies.insert("preau-kept".into(), missed);
    let mut reload = pupil.clone();
    for _ in 0..3 {
        assert_eq!(send(&mut pupil, ESSAY).await.status, 200);
        assert_eq!(send(&mut reload.clone(), ESSAY).await.status, 503);
        reload = pupil.clone();
    }
    assert_eq!(count(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn kept_form_passes_once_at_any_gate_and_other_forms_pass_as_they_come() {
    let (site, count) = start("", 2).await;
    let [mut other, mut pupil] = fill(site.gate(0).port).await;
    for _ in 0..2 {
        assert_eq!(send(&mut other.clone(), ESSAY).await.status, 200);
    }
    assert_eq!(send(&mut pupil, ESSAY).await.status, 503);
    other.leave().await;
    until("her turn", async || pupil.state().await == "seated").await;
    for nth in [0, 1, 0] {
        send(pupil.clone().at(site.gate(nth).port), ESSAY).await;
    }
    assert_eq!(count(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn proxy_may_ask_twice_about_one_form_but_not_about_a_second_tap() {
    let site = Site::with_defaults(1, "max_s = 2", "").await;
    let mut pupil = User::new(site.gate(0).port);
    pupil.get_in().await;
    let target = [("x-original-method", "POST"), ("x-original-uri", "/save")];
    let headers = [FORM, &target].concat();
    let ask = async |path| pupil.clone().get(path, &headers).await.unwrap();
    let (began, pause) = (Instant::now(), Duration::from_millis(250));
    assert_eq!(ask("/preau/auth").await.status, 204);
    let again = ask("/preau/auth").await;
    assert!(again.status == 204 || began.elapsed() >= pause);
    sleep(pause).await;
    assert_eq!(ask("/preau/auth").await.status, 401);
    assert!(ask("/preau/wait").await.text().contains(IN_DOUBT));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the gate holds late forms"]
async fn reload_of_the_answer_to_a_late_form_says_that_it_has_arrived() {
    let (site, count) = start("idle_s = 3", 1).await;
    let [mut pupil, mut next] = [(); 2].map(|()| User::new(site.gate(0).port));
    pupil.get_in().await;
    look_until(&pupil, "over").await;
    site.cluster
        .run(&["pool", "set", POOL, "--session-idle-s", "900"]);
    next.get_in().await;
    let mut last = User::new(site.gate(0).port);
    last.queue().await;
    let (answer, ()) = tokio::join!(send(&mut pupil, ESSAY), async {
        sleep(Duration::from_millis(500)).await;
        next.leave().await;
    });
    assert_eq!((answer.status.as_u16(), count()), (200, 1));
    last.get_in().await;

    let page = send(&mut pupil, ESSAY).await;
    let says = |page: &Answer, words| page.text().contains(words);
    assert!(says(&page, "Votre envoi est déjà arrivé"), "{page:?}");
    assert!(
        says(&page, "id=\"send\""),
        "the tab would send it by itself"
    );
    let page = send(&mut pupil, &format!("{ESSAY}+et+une+reine")).await;
    assert!(says(&page, "n’est pas encore arrivé"), "{page:?}");
    assert_eq!(count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a turn in Chromium"]
async fn chromium_sends_a_kept_form_once_although_its_user_reloads() {
    in_chromium("impatient.mjs", "reload", "", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a time limit in Chromium"]
async fn chromium_sends_a_form_once_although_its_user_taps_twice_at_the_limit() {
    in_chromium("impatient.mjs", "taps", "max_s = 3", "").await;
}
