//! Decides what a renewal gets: slots, a target, and the users who enter.
//!
//! | question | file |
//! | --- | --- |
//! | How much does a region ask for? | `budget/need.rs`, `budget/lending.rs` |
//! | How much does it get? | `budget/allocator.rs`, `budget/kept.rs`, `budget/owners.rs` |
//! | Which slots are for booked classes? | `budget/class_slots.rs` |
//! | Which of its leases get that? | `budget/parts.rs`, then `block.rs` and `queue.rs` |
//! | Who enters on those slots? | `admit.rs` |
//! | How fast? | `budget/pace.rs` |
//! | What does it give back, and when? | `budget/debts.rs`, `allowances.rs`, `reclaim.rs` |

pub(crate) mod admit;
mod block;
pub(crate) mod queue;
mod reclaim;

use crate::budget::demand::Demand;
use crate::budget::pool::{Accounts, Pool};
use crate::budget::region::Region;
use crate::index::LeaseIndex;
use crate::leases::lease::{Granted, Lease, QueueAnswer};
use crate::messages::command::Renew;
use crate::messages::queue_report::QueueReport;
use crate::messages::time::ClusterTime;
use crate::state::State;

/// The rules by which leases grow and shrink.
pub(crate) trait HandOut: Accounts {
    /// Resizes a live lease whose request has no queue.
    fn to_block(&self, state: &mut State, index: LeaseIndex, kept: u64, wanted: u64) -> Granted;

    /// Resizes a live lease whose queue has just been recorded. The answer has no claims yet.
    fn to_queue(
        &self,
        state: &mut State,
        index: LeaseIndex,
        renew: &Renew,
        queue: &QueueReport,
    ) -> (Granted, QueueAnswer);

    /// Prepares a stopped gate's lease and its heir's to last equally long. Returns `false` if that
    /// would put off the return of overdue slots.
    fn to_heir(&self, state: &mut State, stopped: LeaseIndex, heir: LeaseIndex) -> bool;

    /// Whether the heir of a fenced gate also gets the slots that were reclaimed from that gate.
    fn bequeaths_reclaimed(&self) -> bool;
}

/// The rules from cluster version 5 on.
#[derive(Debug)]
pub(crate) struct Current(pub u8);

impl HandOut for Current {
    fn to_block(&self, state: &mut State, index: LeaseIndex, kept: u64, wanted: u64) -> Granted {
        state.resize_block(index, kept, wanted)
    }

    fn to_queue(
        &self,
        state: &mut State,
        index: LeaseIndex,
        renew: &Renew,
        queue: &QueueReport,
    ) -> (Granted, QueueAnswer) {
        state.resize_queue(index, renew, queue)
    }

    fn to_heir(&self, state: &mut State, stopped: LeaseIndex, heir: LeaseIndex) -> bool {
        state.prepare_heir(stopped, heir)
    }

    /// An heir would keep them for another lease lifetime, and so would the heir's heir.
    fn bequeaths_reclaimed(&self) -> bool {
        false
    }
}

impl Accounts for Current {
    fn version(&self) -> u8 {
        self.0
    }

    fn count_demand(&self, region: &mut Region, guarantee: u64, freed: u64) -> Demand {
        region.count_demand(guarantee, freed)
    }

    fn settle(&self, pool: &mut Pool, now: ClusterTime) {
        let is_overdrawn =
            self.0 >= 6 && pool.demand.kept > pool.unheld() || pool.hosts.signs.overdrawn > 0;
        if is_overdrawn {
            pool.cut_kept_slots();
        }
        if pool.has_expiry || pool.demand.lacks.unlent > 0 {
            pool.serve_owners(now);
        }
        if self.0 >= 6 && (pool.has_new_shares || pool.has_expiry) {
            pool.fill_all_class_slots();
        }
        // Sessions above a portal's limit can fill a pool that needs no rebalance.
        let is_full = !pool.is_contended() && pool.demand.lacks.guaranteed > pool.free()
            || pool.hosts.signs.short > 0 && pool.hosts.signs.contended == 0;
        if pool.has_new_shares || is_full || is_overdrawn {
            pool.note_requests(now);
            pool.note_debts(now);
        }
    }

    fn target(&self, pool: &Pool, region: &Region) -> u64 {
        pool.target(region)
    }

    fn block_target(&self, pool: &Pool, index: LeaseIndex, lease: &Lease) -> u64 {
        pool.block_target(index, lease)
    }

    fn lease_share(&self, pool: &Pool, index: LeaseIndex, lease: &Lease) -> u64 {
        pool.lease_share(index, lease)
    }

    fn others_wait(&self, pool: &Pool, region: &Region) -> bool {
        // Slots that a class lacks come free in time only if sessions end as they do for a queue.
        (region.queue.others_wait() || region.lacking_class_slots() > 0)
            && !pool.has_room_alone(region)
            && !pool.has_slots_for_rate(region)
    }
}
