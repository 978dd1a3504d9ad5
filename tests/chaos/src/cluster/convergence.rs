//! Checks that all nodes end in the same state. This takes a cluster without load: only then can every node apply the
//! same last log entry.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use check::history::{Applied, Record};
use testkit::within;

use super::OPERATOR;
use super::connections::{Connections, request, within_timeout};
use super::nodes::Cluster;
use crate::recorder::Recorder;

/// Waits until all nodes have applied the same log entry, and records their states for the checkers to compare.
pub async fn record_states(
    cluster: &Cluster,
    recorder: &Recorder,
    timeout: Duration,
) -> Result<(), String> {
    within(timeout, "agreement after the load", async || {
        let mut states = Vec::new();
        for id in cluster.ids() {
            states.push(state(&cluster.connections, id).await);
        }
        let states: Option<Vec<Applied>> = states.into_iter().collect();
        if let Some(states) = states
            && states.windows(2).all(|two| two[0].index == two[1].index)
        {
            for mut state in states {
                state.at_ns = recorder.now();
                recorder.push(Record::Applied(state));
            }
            return Ok(());
        }
        Err("nodes have not applied the same log entry".into())
    })
    .await
}

/// Hashes a node's own view of all pools and leases. Returns `None` if its log grew meanwhile, or if it doesn't answer.
async fn state(connections: &Connections, node: u64) -> Option<Applied> {
    let before = connections.status(node).await.ok()?;
    let mut budget = BudgetServiceClient::new(connections.to(node, OPERATOR)?);
    let pools = v1::ListPoolsRequest {
        stale: true,
        ..v1::ListPoolsRequest::default()
    };
    let mut pools = within_timeout(budget.list_pools(request(pools)))
        .await
        .ok()?;
    let leases = v1::ListLeasesRequest {
        stale: true,
        ..v1::ListLeasesRequest::default()
    };
    let mut leases = within_timeout(budget.list_leases(request(leases)))
        .await
        .ok()?;
    // Each node adds what has passed since the last entry, and its own forecast of the waits.
    (pools.cluster_time_ms, leases.cluster_time_ms) = (0, 0);
    let regions = pools.pools.iter_mut().flat_map(|pool| &mut pool.regions);
    for class in regions.flat_map(|region| &mut region.classes) {
        (class.rate_milli, class.wait_p50_s, class.wait_p90_s) = (0, None, None);
    }
    let after = connections.status(node).await.ok()?;
    let mut hasher = DefaultHasher::new();
    format!("{pools:?} {leases:?}").hash(&mut hasher);
    (before.applied_index == after.applied_index).then(|| Applied {
        at_ns: 0,
        node,
        index: after.applied_index,
        // The status doesn't show the entry's term.
        term: 0,
        time_ms: after.cluster_time_ms,
        hash: hasher.finish(),
    })
}
