//! The state of a cluster, as a survey of its nodes finds it.

use api::v1;
use jiff::Timestamp;
use serde::Serialize;

use crate::output::pools::Pools;

/// Said of nodes that belong to no cluster.
pub const NO_CLUSTER: &str = "no cluster yet; create one with: preau init";

/// Warn of certificates that expire within this many days.
pub const SOON_DAYS: i64 = 30;

/// The state of a cluster.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Status {
    pub cluster_id: String,
    /// Null if no node knows a leader.
    pub leader_id: Option<u64>,
    /// Nodes with a vote.
    pub voters: usize,
    /// Of these, the nodes that answered.
    pub reachable_voters: usize,
    pub nodes: Vec<Node>,
    /// Null if no node answered with it.
    pub budget: Option<Pools>,
    /// Whether `budget` is from a single node without the leader, and may be out of date.
    pub stale: bool,
    /// When the nodes last applied an entry, by this machine's clock, if they know.
    #[serde(skip)]
    pub applied_unix_ms: Option<i64>,
    /// The newest that a node has applied. Null if no node answers.
    pub cluster_version: Option<u32>,
    /// Whether the cluster has just committed an entry.
    pub commits: bool,
    /// The silent ones first. Empty unless the cluster commits.
    pub gates: Vec<Gate>,
    #[serde(skip)]
    pub missing_gates: Vec<v1::MissingGates>,
    #[serde(skip)]
    pub stuck_leases: Vec<v1::StuckLease>,
}

/// A node, as it describes itself.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Node {
    /// Null for a node that did not answer and that no member list names.
    pub node_id: Option<u64>,
    pub address: String,
    pub reachable: bool,
    /// Why the node did not answer.
    pub error: Option<String>,
    pub role: &'static str,
    pub term: u64,
    pub version: String,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    pub purged_index: u64,
    /// Entries committed in the cluster but not applied here.
    pub lag: u64,
    pub disk_bytes: u64,
    pub uptime_ms: u64,
    /// Calls that the node has refused because the caller may not make them.
    pub refused_calls: u64,
    /// When the node's certificate expires, in seconds since 1970. Null without TLS.
    pub certificate_expires_unix_s: Option<i64>,
    /// How far the node's clock is ahead of this machine's, or behind it if negative. It is at
    /// least so far: the time that the call took is taken off.
    pub clock_ahead_ms: i64,
    /// The leader that it follows; 0 for none.
    #[serde(skip)]
    pub leader_id: u64,
    /// Newest cluster version that its release and settings allow.
    pub allowed_cluster_version: u32,
    /// The address that the cluster has for the node, and its own, if it has moved.
    pub moved: Option<[String; 2]>,
    /// The cluster that the node at this address belongs to, if it is not this one.
    pub other_cluster: Option<String>,
    /// Another cluster that has a voter at this node's address.
    pub claimed_by: Option<String>,
    /// Whether it has committed entries, and applies none.
    pub stalled: bool,
    /// Whether the leader has no recent answer of it.
    pub cut_off: bool,
    /// Whether its state differs from the leader's.
    pub state_differs: bool,
    /// Committed entries that its disk had lost when it started.
    pub lost_entries: u64,
    /// How long writes to its log take.
    pub disk_sync_ms: u64,
}

/// A front-end with a queue; `GateStatus` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Serialize)]
pub struct Gate {
    pub pool: String,
    pub region: String,
    pub holder: String,
    pub reported_ago_ms: u64,
    pub silent: bool,
    pub slots: u64,
    pub in_use: u64,
    pub waiting: u64,
}

impl From<v1::GateStatus> for Gate {
    fn from(gate: v1::GateStatus) -> Self {
        Self {
            pool: gate.pool,
            region: gate.region,
            holder: gate.holder,
            reported_ago_ms: gate.reported_ago_ms,
            silent: gate.silent,
            slots: gate.slots,
            in_use: gate.in_use,
            waiting: gate.waiting,
        }
    }
}

impl Status {
    /// Whether `budget` has the figures of now.
    pub fn is_current(&self) -> bool {
        self.budget.is_some() && !self.stale && self.commits
    }

    /// Returns how many voters must run.
    pub fn majority(&self) -> usize {
        self.voters / 2 + 1
    }

    /// Returns the newest term that a node knows of.
    pub fn term(&self) -> u64 {
        self.nodes.iter().map(|node| node.term).max().unwrap_or(0)
    }

    /// Returns the nodes whose certificates expire soon, each with the days that are left.
    pub(crate) fn expiring_certificates(&self) -> impl Iterator<Item = (u64, i64)> {
        let now_s = Timestamp::now().as_second();
        self.nodes.iter().filter_map(move |node| {
            let days = (node.certificate_expires_unix_s? - now_s).div_euclid(24 * 60 * 60);
            (days < SOON_DAYS).then_some((node.node_id?, days))
        })
    }
}
