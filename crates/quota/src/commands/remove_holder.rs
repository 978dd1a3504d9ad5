//! Removes a holder, whose leases can't be renewed any more. Their slots count until they expire, unless the operator
//! vouches that the front-end has stopped. If several callers have a holder of this name, all of them are removed.

use std::collections::BTreeSet;

use crate::index::{LeaseIndex, PoolIndex, RegionIndex};
use crate::leases::lease::Phase;
use crate::messages::audit::AuditEvent;
use crate::messages::check;
use crate::messages::command::RemoveHolder;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{HolderRemoved, Outcome, Reply};
use crate::state::State;
use crate::state::audit::Author;

impl State {
    pub(crate) fn remove_holder(
        &mut self,
        author: Author<'_>,
        remove: &RemoveHolder,
        checksum: u32,
    ) -> Outcome {
        if let Some(reply) = self.requests.answered(&remove.request_id, checksum)? {
            return Ok(reply);
        }
        check::name("holder", &remove.holder)?;
        let pools = match &remove.pool {
            Some(name) => {
                check::name("pool", name)?;
                vec![self.pool_index(name)?]
            }
            None => self.pool_names.values().copied().collect(),
        };
        let holders = pools
            .iter()
            .flat_map(|&pool| self.pools[pool].holders.named(&remove.holder));
        let leases: Vec<LeaseIndex> = holders.flat_map(|holder| holder.leases()).collect();
        let regions = pools
            .iter()
            .flat_map(|&pool| self.pools[pool].regions_by_name());
        let promised = regions.map(|region| region.reserves.promised_to_all(&remove.holder));
        let promised: u64 = promised.sum();
        if leases.is_empty() && promised == 0 {
            return Err(Refusal::NoSuchHolder {
                holder: remove.holder.clone(),
            });
        }
        self.record_removal(author, remove);
        if promised > 0 {
            for &pool in &pools {
                self.release_reserves(pool, &remove.holder);
            }
        }
        let mut removed = HolderRemoved {
            leases: 0,
            slots: 0,
        };
        // Other gates may honour seats on slots that were reclaimed, and no heir gets those.
        let mut gates = leases.iter().filter_map(|&index| self.leases[index].gate());
        let is_shared = gates.any(|gate| !gate.readers.is_empty());
        for index in leases {
            // A reclaim on the way to an heir may have made room by forgetting an ended lease.
            let Some(lease) = self.leases.get(index) else {
                continue;
            };
            if is_shared && lease.is_reclaimed() {
                continue;
            }
            if lease.phase == Phase::Live || remove.is_stopped && lease.phase == Phase::Closing {
                removed.leases += 1;
                removed.slots += lease.slots;
                match remove.is_stopped {
                    true if self.bequeath(index) => {}
                    true => self.end_dead_lease(index),
                    false => self.supersede(index),
                }
            }
        }
        let id = &remove.request_id;
        self.requests.add_holder_removed(id, checksum, removed);
        Ok(Reply::HolderRemoved(removed))
    }

    fn record_removal(&mut self, author: Author<'_>, remove: &RemoveHolder) {
        let RemoveHolder {
            holder,
            pool,
            is_stopped,
            ..
        } = remove;
        // A holder can have both a lease and a reserve in a region.
        let places: BTreeSet<(String, String)> = self
            .places_of_holder(holder, pool.as_deref())
            .map(|(pool, region)| (pool.into(), region.into()))
            .collect();
        for (pool, region) in places {
            let holder = holder.clone();
            let event = AuditEvent::HolderRemoved {
                holder,
                pool,
                region,
                is_stopped: *is_stopped,
            };
            self.record(author, event);
        }
    }

    /// The regions in which holders of this name have slots or reserves, each with its pool. Looks in all pools if `pool` is
    /// `None`.
    pub(crate) fn places_of_holder(
        &self,
        holder: &str,
        pool: Option<&str>,
    ) -> impl Iterator<Item = (&str, &str)> {
        let pools = self
            .pools_by_name()
            .filter(move |known| pool.is_none_or(|pool| known.name == pool));
        pools.flat_map(move |pool| {
            let leases = pool
                .holders
                .named(holder)
                .flat_map(|holder| holder.leases());
            let leased = leases
                .map(|index| &self.leases[index])
                .filter(|lease| lease.phase != Phase::Ended)
                .map(|lease| &pool.regions[lease.region]);
            let promised = pool
                .regions_by_name()
                .filter(move |region| region.reserves.promised_to_all(holder) > 0);
            let regions = leased.chain(promised);
            regions.map(|region| (pool.name.as_str(), region.name.as_str()))
        })
    }

    /// Frees the reserves of a front-end that has stopped, in all regions of a pool.
    fn release_reserves(&mut self, pool: PoolIndex, holder: &str) {
        let pool = &mut self.pools[pool];
        let regions: Vec<RegionIndex> = pool.region_names.values().copied().collect();
        for region in regions {
            pool.change_reserves(region, |reserves| reserves.release(holder));
        }
    }
}
