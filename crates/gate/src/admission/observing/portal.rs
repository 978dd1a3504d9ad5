//! What the gate sees of the portal. The coordinator learns it with each report, and admits fewer users to a slow one.

use std::time::Duration;

use quota::limits::DEFAULT_SLOW_MS;

use crate::admission::Admission;

impl Admission {
    /// Counts the portal's answer to a user who opened a page. Of each user, it counts at most one per second, so that no
    /// user speaks for all others. Users without the `id` of a session count as one.
    pub fn count_page(&self, id: Option<u64>, is_slow: bool) {
        if self.observer.is_some() || self.pages.acquire(id, self.started.elapsed()).is_ok() {
            self.count_portal_answer(is_slow);
        }
    }

    /// Counts an answer of the portal. It is slow if it failed or took longer than [`Admission::slow_after`].
    pub fn count_portal_answer(&self, is_slow: bool) {
        if let Some(front_end) = self
            .front_end
            .get()
            .filter(|_| !self.problems.is_own_fault())
        {
            front_end.count_portal_answer(is_slow);
        } else if let Some(observer) = &self.observer {
            observer.count_answer(is_slow);
        }
    }

    /// An answer of the portal that takes longer is slow; `None` before the first lease.
    pub fn slow_after(&self) -> Option<Duration> {
        match self.observer {
            Some(_) => Some(Duration::from_millis(DEFAULT_SLOW_MS.into())),
            None => self.front_end.get().map(|front_end| front_end.slow_after()),
        }
    }
}
