//! Who leads, and how this node and the other members are doing.

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use openraft::async_runtime::WatchReceiver as _;
use openraft::type_config::alias::InstantOf;
use openraft::{Instant as _, ServerState};
use tokio::sync::watch;

use super::storage::Raft;
use super::types::{Disk, LogId, Metrics, TypeConfig};

/// The member that leads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Leader {
    pub node_id: u64,
    pub address: String,
    /// Whether it is this node.
    pub is_me: bool,
}

impl Leader {
    /// Returns the leader, if this node knows one.
    pub fn known(metrics: &Metrics) -> Option<Self> {
        let node_id = metrics.current_leader?;
        let address = metrics.membership_config.get_node(&node_id)?.addr.clone();
        let is_me = node_id == metrics.id;
        Some(Self {
            node_id,
            address,
            is_me,
        })
    }
}

/// This node's status. Indexes are those of log entries, 0 for none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Status {
    pub node_id: u64,
    pub cluster_id: Option<String>,
    pub role: Role,
    pub term: u64,
    pub leader_id: Option<u64>,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    pub purged_index: u64,
    pub disk_bytes: u64,
    pub cluster_time_ms: u64,
    /// By id.
    pub members: Vec<MemberStatus>,
}

/// A node's role in the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    Follower,
    Candidate,
    Learner,
    /// The node belongs to no cluster yet.
    #[default]
    Uninitialized,
}

/// A member of the cluster, as this node knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MemberStatus {
    pub node_id: u64,
    pub address: String,
    pub voter: bool,
    /// The last index known to be on its disk. Only the leader knows it.
    pub matched_index: Option<u64>,
    /// Milliseconds since its last answer. Only the leader knows them.
    pub last_seen_ms: Option<u64>,
}

impl Role {
    fn of(metrics: &Metrics) -> Self {
        match metrics.state {
            _ if metrics.membership_config.nodes().next().is_none() => Self::Uninitialized,
            ServerState::Leader => Self::Leader,
            ServerState::Follower => Self::Follower,
            ServerState::Candidate => Self::Candidate,
            ServerState::Learner | ServerState::Shutdown => Self::Learner,
        }
    }
}

impl Status {
    pub fn new(metrics: &Metrics, disk: &Disk, cluster_time_ms: u64) -> Self {
        let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
        Self {
            node_id: metrics.id,
            cluster_id: disk.cluster_id(),
            role: Role::of(metrics),
            term: metrics.current_term,
            leader_id: metrics.current_leader,
            last_log_index: metrics.last_log_index.unwrap_or(0),
            committed_index: index(metrics.cluster_committed),
            applied_index: index(metrics.last_applied),
            snapshot_index: index(metrics.snapshot),
            purged_index: index(metrics.purged),
            disk_bytes: disk.disk_bytes(),
            cluster_time_ms,
            members: members(metrics),
        }
    }
}

fn members(metrics: &Metrics) -> Vec<MemberStatus> {
    let members = &metrics.membership_config;
    let mut statuses: Vec<MemberStatus> = members
        .nodes()
        .map(|(&node_id, node)| {
            let is_me = node_id == metrics.id && metrics.state.is_leader();
            MemberStatus {
                node_id,
                address: node.addr.clone(),
                voter: members.voter_ids().any(|id| id == node_id),
                matched_index: matched_index(metrics, node_id),
                last_seen_ms: match is_me {
                    true => Some(0),
                    false => {
                        answered_at(metrics, node_id).map(|at| at.elapsed().as_millis() as u64)
                    }
                },
            }
        })
        .collect();
    statuses.sort_by_key(|member| member.node_id);
    statuses
}

/// Returns the last index on a member's disk, if this node leads and knows it.
pub(super) fn matched_index(metrics: &Metrics, node_id: u64) -> Option<u64> {
    let matched = metrics.replication.as_ref()?.get(&node_id)?.as_ref()?;
    Some(matched.index)
}

/// Returns when a member last answered, if this node leads and has heard from it.
pub(super) fn answered_at(metrics: &Metrics, node_id: u64) -> Option<InstantOf<TypeConfig>> {
    let answered = metrics.heartbeat.as_ref()?.get(&node_id)?.as_ref()?;
    Some(**answered)
}

/// Waits until openraft's metrics meet a condition. Returns `false` if openraft stops before.
pub(crate) async fn wait_until(raft: &Raft, condition: impl Fn(&Metrics) -> bool) -> bool {
    let mut metrics = raft.metrics();
    loop {
        if condition(&metrics.borrow_and_update()) {
            return true;
        }
        if metrics.changed().await.is_err() {
            return false;
        }
    }
}

/// Returns the reason for a stop after a panic.
pub(crate) fn panicked(part: &str) -> String {
    format!(
        "{part} has panicked, which is a bug: start the node again, and report the log lines \
         before this one"
    )
}

/// Why this node has stopped by itself. Keeps only the first reason. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct StopReason(watch::Sender<Option<String>>);

impl StopReason {
    pub fn new() -> Self {
        Self(watch::Sender::new(None))
    }

    pub fn set(&self, why: impl Into<String>) {
        self.0.send_if_modified(|reason| {
            let first = reason.is_none();
            reason.get_or_insert_with(|| why.into());
            first
        });
    }

    /// Runs a task without which the node must not go on.
    pub fn vital<F>(&self, name: &'static str, task: F) -> impl Future<Output = ()> + use<F>
    where
        F: Future<Output = ()>,
    {
        let this = self.clone();
        AssertUnwindSafe(task).catch_unwind().map(move |ended| {
            if ended.is_err() {
                this.set(panicked(name));
            }
        })
    }

    pub fn watch(&self) -> watch::Receiver<Option<String>> {
        self.0.subscribe()
    }
}
