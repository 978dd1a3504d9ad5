//! The idle limit of a browser whose pages poll by themselves.
//!
//! The gate can't tell those requests from a user's. `session.js` sees keys and clicks, and says
//! for how long there has been none in any tab.

use crate::admission::Admission;
use crate::admission::hints::Hint;

/// Time for which the banner asks whether the user is there, in seconds.
const WARNING_S: u32 = 120;

impl Admission {
    /// Notes that a session opens a page, which counts as use even without the script.
    pub fn note_page(&self, id: u64) {
        self.hints
            .set(Hint::Page { id }, self.started.elapsed().as_secs());
    }

    /// Like [`Admission::idle_left`], which has given `left_s`, for a browser that has been unused
    /// for some seconds. Returns `None` if only the queue's own limit counts.
    pub fn unused_left(&self, id: u64, left_s: u32, unused_s: u32) -> Option<(u32, bool)> {
        let front_end = self.front_end.get()?;
        // With more time than that, the limit waits for a quiz.
        let idle_s = front_end
            .idle_s()
            .filter(|it| left_s <= it.saturating_add(1))?;
        let page_s = self.hints.get(Hint::Page { id });
        let since_page_s = page_s.and_then(|it| {
            self.started
                .elapsed()
                .as_secs()
                .checked_sub(it)?
                .try_into()
                .ok()
        });
        let own_s = idle_s.saturating_sub(unused_s.min(since_page_s.unwrap_or(u32::MAX)));
        let others_wait = front_end.others_wait() || self.status_cache.get()?.queue.waiting > 0;
        (others_wait && own_s < left_s).then_some((own_s, own_s <= WARNING_S.min(idle_s / 2)))
    }
}
