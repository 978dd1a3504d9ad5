//! The access log, which a thread of its own writes.

use rustix::process::Signal;
use serde_json::Value;
use testkit::user::{BROWSER, fill, page_without_cookies, reference};
use testkit::{eventually, until};

use crate::site::Site;

#[tokio::test(flavor = "multi_thread")]
async fn access_log_begins_with_a_reload_names_users_by_reference_and_follows_a_rotation() {
    let site = Site::with_defaults(1, "", "rules = [{ action = 'bypass', path = '/open' }]").await;
    let (log, port) = (site.cluster.file("access.log"), site.gate(0).port);
    let lines = format!("page.service = 'Pronote'\naccess_log = {log:?}\n");
    site.reconfigure(0, |file| lines + &file);
    site.signal_gate(0, Signal::HUP);
    until("the new settings", async || {
        let page = page_without_cookies(port, "/preau/enter?to=/").await;
        page.contains("Pronote")
    })
    .await;

    let [_seated, mut pupil] = fill(port).await;
    let page = pupil.get("/cours?sesskey=secret", BROWSER).await.unwrap();
    pupil.get("/open?sesskey=secret", BROWSER).await.unwrap();
    let lines = eventually("the access log", async || {
        let lines = std::fs::read_to_string(&log).unwrap();
        lines.contains("/open").then(|| lines.clone()).ok_or(lines)
    })
    .await;
    assert!(!lines.contains("secret") && !lines.contains(pupil.token.as_ref().unwrap()));
    let mut lines = lines.lines().map(|it| it.parse::<Value>().unwrap());
    let (open, refused) = (lines.next_back().unwrap(), lines.next_back().unwrap());
    assert_eq!((&open["rule"], &open["passes"]), (&1.into(), &true.into()));
    assert_eq!(refused["reference"], reference(&page));
    assert_eq!(refused["passes"], false);

    std::fs::rename(&log, log.with_extension("1")).unwrap();
    pupil.get("/open", BROWSER).await.unwrap();
    until("a new log", async || log.exists()).await;
}
