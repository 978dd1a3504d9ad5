//! A cluster is upgraded from each release node by node, under load, and can be taken back until
//! all nodes are new.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use testkit::paths::program;
use testkit::{Cluster, Ran, releases, until, within};

use crate::load::Load;

const MAX_GAP: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the release"]
async fn cluster_is_upgraded_from_the_last_release_and_taken_back_under_load() {
    if let Some(old) = releases::last() {
        upgrade(&old.program).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the releases"]
async fn cluster_is_upgraded_from_older_releases_and_taken_back_under_load() {
    for old in releases::older() {
        upgrade(&old.program).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the release"]
async fn replacing_a_node_of_0_5_0_warns_that_it_hands_no_history_over() {
    let Some(old) = releases::of("0.5.0") else {
        return;
    };
    let mut cluster = Cluster::start_program(&old.program).await;
    cluster.upgrade(1, &program(), &[]).await;
    cluster.add(4);
    let member = format!("4={}", cluster.address(4));
    let mut notes = String::new();
    until("the replacement", async || {
        let ran = cluster.preau(&["member", "replace", "2", &member]);
        notes += &ran.err;
        ran.code == 0
    })
    .await;
    assert!(
        notes.contains("its release hands none over. To keep it"),
        "{notes}"
    );
}

async fn upgrade(old: &Path) {
    let new = program();
    let mut cluster = Cluster::start_program(old).await;
    let load = Load::start(&cluster, 40);

    // The guide says: the leader last.
    let leader = cluster.leader().await;
    let followers: Vec<u64> = (1..=3).filter(|&id| id != leader).collect();
    cluster.upgrade(followers[0], &new, &[]).await;
    // An operator who changes their mind.
    cluster.upgrade(followers[0], old, &[]).await;
    for id in [followers[0], followers[1], leader] {
        cluster.upgrade(id, &new, &[]).await;
    }

    let service = load.check(&cluster).await;
    println!("upgraded: {service}");
    assert!(service.gap < MAX_GAP, "{service}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the release"]
async fn upgrade_from_0_5_0_changes_nothing_in_force_during_a_closure_an_override_and_a_booking() {
    let Some(old) = releases::of("0.5.0") else {
        return;
    };
    let mut cluster = Cluster::start_program(&old.program).await;
    let at = |seconds| (Timestamp::now() + SignedDuration::from_secs(seconds)).strftime("%FT%TZ");
    let (begins, ends, later) = (at(3), at(45), at(3_600));
    let file = format!(
        "[[pool]]\nname = 'ent'\ncapacity = 120\nsession.max_s = 7200
         region = [{{ name = 'bretagne', nominal = 40 }}, {{ name = 'corse', nominal = 40 }}]
         calendar = [
           {{ name = 'works', region = 'corse', at = '{begins}', action = 'close', reason = 'x' }},
           {{ name = 'done', region = 'corse', at = '{ends}', action = 'open' }},
           {{ name = 'more', at = '{begins}', action = 'capacity', capacity = 150 }},
         ]
         [[pool.booking]]\nname = 'bac'\nregion = 'bretagne'\nslots = 60
         at = '{begins}'\nends = '{later}'"
    );
    let old_preau = |cluster: &Cluster, line: &str, input: &str| {
        let mut command = testkit::without_settings(Command::new(&old.program));
        command
            .args(line.split(' '))
            .args(["--nodes", &cluster.addresses().join(",")]);
        Ran::with_input(&mut command, input).ok()
    };
    old_preau(&cluster, "apply -f -", &file);
    until("the closure", async || in_force(&cluster)[2][1] == "closed").await;
    old_preau(&cluster, "pool open ent --slots 100", "");
    old_preau(
        &cluster,
        "pool close ent --region bretagne --reason storm",
        "",
    );
    let before = in_force(&cluster);
    assert_eq!(before, json!([100, "open", ["closed", "closed"], 60]));

    let (load, leader) = (Load::start(&cluster, 20), cluster.leader().await);
    for id in (1..=3).filter(|&id| id != leader).chain([leader]) {
        cluster.upgrade(id, &program(), &[]).await;
        assert_eq!(in_force(&cluster), before);
    }
    let layers = || cluster.json(&["pool", "show", "ent"])["layers"].take();
    until("the layers", async || layers()["calendar_capacity"] == 150).await;
    assert_eq!(
        layers()["by_hand"].as_array().unwrap().len(),
        1,
        "only Bretagne differs"
    );
    assert_eq!(in_force(&cluster), before);
    let service = load.check(&cluster).await;
    assert!(service.gap < MAX_GAP, "{service}");

    // The released commands still work, and the dated opening still comes.
    old_preau(&cluster, "pool reset ent", "");
    old_preau(&cluster, "apply -f -", &file);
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

/// Returns the capacity, the modes of the pool and of its regions, and the first one's booking.
fn in_force(cluster: &Cluster) -> Value {
    let all = cluster.json(&["region", "list", "ent"]);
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

/// CI runs this beside the tests that wait, ahead of the tests that need the program.
#[test]
#[ignore = "builds the release ahead of time"]
fn last_release_builds() {
    check_version(releases::last());
}

#[test]
#[ignore = "builds the releases ahead of time"]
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
