//! Limits the new users of a region, by one token bucket for all its front-ends.
//!
//! An admitted user costs a token, and so does each slot that a block lease gains. Users who walk
//! in are paid for with the next report, so a region has no more spare slots than tokens.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::limits::STALE_MS;
use crate::messages::time::ClusterTime;

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
/// A bucket saves the tokens of this time, in which every front-end reports.
pub(crate) const BURST: Duration = Duration::from_millis(STALE_MS);
/// Longest time for which a bucket stays empty after too many users have entered.
const MAX_DEBT: Duration = Duration::from_secs(10);

/// A token bucket that gains a token in each `interval`, and holds one more than those of 3 s.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenBucket {
    /// When it has its next token.
    next: Duration,
}

impl TokenBucket {
    /// Returns the tokens that it has.
    pub fn tokens(self, now: Duration, interval: Duration) -> u64 {
        self.saved(now, interval, BURST)
    }

    /// Takes tokens, even more than it has.
    pub fn take(&mut self, tokens: u64, now: Duration, interval: Duration) {
        self.take_saved(tokens, now, interval, BURST);
    }

    fn saved(self, now: Duration, interval: Duration, burst: Duration) -> u64 {
        let saved = now
            .checked_sub(self.next)
            .map(|it| it.min(burst).as_nanos());
        saved.map_or(0, |saved| (saved / interval.as_nanos().max(1)) as u64 + 1)
    }

    fn take_saved(&mut self, tokens: u64, now: Duration, interval: Duration, burst: Duration) {
        if tokens > 0 {
            let cost = interval.saturating_mul(u32::try_from(tokens).unwrap_or(u32::MAX));
            self.next = self
                .next
                .max(now.saturating_sub(burst))
                .saturating_add(cost);
            self.limit_debt(now, interval);
        }
    }

    fn limit_debt(&mut self, now: Duration, interval: Duration) {
        self.next = self.next.min(now.saturating_add(MAX_DEBT.max(interval)));
    }
}

/// How much of its rate a region has used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rate {
    bucket: TokenBucket,
    /// Admitted users who have yet to enter. They are paid for.
    pub expected: u64,
}

impl Rate {
    /// Users who may enter now, at a holder whose last request was `pause_ms` ago.
    pub fn tokens(self, now: ClusterTime, interval: Duration, pause_ms: u64) -> u64 {
        (self.bucket).saved(Duration::from_millis(now.0), interval, burst(pause_ms))
    }

    pub fn take(&mut self, tokens: u64, now: ClusterTime, interval: Duration, pause_ms: u64) {
        let now = Duration::from_millis(now.0);
        (self.bucket).take_saved(tokens, now, interval, burst(pause_ms));
    }

    pub fn limit_debt(&mut self, now: ClusterTime, interval: Duration) {
        (self.bucket).limit_debt(Duration::from_millis(now.0), interval);
    }
}

/// A block holder that renews seldom can use the tokens of its pause, up to a minute.
fn burst(pause_ms: u64) -> Duration {
    Duration::from_millis(pause_ms).clamp(BURST, MINUTE)
}

/// Tokens that a region saves for its block holders. A queue reports each second, and would
/// otherwise leave none for a holder that renews seldom.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BlockTokens {
    /// The time of the rate that they stand for.
    saved: Duration,
    /// When a queue last added to them.
    at: ClusterTime,
}

impl BlockTokens {
    pub fn is_sound(self, now: ClusterTime) -> bool {
        self.saved <= MINUTE && self.at <= now
    }

    /// Takes the part of `blocks` among `all` holders out of the bucket, up to `most`.
    pub fn save(
        &mut self,
        rate: &mut Rate,
        (blocks, all): (u32, u32),
        most: Duration,
        now: ClusterTime,
    ) {
        let most = most.min(MINUTE);
        let passed = Duration::from_millis(now.0 - self.at.0).min(BURST);
        let more = (passed * blocks / all).min(most.saturating_sub(self.saved));
        rate.bucket.next = rate.bucket.next.saturating_add(more);
        *self = match (self.saved + more).min(most) {
            Duration::ZERO if most.is_zero() => Self::default(),
            saved => Self { saved, at: now },
        };
    }

    /// Returns the tokens for a holder whose equal part of the rate is this long.
    pub fn tokens(self, part: Duration, interval: Duration) -> u64 {
        let interval = interval.as_nanos().max(1);
        (self.saved.as_nanos() / interval).min(part.as_nanos().div_ceil(interval)) as u64
    }

    pub fn take(&mut self, tokens: u64, interval: Duration) {
        let cost = interval.saturating_mul(u32::try_from(tokens).unwrap_or(u32::MAX));
        self.saved = self.saved.saturating_sub(cost);
    }
}
