//! Views of pools, their regions and their calendars, for operators and nodes.

use std::collections::BTreeMap;

use crate::budget::calendar::Scheduled;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::reserves::Reserves;
use crate::budget::sharing::{Part, fill};
use crate::messages::reply::ClassMode;
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::portal::PortalSettings;
use crate::messages::settings::rules::{Mode, Rules};
use crate::state::State;

/// A pool and its figures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolView {
    /// The pool's name.
    pub name: String,
    /// Slots that the pool can carry.
    pub capacity: u64,
    /// A lease's time to live, in milliseconds.
    pub ttl_ms: u64,
    /// The highest clock drift allowed for, in parts per million.
    pub drift_ppm: u32,
    /// Slots counted against the capacity.
    pub held: u64,
    /// Slots wanted by the holders of live leases.
    pub wanted: u64,
    /// Leases that count.
    pub leases: u64,
    /// The pool's own mode. A region's mode may be stricter.
    pub mode: Mode,
    /// The reason for the mode, for users to read.
    pub reason: String,
    /// The classes that have a stricter mode of their own here.
    pub class_modes: Vec<ClassMode>,
    /// The rules for its users.
    pub rules: Rules,
    /// Revision of the rules and passes, from 1.
    pub rules_revision: u64,
    /// Slots that reserves take off the capacity.
    pub reserved: u64,
}

/// A region and its figures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegionView {
    /// The region's name.
    pub name: String,
    /// Slots guaranteed.
    pub nominal: u64,
    /// The most slots that the region may have.
    pub ceiling: Option<u64>,
    /// The region's part in what is lent.
    pub weight: u32,
    /// Slots counted against the region.
    pub held: u64,
    /// Slots wanted by the holders of live leases.
    pub wanted: u64,
    /// Slots that the sharing rules give the region.
    pub target: u64,
    /// The part of `held` above `nominal`.
    pub borrowed: u64,
    /// The part of `nominal` that other regions hold.
    pub lent: u64,
    /// Leases that count.
    pub leases: u64,
    /// The region's own mode. The pool's mode may be stricter.
    pub mode: Mode,
    /// The reason for the mode, for users to read.
    pub reason: String,
    /// The classes that have a stricter mode of their own here.
    pub class_modes: Vec<ClassMode>,
    /// IANA name of the time zone; empty if none was set.
    pub zone: String,
    /// Slots that the region's reserves take off the capacity.
    pub reserved: u64,
    /// Reserves that are configured or promised: the shared one first, then by holder.
    pub reserves: Vec<ReserveView>,
    /// The region's portal.
    pub portal: PortalView,
}

/// The portal of a region: its settings and its health.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PortalView {
    /// The settings.
    pub settings: PortalSettings,
    /// Most slots that the region may use, because the portal was slow. `None` if the portal limits nothing.
    pub limit: Option<u64>,
    /// Answers of the portal in the last round of about five seconds.
    pub answers: u64,
    /// How many of them failed or were slow.
    pub slow: u64,
}

/// A reserve.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReserveView {
    /// The holder; `None` for the reserve that all front-ends with a queue share.
    pub holder: Option<String>,
    /// Slots configured.
    pub slots: u64,
    /// Slots promised to all epochs of the holder.
    pub promised: u64,
}

/// A calendar entry and where it applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EntryView<'a> {
    /// The pool's name.
    pub pool: &'a str,
    /// The entry.
    pub scheduled: &'a Scheduled,
    /// The time zone of its region, if it is for a region that has one.
    pub zone: Option<&'a str>,
}

impl State {
    /// Cluster time in milliseconds.
    pub fn now_ms(&self) -> u64 {
        self.now.0
    }

