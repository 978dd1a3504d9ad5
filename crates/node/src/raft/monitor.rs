//! Watches openraft and the disk: publishes who leads, and why the node has stopped.

use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::Fatal;
use tokio::sync::watch;

use super::network::Peers;
use super::rollback::Rollbacks;
use super::status::{Leader, StopReason, panicked};
use super::storage::Raft;
use super::types::{Disk, TypeConfig};

/// Runs until openraft or the disk fails, or the node is stopped. Closes connections to removed members, too.
pub(crate) async fn monitor(
    raft: Raft,
    disk: Disk,
    peers: Peers,
    leader: watch::Sender<Option<Leader>>,
    stop_reason: StopReason,
    rollbacks: Rollbacks,
) {
    let failed = stop_reason.clone();
    disk.on_failure(Box::new(move |failure| {
        failed.set(format!("the store has failed: {failure}"));
    }));
    let mut metrics = raft.metrics();
    let mut members = None;
    loop {
        {
            let metrics = metrics.borrow_and_update();
            rollbacks.observe(&metrics);
            let current = Leader::known(&metrics);
            leader.send_if_modified(|known| {
                let changed = *known != current;
                *known = current;
                changed
            });
            if let Err(fatal) = &metrics.running_state {
                // A failure of the disk says more than openraft's error.
                match (fatal, disk.failure()) {
                    (Fatal::Stopped, _) => {}
                    (_, Some(failure)) => {
                        stop_reason.set(format!("the store has failed: {failure}"))
                    }
                    (_, None) => stop_reason.set(describe(fatal)),
                }
                return;
            }
            let membership = &metrics.membership_config;
            if members.as_ref() != Some(membership.log_id()) {
                members = Some(*membership.log_id());
                peers.retain(|address| membership.nodes().any(|(_, node)| node.addr == address));
            }
        }
        if metrics.changed().await.is_err() {
            // Every other end of openraft leaves its reason in the metrics.
            leader.send_replace(None);
            return stop_reason.set(panicked("raft"));
        }
    }
}

fn describe(fatal: &Fatal<TypeConfig>) -> String {
    match fatal {
        Fatal::Panicked => panicked("raft"),
        fatal => format!(
            "raft has stopped: {fatal}; fix the cause and start the node again, or remove it from the cluster and \
             add it again under a new node id"
        ),
    }
}
