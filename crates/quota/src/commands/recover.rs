//! Recovers a pool after the loss of leases: of all data, or of the last entries, which only lost nodes had.
//!
//! Front-ends go on with the slots that the lost cluster granted, until their leases expire. A recovered pool therefore
//! begins with leases for its whole capacity, whose holder is [`LOST_CLUSTER`]. When a front-end takes a lease, it says how many
//! slots it still uses, and these move to its lease. The others count until no lease of the lost cluster can be alive.
//!
//! The lost cluster granted no more than its capacity. If the new one is lower, more slots are in use than there should be
//! until enough sessions have ended, as after any change to a lower capacity.

use std::mem::take;

use smol_str::SmolStr;

use crate::budget::pool::Pool;
use crate::budget::reserves::Reserves;
use crate::budget::sharing::guaranteed;
use crate::draft::drafted;
use crate::index::{CallerId, LeaseIndex, PoolIndex, RegionIndex};
use crate::leases::LOST_CLUSTER;
use crate::leases::holders::HolderId;
use crate::leases::lease::{Lease, Phase};
use crate::limits::{MAX_CLOSING_PER_HOLDER, MAX_LEASES};
use crate::messages::audit::AuditEvent;
use crate::messages::reply::{Configured, Reply};
use crate::messages::settings::change::Change;
use crate::messages::time::ClusterTime;
use crate::state::State;
use crate::state::audit::Author;

fn lost_cluster() -> HolderId {
    HolderId {
        name: LOST_CLUSTER.into(),
        owner: CallerId::CLUSTER,
    }
}

/// Slots that the front-ends of a pool may use, by a state whose pools are about to be replaced.
pub(crate) struct InUse {
    pool: SmolStr,
    held: u64,
    /// When the last lease expires.
    until: ClusterTime,
    /// By the name of the region.
    reserves: Vec<(SmolStr, Reserves)>,
}

impl State {
    /// Lets all pools recover, because leases that lost nodes acknowledged may be missing here. Promised reserves still
    /// count, and so do slots above a capacity that was lowered: this node knows them to be in use.
    pub(crate) fn recover_all_pools(&mut self, author: Author<'_>) -> Reply {
        let in_use = self.slots_in_use();
        let lost = Self {
            version: self.version,
            pool_names: take(&mut self.pool_names),
            pools: take(&mut self.pools),
            leases: take(&mut self.leases),
            ..Self::default()
        };
        self.take_over(author, lost);
        self.keep_counting(in_use);
        Reply::Configured(Configured {
            revision: self.revision,
            over_capacity: Vec::new(),
        })
    }

    /// Returns what the front-ends of each pool may use.
    pub(crate) fn slots_in_use(&self) -> Vec<InUse> {
        let pools = self.pool_names.iter().map(|(name, &at)| {
            let leases = self
                .leases_of(at)
                .into_iter()
                .map(|index| &self.leases[index]);
            let until = leases
                .filter(|lease| lease.slots > 0)
                .map(|lease| lease.until);
            let regions = self.pools[at].regions_by_name();
            InUse {
                pool: name.clone(),
                held: self.pools[at].leased(),
                until: until.max().unwrap_or(self.now),
                reserves: regions
                    .map(|r| (r.name.clone(), r.reserves.clone()))
                    .collect(),
            }
        });
        pools.collect()
    }

    /// Lets pools that have just recovered count what was in use before.
    pub(crate) fn keep_counting(&mut self, in_use: Vec<InUse>) {
        for before in in_use {
            let Some(&at) = self.pool_names.get(&before.pool) else {
                continue;
            };
            self.add_lost_slots(at, before.held);
            if self.version() >= 2 {
                // The pool's time to live may be shorter than the one that was granted.
                for index in self.leases_of(at) {
                    let lost = &mut self.leases[index];
                    lost.until = lost.until.max(before.until);
                }
            }
            let pool = &mut self.pools[at];
            for (region, known) in before.reserves {
                if let Some(&region) = pool.region_names.get(&region) {
                    pool.change_reserves(region, |reserves| {
                        for ((holder, epoch), slots) in known.promises {
                            reserves.set_promise(&holder, epoch, slots);
                        }
                    });
                }
            }
        }
    }

    /// Replaces all pools by those of a lost state, and lets them recover. Claimed tokens stay claimed: their owners' leases
    /// have ended, and each front-end claims the users that it has kept.
    pub(crate) fn take_over(&mut self, author: Author<'_>, mut lost: Self) {
        let next_number = self.leases.next_number.max(lost.leases.next_number);
        (self.pool_names, self.pools) = Default::default();
        (self.leases, self.stale_queues) = Default::default();
        self.leases.next_number = next_number;
        let names = lost.pool_names.iter();
        let names: Vec<(SmolStr, PoolIndex)> =
            names.map(|(name, &at)| (name.clone(), at)).collect();
        for (name, from) in names {
            let Some(mut draft) = drafted(&lost, &name) else {
                continue;
            };
            (draft.is_new, draft.recovers) = (true, true);
            let name = name.to_string();
            self.commit(name.clone(), Some(draft));
            if let Some(&to) = self.pool_names.get(name.as_str()) {
                if lost.pools[from].rules.has_lessons() {
                    self.pools[to].rules = lost.pools[from].rules.clone();
                    self.update_modes(to);
                }
                let pool = &mut self.pools[to];
                for region in lost.pools[from].regions.values_mut() {
                    if let Some(&to) = pool.region_names.get(&region.name) {
                        let to = &mut pool.regions[to];
                        (to.claims, to.lessons) =
                            (take(&mut region.claims), take(&mut region.lessons));
                        (to.register, to.takeovers) =
                            (take(&mut region.register), take(&mut region.takeovers));
                    }
                }
            }
            let (before, after) = (Vec::new(), Change::RecoverPool { name });
            self.record(author, AuditEvent::Changed { before, after });
        }
        self.revision += 1;
    }

