//! The tools name every loss of history or of metrics.

use std::fs::File;

use jiff::Timestamp;
use testkit::{Cluster, eventually, http};

use crate::recorded_days::{self, DAY_S};

/// Returns the start of yesterday in UTC, after giving it to a node.
fn record_yesterday(cluster: &Cluster, node: u64) -> i64 {
    let today = Timestamp::now().as_second() / DAY_S;
    recorded_days::write(&cluster.data(node), today - 1..today, 2);
    (today - 1) * DAY_S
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
