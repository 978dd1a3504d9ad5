//! Holders without a queue keep their leases, obey operators, and show in the diagnosis.

use std::time::Duration;

use api::health::ANSWER_AGE;
use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use client::Holder;
use serde_json::Value;
use simulation::country::{
    Cluster, Country, findings, new_certificate, pass, preau_as, report, run, story,
    wait_for_finding, wait_for_health,
};
use testkit::TIMEOUT;
use testkit::site::{POOL, REGION};
use testkit::until;
use tokio::time::sleep;
use tokio::time::{Instant, timeout};

async fn start(nodes: u64, slots: usize) -> Cluster {
    Country::with_slots(slots)
        .nodes(nodes)
        .gates(0)
        .start()
        .await
        .cluster
}

/// Takes a lease with the certificate of a caller.
async fn holder(cluster: &Cluster, caller: &str, name: &str) -> Holder {
    let builder = Holder::on(Ok(cluster.nodes_as(caller)))
        .pool(POOL)
        .region(REGION);
    builder.name(name).spare(5).await.unwrap()
}

/// Runs a command of a front-end, and returns its JSON.
async fn lease(line: &str) -> Value {
    preau_as("gate", &format!("lease {line} --output json"))
        .await
        .json()
}

/// Waits until the holder has kept its lease with a new request.
async fn wait_for_renewal(cluster: &Cluster, before: &v1::Lease) {
    until("a renewal", async || {
        let now = cluster.leases(POOL).await.remove(0);
        now.lease_id == before.lease_id && now.seq > before.seq + 1
    })
    .await;
}

#[test]
fn holder_follows_the_cluster_to_new_nodes() {
    story(async || {
        let cluster = start(3, 100).await;
        let holder = holder(&cluster, "gate", "portal-7").await;
        for (old, new) in [(1, 4), (2, 5), (3, 6)] {
            let lease = cluster.leases(POOL).await.remove(0);
            cluster.add(new).await;
            run(&format!(
                "member replace {old} {new}={}",
                cluster.address(new)
            ))
            .await;
            wait_for_renewal(&cluster, &lease).await;
            cluster.kill(old);
        }
        // None of the holder's first nodes is left. It has learned of all new ones, even followers.
        let lease = cluster.leases(POOL).await.remove(0);
        cluster.kill(cluster.leader().await);
        wait_for_renewal(&cluster, &lease).await;
        assert!(holder.status().connected);
    });
}

#[test]
#[ignore = "long: 25 simulated minutes"]
fn holder_survives_a_leader_change_and_stops_when_its_lease_expires() {
    story(async || {
        let cluster = start(3, 100).await;
        let holder = holder(&cluster, "gate", "portal-7").await;
        let mut seats = Vec::new();
        until("ten seats", async || {
            seats.extend(holder.try_seat());
            seats.len() == 10
        })
        .await;

        // The leader dies. The holder renews with the next one, and every seat always has a slot.
        let lease = cluster.leases(POOL).await.remove(0);
        cluster.kill(cluster.leader().await);
        tokio::select! {
            () = wait_for_renewal(&cluster, &lease) => {}
            overdue = holder.overdue() => panic!("{overdue} seats without a slot"),
        }
        assert_eq!(holder.status().in_use, 10);

        // All nodes die. The holder gives out seats until its lease expires, and none after that.
        cluster.kill_all();
        pass(1).await;
        let left = holder.status().expires_in;
        assert!((1_480..1_485).contains(&left.as_secs()), "{left:?}");
        // A status may be 50 ms old.
        sleep(left - Duration::from_millis(51)).await;
        assert!(holder.try_seat().is_some());
        sleep(Duration::from_millis(51)).await;
        assert!(holder.try_seat().is_none());
        assert_eq!(
            timeout(Duration::from_secs(1), holder.overdue()).await,
            Ok(10)
        );
    });
}

#[test]
fn slots_of_crashed_runs_show_as_short_until_a_run_takes_them_over() {
    story(async || {
        let _cluster = start(1, 1_000).await;
        for (epochs, flag, slots, held_and_short) in [
            (1..6, "", [300, 300, 300, 100, 0], [1_000, 300]),
            (6..11, "--earlier-runs-stopped", [300; 5], [300, 0]),
        ] {
            for (epoch, slots) in epochs.zip(slots) {
                let take = format!("take ent normandie rouen --wanted 300 --epoch {epoch} {flag}");
                assert_eq!(lease(&take).await["slots"], slots);
            }
            let region = report("region show ent normandie").await;
            assert_eq!([&region["held"], &region["short"]], held_and_short);
        }
    });
}

