//! Passes records of sessions between gates that reach the leader, but not each other.
//!
//! A gate repeats its records with each renewal, so a new leader needs none of the old one's.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use quota::limits::PROMISE_MS;
use quota::{LeaseId, ListedFence};
use tokio::time::Instant;

/// Most bytes of one answer, well below gRPC's limit.
const MAX_ANSWER_BYTES: usize = 1 << 20;
const KEPT_FOR: Duration = Duration::from_millis(PROMISE_MS);

/// The last records of each gate, with their time. A region has at most 64 gates.
#[derive(Default)]
pub struct Relay(Mutex<BTreeMap<LeaseId, (Instant, Vec<u8>)>>);

impl Relay {
    /// Keeps a gate's records, and adds those of its region's other gates to their fences.
    pub fn exchange(&self, own: LeaseId, records: Vec<u8>, region: &mut [ListedFence]) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|_, (at, _)| at.elapsed() < KEPT_FOR);
        if !records.is_empty() && !region.is_empty() {
            kept.insert(own, (Instant::now(), records));
        }
        let mut room = MAX_ANSWER_BYTES;
        for listed in region.iter_mut().filter(|it| it.lease != own) {
            let records = kept.get(&listed.lease).filter(|it| it.1.len() <= room);
            if let Some((fence, (_, records))) = listed.fence.as_mut().zip(records) {
                room -= records.len();
                fence.records.clone_from(records);
            }
        }
    }
}
