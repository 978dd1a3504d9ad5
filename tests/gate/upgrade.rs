//! A site is upgraded from each release, with users in and waiting, a pass and a calendar.

use std::process::Command;

use jiff::{RoundMode, SignedDuration, Timestamp, TimestampRound, Unit};
use serde_json::{Value, json};
use testkit::golden::assert_kept;
use testkit::paths::program;
use testkit::releases::Release;
use testkit::site::POOL;
use testkit::user::{BROWSER, User};
use testkit::{Cluster, eventually, releases};

use crate::site::{Site, run};

const RULES: &str = "[[pool.calendar]]\nname = 'exam'\nat = '2100-06-15 08:00'\naction = 'pause'\n\
                     reason = 'Exam.'\n[[pool.calendar]]\nname = 'exam-done'\n\
                     at = '2100-06-15 12:00'\naction = 'resume'\n[[pool.class]]\nname = 'teachers'";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "upgrade: builds the release"]
async fn all_that_the_last_release_has_stored_works_after_an_upgrade() {
    if let Some(old) = releases::last() {
        upgrade(&old).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds the releases"]
async fn all_that_older_releases_have_stored_works_after_an_upgrade() {
    for old in releases::older() {
        upgrade(&old).await;
    }
}

async fn upgrade(release: &Release) {
    let (old, version, new) = (&*release.program, release.cluster_version, program());
    let cluster = Cluster::start_program(old).await;
    let mut site = Site::start_with(cluster, RULES, "", 1, 1).await;
    let by_old = |cluster: &Cluster, args: &[&str]| -> Value {
        let nodes = cluster.addresses().join(",");
        let mut command = Command::new(old);
        command
            .args(args)
            .args(["--output=json", "--nodes", &nodes]);
        run(&mut command).unwrap().parse().unwrap()
    };
    let add = "pass add exam --class teachers --until 1h --most 2";
    by_old(&site.cluster, &Vec::from_iter(add.split(' ')));
    let [mut seated, mut waiting] = [(); 2].map(|()| User::new(site.gate(0).port));
    seated.get_in().await;
    waiting.queue().await;
    let backup = site.cluster.file("ent.backup").display().to_string();
    by_old(&site.cluster, &["backup", &backup]);
    let stored = |read: &dyn Fn(&[&str]) -> Value| {
        let calendar = read(&["pool", "show", POOL])["calendar"].take();
        json!([calendar, read(&["pass", "list"])["passes"]]).to_string()
    };
    let before = stored(&|args| by_old(&site.cluster, args));
    let check_stored =
        |cluster: &Cluster| assert_kept(&before, &stored(&|args| cluster.json(args)));

    // The history has whole minutes.
    let up = TimestampRound::new().smallest(Unit::Minute);
    let minute = Timestamp::now().round(up.mode(RoundMode::Ceil)).unwrap();
    while Timestamp::now() < minute + SignedDuration::from_secs(3) {
        assert_eq!(waiting.state().await, "waiting");
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    let (from, to) = (minute - SignedDuration::from_mins(5), minute);
    let report = format!("report --from {from} --to {to}");
    let report = Vec::from_iter(report.split(' '));
    let history = by_old(&site.cluster, &report);
    assert!(history.to_string().contains("normandie"), "{history}");

    let cluster = &mut site.cluster;
    if version >= quota::OLDEST_SERVED_VERSION {
        // One node holds the version back, so that the way back stays open.
        let held = format!("--max-cluster-version={version}");
        cluster.upgrade(1, &new, &[&held]).await;
        for (id, program) in [(2, &*new), (3, &new), (2, old), (2, &new)] {
            cluster.upgrade(id, program, &[]).await;
        }
        wait_for_version(cluster, version).await;
        cluster.upgrade(1, &new, &[]).await;
    } else {
        cluster.restart_with(&new, &[1, 2, 3]).await;
    }
    wait_for_version(cluster, quota::NEWEST_VERSION).await;
    check_stored(cluster);
    let regions = cluster.json(&report)["regions"].take();
    // The report of 0.1.0 lacks the users who got in before its first reading.
    for key in ["name", "most_waiting", "longest_wait_s"] {
        assert_eq!(regions[0][key], history["regions"][0][key]);
    }
    if version >= quota::OLDEST_SERVED_VERSION {
        assert_eq!(regions, history["regions"]);
    }
    let lease = cluster.leases(POOL).await[0].lease_id;

    site.kill_gate(0);
    eventually("equal replicas", || async {
        let mut pools = Vec::new();
        for id in 1..=3 {
            pools.push(site.cluster.pool_at(id, POOL).await?);
        }
        let are_equal = pools.iter().all(|pool| *pool == pools[0]);
        are_equal.then_some(()).ok_or(format!("{pools:#?}"))
    })
    .await;
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    assert_eq!(site.cluster.leases(POOL).await[0].lease_id, lease);
    assert_eq!(seated.get("/", BROWSER).await.unwrap().status, 200);
    waiting.wait_for_state("waiting").await;
    site.cluster.run(&["pool", "capacity", POOL, "2"]);
    waiting.get_in().await;

    site.cluster.lose_data_and_restore(&backup).await;
    check_stored(&site.cluster);
}

async fn wait_for_version(cluster: &Cluster, version: u8) {
    eventually("the cluster version", || async {
        let found = cluster.try_json(&["status"])?["cluster_version"].take();
        (found == version).then_some(()).ok_or(found.to_string())
    })
    .await;
}
