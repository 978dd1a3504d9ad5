//! Checksums of the state, which all nodes take after the same log entries.

use std::collections::VecDeque;
use std::time::Duration;

use api::v1::StateChecksum;
use tokio::time::Instant;

/// The first entry in each such period of cluster time gets a checksum, in milliseconds.
const PERIOD_MS: u64 = 30_000;
/// A node that replays hours of its log takes at most one checksum in this time.
const REST: Duration = Duration::from_secs(1);
const KEPT: usize = 8;

/// The last checksums, the oldest first.
#[derive(Default)]
pub(super) struct Checksums {
    pub kept: VecDeque<StateChecksum>,
    taken: Option<Instant>,
}

impl Checksums {
    /// Whether an entry needs one that has advanced cluster time like this.
    pub fn is_due(&self, from_ms: u64, to_ms: u64) -> bool {
        from_ms / PERIOD_MS != to_ms / PERIOD_MS
            && self.taken.is_none_or(|taken| taken.elapsed() >= REST)
    }

    pub fn add(&mut self, index: u64, snapshot: &[u8]) {
        // A snapshot ends with its own checksum.
        let checksum = snapshot
            .last_chunk()
            .map_or(0, |end| u32::from_le_bytes(*end));
        if self.kept.len() == KEPT {
            self.kept.pop_front();
        }
        self.kept.push_back(StateChecksum { index, checksum });
        self.taken = Some(Instant::now());
    }
}
