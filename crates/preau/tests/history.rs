//! The history outlasts its nodes, and the tools name every loss of it or of metrics.

use std::fs::File;

use jiff::Timestamp;
use serde_json::Value;
use testkit::{Cluster, eventually, http};

use crate::recorded_days::{self, DAY_S};

/// Returns the start of yesterday in UTC, after giving it to a node.
fn record_yesterday(cluster: &Cluster, node: u64) -> i64 {
    let today = Timestamp::now().as_second() / DAY_S;
    recorded_days::write(&cluster.data(node), today - 1..today, 2);
    (today - 1) * DAY_S
}

/// Returns the figures of a day, and the warnings.
fn report(cluster: &Cluster, day_s: i64) -> (Value, String) {
    let [from, to] = [day_s, day_s + DAY_S - 1].map(|it| Timestamp::from_second(it).unwrap());
    let line = format!("report --pool ent --from {from} --to {to} --output json");
    let ran = cluster.preau(&Vec::from_iter(line.split(' ')));
    let warnings = ran.err.clone();
    (ran.json(), warnings)
}

/// Gives a cluster pools with these numbers of regions.
fn apply(cluster: &Cluster, pools: &[(&str, usize)]) {
    let mut file = String::new();
    for (pool, regions) in pools {
        file += &format!("[[pool]]\nname = '{pool}'\ncapacity = 10000\n");
        for nth in 0..*regions {
            file += &format!("[[pool.region]]\nname = 'r{nth:04}'\nnominal = 1\n");
        }
    }
    cluster.preau_with(&["apply", "-f", "-"], &file).ok();
}

/// Starts a node, and lets it replace another. Returns the command's notes.
async fn replace(cluster: &mut Cluster, old: u64, new: u64) -> String {
    cluster.add(new);
    cluster.wait_until_up(new).await;
    let member = format!("{new}={}", cluster.address(new));
    change(cluster, &["member", "replace", &old.to_string(), &member]).await
}

/// Repeats a change of the members while an election makes it fail.
async fn change(cluster: &Cluster, args: &[&str]) -> String {
    eventually("the change", async || {
        let ran = cluster.preau(args);
        (ran.code == 0)
            .then(|| ran.err.clone())
            .ok_or(ran.to_string())
    })
    .await
}

async fn wait_for_metric(cluster: &Cluster, line: &str) {
    let url = format!("http://127.0.0.1:{}/metrics", cluster.admin_ports()[0]);
    eventually(line, async || {
        let metrics = http::get(&url, &[]).await?;
        let is_it = |it: &str| it.trim_end_matches(".0") == line;
        metrics
            .text()
            .lines()
            .any(is_it)
            .then_some(())
            .ok_or("missing".into())
    })
    .await;
}

#[tokio::test]
#[ignore = "long: replaces three nodes"]
async fn history_outlasts_the_replacement_of_all_nodes() {
    let mut cluster = Cluster::start_secure(3).await;
    apply(&cluster, &[("ent", 2)]);
    let day_s = record_yesterday(&cluster, 1);
    let (before, _) = report(&cluster, day_s);
    assert_eq!(before["minutes"].as_array().unwrap().len(), 1_440);
    for old in 1..=3 {
        if old == 2 {
            cluster.remove(old);
        }
        let notes = replace(&mut cluster, old, old + 10).await;
        assert!(!notes.contains("of history from"), "{notes}");
        if old != 2 {
            cluster.remove(old);
        }
    }
    let (after, warnings) = report(&cluster, day_s);
    assert_eq!(after, before);
    assert!(!warnings.contains("warning"), "{warnings}");
}

#[tokio::test]
#[ignore = "long: waits for a copy"]
async fn node_is_removed_only_after_another_has_its_history() {
    let mut cluster = Cluster::start(3).await;
    apply(&cluster, &[("ent", 2)]);
    let follower = cluster.leader().await % 3 + 1;
    let day_s = record_yesterday(&cluster, follower);
    change(&cluster, &["member", "remove", &follower.to_string()]).await;
    cluster.remove(follower);
    let (figures, _) = report(&cluster, day_s);
    assert_eq!(figures["minutes"].as_array().unwrap().len(), 1_440);
}

#[tokio::test]
async fn full_disk_shows_in_doctor_the_metrics_and_the_report() {
    let cluster = Cluster::start(1).await;
    apply(&cluster, &[("ent", 2)]);
    let day_s = record_yesterday(&cluster, 1);
    wait_for_metric(
        &cluster,
        "preau_history_incomplete{reason=\"disk_space\"} 0",
    )
    .await;
    // A sparse file. As the newest one, it stays however full the disk is.
    let later = Timestamp::from_second(day_s + 9 * DAY_S).unwrap();
    let path = cluster
        .data(1)
        .join(later.strftime("history/%F").to_string());
    File::create(&path).unwrap().set_len(1 << 40).unwrap();

    let problem = "of history instead of 30";
    assert!(
        cluster
            .wait_for_finding(problem)
            .await
            .starts_with("Enlarge the disk")
    );
    wait_for_metric(
        &cluster,
        "preau_history_incomplete{reason=\"disk_space\"} 1",
    )
    .await;
    let said = cluster.preau(&["report", "--from", "5d"]).err;
    assert!(
        said.contains(problem) && said.contains("If a former node has them"),
        "{said}"
    );
    std::fs::remove_file(path).unwrap();
    cluster.wait_for_health().await;
}

#[tokio::test]
async fn regions_without_metrics_or_history_are_named() {
    let cluster = Cluster::start(1).await;
    apply(&cluster, &[("a", 1_000), ("b", 0)]);
    wait_for_metric(&cluster, "preau_regions_left_out 0").await;
    cluster.wait_for_health().await;

    apply(&cluster, &[("b", 3_096), ("c", 1)]);
    cluster
        .wait_for_finding("leave out 3,097 regions, from r0000 (b) on")
        .await;
    wait_for_metric(&cluster, "preau_regions_left_out 1").await;
    let problem = "Reports have no figures of pool \"c\", because";
    cluster.wait_for_finding(problem).await;
    wait_for_metric(&cluster, "preau_history_incomplete{reason=\"regions\"} 1").await;
    let said = cluster
        .preau(&["report", "--pool", "c", "--from", "1h"])
        .err;
    assert!(said.contains(problem), "{said}");
}

#[tokio::test]
#[ignore = "long: waits 30 s for a copy"]
async fn replacement_names_the_minutes_that_the_new_node_could_not_copy() {
    let mut cluster = Cluster::start(1).await;
    apply(&cluster, &[("ent", 2)]);
    record_yesterday(&cluster, 1);
    cluster.add(2);
    cluster.wait_until_up(2).await;
    // A file in the way of the folder.
    File::create(cluster.data(2).join("history")).unwrap();
    let member = format!("2={}", cluster.address(2));
    let ran = cluster.preau(&["member", "replace", "1", &member]);
    for words in [
        "node 1 may have the only copy of 1,44",
        "copy the folder `history`",
    ] {
        assert!(ran.code == 0 && ran.err.contains(words), "{ran}");
    }
}
