//! Forms that a browser sends twice to a portal with a library. A copy of a pupil is a browser that
//! drops the answer.

use axum::http::Method;
use testkit::user::{Answer, attribute};
use testkit::{free_port, until};

use super::KINDS;
use super::machine::{Machine, fill};
use super::pupil::{Pupil, text};
use crate::connected_portal::install;

/// The example portals answer a form with its text.
const ESSAY: &str = "text=Il+%C3%A9tait+une+fois+un+roi";
const FORM: &[(&str, &str)] = &[
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "navigate"),
    ("content-type", "text/plain"),
];

async fn send(pupil: &mut Pupil) -> Answer {
    pupil.send(Method::POST, "/save", FORM, ESSAY.into()).await
}

/// Checks that a form arrives once, until the pupil presses the page's button.
async fn check_arrives_once(pupil: &mut Pupil) {
    assert_eq!(send(&mut pupil.clone()).await.body, ESSAY, "{}", pupil.name);
    send(pupil).await;
    let page = send(pupil).await;
    let is_in_doubt = text(&page).contains("Nous ne savons pas si votre envoi");
    assert!(
        page.status == 503 && is_in_doubt,
        "{}: {page:?}",
        pupil.name
    );

    let missed = attribute(&page, "data-missed");
    pupil.user.cookies.insert("preau-kept".into(), missed);
    for _ in 0..2 {
        assert_eq!(send(pupil).await.body, ESSAY, "{}", pupil.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn form_arrives_once_after_a_wait_and_near_the_time_limit_in_each_library() {
    let Some(dir) = install().await else { return };
    let (machine, ports) = (Machine::start(1).await, KINDS.map(|_| free_port()));
    let _portals = machine.portals(&dir, ports).await;
    let mut late = Vec::new();
    for mut leaving in fill(ports).await {
        let port = leaving.user.port;
        let mut pupil = Pupil::log_in(port, &format!("after-{}", leaving.name)).await;
        let kept = send(&mut pupil).await;
        assert_eq!(kept.status, 503);
        assert_eq!(leaving.get("/logout").await.status, 200);
        let poll = attribute(&kept, "data-ask");
        let is_seated = async || text(&pupil.get(&poll).await).contains(r#""state":"seated""#);
        until("her turn", is_seated).await;
        check_arrives_once(&mut pupil).await;
        late.push(pupil);
    }

    let limit = "pool set ent --session-max-s 601 --session-warning-s 600";
    machine.cluster.operate(limit).await;
    for pupil in &mut late {
        let is_ending = async || {
            let poll = pupil.get("/preau/turn?look=1").await;
            text(&poll).contains(r#""state":"ending""#)
        };
        until("the warning", is_ending).await;
        pupil.outwait_cache().await;
        check_arrives_once(pupil).await;
    }
}
