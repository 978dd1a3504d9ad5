//! A pool: a budget of slots that regions share.

use std::collections::BTreeMap;
use std::sync::Arc;

use smol_str::SmolStr;

use crate::admission::portal_health::Round;
use crate::admission::queue::TermsByClass;
use crate::admission::sessions::Lifetimes;
use crate::budget::calendar::Scheduled;
use crate::budget::demand::{Asked, Demand};
use crate::budget::host::Hosts;
use crate::budget::layers::Layers;
use crate::budget::mode::{Around, ModeStatus, Modes, class_statuses, class_terms};
use crate::budget::overrides::Overrides;
use crate::budget::region::Region;
use crate::budget::reserves::Reserves;
use crate::budget::sharing::{Guarantees, Hosting, Part, RegionRequest, share_by_name};
use crate::budget::wishes::LapsedWishes;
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
    /// Only while the pool has no `layers`.
    pub overrides: Overrides,
    /// `None` before cluster version 6, and until the leader has adopted an older pool.
    pub layers: Option<Layers>,
    /// The oldest first.
    pub passes: Vec<PassStatus>,
    pub region_names: BTreeMap<SmolStr, RegionIndex>,
    pub regions: Slab<RegionIndex, Region>,
    pub hosts: Hosts,
    pub staged: Option<crate::lessons::table::Staged>,
    pub holders: Holders,
    pub lifetimes: Lifetimes,
    pub lapsed: LapsedWishes,
    pub accounts: &'static dyn Accounts,

    /// Slots counted against the capacity.
    pub held: u64,
    /// The part of them that is [set aside](super::class_slots) for classes.
    pub for_classes: u64,
    /// Leases that are live or closing.
    pub leases: u64,
    /// Leases with a queue.
    pub with_queue: u64,
    /// A host's demand counts only up to the host's capacity.
    pub demand: Demand,
    pub nominals: u64,
    /// Booked slots above the nominals.
    pub extras: u64,
    /// The guarantees, as `demand` has counted them.
    guarantees: Guarantees,
    /// Slots that reserves take off the capacity.
    pub reserved: u64,
    /// Reserves promised to holders.
    pub promised: u64,

    /// Whether something that decides the shares has changed since the last rebalance.
    pub is_unbalanced: bool,
    pub rebalanced_at: ClusterTime,
    /// Whether a rebalance has come since the debts were noted. Never so between two batches.
    pub has_new_shares: bool,
    /// Whether a lease has expired in this batch.
    pub has_expiry: bool,
}

/// The part of the [hand-out](crate::hand_out) that keeps a pool's sums and answers reads.
pub(crate) trait Accounts: std::fmt::Debug + Sync + std::panic::RefUnwindSafe {
    /// Returns the cluster version.
    fn version(&self) -> u8;
    /// Returns what a region adds to the pool's demand, after it has given back `freed` slots.
    fn count_demand(&self, region: &mut Region, guarantee: u64, freed: u64) -> Demand;
    /// Does what concerns all regions, and is therefore done once for each batch.
    fn settle(&self, pool: &mut Pool, now: ClusterTime);
    /// Returns the slots that the sharing rules give a region.
    fn target(&self, pool: &Pool, region: &Region) -> u64;
    /// Returns the target of a live lease without a queue.
    fn block_target(&self, pool: &Pool, index: LeaseIndex, lease: &Lease) -> u64;
    /// Returns the slots that a live lease may keep for any time.
    fn lease_share(&self, pool: &Pool, index: LeaseIndex, lease: &Lease) -> u64;
    /// Whether `when_waiting_s` applies to all sessions of a region.
    fn others_wait(&self, pool: &Pool, region: &Region) -> bool;
}

/// Regions that add a millisecond to the time between two rebalances. Pools with
/// more regions are rebalanced less often.
const REGIONS_PER_MS: u64 = 64;

impl Pool {
    pub fn new(
        name: &str,
        capacity: u64,
        ttl_ms: u64,
        drift_ppm: u32,
        accounts: &'static dyn Accounts,
    ) -> Self {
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
            layers: None,
            passes: Vec::new(),
            region_names: BTreeMap::new(),
            regions: Slab::default(),
            hosts: Hosts::default(),
            staged: None,
            holders: Holders::default(),
            lifetimes: Lifetimes::default(),
            lapsed: LapsedWishes::default(),
            held: 0,
            for_classes: 0,
            with_queue: 0,
            demand: Demand::default(),
            guarantees: Guarantees::default(),
            extras: 0,
            leases: 0,
            nominals: 0,
            reserved: 0,
            promised: 0,
            accounts,
            is_unbalanced: false,
            has_new_shares: false,
            has_expiry: false,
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
        self.capacity.saturating_sub(self.reserved)
    }

    /// The demand of all other regions, if this one has no host.
    pub fn demand_beside(&self, region: &Region) -> Demand {
        self.demand.without(region.counted)
    }

