//! Notices that a node has started from an older copy of its data directory.
//!
//! Such a node has forgotten entries that count as committed because it had them. With its vote, a
//! candidate without these entries could win. The members therefore remember how far each disk
//! has been, and say so with each call.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use api::v1::Acknowledged;

use super::types::{Disk, Metrics};

/// How far the members' disks have been. Cheap to clone; clones share it.
#[derive(Clone)]
pub(crate) struct Rollbacks {
    disk: Disk,
    known: Arc<Mutex<Known>>,
}

#[derive(Default)]
struct Known {
    /// The last committed entry that each member has had on its disk.
    acknowledged: BTreeMap<u64, u64>,
    /// The entry that this node needs before it votes again.
    needed: u64,
    lost_entries: u64,
}

impl Known {
    fn raise(&mut self, node_id: u64, index: u64) {
        let known = self.acknowledged.entry(node_id).or_default();
        *known = index.max(*known);
    }
}

impl Rollbacks {
    pub fn new(disk: Disk) -> Self {
        let known = Arc::default();
        Self { disk, known }
    }

    /// Learns from a leader's metrics. Uncommitted entries don't count: a later leader may
    /// remove them.
    pub fn observe(&self, metrics: &Metrics) {
        let Some((disks, committed)) = metrics.replication.as_ref().zip(metrics.cluster_committed)
        else {
            return;
        };
        let mut known = self.lock();
        for (&node_id, matched) in disks {
            known.raise(
                node_id,
                matched.map_or(0, |id| id.index.min(committed.index)),
            );
        }
    }

    /// Learns from another member, and forgets nodes that are none.
    pub fn merge(&self, heard: &[Acknowledged], is_member: impl Fn(u64) -> bool) {
        let mut known = self.lock();
        for one in heard {
            known.raise(one.node_id, one.index);
        }
        known.acknowledged.retain(|&node_id, _| is_member(node_id));
    }

    pub fn all(&self) -> Vec<Acknowledged> {
        let known = self.lock();
        let all = known.acknowledged.iter();
        all.map(|(&node_id, &index)| Acknowledged { node_id, index })
            .collect()
    }

    pub fn acknowledged_by(&self, node_id: u64) -> Option<u64> {
        self.lock().acknowledged.get(&node_id).copied()
    }

    /// Compares this node's log with what a caller remembers of it.
    pub fn check(&self, acknowledged: u64) {
        let (last, mut known) = (self.last_index(), self.lock());
        if acknowledged <= last.max(known.needed) {
            return;
        }
        known.needed = acknowledged;
        known.lost_entries = known.lost_entries.max(acknowledged - last);
        tracing::error!(
            last,
            acknowledged,
            "this node's data has gone back in time: an older copy was restored, or the disk lost \
             synced writes. The node won't vote until it has caught up"
        );
    }

    /// Whether this node still lacks entries that it had.
    pub fn is_behind(&self) -> bool {
        let needed = self.lock().needed;
        needed > 0 && self.last_index() < needed
    }

    /// Returns how many committed entries this node's disk had lost.
    pub fn lost_entries(&self) -> u64 {
        self.lock().lost_entries
    }

    fn last_index(&self) -> u64 {
        let bounds = self.disk.bounds();
        let last = bounds.last.or(bounds.purged.map(|purge| purge.index));
        last.unwrap_or(0)
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
