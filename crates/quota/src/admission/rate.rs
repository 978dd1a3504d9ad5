//! Limits the new users of a region, by one token bucket for all its front-ends.
//!
//! An admitted user costs a token, and so does each slot that a block lease gains. Users who walk
//! in are paid for with the next report, so a region has no more spare slots than tokens.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::limits::STALE_MS;
use crate::messages::time::ClusterTime;

const MINUTE: Duration = Duration::from_secs(60);
/// A bucket saves the tokens of this time, in which every front-end reports.
const BURST: Duration = Duration::from_millis(STALE_MS);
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
            let next = self
                .next
                .max(now.saturating_sub(burst))
                .saturating_add(cost);
            self.next = next.min(now.saturating_add(MAX_DEBT.max(interval)));
        }
    }
}

/// How much of its rate a region has used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rate {
    bucket: TokenBucket,
    /// Admitted users who have yet to enter. They are paid for.
    expected: u64,
}

/// A block holder that renews seldom can use the tokens of its pause, up to a minute.
fn burst(pause_ms: u64) -> Duration {
    Duration::from_millis(pause_ms).clamp(BURST, MINUTE)
}

impl Region {
    /// Time between two new users at one holder's part of the rate.
    pub fn pace(&self) -> Option<Duration> {
        self.interval(1)
    }

    /// Time between two new users if `parts` holders add up their parts of the rate.
    fn interval(&self, parts: u64) -> Option<Duration> {
        let users = u128::from(self.settings.new_users_per_minute?) * u128::from(parts.max(1));
        let holders = u128::from(self.leases.with_queue + self.leases.without_queue);
        let nanos = (MINUTE.as_nanos() * holders.max(1)).div_ceil(users);
        Some(Duration::from_nanos(
            u64::try_from(nanos).unwrap_or(u64::MAX),
        ))
    }

    /// A silent front-end may be cut off, and then uses its part by itself.
    pub fn shared_interval(&self) -> Option<Duration> {
        self.settings.new_users_per_minute?;
        self.interval(self.queue.reporting() + self.leases.without_queue)
    }

    /// Most users who may enter at once.
    pub fn burst(&self) -> Option<u64> {
        Some(TokenBucket::default().tokens(BURST, self.shared_interval()?))
    }

    /// Most slots that the rate lets the region fill before long.
    pub fn reach_by_rate(&self) -> u64 {
        let Some(users) = self.settings.new_users_per_minute else {
            return u64::MAX;
        };
        let seconds = if self.leases.without_queue > 0 {
            MINUTE
        } else {
            BURST
        }
        .as_secs();
        self.leases.own() + users * seconds / MINUTE.as_secs() + 1
    }

    /// Users who may enter now, at a holder whose last request was `pause_ms` ago.
    pub fn tokens(&self, now: ClusterTime, pause_ms: u64) -> u64 {
        let now = Duration::from_millis(now.0);
        let tokens = |interval| self.rate.bucket.saved(now, interval, burst(pause_ms));
        self.shared_interval().map_or(u64::MAX, tokens)
    }

    pub fn take_tokens(&mut self, tokens: u64, now: ClusterTime, pause_ms: u64) {
        if let Some(interval) = self.shared_interval() {
            let now = Duration::from_millis(now.0);
            self.rate
                .bucket
                .take_saved(tokens, now, interval, burst(pause_ms));
        }
    }

    /// Pays for the cluster's admissions.
    pub fn count_admitted(&mut self, users: u64, now: ClusterTime) {
        if self.settings.new_users_per_minute.is_some() {
            self.take_tokens(users, now, 0);
            self.rate.expected = self.rate.expected.saturating_add(users);
        }
    }

    /// Pays for users who have entered without an admission since a front-end's last report.
    /// `began` are its new sessions, and `filled` the spare slots that it has used.
    pub fn count_entered(&mut self, (began, filled): (u64, u64), now: ClusterTime, pause_ms: u64) {
        let Some(pace) = self.pace() else {
            return;
        };
        let unexpected = began.saturating_sub(self.rate.expected).max(filled);
        self.rate.expected = self.rate.expected.saturating_sub(began);
        if self.walk_in.is_open(now) {
            // Users who never come must not pay for those who walk in.
            self.rate.expected /= 2;
        }
        let silent = Duration::from_millis(pause_ms.saturating_sub(STALE_MS));
        let own = u64::try_from(silent.as_nanos() / pace.as_nanos()).unwrap_or(u64::MAX);
        self.take_tokens(unexpected.saturating_sub(own), now, 0);
    }
}

impl Pool {
    /// Tokens for a block lease that is `lacks` slots below its target.
    ///
    /// It gets its part of the rate, by what the region's leases lack, and what the bucket needn't
    /// save for the others. Otherwise a holder that renews just after another would find none.
    pub fn tokens_for_block(
        &self,
        region: &Region,
        lacks: u64,
        now: ClusterTime,
        pause_ms: u64,
    ) -> u64 {
        let tokens = region.tokens(now, pause_ms);
        let Some((interval, burst)) = region.shared_interval().zip(region.burst()) else {
            return tokens;
        };
        let all = region
            .users()
            .min(self.target(region))
            .saturating_sub(region.leases.own());
        let part = |of: u128| (of * u128::from(lacks)).div_ceil(all.max(lacks).into()) as u64;
        let pause = Duration::from_millis(pause_ms).min(MINUTE);
        let own = part(pause.as_nanos() / interval.as_nanos().max(1));
        own.min(tokens)
            .max(tokens.saturating_sub(burst - part(burst.into())))
    }
}
