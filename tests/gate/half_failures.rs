//! Faults that aren't clean, on real processes with eight threads. The simulation has their matrix.

use std::time::{Duration, Instant};

use testkit::network::{Links, Proxies};
use testkit::{Cluster, within};
use tokio::time::sleep;

use crate::failover::Region;
use crate::full::{Full, SETTINGS, SLOTS};
use crate::site::{Site, caller};
use crate::user::{BROWSER, User};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 20 s"]
async fn region_gets_over_the_loss_of_a_server_room() {
    for (gates, setting) in [(4, ""), (3, "site = 'GATE_ROOM'")] {
        let Some(mut region) = Region::start_with(gates, setting).await else {
            return;
        };
        let began = Instant::now();
        region.site.kill_gate(0);
        region.site.kill_gate(2);
        region
            .check_recovery(&format!("two of {gates} gates lost"), began)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 20 s"]
async fn users_notice_neither_a_short_cut_behind_the_gates_nor_hung_disks() {
    let Some(mut region) = Region::start(3).await else {
        return;
    };
    // No gate can confirm a logout during the cut.
    region.users.set_held(true);
    region.wait_until_all_slots_are_used(Instant::now()).await;
    cut_behind_gates(&mut region, 8).await;
    assert_eq!(region.users.take_harm(), (vec![], vec![]));
    region
        .site
        .cluster
        .wait_for_finding("came within 5 s of a pause")
        .await;

    region.site.set_fault(0, "disk", true);
    region.check_turns("one disk hangs").await;
    region
        .site
        .cluster
        .wait_for_finding("lease_file hangs")
        .await;
    region.users.set_held(true);
    region.wait_until_all_slots_are_used(Instant::now()).await;
    (1..3).for_each(|nth| region.site.set_fault(nth, "disk", true));
    region.check_turns("all disks hang").await;
    (0..3).for_each(|nth| region.site.set_fault(nth, "disk", false));
    region
        .check_recovery("disks are back", Instant::now())
        .await;

    cut_behind_gates(&mut region, 12).await;
    region
        .site
        .cluster
        .wait_for_finding("let no user through for")
        .await;
}

pub async fn cut_behind_gates(region: &mut Region, seconds: u64) {
    for nth in 0..3 {
        region.cut_from_peers(nth);
        region.proxies.links.part(&[caller(nth)], &[1, 2, 3]);
    }
    sleep(Duration::from_secs(seconds)).await;
    region.heal().await;
}

async fn full(pool: &str) -> (Full, Proxies) {
    let mut site = Site::prepare(Cluster::start(1).await, pool, SETTINGS, SLOTS, 3).await;
    let proxies = Proxies::new(Links::new(1));
    site.start_gates_behind(&proxies).await;
    (Full::at(site).await, proxies)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: outlasts a lease"]
async fn sessions_outlast_the_lease_in_the_files_of_hung_disks() {
    let (mut full, _proxies) = full("ttl_ms = 20_000").await;
    (0..3).for_each(|nth| full.site.set_fault(nth, "disk", true));
    for _ in 0..25 {
        sleep(Duration::from_secs(1)).await;
        full.visit().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for probes"]
async fn gate_leaves_the_balancer_only_if_others_reach_the_portal() {
    let (
        Full {
            site, mut seated, ..
        },
        _proxies,
    ) = full("").await;
    let ready = async |nth| {
        User::new(site.gate(nth).port)
            .get("/preau/ready", &[])
            .await
            .unwrap()
            .status
            == 200
    };
    site.set_fault(0, "portal", true);
    // The balancer needs two more seconds.
    within(Duration::from_secs(8), "an unready gate", || async {
        (!ready(0).await)
            .then_some(())
            .ok_or("it is ready".to_owned())
    })
    .await
    .unwrap();
    site.cluster
        .wait_for_finding("can't reach the portal, and other gates can")
        .await;
    let findings = site.cluster.findings().unwrap();
    assert!(
        matches!(&findings[..], [only] if only.to_string().contains("gate-0")),
        "{findings:?}"
    );
    site.set_fault(0, "portal", false);
    site.wait_until_ready(0).await;

    (0..3).for_each(|nth| site.set_fault(nth, "portal", true));
    for nth in (0..3).cycle().take(40) {
        assert!(ready(nth).await, "gate {nth}");
        sleep(Duration::from_millis(200)).await;
    }
    // Connections that were open go on working for a while.
    testkit::until("the gate's own page", async || {
        seated[0].get("/", BROWSER).await.unwrap().status == 502
    })
    .await;
}