#[test]
fn sessions_outlast_a_revocation_that_is_undone_and_a_pause() {
    story(async || {
        let cluster = start(1, 5).await;
        run("access grant portal front-end").await;
        run("cert new portal --days 3 --ca certs --out certs").await;
        let portal = holder(&cluster, "portal", "rouen").await;
        let _seat = portal.try_seat().unwrap();
        let lease = cluster.leases(POOL).await[0].lease_id;

        let advice = wait_for_finding("caller \"portal\" expires in 2 days").await;
        run(advice.split_once(": preau ").unwrap().1).await;
        wait_for_health().await;

        assert_eq!(
            report("access revoke portal").await["leases"][0]["holder"],
            "rouen"
        );
        wait_for_finding("it has lost its role").await;
        run("pool pause ent --reason Test").await;
        run("access grant portal front-end").await;
        until("the pause", async || {
            cluster.leases(POOL).await[0].slots == 1
        })
        .await;
        assert!(portal.try_seat().is_none());
        assert_eq!(portal.status().overdue, 0);
        let leases = cluster.leases(POOL).await;
        assert_eq!((leases.len(), leases[0].lease_id), (1, lease));
    });
}

#[test]
fn doctor_names_holders_that_are_dead_deaf_or_above_their_target() {
    story(async || {
        let cluster = start(1, 100).await;
        new_certificate("other").await;
        run("access grant other front-end").await;
        drop(holder(&cluster, "other", "sound").await);
        let _sound = holder(&cluster, "gate", "sound").await;
        for name in ["dead", "deaf", "greedy"] {
            drop(holder(&cluster, "gate", name).await);
        }
        let (leases, began) = (cluster.leases(POOL).await, Instant::now());
        let nodes = cluster.nodes_as("gate");
        let mut node = nodes
            .call(TIMEOUT, async |it| Ok(LeaseServiceClient::new(it)))
            .await
            .unwrap();
        // A problem must last for 20 s.
        for seq in 100..123 {
            let age_ms = began.elapsed().as_millis() as u64;
            for (lease, wanted, age_ms) in [(&leases[1], 5, age_ms), (&leases[2], 2, 1_000)] {
                let mut request = tonic::Request::new(v1::RenewRequest {
                    lease_id: lease.lease_id,
                    seq,
                    kept: 5,
                    wanted,
                    queue: None,
                });
                request.metadata_mut().insert(ANSWER_AGE, age_ms.into());
                node.renew(request).await.unwrap();
            }
            pass(1).await;
        }
        wait_for_finding("\"deaf\" of normandie (ent): its renewals arrive").await;
        wait_for_finding("\"greedy\" of normandie (ent): it has kept 5 slots").await;
        let advice = wait_for_finding("\"dead\" of normandie (ent): it has stopped").await;
        run(advice.split_once(": preau ").unwrap().1).await;
        assert_eq!(findings().await.len(), 3);
        let advice = wait_for_finding("has the same name").await;
        assert!(!advice.contains("holder remove"), "{advice}");
    });
}

#[test]
fn script_that_pauses_renews_with_its_last_wish() {
    story(async || {
        let _cluster = start(1, 120).await;
        run("region set ent normandie --nominal 0").await;
        run("region set ent bretagne --nominal 30").await;
        let borrower = lease("take ent normandie portal-7 --wanted 1000").await["lease_id"].take();
        let owner = lease("take ent bretagne portal-9 --wanted 30").await["lease_id"].take();
        until("the lapse", async || {
            report("pool show ent").await["wanted"] == 120
        })
        .await;
        assert_eq!(
            report("holder list --holder portal-9").await["holders"][0]["wanted"],
            30
        );
        assert_eq!(
            lease(&format!("renew {borrower} --kept 90")).await["slots"],
            90
        );
        assert_eq!(lease(&format!("renew {owner}")).await["slots"], 30);
        run("pool set ent --capacity 2000").await;
        assert_eq!(lease(&format!("renew {borrower}")).await["slots"], 1_000);
    });
}
