//! Problems of a cluster, as values.

use serde::Serialize;

/// A state that an operator should know of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Problem {
    /// No node answers, and the error says why.
    Unreachable { error: String },
    /// The nodes run but belong to no cluster.
    NoCluster,
    /// Fewer nodes answer than the cluster needs.
    NoMajority {
        answering: usize,
        voters: usize,
        needed: usize,
    },
    /// The nodes are electing a leader.
    NoLeader,
    /// A node leads, but the cluster commits nothing.
    NoCommit { leader: u64 },
    /// A gate holds a lease, and has stopped reporting.
    GateSilent {
        pool: String,
        region: String,
        gate: String,
        silent_s: u64,
        slots: u64,
    },
    /// A region has fewer gates than it should, and no silent one explains that.
    GatesMissing {
        pool: String,
        region: String,
        reporting: u32,
        expected: u32,
    },
    /// Leases that no one renews hold slots. If the holder has `restarted`, it must not be removed.
    SlotsStuck {
        pool: String,
        holder: String,
        slots: u64,
        free_in_s: u64,
        restarted: bool,
    },
    /// A node does not answer. `left` more may fail; null if the cluster has stopped already.
    NodeDown {
        node: String,
        left: Option<usize>,
        address: String,
        error: String,
    },
    /// A node answers at another address than the cluster has for it.
    NodeMoved { node: u64, from: String, to: String },
    /// A node of another cluster answers at an address of this one, maybe that of a `member`.
    OtherCluster {
        address: String,
        cluster: String,
        member: Option<u64>,
    },
    /// Another cluster has a voter at a node's address.
    Claimed { node: u64, cluster: String },
    /// A node answers this machine, but not the leader.
    NodeCutOff { node: u64 },
    /// A node applies no entries.
    NodeStalled { node: u64 },
    /// A node's state differs from the leader's.
    StateDiffers { node: u64 },
    /// A node has started with older data than it had.
    DataRolledBack { node: u64, entries: u64 },
    /// A node's disk is slow.
    DiskSlow { node: u64, sync_ms: u64 },
    /// A clock differs from the others; without a node, that of this machine.
    ClockWrong { node: Option<u64>, ahead_ms: i64 },
    /// The nodes run different releases.
    MixedReleases { nodes: Vec<(u64, String)> },
    /// An operator or the calendar has paused a class, in a region or in the whole pool.
    ClassPaused {
        pool: String,
        region: Option<String>,
        class: String,
    },
    /// A node is behind the others.
    NodeBehind { node: u64, lag: u64 },
    /// Users wait because these regions have no free slot. The region with the most waiting users
    /// comes first.
    Full { pool: String, regions: Vec<Waiting> },
    /// These regions can use fewer slots than they are guaranteed, because their portals were slow.
    /// The slowest one comes first.
    SlowPortals {
        pool: String,
        regions: Vec<SlowPortal>,
    },
    /// An operator or the calendar admits no users.
    Stopped {
        pool: String,
        mode: &'static str,
        /// Empty for the whole pool.
        regions: Vec<String>,
        waiting: u64,
        reason: String,
    },
    /// A pool holds more slots than its capacity, which was lowered.
    OverCapacity { pool: String, over_by: u64 },
    /// Limits or hours are overridden, in these regions or, without any, in the whole pool.
    Overridden { pool: String, regions: Vec<String> },
    /// The holidays are not known after this date, which is near or past.
    SchoolCalendarEnds { pool: String, last_day: String },
    /// A node's certificate expires soon.
    CertificateExpires { node: u64, days: i64 },
}

/// Users who wait in a region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Waiting {
    pub region: String,
    pub waiting: u64,
    pub longest_wait_s: u64,
}

/// A region with a slow portal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SlowPortal {
    pub region: String,
    /// The part of its guaranteed slots that the region can use.
    pub usable_percent: u64,
}
