//! The limits of sessions, and the ends that follow from them.

use std::collections::BTreeMap;

use quota::SessionRules;

use super::grace::{FORM_S, Grace, Hold, Stay};
use super::slab::{Entry, NONE};
use super::{EndReason, Session};

/// Time within which a monitor has followed its redirects or given up, in seconds.
const CHECK_S: u32 = 10;
/// Idle limit of a program that hasn't come back since, in seconds. A download shows every 15 s.
const TRIAL_IDLE_S: u32 = 20;

/// The pool's session rules, and how far the queue has applied them.
#[derive(Debug, Default)]
pub struct SessionLimits {
    pub rules: SessionRules,
    pub others_wait: bool,
    /// Users whose session began before this second have been told that others wait.
    pub noticed_until: u32,
    /// Sessions to which [`QueueGrant::shorten`](quota::QueueGrant::shorten) applies.
    pub shortened: u64,
    /// Second in which `max_s` last fell. Earlier sessions get their warning from then on.
    pub lowered_s: u32,
    pub grace: Grace,
    /// By id. Few sessions have one, so it is no part of their entry.
    pub holds: BTreeMap<u64, Hold>,
}

impl SessionLimits {
    pub fn session(&self, user: &Entry, now_s: u32) -> Session {
        self.describe(user.start, self.limit(user), self.stay(user), now_s)
    }

    /// Describes a session that has this time limit, here or at another gate.
    pub fn describe(&self, start_s: u32, limit_s: u32, stay: Stay, now_s: u32) -> Session {
        let (announced_s, last_s) = self.grace.ends(limit_s, stay);
        let ends_s = match now_s < announced_s {
            true => announced_s,
            false => last_s,
        };
        let is_near = announced_s <= now_s.saturating_add(self.rules.warning_s);
        Session {
            start_s,
            ends_s: (ends_s != NONE).then_some(ends_s),
            notice: ends_s != NONE && (is_near || stay.is_logging_out()),
        }
    }

    pub fn stay(&self, user: &Entry) -> Stay {
        Stay {
            is_on_page: user.is_on_page,
            hold: self.holds.get(&user.id).copied(),
        }
    }

    /// Second in which the session reaches `max_s`.
    pub fn max_end(&self, user: &Entry) -> u32 {
        let max_s = self.rules.max_s.unwrap_or(NONE);
        let warned_s = match user.start < self.lowered_s {
            true => self
                .lowered_s
                .saturating_add(self.rules.warning_s.min(max_s)),
            false => 0,
        };
        user.start.saturating_add(max_s).max(warned_s)
    }

    /// Second in which the session reaches its time limit.
    pub fn limit(&self, user: &Entry) -> u32 {
        user.ends.min(self.max_end(user))
    }

    /// Second before which a session with this time limit is neither near it nor warned of it.
    pub fn calm_until_s(&self, limit_s: u32) -> u32 {
        limit_s.saturating_sub(self.rules.warning_s.max(FORM_S))
    }

    /// Names that limit.
    pub fn reason(&self, user: &Entry) -> EndReason {
        match user.ends <= self.max_end(user) {
            true => EndReason::Waiting,
            false => EndReason::Limit,
        }
    }

    /// Second in which the session ends, however active the user is.
    pub fn ends(&self, user: &Entry) -> u32 {
        self.grace.ends(self.limit(user), self.stay(user)).1
    }

    /// Returns the last second that other gates can't tell from this one. They hear of a user's
    /// requests twenty times within the idle limit, so an heir ends a session at most 5 % late.
    pub fn round_up(&self, seen_s: u32) -> u32 {
        let step_s = self.rules.idle_s.map_or(NONE, |it| (it / 20).clamp(1, 60));
        (seen_s - seen_s % step_s).saturating_add(step_s - 1)
    }

    pub fn idle_end(&self, user: &Entry) -> u32 {
        let idle_s = self.rules.idle_s.unwrap_or(NONE);
        let idle_s = match user.is_on_trial && user.seen <= user.start.saturating_add(CHECK_S) {
            true => idle_s.min(TRIAL_IDLE_S),
            false => idle_s,
        };
        let held_s = self.stay(user).until_s();
        user.seen.saturating_add(idle_s).max(held_s)
    }

    /// Second in which the session ends if its user stays idle.
    pub fn session_end(&self, user: &Entry) -> u32 {
        self.ends(user).min(self.idle_end(user))
    }
}
