//! Metadata of the calls between nodes: the cluster, the node that is called, and that node's role.

use std::sync::OnceLock;

use openraft::async_runtime::WatchReceiver as _;
use tonic::metadata::MetadataValue;
use tonic::{Request, Status};

use crate::raft::cluster_id;
use crate::raft::rollback::Rollbacks;
use crate::raft::status::StopReason;
use crate::raft::types::{Disk, MetricsWatch};

/// Metadata key of the caller's cluster id.
pub(super) const CLUSTER: &str = "preau-cluster";
/// Metadata key of the id of the called node.
pub(super) const NODE: &str = "preau-node";
/// Stands for the called node's id while the caller doesn't know it.
pub(crate) const ANY_NODE: u64 = 0;
/// Metadata key of the called node's [`PeerRole`].
pub(super) const ROLE: &str = "preau-role";
/// Metadata key of the id of the cluster that has taken over from the caller's.
pub(super) const SUCCESSOR: &str = "preau-successor";
/// Metadata key of the cluster that a node's settings have it form.
pub(super) const NEW_CLUSTER: &str = "preau-new-cluster";
/// Metadata key of a committed entry that the called node has had on its disk.
pub(super) const ACKNOWLEDGED: &str = "preau-acknowledged";
/// Most bytes of a message between nodes: enough for an entry with the largest batch.
pub(super) const MAX_MESSAGE: usize = 4 << 20;

/// The called node's role, as the caller knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PeerRole {
    /// A member with a vote.
    Voter,
    /// A member without a vote, or a node that is about to become one.
    Learner,
    /// A node that is about to become a first member of a new cluster.
    Founder,
    /// A node that is only asked who it is.
    Stranger,
}

impl PeerRole {
    const ALL: [Self; 4] = [Self::Voter, Self::Learner, Self::Founder, Self::Stranger];

    fn as_str(self) -> &'static str {
        match self {
            Self::Voter => "voter",
            Self::Learner => "learner",
            Self::Founder => "founder",
            Self::Stranger => "stranger",
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

/// This node, as it introduces itself to the members of its cluster.
pub(super) struct Caller {
    disk: Disk,
    /// Tells which members have a vote. Set once openraft runs.
    metrics: OnceLock<MetricsWatch>,
    stop_reason: StopReason,
    rollbacks: Rollbacks,
}

impl Caller {
    pub fn new(disk: Disk, stop_reason: StopReason, rollbacks: Rollbacks) -> Self {
        Self {
            disk,
            metrics: OnceLock::new(),
            stop_reason,
            rollbacks,
        }
    }

    /// Stops this node if another one has refused its call because the cluster has gone on without it. With other lost
    /// nodes it could otherwise share out the budget a second time.
    pub fn refused(&self, status: &Status) {
        let successor = status.metadata().get(SUCCESSOR);
        let own = self.disk.cluster_id().unwrap_or_default();
        if let Some(id) = successor.and_then(|id| id.to_str().ok())
            && cluster_id::has_succeeded(id, &own)
        {
            let me = self.disk.node_id();
            self.stop_reason.set(format!(
                "node {me} was given up as lost, and its cluster has gone on without it: empty its data directory, start it \
                 under a new id, then run `preau member add` and `preau member promote` for the new id"
            ));
        }
    }

    pub fn set_metrics(&self, metrics: MetricsWatch) {
        let _ = self.metrics.set(metrics);
    }

    /// Returns the address that the cluster has for a member.
    pub fn address_of(&self, member: u64) -> Option<String> {
        let metrics = self.metrics.get()?.borrow_watched();
        Some(metrics.membership_config.get_node(&member)?.addr.clone())
    }

    /// Returns a request to the member `target`.
    pub fn request<T>(&self, target: u64, message: T) -> Request<T> {
        let voter = self.metrics.get().is_none_or(|metrics| {
            let members = &metrics.borrow_watched().membership_config;
            members.voter_ids().any(|id| id == target)
        });
        let role = match voter {
            true => PeerRole::Voter,
            false => PeerRole::Learner,
        };
        let cluster = self.disk.cluster_id().unwrap_or_default();
        let mut request = request(target, role, &cluster, message);
        if let Some(index) = self.rollbacks.acknowledged_by(target).filter(|_| voter) {
            request.metadata_mut().insert(ACKNOWLEDGED, index.into());
        }
        request
    }
}

/// Returns a request to the node `target`.
pub(super) fn request<T>(target: u64, role: PeerRole, cluster: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let metadata = request.metadata_mut();
    if let Ok(cluster) = MetadataValue::try_from(cluster) {
        metadata.insert(CLUSTER, cluster);
    }
    metadata.insert(NODE, MetadataValue::from(target));
    metadata.insert(ROLE, MetadataValue::from_static(role.as_str()));
    request
}
