//! What the front-end sees of its portal. The cluster learns it with each report.

use std::time::Duration;

use quota::PortalAnswers;

use super::Queue;

impl Queue {
    /// Counts answers of the portal. Those that failed or took longer than [`Queue::slow_after`] are slow.
    pub fn count_portal_answers(&mut self, seen: PortalAnswers) {
        self.reports.tally.count_portal_answers(seen);
    }

    /// An answer of the portal that takes longer is slow.
    pub fn slow_after(&self) -> Duration {
        Duration::from_millis(self.reports.slow_ms.into())
    }
}
