//! The replicated state. Leases change here only, because the totals of their region and pool change with them.

pub(crate) mod access;
pub(crate) mod audit;
pub(crate) mod queues;
pub(crate) mod requests;
pub(crate) mod restore_parts;
pub(crate) mod revisions;
pub(crate) mod revocations;
pub(crate) mod room;
pub(crate) mod timers;

use std::collections::BTreeMap;

use smol_str::SmolStr;

use crate::budget::pool::Pool;
use crate::index::CallerId;
use crate::index::{LeaseIndex, PoolIndex, Slab};
use crate::leases::LOST_CLUSTER;
use crate::leases::deadlines::Deadlines;
use crate::leases::lease::{Lease, Phase};
use crate::leases::table::LeaseTable;
use crate::leases::totals::LeaseTotals;
use crate::messages::refusal::Refusal;
use crate::messages::time::ClusterTime;
use crate::messages::version::Version;
use crate::state::access::AccessList;
use crate::state::audit::AuditTrail;
use crate::state::requests::Requests;
use crate::state::restore_parts::RestoreParts;
use crate::state::revisions::Revisions;
use crate::state::revocations::Revocations;

/// The whole replicated state: pools with their regions, leases, the access list, the audit trail, and cluster
/// time. The default is empty, and has the newest rules.
#[derive(Debug, Default)]
pub struct State {
    pub(crate) version: Version,
    pub(crate) now: ClusterTime,
    /// How many times the budget was configured.
    pub(crate) revision: u64,
    pub(crate) earlier: Revisions,
    pub(crate) access: AccessList,
    pub(crate) revocations: Revocations,
    pub(crate) audit: AuditTrail,
    pub(crate) pool_names: BTreeMap<SmolStr, PoolIndex>,
    pub(crate) pools: Slab<PoolIndex, Pool>,
    pub(crate) leases: LeaseTable,
    pub(crate) requests: Requests,
    /// A backup that is being restored, as far as it has arrived.
    pub(crate) restore_parts: RestoreParts,
    /// When the queue reports and wishes of leases become stale.
    pub(crate) stale_queues: Deadlines,
}

impl State {
    /// Returns the index of a pool that a request names.
    pub(crate) fn pool_index(&self, name: &str) -> Result<PoolIndex, Refusal> {
        let index = self.pool_names.get(name).copied();
        index.ok_or_else(|| Refusal::NoSuchPool { pool: name.into() })
    }

    pub(crate) fn find_pool(&self, name: &str) -> Option<&Pool> {
        Some(&self.pools[*self.pool_names.get(name)?])
    }

    pub(crate) fn pools_by_name(&self) -> impl Iterator<Item = &Pool> {
        self.pool_names.values().map(|&index| &self.pools[index])
    }

    #[inline]
    pub(crate) fn lease_and_pool(&mut self, index: LeaseIndex) -> (&mut Lease, &mut Pool) {
        let lease = &mut self.leases[index];
        let pool = &mut self.pools[lease.pool];
        (lease, pool)
    }

    /// Whether the owner of a lease that counts is still a front-end of its region.
    pub(crate) fn permits_renewal(&self, lease: &Lease) -> bool {
        let pool = &self.pools[lease.pool];
        let region = &pool.regions[lease.region];
        let owner = self.access.get(lease.holder.owner);
        owner.is_some_and(|owner| owner.is_front_end_of(&pool.name, &region.name))
    }

    /// Changes a lease that counts, and the totals of its region and pool.
    pub(crate) fn change_lease(&mut self, index: LeaseIndex, change: impl FnOnce(&mut Lease)) {
        let (lease, pool) = self.lease_and_pool(index);
        let before = LeaseTotals::of(lease);
        change(lease);
        pool.count(lease.region, index, &before, &LeaseTotals::of(lease));
    }

    /// Changes the phase and the slots of a lease that counts. Unless it stays live, its queue no longer counts.
    pub(crate) fn set_lease(&mut self, index: LeaseIndex, phase: Phase, slots: u64, wanted: u64) {
        if phase != Phase::Live {
            self.mark_queue_stale(index);
            let lease = &mut self.leases[index];
            (lease.above_share_since, lease.patience) = (ClusterTime::END, 0);
        }
        self.change_lease(index, |lease| {
            (lease.phase, lease.slots, lease.wanted) = (phase, slots, wanted);
        });
        if phase == Phase::Ended {
            self.remove_queue(index);
        }
    }

    /// Adds a new lease to the totals.
    pub(crate) fn count_new_lease(&mut self, index: LeaseIndex) {
        let (lease, pool) = self.lease_and_pool(index);
        let (before, now) = (LeaseTotals::default(), LeaseTotals::of(lease));
        pool.count(lease.region, index, &before, &now);
    }

    /// Ends a lease that counts. It is remembered for retries.
    pub(crate) fn end_lease(&mut self, index: LeaseIndex) {
        self.set_lease(index, Phase::Ended, 0, 0);
        self.leases.end(index, self.now);
    }

    /// Ends a lease whose front-end has died.
    pub(crate) fn end_dead_lease(&mut self, index: LeaseIndex) {
        let (lease, pool) = self.lease_and_pool(index);
        pool.change_region(lease.region, |region| region.lose_slots(lease.slots));
        pool.has_expiry = true;
        // All leases of a lost cluster expire together.
        if lease.holder.owner == CallerId::CLUSTER
            && lease.holder.name == LOST_CLUSTER
            && !pool.hosts.all.is_empty()
        {
            pool.hosts.all.iter_mut().for_each(|it| it.terms.unseen = 0);
            pool.sum_hosts();
        }
        self.end_lease(index);
    }

    /// Forgets a lease that has no slots.
    pub(crate) fn forget_lease(&mut self, index: LeaseIndex) {
        let lease = self.leases.forget(index);
        let holders = &mut self.pools[lease.pool].holders;
        holders.forget(&lease.holder, index, |other| self.leases[other].epoch);
    }
}
