//! The search for a user, and the access log, which a thread of its own writes.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;
use testkit::site::POOL;
use testkit::user::{BROWSER, User};
use testkit::{Cluster, eventually};
use tokio::task::block_in_place;
use tokio::time::sleep;

use crate::site::Site;
use crate::trial::page_without_cookies;

const POOL_RULES: &str = "[[pool.class]]\nname = 'teachers'";

/// Changes a gate's file, and waits until its page shows that the gate has read it.
async fn reload(site: &Site, nth: usize, mark: &str, lines: &str) {
    site.reconfigure(nth, |file| {
        let file = file.split_once("# end\n").map_or(&*file, |it| it.1);
        format!("page.service = '{mark}'\n{lines}\n# end\n{file}")
    });
    site.signal_gate(nth, Signal::HUP);
    eventually(mark, || async {
        let page = page_without_cookies(site.gate(nth).port, "/preau/enter?to=/").await;
        page.contains(mark).then_some(()).ok_or(page)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each question takes 2 s"]
async fn operator_finds_a_user_by_the_reference_on_their_page_and_in_the_access_log() {
    let rules = "rules = [{ action = 'bypass', path = '/open' }]\nsite = 'GATE_ROOM'";
    let site = Site::start_with(Cluster::start(1).await, POOL_RULES, rules, 1, 2).await;
    let log = site.cluster.file("access.log");
    reload(&site, 0, "ENT", &format!("access_log = {log:?}")).await;
    let [mut seated, mut ahead, mut pupil] = [0, 1, 0].map(|it| User::new(site.gate(it).port));
    seated.get_in().await;
    ahead.queue().await;
    sleep(Duration::from_secs(2)).await;
    pupil.queue().await;
    // Gates tell each other their queues once a second, and her own first request was in one.
    sleep(Duration::from_secs(3)).await;
    let page = pupil.get("/preau/enter?to=/", BROWSER).await.unwrap();
    let page = String::from_utf8_lossy(&page.body).into_owned();
    let is_reference = |it: &&str| it.parse::<api::reference::Reference>().is_ok() && it.len() == 9;
    let mut words = page.split(|it: char| !it.is_ascii_uppercase() && !"-0123456789".contains(it));
    let reference = words.find(is_reference).unwrap();

    let find = |it: &str| block_in_place(|| site.cluster.try_json(&["ticket", "find", it]));
    let found = find(&reference.to_lowercase()).unwrap();
    assert_eq!(
        (&found["state"], &found["ahead"]),
        (&"waiting".into(), &1.into()),
        "{found}"
    );
    assert!(
        found["reason"]
            .as_str()
            .unwrap()
            .contains("the portal is full")
    );
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Travaux."]);
    assert!(
        find(reference).unwrap()["reason"]
            .to_string()
            .contains("Travaux.")
    );
    pupil.get("/cours?sesskey=secret", BROWSER).await.unwrap();
    pupil.get("/open?sesskey=secret", BROWSER).await.unwrap();
    let lines = eventually("the access log", || async {
        let lines = std::fs::read_to_string(&log).unwrap();
        lines.contains("/open").then(|| lines.clone()).ok_or(lines)
    })
    .await;
    assert!(!lines.contains("secret") && !lines.contains(pupil.token.as_ref().unwrap()));
    let mut lines = lines
        .lines()
        .map(|it| serde_json::from_str::<Value>(it).unwrap());
    let (open, refused) = (lines.next_back().unwrap(), lines.next_back().unwrap());
    assert_eq!((&open["rule"], &open["passes"]), (&1.into(), &true.into()));
    assert_eq!(refused["reference"], reference);
    assert_eq!(refused["passes"], false);

    std::fs::rename(&log, log.with_extension("1")).unwrap();
    pupil.get("/open", BROWSER).await.unwrap();
    testkit::until("a new log", async || log.exists()).await;

    pupil.leave().await;
    let gone = block_in_place(|| site.cluster.preau(&["ticket", "find", reference]));
    assert!(gone.failed(1).contains("no user has the reference"));
    let status = site.cluster.try_json(&["status"]).unwrap().to_string();
    let release = format!("\"release\":\"{}\"", env!("CARGO_PKG_VERSION"));
    assert_eq!(status.matches(&release).count(), 2, "{status}");
    assert!(status.contains("\"site\":\"west\""), "{status}");
}
