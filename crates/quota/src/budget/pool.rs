//! A pool: a budget of slots that regions share.

use std::collections::BTreeMap;
use std::sync::Arc;

use smol_str::SmolStr;

use crate::admission::queue::TermsByClass;
use crate::admission::sessions::Lifetimes;
use crate::budget::calendar::Scheduled;
use crate::budget::kept_slots::KeptSlots;
use crate::budget::mode::{ModeStatus, Modes, class_statuses, class_terms};
use crate::budget::overrides::Overrides;
use crate::budget::region::Region;
use crate::budget::reserves::Reserves;
use crate::budget::sharing::{Part, RegionRequest, fill, guaranteed, share_by_name};
use crate::index::{LeaseId, LeaseIndex, RegionIndex, Slab};
use crate::leases::holders::Holders;
use crate::leases::lease::{Granted, Lease};
use crate::leases::totals::LeaseTotals;
use crate::limits::REPORTING_ROUND_MS;
use crate::messages::queue_report::PortalAnswers;
use crate::messages::refusal::Refusal;
use crate::messages::reply::ClassMode;
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::rules::{Mode, Rules};
use crate::messages::time::ClusterTime;

/// A pool, and what its regions add up to.
#[derive(Debug)]
pub(crate) struct Pool {
    pub name: SmolStr,
    pub capacity: u64,
    pub ttl_ms: u64,
    pub drift_ppm: u32,
    pub modes: Modes,
    /// Shared with nodes, which answer front-ends with them.
    pub rules: Arc<Rules>,
    /// Revision of the rules and passes, from 1. Front-ends get both when it has risen.
    pub rules_revision: u64,
    pub calendar: Vec<Scheduled>,
    pub overrides: Overrides,
    /// The oldest first.
    pub passes: Vec<PassStatus>,
    pub region_names: BTreeMap<SmolStr, RegionIndex>,
    pub regions: Slab<RegionIndex, Region>,
    pub holders: Holders,
    pub lifetimes: Lifetimes,

    /// Slots counted against the capacity.
    pub held: u64,
    /// Leases with a queue.
    pub with_queue: u64,
    /// Slots that the regions ask for under their ceilings.
    pub demand: u64,
    pub nominals: u64,
    /// Slots that reserves take off the capacity.
    pub reserved: u64,
    /// Reserves promised to holders.
    pub promised: u64,
    /// Slots kept for overtaken users.
    pub kept: KeptSlots,

    /// Whether something that decides the shares has changed since the last rebalance.
    pub is_unbalanced: bool,
    pub rebalanced_at: ClusterTime,
}

/// How the leases of a region share its target: those without a queue, and those with one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Parts {
    pub without_queue: u64,
    pub with_queue: u64,
}

/// Slots that the sharing rules give a lease.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LeaseTarget {
    pub slots: u64,
    /// By how much the lease can grow now.
    pub room: u64,
}

/// Regions that add a millisecond to the time between two rebalances. Pools with
/// more regions are rebalanced less often.
const REGIONS_PER_MS: u64 = 64;

impl Pool {
    pub fn new(name: &str, capacity: u64, ttl_ms: u64, drift_ppm: u32) -> Self {
        Self {
            name: name.into(),
            capacity,
            ttl_ms,
            drift_ppm,
            modes: Modes::default(),
            rules: Arc::default(),
            rules_revision: 1,
            calendar: Vec::new(),
            overrides: Overrides::new(),
            passes: Vec::new(),
            region_names: BTreeMap::new(),
            regions: Slab::default(),
            holders: Holders::default(),
            lifetimes: Lifetimes::default(),
            held: 0,
            with_queue: 0,
            demand: 0,
            nominals: 0,
            reserved: 0,
            promised: 0,
            kept: KeptSlots::default(),
            is_unbalanced: false,
            rebalanced_at: ClusterTime(0),
        }
    }

    /// Returns the index of a region that a request names.
    pub fn region_index(&self, name: &str) -> Result<RegionIndex, Refusal> {
        let index = self.region_names.get(name).copied();
        index.ok_or_else(|| Refusal::NoSuchRegion {
            pool: self.name.to_string(),
            region: name.into(),
        })
    }

    pub fn regions_by_name(&self) -> impl Iterator<Item = &Region> + Clone {
        self.region_names
            .values()
            .map(|&index| &self.regions[index])
    }

    /// Slots that regions can share: the capacity without the reserves.
    pub fn usable(&self) -> u64 {
        match mutation::on("reserves-uncounted") {
            true => self.capacity,
            false => self.capacity.saturating_sub(self.reserved),
        }
    }

    /// Slots that no lease has, except those kept for overtaken users.
    pub fn free(&self, version: u8) -> u64 {
        self.usable()
            .saturating_sub(self.held + self.kept.slots(version))
    }

    /// Whether the regions ask for more than there is.
    pub fn is_contended(&self) -> bool {
        self.demand > self.usable()
    }

    /// A grant on the pool's terms.
    pub fn grant(&self, slots: u64, target: u64) -> Granted {
        Granted {
            slots,
            target,
            ttl_ms: self.ttl_ms as u32,
            drift_ppm: self.drift_ppm,
        }
    }

