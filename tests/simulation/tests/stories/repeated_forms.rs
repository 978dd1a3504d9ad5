//! Forms that a browser sends twice, because their user taps again or reloads.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use axum::Router;
use axum::response::Html;
use axum::routing::post;
use simulation::country::{Country, pass, story, wait_for_turn};
use testkit::user::{Answer, FORM, User, attribute, fill};
use tokio::time::sleep;

const ESSAY: &str = "text=Il+%C3%A9tait+une+fois+un+roi";
const IN_DOUBT: &str = "Nous ne savons pas si votre envoi";
const TIME_LIMIT: &str = "session = { max_s = 60 }";

/// Starts gates before a portal that answers forms with 200. Also returns a count of those forms.
async fn start(pool: &str, gates: usize) -> (Country, impl Fn() -> usize) {
    let count = Arc::new(AtomicUsize::new(0));
    let own = Arc::clone(&count);
    let save = async move |_: String| {
        own.fetch_add(1, Relaxed);
        Html("<p>Saved")
    };
    let pages = Router::new().route("/save", post(save));
    let country = Country::with_slots(1)
        .pool(pool)
        .gates(gates)
        .pages(pages)
        .start()
        .await;
    (country, move || count.load(Relaxed))
}

/// A copy of a user is a browser that drops the answer.
async fn send(user: &mut User) -> Answer {
    user.submit("/save", ESSAY).await
}

#[test]
fn two_taps_after_the_time_limit_send_one_form() {
    story(async || {
        let (country, count) = start(TIME_LIMIT, 2).await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        pass(60).await;
        pupil.look_for("la prochaine page terminera").await;
        let [mut first, mut second] = country
            .all()
            .map(|gate| pupil.clone().at(gate.port()).clone());
        tokio::join!(send(&mut first), send(&mut second));
        let page = send(&mut pupil).await;
        assert_eq!(count(), 1);
        assert!(page.text().contains(IN_DOUBT));

        // The page's button overrules the gate once, and forms that follow an answer pass.
        pupil
            .cookies
            .insert("preau-kept".into(), attribute(&page, "data-missed"));
        for _ in 0..3 {
            let mut reload = pupil.clone();
            assert_eq!(send(&mut pupil).await.status, 200);
            assert_eq!(send(&mut reload).await.status, 503);
        }
        assert_eq!(count(), 4);
    });
}

#[test]
fn kept_form_passes_once_at_any_gate_and_other_forms_pass_as_they_come() {
    story(async || {
        let (country, count) = start("", 2).await;
        let [mut other, mut pupil] = fill(country.gate(0).port()).await;
        for _ in 0..2 {
            assert_eq!(send(&mut other.clone()).await.status, 200);
        }
        assert_eq!(send(&mut pupil).await.status, 503);
        other.leave().await;
        wait_for_turn(&mut pupil, 20).await;
        for nth in [0, 1, 0] {
            send(pupil.clone().at(country.gate(nth).port())).await;
        }
        assert_eq!(count(), 3);
    });
}

#[test]
fn proxy_may_ask_twice_about_one_form_but_not_about_a_second_tap() {
    story(async || {
        let (country, _) = start(TIME_LIMIT, 1).await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        pass(60).await;
        let headers = [
            FORM,
            &[("x-original-method", "POST"), ("x-original-uri", "/save")],
        ]
        .concat();
        let ask = async |path| pupil.clone().get(path, &headers).await.unwrap();
        assert_eq!(ask("/preau/auth").await.status, 204);
        assert_eq!(ask("/preau/auth").await.status, 204);
        sleep(Duration::from_millis(250)).await;
        assert_eq!(ask("/preau/auth").await.status, 401);
        assert!(ask("/preau/wait").await.text().contains(IN_DOUBT));
    });
}

#[test]
#[ignore = "long: 20 simulated minutes"]
fn reload_of_the_answer_to_a_late_form_says_that_it_has_arrived() {
    story(async || {
        let (country, count) = start("", 1).await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        pass(1_200).await;
        pupil.look_until("over").await;
        let [mut next, mut last] = fill(country.gate(0).port()).await;
        let (answer, ()) = tokio::join!(send(&mut pupil), async {
            pass(1).await;
            next.leave().await;
        });
        assert_eq!((answer.status.as_u16(), count()), (200, 1));
        last.get_in().await;

        let page = send(&mut pupil).await;
        assert!(
            page.text().contains("Votre envoi est déjà arrivé"),
            "{page:?}"
        );
        assert!(
            page.text().contains("id=\"send\""),
            "the tab would send it by itself"
        );
        let page = pupil
            .submit("/save", &format!("{ESSAY}+et+une+reine"))
            .await;
        assert!(page.text().contains("n’est pas encore arrivé"), "{page:?}");
        assert_eq!(count(), 1);
    });
}