    /// Slots that no lease has.
    pub fn unheld(&self) -> u64 {
        self.usable().saturating_sub(self.held)
    }

    /// Slots that no lease has, and that are kept for no region.
    pub fn free(&self) -> u64 {
        self.unheld().saturating_sub(self.demand.kept)
    }

    /// Records the part of a block holder's wish that doesn't count.
    pub fn set_lapsed(&mut self, lease: LeaseIndex, slots: u64) {
        if self.accounts.version() >= 6 {
            self.lapsed.set(lease, slots);
        }
    }

    /// How long a region's sessions and waits last. Before version 6, only the pool counts them.
    pub fn lifetimes_of<'a>(&'a self, region: &'a Region) -> &'a Lifetimes {
        match self.accounts.version() {
            ..6 => &self.lifetimes,
            _ => &region.lifetimes,
        }
    }

    /// Slots that a region's nominal and its bookings guarantee.
    pub fn guarantee(&self, region: &Region) -> u64 {
        let (owned, host) = ((region.nominal, region.extra()), self.host_of(region));
        let (nominal, extra) = host.map_or(owned, |it| it.guarantees.parts(owned));
        self.guarantees.of(nominal, extra)
    }

    /// Returns how far the pool can keep the guarantees that the hosts can keep.
    fn guarantees_now(&self) -> Guarantees {
        let (nominals, extras) = self.hosts.cut;
        Guarantees::new(
            self.usable(),
            self.nominals.saturating_sub(nominals),
            self.extras.saturating_sub(extras),
        )
    }

