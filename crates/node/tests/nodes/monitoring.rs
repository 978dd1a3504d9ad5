//! The address for metrics and health checks.

use std::net::SocketAddr;

use node::Config;
use tokio::time::{Duration, Instant, sleep};

use crate::common::{Cluster, PATIENCE, take};

const DESIRED: &str = "preau_region_desired_slots{pool=\"ent\",region=\"normandie\"}";

fn with_admin(config: &mut Config) {
    config.admin = Some(SocketAddr::from(([127, 0, 0, 1], 0)));
}

/// Returns the value of a metric. `name` has its labels.
fn value(metrics: &str, name: &str) -> Option<f64> {
    let line = |line: &str| Some(line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
    metrics.lines().find_map(line).flatten()
}

/// Waits until `/readyz` of a node answers with a status, and returns the text.
async fn ready(cluster: &Cluster, at: usize, expected: u16) -> String {
    let end = Instant::now() + PATIENCE;
    loop {
        let (status, text) = cluster.get(at, "/readyz").await;
        if status == expected {
            return text;
        }
        assert!(Instant::now() < end, "{status}: {text}");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_a_cluster_lives_and_says_why_it_is_not_ready() {
    let cluster = Cluster::start_apart(1, with_admin).await;
    assert_eq!(cluster.get(0, "/healthz").await, (200, "ok\n".into()));
    let (status, why) = cluster.get(0, "/readyz").await;
    assert_eq!(status, 503);
    assert!(why.contains("belongs to no cluster yet"), "{why}");
    let (status, metrics) = cluster.get(0, "/metrics").await;
    assert_eq!(status, 200);
    assert_eq!(value(&metrics, "preau_node_ready"), Some(0.0));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_alone_reports_the_budget_and_nobody_is_ready_without_a_majority() {
    let mut cluster = Cluster::start_with(3, with_admin).await;
    cluster.make_pool().await;
    let leader = cluster.leader().await;
    let lease = cluster.leases(leader).lease(take("portal", 1, 10)).await;
    lease.expect("a lease");
    let unknown = cluster.leases(leader).lease(take("", 1, 10)).await;
    unknown.expect_err("a name is required");

    for at in 0..3 {
        ready(&cluster, at, 200).await;
        let (_, metrics) = cluster.get(at, "/metrics").await;
        let leads = at == leader;
        let value = |name| value(&metrics, name);
        assert_eq!(value("preau_node_leads"), Some(f64::from(leads)));
        let held = value("preau_region_held_slots{pool=\"ent\",region=\"normandie\"}");
        assert_eq!(held, leads.then_some(10.0));
        assert_eq!(value(DESIRED), leads.then_some(10.0));
        let lag = value("preau_raft_member_lag_entries{member=\"2\"}");
        assert_eq!(lag.is_some(), leads);
        let errors = value("preau_call_errors_total{reason=\"INVALID_FIELD\"}");
        assert_eq!(errors, Some(f64::from(leads)));
        assert!(value("preau_disk_sync_duration_seconds_count") > Some(0.0));
        assert!(value("preau_disk_free_bytes") > Some(0.0));
    }

    // The leader goes last, so that the last node believes for longest that it leads.
    for at in (0..3).filter(|at| *at != leader) {
        cluster.stop(at).await;
    }
    let left = cluster.up()[0];
    let why = ready(&cluster, left, 503).await;
    assert!(why.contains("no leader that has a majority"), "{why}");
    // An answer is used again for a second.
    let end = Instant::now() + PATIENCE;
    while value(&cluster.get(left, "/metrics").await.1, "preau_node_leads") != Some(0.0) {
        assert!(Instant::now() < end, "it still leads");
        sleep(Duration::from_millis(100)).await;
    }
    let metrics = cluster.get(left, "/metrics").await.1;
    assert_eq!(
        value(&metrics, DESIRED),
        Some(10.0),
        "the users are still in"
    );
    assert_eq!(cluster.get(left, "/healthz").await.0, 200);
    cluster.shutdown().await;
}