    /// How many times the budget was configured.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// All pools, by name.
    pub fn pools(&self) -> impl Iterator<Item = PoolView> + '_ {
        self.pools_by_name().map(pool_view)
    }

    /// One pool.
    pub fn pool(&self, name: &str) -> Option<PoolView> {
        self.find_pool(name).map(pool_view)
    }

    /// Returns the number of a pool's regions; 0 if there is no such pool.
    pub fn region_count(&self, pool: &str) -> usize {
        self.find_pool(pool)
            .map_or(0, |it| it.regions_by_name().count())
    }

    /// Whether a pool has a region.
    pub fn has_region(&self, pool: &str, region: &str) -> bool {
        let pool = self.find_pool(pool);
        pool.is_some_and(|pool| pool.regions.iter().any(|(_, own)| own.name == region))
    }

    /// The regions of a pool, by name. Empty if the pool does not exist.
    pub fn regions(&self, pool: &str) -> Vec<RegionView> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        let regions = pool.regions_by_name();
        let borrowed = |region: &Region| region.leases.leased().saturating_sub(region.nominal);
        // Borrowed slots come first from slots that are guaranteed to no region, and then equally from idle nominals.
        let unguaranteed = pool.capacity.saturating_sub(pool.nominals);
        let all_borrowed: u64 = regions.clone().map(borrowed).sum();
        let present = |region: &Region| {
            let held = region.leases.held;
            region
                .unlent(pool.guarantee(region))
                .clamp(held, held + pool.unheld())
        };
        let idle = regions.clone().map(|region| Part {
            slots: 0,
            wants: region.nominal.saturating_sub(present(region)),
            weight: 1,
        });
        let mut lent: Vec<Part> = idle.collect();
        fill(all_borrowed.saturating_sub(unguaranteed), &mut lent);
        let views = regions.zip(lent).map(|(region, lent)| RegionView {
            name: region.name.to_string(),
            nominal: region.nominal,
            ceiling: region.ceiling,
            weight: region.weight,
            held: region.leases.leased(),
            wanted: region.wanted(),
            target: pool.accounts.target(pool, region),
            borrowed: borrowed(region),
            lent: lent.slots,
            leases: region.leases.count,
            mode: region.modes.all.mode,
            reason: region.modes.all.reason.clone(),
            class_modes: region.modes.shut_classes(&pool.rules),
            zone: region.zone.clone(),
            reserved: region.reserves.reserved(),
            reserves: reserve_views(&region.reserves),
            portal: portal_view(region),
        });
        views.collect()
    }

    /// Slots that the holders of a region want and don't have, without a queue's spare slots.
    /// Closing leases serve none of them.
    pub fn short(&self, pool: &str, region: &str) -> u64 {
        self.find_named_region(pool, region).map_or(0, |region| {
            let live = region.leases.plain_held + region.leases.queue_held;
            region.wanted().saturating_sub(live + region.leases.stock)
        })
    }

    pub(crate) fn find_named_region(&self, pool: &str, region: &str) -> Option<&Region> {
        let pool = self.find_pool(pool)?;
        Some(&pool.regions[*pool.region_names.get(region)?])
    }

    /// The options of a region that differ from their defaults. Empty if it does not exist.
    pub fn options(&self, pool: &str, region: &str) -> &[RegionOption] {
        let found = self.find_named_region(pool, region);
        found.map_or(&[], |region| region.options.all())
    }

    /// The passes of one pool, the oldest first. Empty if the pool does not exist.
    pub fn passes(&self, pool: &str) -> &[PassStatus] {
        self.find_pool(pool).map_or(&[], |pool| &pool.passes)
    }

    /// The calendars of all pools, by pool.
    pub fn calendars(&self) -> impl Iterator<Item = EntryView<'_>> {
        self.pools_by_name().flat_map(Pool::calendar)
    }

    /// The calendar of one pool. Empty if the pool does not exist.
    pub fn calendar(&self, pool: &str) -> Vec<EntryView<'_>> {
        let pool = self.find_pool(pool);
        pool.map_or_else(Vec::new, |pool| pool.calendar().collect())
    }
}

impl Pool {
    fn calendar(&self) -> impl Iterator<Item = EntryView<'_>> {
        let zone = |region: &str| {
            let region = &self.regions[*self.region_names.get(region)?];
            Some(region.zone.as_str()).filter(|zone| !zone.is_empty())
        };
        self.calendar.iter().map(move |scheduled| EntryView {
            pool: &self.name,
            scheduled,
            zone: scheduled.entry.region.as_deref().and_then(zone),
        })
    }
}

fn reserve_views(reserves: &Reserves) -> Vec<ReserveView> {
    let holders = reserves.by_holder.keys();
    let mut promised: BTreeMap<&str, u64> = holders.map(|holder| (&**holder, 0)).collect();
    for ((holder, _), slots) in &reserves.promises {
        *promised.entry(&holder.name).or_default() += slots;
    }
    let shared = (reserves.shared > 0).then_some(ReserveView {
        holder: None,
        slots: reserves.shared,
        promised: 0,
    });
    let holders = promised.into_iter().map(|(holder, promised)| ReserveView {
        holder: Some(holder.into()),
        slots: reserves.by_holder.get(holder).copied().unwrap_or(0),
        promised,
    });
    shared.into_iter().chain(holders).collect()
}

fn portal_view(region: &Region) -> PortalView {
    PortalView {
        settings: region.portal,
        limit: region.portal_limit(),
        answers: region.health.last.answers,
        slow: region.health.last.slow,
    }
}

fn pool_view(pool: &Pool) -> PoolView {
    let sum = |figure: fn(&Region) -> u64| pool.regions_by_name().map(figure).sum();
    PoolView {
        name: pool.name.to_string(),
        capacity: pool.capacity,
        ttl_ms: pool.ttl_ms,
        drift_ppm: pool.drift_ppm,
        held: pool.leased(),
        wanted: sum(Region::wanted),
        leases: sum(|region| region.leases.count),
        mode: pool.modes.all.mode,
        reason: pool.modes.all.reason.clone(),
        class_modes: pool.modes.shut_classes(&pool.rules),
        rules: Rules::clone(&pool.rules),
        rules_revision: pool.rules_revision,
        reserved: pool.reserved,
    }
}
