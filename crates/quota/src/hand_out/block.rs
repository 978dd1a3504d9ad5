//! Resizes a block lease, whose holder reports no queue.

use crate::budget::bound::Bound;
use crate::index::LeaseIndex;
use crate::leases::lease::{Granted, Lease, Phase};
use crate::limits::SILENT_MS;
use crate::messages::time::ClusterTime;
use crate::state::State;

impl State {
    /// Keeps `kept` slots, and adds others towards the target as far as the region may take them.
    pub(crate) fn resize_block(&mut self, index: LeaseIndex, kept: u64, wished: u64) -> Granted {
        let now = self.now;
        if self.leases[index].queue.is_some() {
            let pool = self.lease_and_pool(index).1;
            pool.rebalance_if_due(now);
            let granted = pool.grant(kept, kept);
            return self.reclaim(index, granted, true);
        }
        let returned = self.leases[index].slots.saturating_sub(kept);
        let wanted = self.record_wish(index, kept, wished);
        let (lease, pool) = self.lease_and_pool(index);
        pool.rebalance_if_due(now);
        pool.fill_class_slots(lease.region);
        let (region, mut target) = (&pool.regions[lease.region], pool.block_target(index, lease));
        // A new lease has had no pause.
        let pause_ms = match lease.granted.ttl_ms {
            0 => 0,
            _ => lease.pause_ms(now),
        };
        let mut more = target.saturating_sub(kept);
        if more > 0 {
            let most = region.usable().unwrap_or(u64::MAX);
            more = more
                .min(pool.may_take(region, 0).saturating_sub(region.announced()))
                .min(pool.tokens_for_block(region, more, now, pause_ms))
                .min(most.saturating_sub(region.leases.held));
            if region.leases.with_queue > 0 {
                let part = region.parts(pool.target(region)).without_queue;
                more = more.min(part.saturating_sub(region.leases.plain_held));
            }
        }
        // The holder may have given these slots back for a script that pauses. Its next request
        // can have them, so they idle for one round at most.
        let left_for_others = returned.min(pool.lapsed.sum() - pool.lapsed.of(index));
        let most = pool
            .least(region, Bound::unheld)
            .saturating_sub(left_for_others);
        if left_for_others > 0 && more > most {
            (more, target) = (most, kept + most);
        }
        let announced = region.announced();
        pool.regions[lease.region]
            .kept
            .allow_beside(more, announced);
        let granted = pool.grant(kept + more, target);
        let may_hoard = lease.may_hoard(&granted);
        if more > 0 {
            let (lease, pool) = self.lease_and_pool(index);
            pool.regions[lease.region].take_block_tokens(more, now, pause_ms);
            self.set_lease(index, Phase::Live, granted.slots, wanted);
        }
        let granted = self.reclaim(index, granted, may_hoard);
        let lease = &mut self.leases[index];
        lease.patience = match wished > granted.slots {
            true => patience(lease, now),
            false => 0,
        };
        granted
    }

    /// Records a request, and returns the part of its wish whose turn has come.
    fn record_wish(&mut self, index: LeaseIndex, kept: u64, wished: u64) -> u64 {
        let now_s = self.now.second();
        let (lease, pool) = self.lease_and_pool(index);
        let region = &pool.regions[lease.region];
        // Users of shut classes are no demand: other regions can use the slots.
        let counted = match wished > kept && region.admits && pool.is_stopped(region) {
            true => kept,
            false => wished,
        };
        pool.set_lapsed(index, wished - counted);
        let longest_s = pool.rules.reclaim_after_ms() / 1_000;
        let region = &mut pool.regions[lease.region];
        let before = (lease.slots, lease.wanted, region.deferred);
        let wanted = region.wanted_in_turn(index, (kept, counted), (now_s, longest_s));
        if before != (kept, wanted, region.deferred) {
            self.set_lease(index, Phase::Live, kept, wanted);
        }
        wanted
    }
}

/// Returns the next [`Lease::patience`]: more than twice the holder's last pause, so that a slow
/// holder finds its slots. It falls by steps, because a holder may send two requests in a row.
fn patience(lease: &Lease, now: ClusterTime) -> u8 {
    let pause_ms = lease.pause_ms(now);
    let patience = u8::try_from(pause_ms / (SILENT_MS / 2) + 1).unwrap_or(u8::MAX);
    patience.max(lease.patience.saturating_sub(1))
}
