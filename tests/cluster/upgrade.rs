//! A running cluster is upgraded from the last release, node by node. The data of older releases
//! opens once all nodes have stopped.

use std::process::Command;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use testkit::paths::program;
use testkit::releases::Release;
use testkit::{Cluster, Ran, releases, until, within};

use crate::load::Load;

const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "upgrade: builds the release"]
async fn cluster_is_upgraded_from_the_last_release_and_taken_back_under_load() {
    let Some(old) = releases::last() else {
        return;
    };
    let mut cluster = Cluster::start_program(&old.program).await;
    let load = Load::start(&cluster, 40);

    // The guide says: the leader last.
    let (new, leader) = (program(), cluster.leader().await);
    let followers: Vec<u64> = (1..=3).filter(|&id| id != leader).collect();
    cluster.upgrade(followers[0], &new, &[]).await;
    // An operator who changes their mind.
    cluster.upgrade(followers[0], &old.program, &[]).await;
    for id in [followers[0], followers[1], leader] {
        cluster.upgrade(id, &new, &[]).await;
    }

    let service = load.check(&cluster).await;
    println!("upgraded: {service}");
    assert!(service.gap < MAX_GAP, "{service}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "upgrade: builds the release"]
async fn upgrade_in_an_emergency_changes_nothing_in_force_and_undo_works_across_it() {
    let Some(old) = releases::last() else {
        return;
    };
    let mut cluster = start_in_an_emergency(&old, 3_600).await;
    for line in [
        "region set ent corse --portal-slots 33",
        "region set ent corse --weight 5",
    ] {
        by_release(&old, &cluster, line, "").ok();
    }
    let all = |cluster: &Cluster| {
        let mut all = cluster.json(&["region", "list", "ent"]);
        let figures = figures(&all);
        let corse = all["pools"][0]["regions"][1].take();
        json!([figures, corse["portal"]["slots"], corse["weight"]])
    };
    let mut expected = json!([[100, "open", ["closed", "closed"], 60], 33, 5]);
    for id in 1..=3 {
        assert_eq!(all(&cluster), expected);
        cluster.upgrade(id, &program(), &[]).await;
    }
    wait_for_newest_version(&cluster).await;
    assert_eq!(all(&cluster), expected);

    cluster.operate("budget undo").await;
    expected[2] = json!(1);
    assert_eq!(all(&cluster), expected);
    cluster.operate("pool reset ent").await;
    expected[0][0] = json!(150);
    assert_eq!(all(&cluster), expected);

    // The stored `min_s` is in no one's way.
    assert!(!cluster.run(&["export"]).contains("min_s"));
    cluster
        .operate("pool set ent --session-when-waiting-s 300")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds the release"]
async fn lowered_pool_of_older_releases_keeps_its_capacity_and_exports_a_plain_file() {
    let Some(old) = releases::of("0.6.0") else {
        return;
    };
    let mut cluster = start_in_an_emergency(&old, 3_600).await;
    // Below the nominals, against the calendar, and too low for the booking.
    for line in [
        "pool reset ent",
        "pool capacity ent 70",
        "region set ent bretagne --ceiling 50",
    ] {
        by_release(&old, &cluster, line, "").ok();
    }
    let (before, former) = (
        in_force_by(&old, &cluster),
        by_release(&old, &cluster, "export", "").ok(),
    );
    assert!(
        former.contains("lowered") && former.contains("set-by-hand"),
        "{former}"
    );
    cluster.restart_with(&program(), &[1, 2, 3]).await;
    wait_for_newest_version(&cluster).await;

    let export = cluster.run(&["export"]);
    assert!(
        !export.contains("lowered") && !export.contains("set-by-hand"),
        "{export}"
    );
    for file in [&former, &export] {
        let said = cluster.preau_with(&["apply", "-f", "-"], file).ok();
        assert!(said.contains("nothing to change"), "{said}");
    }
    assert_eq!(in_force(&cluster), before);
    Cluster::start(1)
        .await
        .preau_with(&["apply", "-f", "-"], &export)
        .ok();
    for _ in 0..2 {
        cluster.operate("budget undo").await;
    }
    assert_eq!(in_force(&cluster)[0], 70);
    cluster.operate("pool reset ent --all").await;
    assert_eq!(in_force(&cluster)[0], 150);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "upgrade: builds the release"]
async fn emergency_commands_work_through_any_node_in_the_middle_of_an_upgrade() {
    let Some(old) = releases::last() else {
        return;
    };
    let mut cluster = start_in_an_emergency(&old, 3_600).await;
    let (before, budget) = (in_force(&cluster), cluster.run(&["export"]));
    let first = cluster.leader().await % 3 + 1;
    cluster.upgrade(first, &program(), &[]).await;
    assert_eq!(in_force(&cluster), before);

    // Each release leads once, and each forwards to the other.
    for leader in [first % 3 + 1, first] {
        cluster
            .operate(&format!("leader transfer --to {leader}"))
            .await;
        until("the new leader", async || cluster.leader().await == leader).await;
        for id in 1..=3 {
            let check = |line: &str, expected: Value| {
                cluster.preau_at(id, &Vec::from_iter(line.split(' '))).ok();
                assert_eq!(
                    in_force(&cluster),
                    expected,
                    "{line}, at {id} under {leader}"
                );
            };
            let closed = ["closed", "closed"];
            check("pool open ent --slots 90", json!([90, "open", closed, 60]));
            check(
                "pool pause ent --reason x",
                json!([90, "paused", closed, 60]),
            );
            check(
                "pool open ent --everyone",
                json!([1_000_000_000_000_u64, "open", ["open", "open"], 60]),
            );
            check("pool reset ent", json!([150, "open", closed, 60]));
            check(
                "region set ent corse --weight 2 --lending-limit 9",
                json!([150, "open", closed, 60]),
            );
            assert!(
                cluster
                    .run(&["export"])
                    .contains("lending_limit = 9\nweight = 2")
            );
            check("budget undo", json!([150, "open", closed, 60]));
        }
    }
    assert_eq!(cluster.run(&["export"]), budget);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds the release"]
async fn older_releases_keep_what_is_in_force_once_a_majority_has_started_with_todays() {
    let Some(old) = releases::of("0.5.0") else {
        return;
    };
    let mut cluster = start_in_an_emergency(&old, 45).await;
    let before = in_force_by(&old, &cluster);
    cluster.restart_with(&program(), &[1, 2]).await;
    assert_eq!(in_force(&cluster), before);
    let layers = cluster.json(&["pool", "show", "ent"])["layers"].take();
    assert_eq!(layers["calendar_capacity"], 150);
    let by_hand = layers["by_hand"].as_array().unwrap();
    assert_eq!(by_hand.len(), 1, "only Bretagne differs");

    // The dated opening still comes.
    cluster.operate("pool reset ent").await;
    let expected = json!([150, "open", ["closed", "open"], 60]);
    let opened = async || {
        (in_force(&cluster) == expected)
            .then_some(())
            .ok_or(String::new())
    };
    within(Duration::from_secs(60), "the opening", opened)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds the releases"]
async fn node_stops_beside_older_releases_and_can_go_back() {
    for old in releases::older() {
        stops_beside(&old, &[]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "upgrade: builds the release"]
async fn node_stops_beside_a_cluster_that_is_held_at_an_older_version() {
    if let Some(old) = releases::last() {
        let held = format!("--max-cluster-version={}", old.cluster_version - 1);
        stops_beside(&old, &[&held]).await;
    }
}

/// Starts today's program on one node of a cluster whose nodes have these flags.
async fn stops_beside(old: &Release, flags: &[&str]) {
    let mut cluster = Cluster::start_program_with(&old.program, flags).await;
    // A new cluster of 0.7.0 takes no pool while it is held back, but every version takes a role.
    by_release(old, &cluster, "access grant marie viewer", "").ok();
    let follower = cluster.leader().await % 3 + 1;
    cluster.terminate(follower).await;
    cluster.spawn_program(follower, &program());
    assert!(!cluster.wait_for_exit(follower).await.success());
    let log = cluster.log(follower);
    assert!(log.contains("Finish the upgrade to release 0.7.0"), "{log}");

    // Without another node, the cluster needs this one's data.
    cluster.spawn(follower);
    cluster.terminate(follower % 3 + 1).await;
    let change = || by_release(old, &cluster, "access grant jean viewer", "");
    until("a change by the release", async || change().code == 0).await;
    let roles = by_release(old, &cluster, "access list", "").ok();
    assert!(roles.contains("marie"), "{roles}");
}

/// Starts a cluster with a calendar's closure and capacity, a booking, a limit, and a closure by
/// hand. The calendar's closure ends after `works_s` seconds.
async fn start_in_an_emergency(old: &Release, works_s: i64) -> Cluster {
    let cluster = Cluster::start_program(&old.program).await;
    let at = |seconds| (Timestamp::now() + SignedDuration::from_secs(seconds)).strftime("%FT%TZ");
    let (begins, ends, later) = (at(3), at(works_s), at(3_600));
    let file = format!(
        "[[pool]]\nname = 'ent'\ncapacity = 120\nsession = {{ max_s = 7200, min_s = 600 }}
         region = [{{ name = 'bretagne', nominal = 40 }}, {{ name = 'corse', nominal = 40 }}]
         calendar = [
           {{ name = 'works', region = 'corse', at = '{begins}', action = 'close', reason = 'x' }},
           {{ name = 'done', region = 'corse', at = '{ends}', action = 'open' }},
           {{ name = 'more', at = '{begins}', action = 'capacity', capacity = 150 }},
         ]
         [[pool.booking]]\nname = 'bac'\nregion = 'bretagne'\nslots = 60
         at = '{begins}'\nends = '{later}'"
    );
    by_release(old, &cluster, "apply -f -", &file).ok();
    until("the closure", async || {
        in_force_by(old, &cluster)[2][1] == "closed"
    })
    .await;
    for line in [
        "pool open ent --slots 100",
        "pool close ent --region bretagne --reason storm",
    ] {
        by_release(old, &cluster, line, "").ok();
    }
    let expected = json!([100, "open", ["closed", "closed"], 60]);
    assert_eq!(in_force_by(old, &cluster), expected);
    cluster
}

async fn wait_for_newest_version(cluster: &Cluster) {
    let is_raised = async || cluster.json(&["status"])["cluster_version"] == quota::NEWEST_VERSION;
    until("the new cluster version", is_raised).await;
}

/// Runs a command of a release.
fn by_release(old: &Release, cluster: &Cluster, line: &str, input: &str) -> Ran {
    let mut command = testkit::without_settings(Command::new(&old.program));
    command
        .args(line.split(' '))
        .args(["--nodes", &cluster.addresses().join(",")]);
    Ran::with_input(&mut command, input)
}

fn in_force(cluster: &Cluster) -> Value {
    figures(&cluster.json(&["region", "list", "ent"]))
}

fn in_force_by(old: &Release, cluster: &Cluster) -> Value {
    figures(&by_release(old, cluster, "region list ent --output json", "").json())
}

/// Returns the capacity, the modes of the pool and of its regions, and the first one's booking.
fn figures(all: &Value) -> Value {
    let pool = &all["pools"][0];
    let modes = [0, 1].map(|at| &pool["regions"][at]["mode"]);
    json!([
        pool["capacity"],
        pool["mode"],
        modes,
        all["limits"][0]["booked"]
    ])
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_release_0_5_0_is_restored_with_its_settings_and_audit_trail() {
    let cluster = Cluster::start(1).await;
    let file = testkit::paths::repository().join("tests/cluster/backup-0.5.0.bin");
    cluster
        .run_eventually(&["restore", file.to_str().unwrap()])
        .await;
    assert!(
        cluster
            .run(&["export"])
            .contains("new_users_per_minute = 60")
    );
    assert!(cluster.run(&["audit"]).contains("2027-01-04"));
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_release_0_7_0_is_restored_with_its_host_its_lesson_and_its_pause() {
    let cluster = Cluster::start(1).await;
    let file = testkit::paths::repository().join("tests/cluster/backup-0.7.0.bin");
    cluster
        .run_eventually(&["restore", file.to_str().unwrap()])
        .await;
    assert!(cluster.run(&["export"]).contains("name = \"ouest\""));
    assert!(cluster.run(&["booking", "list"]).contains("maths"));
    assert_eq!(in_force(&cluster)[2], json!(["open", "paused"]));
}

/// CI runs this beside the tests that wait, ahead of the tests that need the program.
#[test]
#[ignore = "upgrade: builds the release ahead of time"]
fn last_release_builds() {
    check_version(releases::last());
}

#[test]
#[ignore = "release: builds the releases ahead of time"]
fn each_of_the_older_releases_builds() {
    check_version(releases::older());
}

fn check_version(releases: impl IntoIterator<Item = releases::Release>) {
    for release in releases {
        let version = needs::run(Command::new(release.program).arg("--version")).unwrap();
        assert!(
            version.starts_with(&format!("preau {}", release.version)),
            "{version}"
        );
    }
}
