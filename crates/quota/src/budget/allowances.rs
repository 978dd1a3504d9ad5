//! How many slots an overdue region may still have after one more lease lifetime.
//!
//! A renewal pays a debt only down to its lease's share, so that no front-end pays for a slow or
//! dead one. But shares follow the wishes. Holders that shift theirs could each be within their
//! share as they renew, and the region above its own. An allowance caps the sum of the slots whose
//! expiry moves past its deadline. A debt may grow, so each reclaim time begins another one.

use std::collections::VecDeque;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::messages::time::ClusterTime;

/// Limits on the slots of a region that still count at a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Allowance {
    pub deadline: ClusterTime,
    /// Slots that may be extended to the deadline.
    pub to_extend: u64,
    /// Borrowed slots that may be reclaimed after such an extension. If more were, the region would
    /// fill its guarantee again with slots that an owner is due by then.
    pub to_reclaim: u64,
}

/// A region's allowances, the earliest deadline first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Allowances(VecDeque<Allowance>);

/// A lease's expiry, before and after it is extended.
pub(crate) type Extension = Range<ClusterTime>;

impl Allowances {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn is_sound(&self) -> bool {
        self.0.iter().is_sorted_by_key(|it| it.deadline)
    }

    /// Whether an extension begins another allowance.
    pub fn is_due(&self, extension: &Extension, reclaim_ms: u64) -> bool {
        (self.0.back()).is_none_or(|it| it.deadline.plus_ms(reclaim_ms) <= extension.end)
    }

    pub fn begin(&mut self, allowance: Allowance) {
        self.0.push_back(allowance);
    }

    pub fn forget_past(&mut self, now: ClusterTime) {
        self.0.drain(..self.after(now));
    }

    /// Returns the most slots that may be extended.
    pub fn to_extend(&self, extension: &Extension) -> u64 {
        let passed = self.after(extension.start)..self.after(extension.end);
        let slots = passed.map(|at| self.0[at].to_extend);
        slots.min().unwrap_or(u64::MAX)
    }

    /// Returns the most slots that may be reclaimed from a lease.
    pub fn to_reclaim(&self, until: ClusterTime) -> u64 {
        let passed = self.0.range(..self.after(until));
        passed.map(|it| it.to_reclaim).min().unwrap_or(u64::MAX)
    }

    /// Counts a lease of which some slots are extended, and others reclaimed.
    pub fn spend(&mut self, extension: &Extension, extended: u64, reclaimed: u64) {
        for it in &mut self.0 {
            if it.deadline <= extension.start {
                it.to_reclaim = it.to_reclaim.saturating_sub(reclaimed);
            } else if it.deadline <= extension.end {
                it.to_extend = it.to_extend.saturating_sub(extended);
            }
        }
    }

    /// Position of the first deadline after a time.
    fn after(&self, time: ClusterTime) -> usize {
        self.0.partition_point(|it| it.deadline <= time)
    }
}
