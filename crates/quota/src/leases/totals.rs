//! Sums over the leases of a region.

use crate::leases::lease::{Lease, Phase};

/// Sums over the leases of a region, or the part of a single lease in them.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LeaseTotals {
    /// Leases that count: live or closing.
    pub count: u64,
    /// Slots counted against the budget.
    pub held: u64,
    /// The part of `held` that closing leases have.
    pub closing: u64,
    /// The part of `held` that no lease has: it is [set aside](crate::budget::class_slots) for
    /// classes.
    pub for_classes: u64,
    /// Slots wanted by live leases.
    pub wanted: u64,
    /// Slots wanted or, where a lease has more than it wants, held.
    pub demand: u64,
    /// Live leases without a queue, and their part of `held`.
    pub without_queue: u64,
    pub plain_held: u64,
    /// Live leases with a queue, and their part of `held` and `demand`.
    pub with_queue: u64,
    pub queue_held: u64,
    pub queue_demand: u64,
    /// Slots that have a session, as reported with the queues.
    pub in_use: u64,
    /// Spare slots wanted for arrivals, as reported with the queues.
    pub spare: u64,
    /// The part of `queue_demand` that is for no session and no waiting user.
    pub stock: u64,
    /// Sessions that the last answers have shortened.
    pub shortened: u64,
}

impl LeaseTotals {
    pub fn of(lease: &Lease) -> Self {
        let (held, demand) = (lease.slots, lease.demand());
        let counted = Self {
            count: 1,
            held,
            demand,
            wanted: lease.wanted,
            ..Self::default()
        };
        match (lease.phase, &lease.queue) {
            (Phase::Live, None) => Self {
                without_queue: 1,
                plain_held: held,
                ..counted
            },
            (Phase::Live, Some(queue)) => Self {
                with_queue: 1,
                queue_held: held,
                queue_demand: demand,
                in_use: queue.in_use,
                spare: queue.spare,
                stock: match queue.stock {
                    0 => 0,
                    stock => demand - lease.wanted.saturating_sub(stock),
                },
                shortened: queue.answer.shorten,
                ..counted
            },
            (Phase::Closing, _) => Self {
                // Others can't have reclaimed slots yet, but they take nothing from the region's share.
                closing: if lease.is_reclaimed() { 0 } else { held },
                wanted: 0,
                ..counted
            },
            (Phase::Ended, _) => Self::default(),
        }
    }

    /// Slots held, without the reclaimed ones.
    pub fn own(&self) -> u64 {
        self.plain_held + self.queue_held + self.closing + self.for_classes
    }

    /// Slots that leases have.
    pub fn leased(&self) -> u64 {
        self.held - self.for_classes
    }

    /// Replaces the slots that are set aside for classes.
    pub fn set_for_classes(&mut self, slots: u64) {
        self.held = self.held - self.for_classes + slots;
        self.demand = self.demand - self.for_classes + slots;
        self.for_classes = slots;
    }

    /// Slots for the sessions and waiting users of the queues.
    pub fn queue_users(&self) -> u64 {
        self.queue_demand - self.stock
    }

    /// The demand of a single live lease without a queue.
    pub fn plain_demand(&self) -> Option<u64> {
        (self.without_queue > 0).then_some(self.demand)
    }

    /// Replaces what a lease added `before` by what it adds now.
    pub fn replace(&mut self, before: &Self, now: &Self) {
        let change = |sum: &mut u64, before: u64, now: u64| *sum = *sum - before + now;
        change(&mut self.count, before.count, now.count);
        change(&mut self.held, before.held, now.held);
        change(&mut self.closing, before.closing, now.closing);
        change(&mut self.wanted, before.wanted, now.wanted);
        change(&mut self.demand, before.demand, now.demand);
        change(
            &mut self.without_queue,
            before.without_queue,
            now.without_queue,
        );
        change(&mut self.plain_held, before.plain_held, now.plain_held);
        change(&mut self.with_queue, before.with_queue, now.with_queue);
        change(&mut self.queue_held, before.queue_held, now.queue_held);
        change(
            &mut self.queue_demand,
            before.queue_demand,
            now.queue_demand,
        );
        change(&mut self.in_use, before.in_use, now.in_use);
        change(&mut self.spare, before.spare, now.spare);
        change(&mut self.stock, before.stock, now.stock);
        change(&mut self.shortened, before.shortened, now.shortened);
    }
}
