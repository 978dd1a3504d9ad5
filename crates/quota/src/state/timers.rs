//! Timers: leases expire, queue reports become stale, ended leases and old audit records are forgotten, and pools
//! are rebalanced.
//!
//! # Why a lease can't expire early
//!
//! - Cluster time never runs faster than real time (`ClusterClock` in the crate `node`).
//! - A renewal can postpone the expiry of a lease, but never bring it forward (`State::answer`).
//! - The holder's countdown starts when it sends the request, not when the answer arrives, and leaves a margin for clock
//!   drift (`Keeper` in the crate `front_end`). The holder stops using the slots before the cluster
//!   gives them to others.

use crate::limits::{KEEP_AUDIT_MS, REMEMBER_ENDED_MS};
use crate::messages::time::ClusterTime;
use crate::state::State;

impl State {
    /// Advances cluster time. An earlier time than the current one changes nothing.
    pub(crate) fn advance(&mut self, time: ClusterTime) {
        self.now = self.now.max(time);
        for lease in self.leases.expired(self.now) {
            self.end_dead_lease(lease);
        }
        self.mark_stale_queues();
        if let Some(forgotten_ms) = self.now.0.checked_sub(REMEMBER_ENDED_MS) {
            while let Some((ended_at, lease)) = self.leases.oldest_ended()
                && ended_at.0 <= forgotten_ms
            {
                self.forget_lease(lease);
            }
        }
        if let Some(forgotten_ms) = self.now.0.checked_sub(KEEP_AUDIT_MS) {
            self.audit.forget(ClusterTime(forgotten_ms));
        }
        self.restore_parts.forget_old(self.now);
        self.rebalance_pools();
    }

    pub(crate) fn rebalance_pools(&mut self) {
        for pool in self.pools.values_mut() {
            pool.settle(self.now);
        }
    }

    /// When the passing of time alone will next change something, if that is no later than `by_ms`. Both are cluster
    /// time in milliseconds. A nearer limit is cheaper.
    pub fn next_event_ms(&self, by_ms: u64) -> Option<u64> {
        let by = ClusterTime(by_ms);
        let rebalances = self
            .pools
            .iter()
            .filter_map(|(_, pool)| pool.rebalance_due());
        let expiry = self.leases.next_expiry(by);
        let oldest_ended = self.leases.oldest_ended();
        let forgotten = oldest_ended.map(|(ended_at, _)| ended_at.plus_ms(REMEMBER_ENDED_MS));
        let audited = self.audit.oldest().map(|at| at.plus_ms(KEEP_AUDIT_MS));
        let stale_at = |index| self.leases.get(index)?.stale_at();
        let stale = self.stale_queues.first(by, stale_at);
        let events = rebalances.chain(expiry).chain(forgotten).chain(audited);
        let events = events.chain(stale).chain(self.restore_parts.forgotten_at());
        events.min().filter(|&at| at <= by).map(|at| at.0)
    }
}
