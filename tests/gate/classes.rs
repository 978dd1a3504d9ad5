//! A lesson books its slots in a full portal, behind three gates with the shipped defaults.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use jiff::Timestamp;
use serde_json::Value;
use testkit::{Cluster, eventually, until};
use tokio::time::sleep;

use crate::passes::PAGE;
use crate::rate::send;
use crate::shortages::next_report;
use crate::site::{POOL, REGION, Site};
use crate::user::User;

const SLOTS: u64 = 60;
const PUPILS: usize = 30;

/// Opens the link of a pass, and polls no sooner than the waiting page would. Returns the wait.
async fn pupil(port: u16, link: &str) -> Duration {
    let (mut browser, arrived) = (User::new(port), Instant::now());
    // The page sends what follows the `#` as a query.
    let back = browser.open(&link.replace('#', "?")).await;
    browser.open(&back).await;
    browser.open(PAGE).await;
    loop {
        let answer = browser.get("/preau/turn", &[]).await.unwrap();
        let status: Value = serde_json::from_slice(&answer.body).unwrap();
        if status["state"] != "waiting" {
            browser.get_in().await;
            return arrived.elapsed();
        }
        let pause_s = status["ask_in_s"].as_u64().unwrap();
        assert!(arrived.elapsed().as_secs() + pause_s < 30, "{status}");
        sleep(Duration::from_secs(pause_s)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: sessions must end before the lesson"]
async fn pupils_with_a_booked_pass_pass_a_long_queue_and_leave_no_slot_idle() {
    let pool = "priority_after_s = 5\n[pool.session]\nmax_s = 25";
    let site = Site::start_with(Cluster::start(1).await, pool, "", SLOTS as usize, 3).await;
    site.wait_until_met().await;
    let cluster = &site.cluster;
    cluster.run(&[
        "pool", "set", POOL, "--class", "everyone", "--class", "lessons",
    ]);
    let _crowd = send(&site, 900, 20.0, 20);
    let begins = Timestamp::now() + Duration::from_secs(45);
    let at = begins.strftime("%FT%TZ");
    let booking = format!("latin --class lessons --slots {PUPILS} --at {at} --ends 15m");
    cluster
        .operate(&format!("booking set {POOL} {REGION} {booking}"))
        .await;
    let add = format!("pass add pupils --class lessons --until 1h --most {PUPILS} --portal /");
    let link = cluster.json(&Vec::from_iter(add.split(' ')))["link"].take();
    sleep(begins.duration_since(Timestamp::now()).try_into().unwrap()).await;

    let region = || cluster.json(&["region", "show", POOL, REGION]);
    // The leader commits the beginning a moment after its time.
    let limits = || region()["limits"].take();
    until("the booking's beginning", async || {
        limits()["class_bookings"][0]["has_begun"] == true
    })
    .await;
    let status = cluster.run(&["status"]);
    let said = "class \"lessons\" has 30 booked slots left until";
    assert!(
        status.contains(said) && status.contains("they stay free"),
        "{status}"
    );
    assert!(region()["short"].as_u64() > Some(500), "{}", region());
    assert_eq!(cluster.findings(), Ok(Vec::new()));

    let (link, gates) = (link.as_str().unwrap(), site.gates().iter().cycle());
    let waits = join_all(gates.take(PUPILS).map(|gate| pupil(gate.port, link))).await;
    let longest = waits.iter().max().unwrap();
    println!("the longest wait of a pupil: {longest:?}");
    assert!(*longest < Duration::from_secs(10), "{waits:?}");
    let listed = cluster.json(&["booking", "list"])["bookings"][0].take();
    assert_eq!(
        (&listed["used"], &limits()["for_classes"]),
        (&30.into(), &0.into())
    );

    // The pupils' sessions end, and their slots serve the queue while the booking lasts.
    sleep(Duration::from_secs(25)).await;
    until("a full portal", async || {
        region()["in_use"].as_u64() > Some(SLOTS * 9 / 10)
    })
    .await;
    assert!(site.portal.requests().max_concurrent() <= SLOTS as usize);
    next_report(cluster, POOL, begins.as_second()).await;
    cluster.run(&["booking", "remove", POOL, REGION, "latin"]);
    eventually("the report of the booking", async || {
        let mut report = cluster.try_json(&["report", "--from", "1h"])?;
        let booked = report["sharing"][0]["class_bookings"][0].take();
        (booked["used"] == 30 && booked["slots"] == 30)
            .then_some(())
            .ok_or(booked.to_string())
    })
    .await;
}
