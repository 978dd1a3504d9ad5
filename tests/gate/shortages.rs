//! All tools give the same reason why a region is short, and the report counts people.

use std::time::Duration;

use client::Holder;
use futures_util::future::join_all;
use jiff::Timestamp;
use serde_json::Value;
use testkit::http::{Browser, get, portal};
use testkit::{Cluster, Process, command, eventually, free_address, until};
use tokio::time::sleep;

use crate::site::{POOL, Site};

/// Each reason, with Corse's settings that cause it, and its words.
const REASONS: [(&str, &str, &str); 6] = [
    (
        "ceiling",
        "nominal = 1, ceiling = 1",
        "its ceiling of 1 slot",
    ),
    ("mode", "nominal = 1", "is paused"),
    (
        "portal",
        "nominal = 1, portal_slots = 1",
        "limited the portal to 1 slot",
    ),
    (
        "rate",
        "nominal = 9, new_users_per_minute = 1",
        "1 new user per minute",
    ),
    ("pool", "nominal = 0", "the pool is full"),
    (
        "owed",
        "nominal = 2",
        "owed 5 slots, which come free as sessions end in bretagne, by 2",
    ),
];

/// Returns a pool's report, once it has a minute that ends after this time.
pub async fn next_report(cluster: &Cluster, pool: &str, after_s: i64) -> Value {
    sleep(Duration::from_secs(
        (after_s / 60 * 60 + 60 - Timestamp::now().as_second()).max(0) as u64,
    ))
    .await;
    eventually("the next minute", async || {
        let report = cluster.try_json(&["report", "--from", "1h", "--pool", pool])?;
        let last_s = report["minutes"].as_array().unwrap().last().unwrap()["unix_s"].as_i64();
        (last_s > Some(after_s))
            .then_some(report)
            .ok_or("not yet".into())
    })
    .await
}

async fn holder(cluster: &Cluster, pool: &str, region: &str) -> Holder {
    Holder::connect(cluster.addresses())
        .pool(pool)
        .region(region)
        .name(region)
        .spare(9)
        .await
        .unwrap()
}

/// Starts a gate, and sends it eight users.
fn gate(cluster: &Cluster, pool: &str) -> Process {
    let (address, mut gate) = (free_address(), command());
    gate.args([
        "gate",
        "--region",
        "corse",
        "--admin",
        "127.0.0.1:0",
        "--pool",
        pool,
    ]);
    gate.args([
        "--listen",
        &address,
        "--upstream",
        &portal(),
        "--nodes",
        cluster.address(1),
    ]);
    let gate = Process::start(&mut gate, &cluster.file(&format!("{pool}.log"))).unwrap();
    for _ in 0..8 {
        let address = address.clone();
        tokio::spawn(async move {
            let mut user = Browser::default();
            loop {
                _ = user.visit(&address).await && user.visit(&address).await;
                sleep(Duration::from_secs(5)).await;
            }
        });
    }
    gate
}