    /// Slots that the sharing rules give a region.
    pub fn target(&self, region: &Region) -> u64 {
        if !self.is_contended() {
            region.limit()
        } else if self.with_queue > 0 {
            // Rebalances are further apart then. A region need not wait for one to get its guaranteed slots.
            let guaranteed = guaranteed(region.nominal, self.usable(), self.nominals.into());
            region.share.max(region.limit().min(guaranteed))
        } else {
            region.share
        }
    }

    /// Slots that a region may keep for any time. A slow portal lowers the target, but costs no session its slot: the
    /// region keeps what it is guaranteed, and everything that no other region asks for.
    fn lasting_target(&self, region: &Region) -> u64 {
        let limit = region.limit_of_healthy_portal();
        let guaranteed = guaranteed(region.nominal, self.usable(), self.nominals.into());
        let others_ask_for = self.demand - region.limit();
        let left = self.usable().saturating_sub(others_ask_for);
        self.target(region).max(limit.min(guaranteed.max(left)))
    }

    /// Splits the target of a region between its leases with and without a queue.
    pub fn parts(&self, region: &Region) -> Parts {
        split(region, self.target(region))
    }

    /// The parts that the leases may keep for any time.
    pub fn lasting_parts(&self, region: &Region) -> Parts {
        split(region, self.lasting_target(region))
    }

    /// Whether the modes keep every new user out of a region.
    pub fn is_stopped(&self, region: &Region) -> bool {
        let is_shut = |(class, _)| region.queue.is_shut(class);
        !matches!(self.status_in(region).mode, Mode::Open | Mode::Frozen)
            || (0..).zip(&self.rules.classes).all(is_shut)
    }

    /// The target of a live lease, by the rules of a cluster version.
    pub fn lease_target(&self, index: LeaseIndex, lease: &Lease, version: u8) -> LeaseTarget {
        if lease.queue.is_some() {
            // It was decided with the last report.
            let slots = lease.granted.target;
            return LeaseTarget { slots, room: 0 };
        }
        let region = &self.regions[lease.region];
        if version >= 4 && self.is_stopped(region) {
            // Only the target can stop such a holder. Its share stays, and so do its sessions.
            return LeaseTarget::default();
        }
        if !region.admits {
            let slots = match self.status_in(region).mode {
                Mode::Draining => 0,
                _ => lease.slots.min(lease.wanted),
            };
            return LeaseTarget { slots, room: 0 };
        }
        let amount = self.parts(region).without_queue;
        let part = region.demands.part(index, lease.demand(), amount);
        let leases = &region.leases;
        let room = match leases.with_queue {
            0 => self.target(region).saturating_sub(leases.held),
            _ => amount.saturating_sub(leases.held - leases.closing - leases.queue_held),
        };
        LeaseTarget {
            slots: part.min(lease.wanted),
            room: room.min(self.free(version)),
        }
    }

    /// Slots that a live lease may keep for any time, even if its holder wants fewer. The cluster reclaims the others.
    pub fn lease_share(&self, index: LeaseIndex, lease: &Lease) -> u64 {
        let region = &self.regions[lease.region];
        if !region.admits {
            return match self.status_in(region).mode {
                Mode::Draining => 0,
                _ => lease.slots,
            };
        }
        let parts = self.lasting_parts(region);
        if lease.queue.is_none() {
            return region
                .demands
                .part(index, lease.demand(), parts.without_queue);
        }
        // Leases above an equal share have to make up for the whole excess of the region. Otherwise the slots of several
        // holders that ignore their targets would take several reclaim times to come back.
        let excess = region.excess(parts.with_queue);
        let equal_share = parts.with_queue / region.leases.with_queue.max(1);
        lease.slots.saturating_sub(excess).max(equal_share)
    }

    /// Replaces what a lease added to the totals `before` by what it adds now.
    pub fn count(
        &mut self,
        region: RegionIndex,
        lease: LeaseIndex,
        before: &LeaseTotals,
        now: &LeaseTotals,
    ) {
        self.held = self.held - before.held + now.held;
        self.with_queue = self.with_queue - before.with_queue + now.with_queue;
        self.change_region(region, |region| {
            region.leases.replace(before, now);
            let (old, new) = (before.plain_demand(), now.plain_demand());
            if old != new {
                if let Some(demand) = old {
                    region.demands.remove(lease, demand);
                }
                match new {
                    Some(demand) => region.demands.insert(lease, demand),
                    None => drop(region.turns.remove(&lease)),
                }
            }
        });
    }

    /// Changes a region, and the sums that follow from it.
    pub fn change_region<T>(
        &mut self,
        index: RegionIndex,
        change: impl FnOnce(&mut Region) -> T,
    ) -> T {
        let region = &mut self.regions[index];
        let (limit, kept) = (region.limit(), KeptSlots::of(region));
        let changed = change(region);
        self.kept = self.kept.replacing(kept, KeptSlots::of(region));
        if limit != region.limit() {
            self.demand = self.demand - limit + region.limit();
            self.is_unbalanced = true;
        }
        changed
    }