    /// Adds the leases of the lost cluster to a new pool: for each region the slots that it is guaranteed, and for the last
    /// one also the rest of the capacity.
    pub(crate) fn add_lost_leases(&mut self, pool: PoolIndex) {
        self.leases.skip_numbers(self.now);
        // Front-ends may know other rules under the numbers that the lost cluster gave last.
        let rules_revision = &mut self.pools[pool].rules_revision;
        *rules_revision = self.now.second().max(1).into();
        let (until, epoch) = (self.now.plus_ms(self.pools[pool].ttl_ms), 1);
        let regions: Vec<RegionIndex> = self.pools[pool].region_names.values().copied().collect();
        let count = regions.len().min(MAX_CLOSING_PER_HOLDER);
        let mut left = self.pools[pool].capacity;
        for (nth, region) in (1..).zip(regions.into_iter().take(count)) {
            if self.leases.is_used_up() || self.make_room(MAX_LEASES).is_err() {
                break;
            }
            let of = &self.pools[pool];
            let due = guaranteed(of.regions[region].nominal, of.capacity, of.nominals.into());
            let slots = if nth == count { left } else { due.min(left) };
            left -= slots;
            let place = (pool, region);
            let index = self
                .leases
                .add(|id| Lease::reclaimed(id, place, lost_cluster(), epoch, slots, until));
            let holders = &mut self.pools[pool].holders;
            holders.add_lease(lost_cluster(), index, epoch);
            self.count_new_lease(index);
        }
        // The front-ends of each host may have had all of its capacity.
        let full = Vec::from_iter(
            self.pools[pool]
                .hosts
                .all
                .iter()
                .map(|it| it.terms.capacity),
        );
        self.pools[pool].count_unseen(&full, u64::MAX);
    }

    /// Raises the slots of the lost cluster's leases to the `held` ones, if the pool's capacity is lower.
    fn add_lost_slots(&mut self, pool: PoolIndex, held: u64) {
        let above = held.saturating_sub(self.pools[pool].capacity);
        let lost = self.pools[pool].holders.get(&lost_cluster());
        let last = lost.and_then(|holder| holder.leases().last());
        if let Some(index) = last.filter(|_| above > 0) {
            self.change_lease(index, |lease| lease.slots += above);
        }
    }

    /// Moves slots from the lost cluster's leases to a front-end that still uses them. Returns how many its new lease
    /// begins with: all, or none if the pool does not recover.
    pub(crate) fn recover_slots(&mut self, pool: PoolIndex, region: RegionIndex, kept: u64) -> u64 {
        if kept == 0 {
            return 0;
        }
        let lost = self.pools[pool].holders.get(&lost_cluster());
        let lost = lost.iter().flat_map(|holder| holder.leases());
        let counts = |&index: &LeaseIndex| {
            let lease = &self.leases[index];
            lease.phase == Phase::Closing && lease.is_reclaimed()
        };
        let mut lost: Vec<LeaseIndex> = lost.filter(counts).collect();
        if lost.is_empty() {
            return 0;
        }
        lost.sort_by_key(|&index| self.leases[index].region != region);
        let hosts = self.pools[pool].hosts.all.iter().enumerate();
        let own = self.pools[pool].regions[region].host;
        let held = Vec::from_iter(hosts.map(|(at, it)| {
            it.held
                .saturating_sub(if Some(at) == own { kept } else { 0 })
        }));
        let mut left = kept;
        for &index in &lost {
            let moved = left.min(self.leases[index].slots);
            left -= moved;
            self.change_lease(index, |lease| lease.slots -= moved);
        }
        let unclaimed = lost.into_iter().map(|it| self.leases[it].slots).sum();
        self.pools[pool].count_unseen(&held, unclaimed);
        kept
    }
}

impl Pool {
    /// Lets each host count these slots, as far as the lost cluster has `unclaimed` ones left.
    fn count_unseen(&mut self, held: &[u64], unclaimed: u64) {
        for (host, held) in self.hosts.all.iter_mut().zip(held) {
            let seen = host.held - host.terms.unseen;
            host.terms.unseen = held.saturating_sub(seen).min(unclaimed);
        }
        if !held.is_empty() {
            self.sum_hosts();
        }
    }
}
