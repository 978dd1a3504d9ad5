//! The front-end library keeps its lease when the leader dies, and stops in time when all nodes are gone.

use std::time::{Duration, Instant};

use api::v1;
use client::Holder;
use testkit::{Cluster, eventually};
use tokio::time::sleep;

const TTL: Duration = Duration::from_secs(6);
const SEATS: u64 = 10;
/// Maximum age of the answer of [`Holder::status`].
const STATUS_AGE: Duration = Duration::from_millis(50);

async fn start_holder(cluster: &Cluster) -> Holder {
    let ttl = TTL.as_millis().to_string();
    cluster.run(&["pool", "set", "ent", "--capacity", "100", "--ttl-ms", &ttl]);
    cluster.run(&["region", "set", "ent", "normandie", "--nominal", "50"]);
    let holder = Holder::connect(cluster.addresses());
    let holder = holder.pool("ent").region("normandie").name("portal-7");
    holder.await.unwrap()
}

/// Waits until the holder has kept its lease with a new request.
async fn renewal_after(lease: &v1::Lease, cluster: &Cluster) {
    eventually("a renewal", || async {
        let now = cluster.leases("ent").await.remove(0);
        (now.lease_id == lease.lease_id && now.seq > lease.seq + 1)
            .then_some(())
            .ok_or(format!("{now:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for elections and timeouts"]
async fn holder_follows_the_cluster_to_new_nodes() {
    let mut cluster = Cluster::start(3).await;
    let holder = start_holder(&cluster).await;
    for (old, new) in [(1, 4), (2, 5), (3, 6)] {
        let lease = cluster.leases("ent").await.remove(0);
        cluster.add(new);
        let (id, member) = (old.to_string(), format!("{new}={}", cluster.address(new)));
        let replace = ["member", "replace", &id, &member];
        cluster.run_eventually(&replace).await;
        renewal_after(&lease, &cluster).await;
        cluster.kill(old);
    }
    // No node is left that the holder was started with. It also knows those that have never led.
    let leader = cluster.leader().await;
    let lease = cluster.leases("ent").await.remove(0);
    cluster.kill(leader);
    cluster.leader().await;
    renewal_after(&lease, &cluster).await;
    assert!(holder.status().connected);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a lease to expire"]
async fn holder_survives_a_leader_change_and_stops_when_its_lease_expires() {
    let mut cluster = Cluster::start(3).await;
    let holder = start_holder(&cluster).await;
    let mut seats = Vec::new();
    eventually("seats", || {
        seats.extend(holder.try_seat());
        let enough = seats.len() as u64 == SEATS;
        async move { enough.then_some(()).ok_or("too few".to_owned()) }
    })
    .await;

    // The leader dies. The holder renews with the next one, and every seat always has a slot.
    let leader = cluster.leader().await;
    let lease = cluster.leases("ent").await.remove(0);
    cluster.kill(leader);
    let failed_over = async {
        cluster.leader().await;
        renewal_after(&lease, &cluster).await;
    };
    tokio::select! {
        () = failed_over => {}
        overdue = holder.overdue() => panic!("{overdue} seats without a slot"),
    }
    assert_eq!(holder.status().in_use, SEATS);
    assert!(holder.status().slots >= SEATS);

    // All nodes die. The holder gives out seats until its lease expires, and none after that.
    for id in cluster.running() {
        cluster.kill(id);
    }
    // Until then, an answer may still arrive and extend the lease.
    sleep(Duration::from_millis(300)).await;
    let (asked, status) = (Instant::now(), holder.status());
    let latest = asked + status.expires_in;
    let earliest = latest - STATUS_AGE - Duration::from_millis(1);
    assert!(status.expires_in <= TTL.mul_f64(0.99), "{status:?}");
    while Instant::now() < earliest - STATUS_AGE {
        let (seat, at) = (holder.try_seat(), Instant::now());
        if at < earliest {
            assert!(
                seat.is_some(),
                "no seat {:?} before the end of the lease",
                earliest - at
            );
        }
        drop(seat);
        sleep(Duration::from_millis(5)).await;
    }
    sleep(latest.saturating_duration_since(Instant::now())).await;
    assert!(
        holder.try_seat().is_none(),
        "a seat after the end of the lease"
    );
    let overdue = tokio::time::timeout(Duration::from_secs(1), holder.overdue()).await;
    assert_eq!(overdue, Ok(SEATS));
}

#[tokio::test(flavor = "multi_thread")]
async fn slots_of_crashed_runs_show_as_short_until_a_run_takes_them_over() {
    let cluster = Cluster::start(3).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "1000"]);
    cluster.run(&["region", "set", "ent", "normandie"]);
    let start = |epoch: u64, flag: &str| {
        let take = format!("lease take ent normandie rouen --wanted 300 --epoch {epoch} {flag}");
        cluster
            .try_json(&Vec::from_iter(take.split_whitespace()))
            .unwrap()["slots"]
            .take()
    };
    let leader = cluster.leader().await;
    let held_and_short = async || {
        let region = cluster
            .pool_at(leader, "ent")
            .await
            .unwrap()
            .regions
            .remove(0);
        (region.held, region.short)
    };
    assert_eq!(
        [1, 2, 3, 4, 5].map(|epoch| start(epoch, "")),
        [300, 300, 300, 100, 0]
    );
    assert_eq!(held_and_short().await, (1_000, 300));
    assert_eq!(
        [6, 7, 8, 9].map(|epoch| start(epoch, "--earlier-runs-stopped")),
        [300; 4]
    );
    assert_eq!(held_and_short().await, (300, 0));
}
