//! How long the disk takes to store entries, for the diagnosis.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// An append that has not ended after this time hangs.
const HANGS_AFTER: Duration = Duration::from_secs(5);

/// Times of the latest appends. Clones share them.
#[derive(Clone, Default)]
pub(super) struct SyncTimes(Arc<Mutex<Times>>);

#[derive(Default)]
struct Times {
    ended: [Duration; 3],
    /// Appends end in the order in which they began.
    began: VecDeque<Instant>,
}

impl SyncTimes {
    pub fn begin(&self, now: Instant) {
        self.lock().began.push_back(now);
    }

    /// Ends the oldest append, and returns how long it took.
    pub fn end(&self, now: Instant) -> Duration {
        let mut times = self.lock();
        let took = now - times.began.pop_front().unwrap_or(now);
        times.ended = [took, times.ended[0], times.ended[1]];
        took
    }

    /// Returns how long appends take now. A single slow one doesn't count, unless it hangs.
    pub fn current(&self, now: Instant) -> Duration {
        let times = self.lock();
        let waited = times.began.front().map(|began| now - *began);
        let usual = times.ended.into_iter().min();
        let hung = waited.filter(|waited| *waited >= HANGS_AFTER);
        hung.max(usual).unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, Times> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