    /// Whether the regions ask for more than there is.
    pub fn is_contended(&self) -> bool {
        self.demand.asked.wish + self.demand.asked.aside > self.usable()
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

    /// Whether the modes keep every new user out of a region.
    pub fn is_stopped(&self, region: &Region) -> bool {
        let is_shut = |(class, _)| region.queue.is_shut(class);
        !matches!(self.status_in(region).mode, Mode::Open | Mode::Frozen)
            || (0..).zip(&self.rules.classes).all(is_shut)
    }

    /// The target of a live lease. With a queue, it was decided with the last report.
    pub fn lease_target(&self, index: LeaseIndex, lease: &Lease) -> u64 {
        match lease.queue {
            Some(_) => lease.granted.target,
            None => self.accounts.block_target(self, index, lease),
        }
    }

    /// Replaces what a lease added to the totals `before` by what it adds now.
    pub fn count(
        &mut self,
        index: RegionIndex,
        lease: LeaseIndex,
        before: &LeaseTotals,
        now: &LeaseTotals,
    ) {
        self.held = self.held - before.held + now.held;
        self.leases = self.leases - before.count + now.count;
        self.with_queue = self.with_queue - before.with_queue + now.with_queue;
        let region = &mut self.regions[index];
        if let Some(host) = region.host.map(|it| &mut self.hosts.all[it]) {
            host.held = host.held - before.held + now.held;
        }
        region.leases.replace(before, now);
        let (old, new) = (before.plain_demand(), now.plain_demand());
        if old != new {
            if let Some(demand) = old {
                region.demands.remove(lease, demand);
            }
            match new {
                Some(demand) => region.demands.insert(lease, demand),
                None => {
                    region.end_turn(lease);
                    self.lapsed.set(lease, 0);
                }
            }
        }
        let taken = now.held.saturating_sub(before.held);
        region.kept.take(taken);
        // A reclaimed slot comes free with its expiry, and may be meant for its own region.
        let freed = match now.count {
            0 => before.held,
            _ => before.own().saturating_sub(now.own()),
        };
        self.count_demand(index, freed);
    }

    pub(super) fn count_demand(&mut self, index: RegionIndex, freed: u64) {
        let guarantee = self.guarantee(&self.regions[index]);
        let region = &mut self.regions[index];
        let now = self.accounts.count_demand(region, guarantee, freed);
        let before = std::mem::replace(&mut region.counted, now);
        match region.host {
            Some(host) => self.count_in_host(host, before, now),
            None => self.demand = self.demand.replacing(before, now),
        }
        let figures = |it: Asked| (it.claim(), it.need, it.wish);
        self.is_unbalanced |= figures(before.asked) != figures(now.asked);
    }

    /// Counts the demand of all regions again.
    pub fn recount(&mut self) {
        if !self.hosts.all.is_empty() {
            self.sum_hosts();
        }
        self.guarantees = self.guarantees_now();
        for index in Vec::from_iter(self.region_names.values().copied()) {
            self.count_demand(index, 0);
        }
    }

    /// Follows a change of the capacity, the reserves or the nominals.
    fn update_guarantees(&mut self) {
        if self.guarantees != self.guarantees_now() {
            self.recount();
        }
    }

    /// Changes a region, and the sums that follow from it.
    pub fn change_region<T>(
        &mut self,
        index: RegionIndex,
        change: impl FnOnce(&mut Region) -> T,
    ) -> T {
        let changed = change(&mut self.regions[index]);
        self.count_demand(index, 0);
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
    ) -> Option<Round> {
        let slots = self.usable();
        self.change_region(region, |region| {
            let load = region.load(slots, free);
            let round = region.health.add(lease, seen, load, now);
            if region.portal.slots.is_some() {
                // When the operator lets the region follow its portal again, it begins without an old limit.
                region.health.limit = None;
            }
            round
        })
    }

    /// Updates what follows from the queue of a region.
    pub fn count_queue(&mut self, region: RegionIndex) {
        self.change_region(region, Region::count_queue);
    }

    /// Changes the reserves of a region, and the sums that follow from them.
    pub fn change_reserves<T>(
        &mut self,
        region: RegionIndex,
        change: impl FnOnce(&mut Reserves) -> T,
    ) -> T {
        let (host, reserves) = (
            self.regions[region].host,
            &mut self.regions[region].reserves,
        );
        let (reserved, promised) = (reserves.reserved(), reserves.promised);
        let changed = change(reserves);
        self.promised = self.promised - promised + reserves.promised;
        if let Some(host) = host.map(|it| &mut self.hosts.all[it]) {
            host.promised = host.promised - promised + reserves.promised;
        }
        if reserved != reserves.reserved() {
            self.reserved = self.reserved - reserved + reserves.reserved();
            self.is_unbalanced = true;
            if host.is_some() {
                self.recount();
            }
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
            let terms = class_terms(&self.rules, self.modes_in(&self.regions[index]));
            let before = self.change_region(index, |region| {
                region.admits = admits;
                region.queue.set_terms(terms)
            });
            if before != terms {
                changed.insert(index, before);
            }
            self.count_queue(index);
        }
        changed
    }

    /// The mode that applies to all users of a region.
    pub fn status_in<'a>(&'a self, region: &'a Region) -> &'a ModeStatus {
        let [pool, host, region] = self.modes_in(region);
        pool.all.stricter(&host.all).stricter(&region.all)
    }

    /// The modes of a region's pool, its host and its own. The pool stands in for a missing host.
    pub fn modes_in<'a>(&'a self, region: &'a Region) -> Around<'a> {
        let host = self.host_of(region).map(|it| &it.terms.modes);
        [&self.modes, host.unwrap_or(&self.modes), &region.modes]
    }

    /// The classes that are shut in a region, each with the strictest mode that applies to its users.
    pub fn class_modes_in(&self, region: &Region) -> Vec<ClassMode> {
        let classes = (0..).zip(&self.rules.classes);
        let shut = classes.filter(|&(at, _)| region.queue.is_shut(at));
        let modes = shut.filter_map(|(at, class)| {
            let own = class_statuses(&class.name, self.modes_in(region));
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
        if !self.is_unbalanced || !self.is_contended() && self.hosts.signs.contended == 0 {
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
        self.update_guarantees();
        if self.rebalance_due().is_some_and(|due| due <= now) {
            self.rebalance(now);
        }
    }

    /// Returns the regions' shares if they claim these slots. Both are in the order of their names.
    pub fn shares(&self, claims: impl Iterator<Item = u64>, hosting: &mut Hosting) -> Vec<Part> {
        let regions = self.regions_by_name().zip(claims);
        let requests = regions.map(|(region, demand)| RegionRequest {
            name: &region.name,
            demand,
            nominal: self.guarantee(region),
            ceiling: None,
            weight: region.weight,
        });
        share_by_name(
            (self.usable(), hosting),
            self.guarantees.slots.into(),
            requests,
        )
    }

    /// Shares the capacity among the regions: by their needs, and the rest by their wishes.
    pub fn rebalance(&mut self, now: ClusterTime) {
        self.update_guarantees();
        let (claims, mut hosting) = (
            self.regions_by_name().map(|it| it.counted.asked.claim()),
            self.hosting(),
        );
        let mut parts = self.shares(claims, &mut hosting);
        if self.demand.asked.claim() < self.usable() {
            for (part, region) in parts.iter_mut().zip(self.regions_by_name()) {
                part.wants = region.counted.asked.wish - region.counted.asked.need;
            }
            hosting.fill(self.usable() - self.demand.asked.claim(), &mut parts);
        }
        for (&index, part) in self.region_names.values().zip(parts) {
            self.regions[index].share = part.slots;
        }
        self.is_unbalanced = false;
        self.rebalanced_at = now;
        self.has_new_shares = true;
    }

    /// Brings the shares and the debts up to date. Once for each batch is enough for the debts,
    /// because a renewal looks at that of its own region.
    pub fn settle(&mut self, now: ClusterTime) {
        self.rebalance_if_due(now);
        self.accounts.settle(self, now);
        (self.has_new_shares, self.has_expiry) = (false, false);
    }
}
