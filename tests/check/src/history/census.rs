//! Counts of users at the portals. Nothing in them comes from the cluster's own figures.

use serde::{Deserialize, Serialize};

/// The users of all regions of a pool at one time, and the pool's settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Census {
    /// When the recorder counted.
    pub at_ns: u64,
    /// The pool.
    pub pool: String,
    /// Its capacity, which must not change.
    pub capacity: u64,
    /// Its reclaim time, in milliseconds.
    pub reclaim_ms: u64,
    /// The lifetime of its leases, in milliseconds.
    pub ttl_ms: u64,
    /// Whether it has `reclaim = "shorten"`.
    pub shortens: bool,
    /// Longest time between a front-end's request and the answer to its next one, in milliseconds.
    pub round_ms: u64,
    /// Its regions, always in the same order.
    pub regions: Vec<RegionCount>,
    /// Its hosts, which must not change.
    #[serde(default)]
    pub hosts: Vec<Host>,
}

/// Regions that share servers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Host {
    /// Most sessions of its regions together.
    pub capacity: u64,
    /// The positions of its regions.
    pub regions: Vec<usize>,
}

impl Census {
    /// Returns the host of the region at a position.
    pub fn host_of(&self, region: usize) -> Option<&Host> {
        self.hosts.iter().find(|it| it.regions.contains(&region))
    }
}

/// The users of one region.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegionCount {
    /// The region.
    pub name: String,
    /// Its guaranteed slots.
    pub nominal: u64,
    /// The part of them that it has booked, or doesn't lend.
    #[serde(default)]
    pub unlent: u64,
    /// Most slots that it may have.
    pub ceiling: Option<u64>,
    /// Its front-ends with a queue.
    pub queues: u64,
    /// Whether one of its running front-ends gets no answers.
    pub is_cut_off: bool,
    /// Whether its own operator or front-ends keep its users out. It is then promised nothing.
    pub hinders_itself: bool,
    /// Slots without a session that the cluster can't know to be idle. They are those of block
    /// holders, dead front-ends and made-up users.
    pub withheld: u64,
    /// Its limit of new users per minute, without the part of its dead front-ends.
    #[serde(default)]
    pub rate: Option<u64>,
    /// Slots that may idle for users who wait for that rate.
    #[serde(default)]
    pub kept_for_rate: u64,
    /// Slots that its classes have booked, less the users of those who have entered since their
    /// booking began.
    #[serde(default)]
    pub class_slots: u64,
    /// Slots that the cluster has reclaimed, and that may still carry sessions.
    pub reclaimed: u64,
    /// Users who are in.
    pub sessions: u64,
    /// Users who wait.
    pub waiting: u64,
    /// Users who have arrived so far.
    pub arrived: u64,
    /// Newcomers who had to wait.
    pub queued: u64,
    /// Users who have entered so far.
    pub entered: u64,
    /// Sessions so far that were ended for the sake of other users.
    pub shortened: u64,
}
