//! The count of log lines that this process has dropped.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::metrics::Metrics;

static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Counts lines that the log's reader didn't take in time.
pub fn count_dropped_log_lines(lines: u64) {
    DROPPED.fetch_add(lines, Ordering::Relaxed);
}

impl Metrics {
    /// Adds the count of dropped log lines.
    pub fn dropped_log_lines(&mut self) {
        let help = "Log lines that were dropped, because stderr was full or closed";
        let count = DROPPED.load(Ordering::Relaxed) as f64;
        self.counters("dropped_log_lines", [], help, [([], count)]);
    }
}