    /// Counts what a front-end saw of a region's portal. It can change the region's limit.
    pub fn count_answers(
        &mut self,
        region: RegionIndex,
        lease: LeaseId,
        seen: PortalAnswers,
        free: u64,
        now: ClusterTime,
    ) {
        let slots = self.usable();
        self.change_region(region, |region| {
            let load = region.load(slots, free);
            region.health.add(lease, seen, load, now);
            if region.portal.slots.is_some() {
                // When the operator lets the region follow its portal again, it begins without an old limit.
                region.health.limit = None;
            }
        });
    }

    /// Updates the number of overtaken users of a region.
    pub fn count_overtaken(&mut self, region: RegionIndex) {
        self.change_region(region, |region| {
            (region.overtaken, region.assured) = region.queue.count_overtaken();
        });
    }

    /// Changes the reserves of a region, and the sums that follow from them.
    pub fn change_reserves<T>(
        &mut self,
        region: RegionIndex,
        change: impl FnOnce(&mut Reserves) -> T,
    ) -> T {
        let reserves = &mut self.regions[region].reserves;
        let (reserved, promised) = (reserves.reserved(), reserves.promised);
        let changed = change(reserves);
        self.promised = self.promised - promised + reserves.promised;
        if reserved != reserves.reserved() {
            self.reserved = self.reserved - reserved + reserves.reserved();
            self.is_unbalanced = true;
        }
        changed
    }

    /// Updates what follows from the rules, and from the modes of the pool and its regions. Returns the previous terms of the
    /// classes, for each region where they have changed.
    pub fn update_modes(&mut self) -> BTreeMap<RegionIndex, TermsByClass> {
        let regions: Vec<RegionIndex> = self.region_names.values().copied().collect();
        let mut changed = BTreeMap::new();
        for index in regions {
            let admits = self.status_in(&self.regions[index]).mode == Mode::Open;
            let terms = class_terms(&self.rules, &self.modes, &self.regions[index].modes);
            let before = self.change_region(index, |region| {
                region.admits = admits;
                region.queue.set_terms(terms)
            });
            if before != terms {
                changed.insert(index, before);
            }
            self.count_overtaken(index);
        }
        changed
    }

    /// The mode that applies to all users of a region.
    pub fn status_in<'a>(&'a self, region: &'a Region) -> &'a ModeStatus {
        self.modes.all.stricter(&region.modes.all)
    }

    /// The classes that are shut in a region, each with the strictest mode that applies to its users.
    pub fn class_modes_in(&self, region: &Region) -> Vec<ClassMode> {
        let classes = (0..).zip(&self.rules.classes);
        let shut = classes.filter(|&(at, _)| region.queue.is_shut(at));
        let modes = shut.filter_map(|(at, class)| {
            let own = class_statuses(&class.name, &self.modes, &region.modes);
            let all = own.chain([self.status_in(region)]);
            let last_closed = all.clone().reduce(ModeStatus::last_closed)?;
            Some(ClassMode {
                closed_s: last_closed.closed_s,
                ..all.reduce(ModeStatus::stricter)?.of_class(at)
            })
        });
        modes.collect()
    }

    /// When the next rebalance is due, if one is needed.
    ///
    /// Its cost grows with the number of regions, so pools with more regions are rebalanced less often: every 64 ms
    /// with 4,096 regions. With queues, whose demands change with every report, it is at most every 100 ms.
    pub fn rebalance_due(&self) -> Option<ClusterTime> {
        if !self.is_unbalanced || !self.is_contended() {
            return None;
        }
        let by_regions = self.region_names.len() as u64 / REGIONS_PER_MS;
        let interval_ms = match self.with_queue {
            0 => by_regions,
            _ => by_regions.max(REPORTING_ROUND_MS),
        };
        Some(self.rebalanced_at.plus_ms(interval_ms))
    }

    pub fn rebalance_if_due(&mut self, now: ClusterTime) {
        if self.rebalance_due().is_some_and(|due| due <= now) {
            self.rebalance(now);
        }
    }

    /// Shares the capacity among the regions, by what they ask for now.
    pub fn rebalance(&mut self, now: ClusterTime) {
        let requests = self.regions_by_name().map(|region| RegionRequest {
            name: &region.name,
            demand: region.demand(),
            nominal: region.nominal,
            ceiling: region.usable(),
            weight: region.weight,
        });
        let parts = share_by_name(self.usable(), requests);
        for (&index, part) in self.region_names.values().zip(parts) {
            self.regions[index].share = part.slots;
        }
        self.is_unbalanced = false;
        self.rebalanced_at = now;
    }
}

/// Splits a region's slots. If it has both kinds of leases, they share like two regions whose weights are the numbers of
/// leases.
fn split(region: &Region, slots: u64) -> Parts {
    let leases = &region.leases;
    // Closing leases keep what they have.
    let amount = slots.saturating_sub(leases.closing);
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
                part(region.demands.sum(), without_queue),
                part(leases.queue_demand, with_queue),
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
