//! The limits of sessions, and the ends that follow from them.

use quota::SessionRules;

use super::Session;
use super::slab::{Entry, NONE};

/// The pool's session rules, and how far the queue has applied them.
#[derive(Debug, Default)]
pub struct SessionLimits {
    pub rules: SessionRules,
    pub others_wait: bool,
    /// Users whose session began before this second have been told that others wait.
    pub noticed_until: u32,
    /// Sessions to which [`QueueGrant::shorten`](quota::QueueGrant::shorten) applies.
    pub shortened: u64,
}

impl SessionLimits {
    pub fn session(&self, user: &Entry, now_s: u32) -> Session {
        let ends = self.ends(user);
        Session {
            start_s: user.start,
            ends_s: (ends != NONE).then_some(ends),
            notice: ends != NONE && ends <= now_s.saturating_add(self.rules.warning_s),
        }
    }

    /// Second in which the session ends, however active the user is.
    pub fn ends(&self, user: &Entry) -> u32 {
        let limit = self.rules.max_s.unwrap_or(NONE);
        user.ends.min(user.start.saturating_add(limit))
    }

    pub fn idle_end(&self, user: &Entry) -> u32 {
        user.seen.saturating_add(self.rules.idle_s.unwrap_or(NONE))
    }

    /// Second in which the session ends if its user stays idle.
    pub fn session_end(&self, user: &Entry) -> u32 {
        self.ends(user).min(self.idle_end(user))
    }
}
