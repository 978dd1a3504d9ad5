//! Applies a region's [rate](crate::admission::rate) of new users to its holders.

use std::time::Duration;

use crate::admission::rate::{BURST, MINUTE, TokenBucket};
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::RegionIndex;
use crate::limits::STALE_MS;
use crate::messages::time::ClusterTime;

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
        let tokens = |interval| self.rate.tokens(now, interval, pause_ms);
        self.shared_interval().map_or(u64::MAX, tokens)
    }

    pub fn take_tokens(&mut self, tokens: u64, now: ClusterTime, pause_ms: u64) {
        if let Some(interval) = self.shared_interval() {
            self.rate.take(tokens, now, interval, pause_ms);
        }
    }

    /// After a rise of the rate, users must not wait out a long interval of the former one.
    pub fn speed_up(&mut self, now: ClusterTime) {
        if let Some(interval) = self.shared_interval() {
            self.rate.limit_debt(now, interval);
        }
    }

    /// Saved tokens for a block holder whose last request was `pause_ms` ago.
    fn saved_tokens(&self, pause_ms: u64) -> u64 {
        let part = Duration::from_millis(pause_ms) / self.sharers().1;
        (self.shared_interval()).map_or(0, |it| self.block_tokens.tokens(part, it))
    }

    /// The block holders, and all holders that share the bucket.
    fn sharers(&self) -> (u32, u32) {
        let blocks = self.leases.without_queue;
        (
            blocks as u32,
            ((blocks + self.queue.reporting()) as u32).max(1),
        )
    }

    /// Pays for the slots that a block lease gains.
    pub fn take_block_tokens(&mut self, tokens: u64, now: ClusterTime, pause_ms: u64) {
        if let Some(interval) = self.shared_interval() {
            let saved = self.saved_tokens(pause_ms).min(tokens);
            self.block_tokens.take(saved, interval);
            self.take_tokens(tokens - saved, now, pause_ms);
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
    /// Saves the block holders' equal part of the rate, before a queue takes the rest.
    pub fn save_block_tokens(&mut self, index: RegionIndex, now: ClusterTime) {
        let region = &self.regions[index];
        let Some(interval) = region
            .shared_interval()
            .filter(|_| self.accounts.version() >= 6)
        else {
            return;
        };
        let due = region.parts(self.target(region)).without_queue;
        let lacks = due
            .min(region.demands.sum())
            .saturating_sub(region.leases.plain_held);
        let most = interval.saturating_mul(u32::try_from(lacks).unwrap_or(u32::MAX));
        let (sharers, region) = (region.sharers(), &mut self.regions[index]);
        region
            .block_tokens
            .save(&mut region.rate, sharers, most, now);
    }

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
        let of_bucket = own
            .min(tokens)
            .max(tokens.saturating_sub(burst - part(burst.into())));
        let of_pause = (pause.as_nanos() / interval.as_nanos().max(1)) as u64 + 1;
        (of_bucket + region.saved_tokens(pause_ms)).min(of_pause.max(of_bucket))
    }
}
