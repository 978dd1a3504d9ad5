//! Counts the requests of many tasks.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use preau::test_support::Failure;
use serde::Serialize;

use crate::figures::Latencies;
use crate::load::micros;

/// The latencies since the last sample, and the totals.
#[derive(Debug, Default)]
pub struct Tally(Mutex<(Latencies, Totals)>);

/// The outcomes of the whole day.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Totals {
    pub done: u64,
    /// Pupils who got the answer "waiting", and the longest wait.
    pub queued: u64,
    pub longest_wait_s: u64,
    /// Failures, by their message.
    pub errors: BTreeMap<String, u64>,
}

impl Tally {
    pub fn time(&self, took: Duration) {
        self.lock().0.add(micros(took));
    }

    pub fn note_wait(&self, wait: Duration) {
        let totals = &mut self.lock().1;
        totals.queued += 1;
        totals.longest_wait_s = totals.longest_wait_s.max(wait.as_secs());
    }

    pub fn count(&self, outcome: Result<u64, String>) {
        let totals = &mut self.lock().1;
        match outcome {
            Ok(done) => totals.done += done,
            Err(why) => *totals.errors.entry(why).or_default() += 1,
        }
    }

    /// Returns the p99 since the last call, in milliseconds.
    pub fn take_p99_ms(&self) -> Result<f64, Failure> {
        let latencies = std::mem::take(&mut self.lock().0);
        Ok(latencies.figures(1.0, BTreeMap::new())?.p99_us as f64 / 1e3)
    }

    pub fn totals(&self) -> Totals {
        self.lock().1.clone()
    }

    fn lock(&self) -> MutexGuard<'_, (Latencies, Totals)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
