//! Passes records of sessions between gates that reach the leader, but not each other.
//!
//! A gate repeats its records with each renewal, so a new leader needs none of the old one's.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quota::limits::PROMISE_MS;
use quota::{LeaseId, ListedFence};
use tokio::time::Instant;

/// Most bytes of one answer, well below gRPC's limit.
const MAX_ANSWER_BYTES: usize = 1 << 20;
const KEPT_FOR: Duration = Duration::from_millis(PROMISE_MS);

/// The last records of each gate. A region has at most 64 gates.
#[derive(Default)]
pub struct Relay(Mutex<BTreeMap<LeaseId, Kept>>);

struct Kept {
    at: Instant,
    /// Sequence number of the renewal that carried them.
    seq: u64,
    records: Vec<u8>,
}

impl Relay {
    /// Keeps the records of a renewal, unless a later one has overtaken it.
    pub fn keep(&self, lease: LeaseId, seq: u64, records: Vec<u8>) {
        let (mut kept, at) = (self.fresh(), Instant::now());
        if kept.get(&lease).is_none_or(|last| last.seq <= seq) {
            kept.insert(lease, Kept { at, seq, records });
        }
    }

    /// Adds the records of a region's other gates to their fences.
    pub fn deliver(&self, own: LeaseId, region: &mut [ListedFence]) {
        let (kept, mut room) = (self.fresh(), MAX_ANSWER_BYTES);
        for listed in region.iter_mut().filter(|it| it.lease != own) {
            let records = kept.get(&listed.lease).map(|it| &it.records);
            let records = records.filter(|it| it.len() <= room);
            if let Some((fence, records)) = listed.fence.as_mut().zip(records) {
                room -= records.len();
                fence.records.clone_from(records);
            }
        }
    }

    fn fresh(&self) -> MutexGuard<'_, BTreeMap<LeaseId, Kept>> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|_, it| it.at.elapsed() < KEPT_FOR);
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_renewal_replaces_no_newer_records() {
        let (relay, mut region) = (Relay::default(), [ListedFence::default()]);
        (region[0].lease, region[0].fence) = (LeaseId(1), Some(quota::Fence::default()));
        relay.keep(LeaseId(1), 8, b"new".into());
        relay.keep(LeaseId(1), 7, b"old".into());
        relay.deliver(LeaseId(2), &mut region);
        assert_eq!(region[0].fence.as_ref().unwrap().records, b"new");
    }
}
