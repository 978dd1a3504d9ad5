//! How the leases of a region share its slots.

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::sharing::{Part, fill};
use crate::index::LeaseIndex;
use crate::leases::lease::Lease;
use crate::messages::settings::rules::Mode;

/// The slots of a region's live leases: those without a queue, and those with one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Parts {
    pub without_queue: u64,
    pub with_queue: u64,
}

impl Region {
    /// Splits slots by the users of both kinds of leases. The rest is spare for the queues.
    pub fn parts(&self, slots: u64) -> Parts {
        let without_queue = self.split(slots, self.leases.queue_users()).without_queue;
        Parts {
            without_queue,
            with_queue: slots.saturating_sub(self.comes_first() + without_queue),
        }
    }

    /// Slots that live leases can't have: those of closing leases, and those booked for classes.
    fn comes_first(&self) -> u64 {
        self.leases.closing + self.leases.for_classes + self.lacking_class_slots()
    }

    /// Lets both kinds of leases share like two regions whose weights are the numbers of leases.
    pub fn split(&self, slots: u64, queue_demand: u64) -> Parts {
        let leases = &self.leases;
        let amount = slots.saturating_sub(self.comes_first());
        let (without_queue, with_queue) = match (leases.without_queue, leases.with_queue) {
            (_, 0) => (amount, 0),
            (0, _) => (0, amount),
            (without_queue, with_queue) => {
                let part = |wants, leases: u64| Part {
                    slots: 0,
                    wants,
                    weight: u32::try_from(leases).unwrap_or(u32::MAX),
                };
                let mut parts = [
                    part(self.demands.sum(), without_queue),
                    part(queue_demand, with_queue),
                ];
                fill(amount, &mut parts);
                (parts[0].slots, parts[1].slots)
            }
        };
        Parts {
            without_queue,
            with_queue,
        }
    }
}

impl Pool {
    /// The target of a live lease without a queue. Nothing else can stop its holder from filling a
    /// slot again.
    pub fn block_target(&self, index: LeaseIndex, lease: &Lease) -> u64 {
        let region = &self.regions[lease.region];
        if self.is_stopped(region) {
            return 0;
        }
        let share = if region.admits {
            let amount = region.parts(self.target(region)).without_queue;
            region.demands.part(index, lease.demand(), amount)
        } else {
            self.part_of_region(index, lease, self.frozen_target(region))
        };
        let target = match self.recalled(region).max(region.lacking_class_slots()) {
            0 => share,
            recalled => share.min(lease.slots.saturating_sub(recalled)),
        };
        target.min(lease.wanted)
    }

    /// Slots that a live lease may keep for any time, even if its holder wants fewer.
    pub fn lease_share(&self, index: LeaseIndex, lease: &Lease) -> u64 {
        let lasting = self.lasting_target(&self.regions[lease.region]);
        self.part_of_region(index, lease, lasting)
    }

    /// A live lease's part of the slots that its region may keep.
    fn part_of_region(&self, index: LeaseIndex, lease: &Lease, lasting: u64) -> u64 {
        let region = &self.regions[lease.region];
        let leases = &region.leases;
        let (held, part, count) = match self.status_in(region).mode {
            Mode::Draining => return 0,
            Mode::Open if lease.queue.is_none() => {
                let amount = region.parts(lasting).without_queue;
                return region.demands.part(index, lease.demand(), amount);
            }
            Mode::Open => {
                let part = region.parts(lasting).with_queue;
                (leases.queue_held, part, leases.with_queue)
            }
            Mode::Paused | Mode::Closed | Mode::Frozen => (
                leases.queue_held + leases.plain_held,
                lasting.saturating_sub(region.comes_first()),
                leases.with_queue + leases.without_queue,
            ),
        };
        // Each lease above an equal share answers for the whole excess. Otherwise the slots of
        // several holders that ignore their targets would take several reclaim times to come back.
        let equal_share = lease.slots.min(part / count.max(1));
        let excess = held.saturating_sub(part);
        lease.slots.saturating_sub(excess).max(equal_share)
    }
}
