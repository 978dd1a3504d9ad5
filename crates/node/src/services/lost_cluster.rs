//! Notices that this cluster replaces one whose data is lost.
//!
//! An empty cluster looks like a first installation, and a job loads the same budget into both.
//! Only front-ends know better: they renew leases that this cluster never made, and then ask to
//! keep those slots. The leader therefore decides before it grants a lease.
//!
//! A pool recovers at most once, and only within a lease lifetime of the cluster's founding. No
//! front-end can use this to block a running cluster.

use std::sync::atomic::{AtomicBool, Ordering};

use quota::{State, Take};
use tokio::sync::Mutex;

/// This node's evidence of a lost cluster.
#[derive(Debug, Default)]
pub(crate) struct LostCluster {
    has_heard_of_slots: AtomicBool,
    /// Held by the one call that lets the pools recover.
    pub recovering: Mutex<()>,
}

impl LostCluster {
    /// Notes the slots that a request wants to keep. This comes before every check, because a new
    /// cluster has no leader and no roles at first.
    pub fn hear(&self, kept: u64) {
        if kept > 0 && !self.has_heard_of_slots.load(Ordering::Relaxed) {
            self.has_heard_of_slots.store(true, Ordering::Relaxed);
        }
    }

    /// Whether this front-end or an earlier caller has slots that are not from this cluster.
    pub fn is_shown(&self, state: &State, take: &Take) -> bool {
        // A known holder keeps the slots of a lease that this cluster has ended.
        let is_stranger = take.kept > 0 && !state.knows_holder(&take.pool, &take.holder);
        is_stranger || self.has_heard_of_slots.load(Ordering::Relaxed) && !state.has_made_leases()
    }
}
