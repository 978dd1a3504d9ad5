//! Faults that aren't clean, on real processes with eight threads. The simulation has their matrix.

use std::time::{Duration, Instant};

use testkit::Cluster;
use testkit::full::SLOTS;
use testkit::network::{Links, Proxies};
use testkit::site::HIGH_RATES;
use tokio::time::sleep;

use crate::full::Full;
use crate::region::Region;
use crate::site::{Site, caller};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: each fault takes 20 s"]
async fn users_notice_neither_a_short_cut_behind_the_gates_nor_hung_disks() {
    let Some(mut region) = Region::start("").await else {
        return;
    };
    // No gate can confirm a logout during the cut.
    region.watch.hold().await;
    cut_behind_gates(&mut region, 8).await;
    assert_eq!(region.watch.users.take_harm(), (vec![], vec![]));
    region
        .site
        .cluster
        .wait_for_finding("came within 5 s of a pause")
        .await;

    region.site.set_disk_hung(0, true);
    region.watch.check_turns("one disk hangs").await;
    region
        .site
        .cluster
        .wait_for_finding("lease_file hangs")
        .await;
    region.watch.hold().await;
    (1..3).for_each(|nth| region.site.set_disk_hung(nth, true));
    region.watch.check_turns("all disks hang").await;
    (0..3).for_each(|nth| region.site.set_disk_hung(nth, false));
    region
        .watch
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: outlasts a lease"]
async fn sessions_outlast_the_lease_in_the_files_of_hung_disks() {
    let cluster = Cluster::start(1).await;
    let mut site = Site::prepare(cluster, "ttl_ms = 20_000", HIGH_RATES, SLOTS, 3).await;
    let proxies = Proxies::new(Links::new(1));
    site.start_gates_behind(&proxies).await;
    let mut full = Full::at(site).await;
    (0..3).for_each(|nth| full.site.set_disk_hung(nth, true));
    for _ in 0..25 {
        sleep(Duration::from_secs(1)).await;
        full.users.visit().await;
    }
}
