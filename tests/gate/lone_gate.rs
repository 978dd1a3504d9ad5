//! Slips of an admin with a region's only gate, whose lease lasts 25 minutes.

use std::time::Duration;

use futures_util::future::join_all;
use rustix::process::Signal;
use testkit::http::Browser;
use testkit::{Cluster, until};
use tokio::time::sleep;

use crate::site::{POOL, REGION, Site};
use crate::user::User;

/// Starts the first of two gates, and fills its two slots.
async fn full_portal() -> (Site, [Browser; 2]) {
    let mut site = Site::prepare(Cluster::start(1).await, "", "", 2, 2).await;
    let portal = testkit::http::portal();
    (0..2).for_each(|nth| site.set_upstream(nth, &portal));
    site.spawn_gate(0);
    let mut users = Default::default();
    enter(&site, &mut users).await;
    (site, users)
}

async fn enter(site: &Site, users: &mut [Browser; 2]) {
    site.wait_until_ready(0).await;
    let gate = format!("127.0.0.1:{}", site.gate(0).port);
    until("both users are in", async || {
        sleep(Duration::from_millis(500)).await;
        let mut pages = 0;
        for nth in [0, 0, 1, 1] {
            pages += u8::from(users[nth].visit(&gate).await);
        }
        pages == 4
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the gate waits to see whether its old name still renews"]
async fn gate_with_a_new_name_gets_the_slots_of_its_old_one() {
    let (mut site, mut users) = full_portal().await;
    site.stop_gate(0).await;
    site.set_gate_name(0, "new");
    site.spawn_gate(0);
    enter(&site, &mut users).await;

    // A silent gate may still have its users.
    site.signal_gate(0, Signal::STOP);
    std::fs::copy(site.gate_file(0, "lease"), site.gate_file(1, "lease")).unwrap();
    let own = site.cluster.leases(POOL).await[0].lease_id;
    site.spawn_gate(1);
    site.wait_until_ready(1).await;
    let leases = site.cluster.leases(POOL).await;
    assert!(
        leases.iter().any(|it| it.lease_id == own && it.slots == 2),
        "{leases:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the gate waits to see whether its namesake still renews"]
async fn newcomer_waits_for_a_gate_that_is_replaced_without_its_disk() {
    let (mut site, _users) = full_portal().await;
    site.wait_for_report(2).await;
    site.replace_gate(0).await;
    assert_eq!(User::new(site.gate(0).port).state().await, "invited");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: two copies run for 8 s each"]
async fn users_of_a_gate_never_notice_a_copy_of_it() {
    let (mut site, mut users) = full_portal().await;
    let (port, mut waiting) = (site.gate(0).port, User::new(site.gate(0).port));
    waiting.queue().await;
    site.wait_for_report(2).await;
    site.rename_gate(1, 0);
    for has_file in [false, true] {
        if has_file {
            std::fs::copy(site.gate_file(0, "lease"), site.gate_file(1, "lease")).unwrap();
        }
        site.spawn_gate(1);
        for _ in 0..8 {
            sleep(Duration::from_secs(1)).await;
            for user in &mut users {
                assert!(user.visit(&format!("127.0.0.1:{port}")).await, "{has_file}");
            }
            assert_eq!(waiting.state().await, "waiting");
        }
        site.wait_for_readyz(1, 503).await;
        site.kill_gate(1);
        assert_eq!(site.cluster.leases(POOL).await.len(), 1);
    }
    site.spawn_gate(1);
    site.wait_for_readyz(1, 503).await;
    site.kill_gate(0);
    site.wait_until_ready(1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a copy runs for 8 s, and is then silent for 10 s"]
async fn gate_goes_on_after_a_copy_has_taken_it_for_dead() {
    let (mut site, mut users) = full_portal().await;
    site.rename_gate(1, 0);
    site.signal_gate(0, Signal::STOP);
    site.spawn_gate(1);
    site.wait_until_ready(1).await;
    site.signal_gate(0, Signal::CONT);
    site.wait_for_readyz(0, 503).await;
    sleep(Duration::from_secs(8)).await;
    site.kill_gate(1);
    enter(&site, &mut users).await;
    // A gate reports a problem once it has lasted for 5 s.
    sleep(Duration::from_secs(10)).await;
    let said = site.cluster.preau(&["doctor"]).out;
    assert!(!said.contains("out of reach"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a refused gate reports every 10 s"]
async fn gate_of_a_pruned_region_is_reported_until_an_undo() {
    let site = Site::with_defaults(2, "", "").await;
    let cluster = &site.cluster;
    cluster.run(&["pool", "close", POOL, "--reason", "Night"]);
    until("no slots", async || {
        cluster.json(&["pool", "show", POOL])["held"] == 0
    })
    .await;
    let file = cluster.run(&["export"]).replace(REGION, "caen");
    // No command removes the region of a gate that the cluster hears.
    site.signal_gate(0, rustix::process::Signal::STOP);
    let pruned = cluster.preau_with(&["apply", "-f", "-", "--prune"], &file);
    site.signal_gate(0, rustix::process::Signal::CONT);
    assert!(pruned.err.contains("has 1 front-end connected"), "{pruned}");
    pruned.ok();
    site.wait_for_readyz(0, 503).await;
    cluster
        .wait_for_finding("the budget lacks its region")
        .await;
    cluster.run(&["budget", "undo"]);
    cluster.run(&["pool", "open", POOL]);
    site.wait_until_ready(0).await;
    cluster.wait_for_health().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the gate is down for longer than the poll timeout"]
async fn time_without_a_gate_does_not_count_against_the_first_in_line() {
    let outages = ["crash", "stop", "freeze", "reboot", "end of the lease"];
    join_all(outages.map(async |outage| {
        let mut site = Site::with_defaults(1, "", "poll_timeout_s = 30").await;
        if outage == "end of the lease" {
            site.cluster
                .run(&["pool", "set", POOL, "--ttl-ms", "10000"]);
        }
        let [mut seated, mut first, mut newcomer] = [(); 3].map(|()| User::new(site.gate(0).port));
        seated.get_in().await;
        first.queue().await;
        sleep(Duration::from_secs(3)).await;
        match outage {
            "stop" | "reboot" => site.stop_gate(0).await,
            "freeze" => site.signal_gate(0, Signal::STOP),
            _ => site.kill_gate(0),
        }
        sleep(Duration::from_secs(33)).await;
        if outage == "reboot" {
            site.reboot_gate(0);
        }
        match outage {
            "freeze" => site.signal_gate(0, Signal::CONT),
            _ => site.spawn_gate(0),
        }
        site.wait_until_ready(0).await;
        [&mut seated, &mut first, &mut newcomer]
            .into_iter()
            .for_each(User::reconnect);
        newcomer.queue().await;
        seated.leave().await;
        for _ in 0..4 {
            sleep(Duration::from_secs(1)).await;
            assert_eq!(newcomer.state().await, "waiting", "{outage}");
        }
        first.wait_for_state("seated").await;
    }))
    .await;
}
