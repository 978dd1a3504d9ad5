//! Views of leases, for operators and nodes.

use std::sync::Arc;

use crate::index::{LeaseId, LeaseIndex};
use crate::leases::lease::Phase;
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::rules::Rules;
use crate::state::State;

/// A lease and its figures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseView {
    /// The lease.
    pub lease: LeaseId,
    /// The pool's name.
    pub pool: String,
    /// The region's name.
    pub region: String,
    /// The holder's name.
    pub holder: String,
    /// Name of the caller that owns the lease. Empty if the cluster does, or if the name was removed from the access
    /// list.
    pub owner: String,
    /// The holder's epoch.
    pub epoch: u64,
    /// Number of the last request that was carried out.
    pub seq: u64,
    /// Slots counted against the budget.
    pub slots: u64,
    /// Slots wanted. Without a queue, they are those of the last request, also once that wish has
    /// lapsed.
    pub wanted: u64,
    /// Slots that the sharing rules give the lease.
    pub target: u64,
    /// Cluster time when the lease expires, in milliseconds.
    pub expires_ms: u64,
    /// Whether the holder can still renew it.
    pub phase: LeasePhase,
}

/// Whether a lease can still be renewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeasePhase {
    /// The holder can renew it.
    Live,
    /// Its slots count until it expires or is returned.
    Closing,
}

impl State {
    /// Returns at most `limit` live or closing leases of a pool, sorted by holder and then id.
    ///
    /// `region` and `holder` select the leases of one region or one holder. `after` continues an earlier listing: it
    /// is the holder and the id of the last lease returned.
    pub fn leases(
        &self,
        pool: &str,
        region: Option<&str>,
        holder: Option<&str>,
        after: Option<(&str, LeaseId)>,
        limit: usize,
    ) -> Vec<LeaseView> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        let first = holder.or(after.map(|(holder, _)| holder));
        let mut holders = pool.holders.range(first, holder).peekable();
        // Holders of the same name have different owners. Their leases are sorted together: `after` has no owner.
        let by_name = std::iter::from_fn(|| {
            let first = holders.next()?;
            let mut leases: Vec<LeaseIndex> = first.leases().collect();
            while let Some(other) = holders.next_if(|other| other.id.name == first.id.name) {
                leases.extend(other.leases());
            }
            leases.sort_by_key(|&index| self.leases[index].id);
            Some(leases)
        });
        by_name
            .flatten()
            .filter_map(|index| self.lease_view(index))
            .filter(|lease| region.is_none_or(|region| lease.region == region))
            .filter(|lease| after.is_none_or(|after| (lease.holder.as_str(), lease.lease) > after))
            .take(limit)
            .collect()
    }

    /// Returns the live and closing leases of a name in the access list, by pool and holder.
    pub fn leases_owned_by(&self, name: &str) -> impl Iterator<Item = LeaseView> {
        let owner = self.access.find(name);
        let holders = self.pools_by_name().flat_map(|pool| pool.holders.iter());
        let owned = holders.filter(move |holder| Some(holder.id.owner) == owner);
        owned
            .flat_map(|holder| holder.leases())
            .filter_map(|index| self.lease_view(index))
    }

    /// Returns a lease, unless it has ended.
    pub fn lease(&self, lease: LeaseId) -> Option<LeaseView> {
        self.lease_view(self.leases.find(lease).ok()?)
    }

    /// Returns the part of a lease's `wanted` that its region's demand no longer counts.
    pub fn lapsed_wish(&self, lease: LeaseId) -> u64 {
        let lapsed = |index| self.pools[self.leases[index].pool].lapsed.of(index);
        self.leases.find(lease).map_or(0, lapsed)
    }

    /// Returns the number of a lease's last request, and its target while it is live.
    pub fn lease_target(&self, lease: LeaseId) -> Option<(u64, Option<u64>)> {
        let index = self.leases.find(lease).ok()?;
        let lease = &self.leases[index];
        let target = || self.pools[lease.pool].lease_target(index, lease);
        Some((lease.seq, (lease.phase == Phase::Live).then(target)))
    }

    /// Returns the cluster time of a lease's last grant. It reads later than it was if the pool's
    /// time to live has been lowered.
    pub fn lease_granted_ms(&self, lease: LeaseId) -> Option<u64> {
        let lease = &self.leases[self.leases.find(lease).ok()?];
        lease.until.0.checked_sub(lease.granted.ttl_ms.into())
    }

    /// Returns the rules of the pool that a lease belongs to, and their revision. Takes O(log n).
    pub fn lease_rules(&self, lease: LeaseId) -> Option<(&Arc<Rules>, u64)> {
        let lease = &self.leases[self.leases.find(lease).ok()?];
        let pool = &self.pools[lease.pool];
        Some((&pool.rules, pool.rules_revision))
    }

    /// The names of the pool and the region of a lease. `None` if it is unknown.
    pub fn lease_place(&self, lease: LeaseId) -> Option<(&str, &str)> {
        let lease = &self.leases[self.leases.find(lease).ok()?];
        let pool = &self.pools[lease.pool];
        let region = pool.regions.get(lease.region)?;
        Some((&pool.name, &region.name))
    }

    /// The passes that are valid in a lease's region. Empty if the lease is not known.
    pub fn lease_passes(&self, lease: LeaseId) -> Vec<PassStatus> {
        let lease = self.leases.find(lease).map(|index| &self.leases[index]);
        let passes = lease.into_iter().flat_map(|lease| {
            let pool = &self.pools[lease.pool];
            let region = pool.regions.get(lease.region).map(|region| &*region.name);
            let is_valid = move |known: &&PassStatus| {
                let only_in = known.pass.region.as_deref();
                only_in.is_none_or(|only_in| Some(only_in) == region)
            };
            pool.passes.iter().filter(is_valid)
        });
        passes.cloned().collect()
    }

    fn lease_view(&self, index: LeaseIndex) -> Option<LeaseView> {
        let lease = &self.leases[index];
        let pool = &self.pools[lease.pool];
        let (phase, target) = match lease.phase {
            Phase::Live => (LeasePhase::Live, pool.lease_target(index, lease)),
            Phase::Closing => (LeasePhase::Closing, 0),
            Phase::Ended => return None,
        };
        let owner = self.access.get(lease.holder.owner);
        let turn = pool.regions[lease.region].turns.get(&index);
        Some(LeaseView {
            lease: lease.id,
            pool: pool.name.to_string(),
            region: pool.regions[lease.region].name.to_string(),
            holder: lease.holder.name.to_string(),
            owner: owner.map_or_else(String::new, |entry| entry.name.clone()),
            epoch: lease.epoch,
            seq: lease.seq,
            slots: lease.slots,
            wanted: lease.wanted + turn.map_or(0, |turn| turn.deferred) + pool.lapsed.of(index),
            target,
            expires_ms: lease.until.0,
            phase,
        })
    }
}