/// Checks that the live tools give this reason for a pool's Corse.
async fn check(cluster: &Cluster, pool: &str, reason: &str, words: &str) -> Result<(), String> {
    for tool in ["status", "doctor"] {
        let json: Value =
            serde_json::from_str(&cluster.preau(&[tool, "--output", "json"]).out).unwrap();
        let mut limits = json["limits"].as_array().into_iter().flatten();
        let own = limits.find(|it| it["pool"] == pool && it["region"] == "corse");
        let (text, place) = (cluster.preau(&[tool]).out, format!(" in corse ({pool}): "));
        if own.is_none_or(|it| it["shortage"]["reason"] != reason)
            || !text
                .lines()
                .any(|it| it.contains(&place) && it.contains(words))
            || text.contains(&format!("({pool}), users wait for guaranteed")) != (reason == "owed")
        {
            return Err(format!("{own:?}\n{text}"));
        }
    }
    let metrics = get(
        &format!("http://127.0.0.1:{}/metrics", cluster.admin_ports()[0]),
        &[],
    )
    .await?;
    let own = format!("pool=\"{pool}\",region=\"corse\"");
    let set = metrics.text().lines().filter(|it| it.contains(&own));
    let set = String::from_iter(set.filter(|it| it.rsplit(' ').next().unwrap().parse() != Ok(0.0)));
    let agrees = set.matches("reason=").count() == 1
        && set.contains(&format!("reason=\"{reason}\""))
        && set.contains("below_guarantee") == (reason == "owed");
    agrees.then_some(()).ok_or(set)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a recorded minute"]
async fn every_tool_gives_the_same_reason_for_gates_and_block_leases() {
    let (cluster, mut cases) = (Cluster::start(1).await, Vec::new());
    let (mut holders, mut seats, mut gates) = (Vec::new(), Vec::new(), Vec::new());
    for (reason, corse, words) in REASONS {
        for kind in ["gate", "block"] {
            let (pool, owned) = (
                format!("{reason}-{kind}"),
                if reason == "pool" { 9 } else { 0 },
            );
            let file = format!(
                "[[pool]]\nname = '{pool}'\ncapacity = 9\nsession = {{ idle_s = 1200 }}\n\
                 region = [{{ name = 'bretagne', nominal = {owned} }}, \
                 {{ name = 'corse', {corse} }}]"
            );
            cluster.preau_with(&["apply", "-f", "-"], &file).ok();
            if reason == "mode" {
                cluster.run(&["pool", "pause", &pool, "--reason", "Test"]);
            } else if ["pool", "owed"].contains(&reason) {
                let early = holder(&cluster, &pool, "bretagne").await;
                seats.extend((0..9).map(|_| early.try_seat().unwrap()));
                holders.push(early);
            }
            match kind {
                "gate" => gates.push(gate(&cluster, &pool)),
                _ => holders.push(holder(&cluster, &pool, "corse").await),
            }
            cases.push((pool, reason, words));
        }
    }
    for (pool, reason, words) in &cases {
        eventually(pool, async || check(&cluster, pool, reason, words).await).await;
    }
    let now_s = Timestamp::now().as_second();
    for (pool, reason, _) in &cases {
        let corse = next_report(&cluster, pool, now_s).await["sharing"][1].take();
        let last = corse["shortages"].as_array().unwrap().last();
        assert_eq!(last.expect(pool)["reason"], *reason, "{pool}: {corse}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: telephones are locked twice for 30 s"]
async fn spare_slots_are_no_shortage_and_locked_telephones_have_not_left() {
    let mut site = Site::prepare(Cluster::start(1).await, "", "poll_timeout_s = 30", 4, 1).await;
    site.set_upstream(0, &portal());
    site.spawn_gate(0);
    let (cluster, gate) = (&site.cluster, format!("127.0.0.1:{}", site.gate(0).port));
    let region = || cluster.json(&["pool", "show", POOL])["regions"][0].take();
    until("spare slots", async || {
        region()["wanted"].as_u64() > Some(4)
    })
    .await;
    assert_eq!(region()["short"], 0);

    cluster.run(&["pool", "pause", POOL, "--reason", "Test"]);
    until("the pause", async || region()["held"] == 0).await;
    let mut users = [(); 5].map(|()| Browser::default());
    let waiting = || region()["queues"][0]["waiting"].as_u64().unwrap_or(0);
    for count in [5, 4] {
        join_all(users[..count].iter_mut().map(|it| it.visit(&gate))).await;
        until("their places", async || waiting() == count as u64).await;
        sleep(Duration::from_secs(30)).await;
        until("an empty queue", async || waiting() == 0).await;
    }
    cluster.run(&["pool", "open", POOL]);
    for user in &mut users[..4] {
        until("the user is in", async || user.visit(&gate).await).await;
    }
    let total = next_report(cluster, POOL, Timestamp::now().as_second() + 10).await["total"].take();
    assert_eq!([&total["admitted"], &total["abandoned"]], [4, 1]);
}
