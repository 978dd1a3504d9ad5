//! Which leases have a queue, and whether a lease's last report or wish still counts.

use crate::admission::queue::users_who_count;
use crate::budget::region::Region;
use crate::index::{LeaseIndex, PoolIndex};
use crate::leases::lease::LeaseGate;
use crate::limits::MAX_SLOTS;
use crate::messages::queue_report::issuer;
use crate::state::State;

impl State {
    /// Gives a lease a queue, if it has none yet.
    pub(crate) fn add_queue(&mut self, index: LeaseIndex) {
        let (lease, pool) = self.lease_and_pool(index);
        if lease.queue.is_some() {
            return;
        }
        let issuer = issuer(&lease.holder.name, lease.epoch);
        pool.regions[lease.region].issuers.insert((issuer, index));
        lease.patience = 0;
        self.change_lease(index, |lease| lease.queue = Some(Box::default()));
    }

    /// Removes the queue of a lease that has just ended. Its tokens can be claimed by anyone.
    pub(crate) fn remove_queue(&mut self, index: LeaseIndex) {
        let (lease, pool) = self.lease_and_pool(index);
        if lease.queue.take().is_some() {
            let issuer = issuer(&lease.holder.name, lease.epoch);
            let region = &mut pool.regions[lease.region];
            region.issuers.remove(&(issuer, index));
            region.gates.remove(&lease.id);
        }
    }

    /// Returns the leases of a region's gates that count, by id.
    pub(crate) fn gates_of(&self, region: &Region) -> Vec<(LeaseIndex, &LeaseGate)> {
        let gates = region.gates.iter().map(|id| id.index());
        gates
            .filter_map(|index| Some((index, self.leases[index].gate()?)))
            .collect()
    }

    /// Records that a lease with a queue is a gate's.
    pub(crate) fn set_gate(&mut self, index: LeaseIndex, gate: LeaseGate) {
        let (lease, pool) = self.lease_and_pool(index);
        pool.regions[lease.region].gates.insert(lease.id);
        lease.expect_queue_mut().gate = Some(Box::new(gate));
    }

    pub(crate) fn region_of(&self, index: LeaseIndex) -> &Region {
        let lease = &self.leases[index];
        &self.pools[lease.pool].regions[lease.region]
    }

    /// Updates what follows from the rules and modes of a pool. When a class is shut or opens, its users leave the demand of
    /// their front-ends or return to it.
    pub(crate) fn update_modes(&mut self, index: PoolIndex) {
        let changed = self.pools[index].update_modes();
        if changed.is_empty() {
            return;
        }
        for index in self.leases_of(index) {
            let lease = &self.leases[index];
            let (Some(before), Some(known)) = (changed.get(&lease.region), &lease.queue) else {
                continue;
            };
            let now = self.pools[lease.pool].regions[lease.region].queue.terms();
            let (before, now) = (
                users_who_count(&known.waiting, before),
                users_who_count(&known.waiting, now),
            );
            self.change_lease(index, |lease| {
                let wanted = lease.wanted.saturating_sub(before) + now;
                lease.wanted = wanted.min(MAX_SLOTS);
            });
        }
    }

    /// The report of a lease's queue is too old: its users and wishes don't count until the next report.
    pub(crate) fn mark_queue_stale(&mut self, index: LeaseIndex) {
        let (lease, pool) = self.lease_and_pool(index);
        let Some(known) = lease.queue.as_mut() else {
            return;
        };
        let queue = &mut pool.regions[lease.region].queue;
        queue.replace(&known.waiting, &[]);
        queue.set_complete_before(known.complete_before_s, None);
        (known.waiting, known.complete_before_s) = (Vec::new(), None);
        pool.count_queue(lease.region);
        self.change_lease(index, |lease| {
            lease.wanted = 0;
            let known = lease.expect_queue_mut();
            (known.spare, known.stock) = (0, 0);
        });
    }

    /// Drops what a silent block holder has wished for beyond its slots.
    fn drop_wish(&mut self, index: LeaseIndex) {
        let (lease, pool) = self.lease_and_pool(index);
        let turn = pool.regions[lease.region].end_turn(index);
        let lapsed = lease.wanted.saturating_sub(lease.slots) + turn.map_or(0, |it| it.deferred);
        pool.set_lapsed(index, pool.lapsed.of(index) + lapsed);
        self.change_lease(index, |lease| {
            (lease.wanted, lease.patience) = (lease.wanted.min(lease.slots), 0);
        });
    }

    /// Drops the reports and wishes that were not repeated for too long.
    pub(crate) fn mark_stale_queues(&mut self) {
        let stale_at = |index| self.leases.get(index)?.stale_at();
        for index in self.stale_queues.due(self.now, stale_at) {
            match self.leases[index].queue {
                Some(_) => self.mark_queue_stale(index),
                None => self.drop_wish(index),
            }
        }
    }
}
