//! Views of the regions' guarantees, shortages and bookings.

use crate::budget::sharing::{RegionRequest, share};
use crate::budget::shortage::Shortage;
use crate::draft::{Draft, PoolDraft, drafted};
use crate::messages::settings::edit::{Edit, EditBudget};
use crate::messages::settings::region::RegionSettings;
use crate::state::State;
use crate::view::overrides::RateOverride;

/// The figures that a [`RegionView`](crate::RegionView) lacks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegionDetails {
    /// The region's name.
    pub name: String,
    /// Its settings.
    pub settings: RegionSettings,
    /// Slots that its nominal and its bookings guarantee now.
    pub guarantee: u64,
    /// The part of them that no other region may use: booked, or above the lending limit.
    pub unlent: u64,
    /// Slots that it would be given if no portal had a limit, and at least the booked ones.
    pub desired: u64,
    /// Its sessions, the waiting users of open classes, and the wishes of block holders.
    pub demand: u64,
    /// Set while it lacks slots, from cluster version 5 on.
    pub shortage: Option<Shortage>,
    /// Users who may enter now under its rate.
    pub may_admit: u64,
    /// Set while an operator overrides its rate.
    pub rate_override: Option<RateOverride>,
}

/// A pool's bookings, with what decides when they begin and whether they fit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Timetable {
    /// The pool's name.
    pub pool: String,
    /// Slots that are neither a nominal nor a reserve.
    pub unowned: u64,
    /// Longest time that a lent slot takes to come back: the reclaim time and a lease lifetime.
    pub return_s: u32,
    /// By name.
    pub regions: Vec<RegionTimetable>,
}

/// A region in a [`Timetable`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegionTimetable {
    /// Its name.
    pub name: String,
    /// Its time zone.
    pub zone: Option<String>,
    /// Its nominal.
    pub nominal: u64,
    /// Its ceiling.
    pub ceiling: Option<u64>,
    /// Its bookings, and the slots that they claim now.
    pub settings: RegionSettings,
}

impl State {
    /// Returns the details of a pool's regions, by name.
    pub fn region_details(&self, pool: &str) -> Vec<RegionDetails> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        let requests = Vec::from_iter(pool.regions_by_name().map(|region| RegionRequest {
            name: &region.name,
            demand: region.need().max(region.unlent(pool.guarantee(region))),
            nominal: pool.guarantee(region),
            ceiling: region.ceiling,
            weight: region.weight,
        }));
        // Earlier versions have no allocator to ask.
        let debtors = (self.version() >= 5).then(|| pool.debtors(self.now));
        let mut overrides = self.rate_overrides(&pool.name).into_iter().peekable();
        let regions = pool.regions_by_name().zip(share(pool.usable(), &requests));
        Vec::from_iter(regions.map(|(region, share)| {
            RegionDetails {
                name: region.name.to_string(),
                settings: region.settings.clone(),
                guarantee: pool.guarantee(region),
                unlent: region.unlent(pool.guarantee(region)),
                rate_override: overrides.next_if(|it| it.region == region.name),
                may_admit: region.tokens(self.now, 0),
                desired: share.min(region.need().max(region.settings.booked)),
                demand: region.users(),
                shortage: debtors
                    .as_ref()
                    .and_then(|it| pool.shortage(region, it, self.now)),
            }
        }))
    }

    /// Returns the timetable of a pool.
    pub fn timetable(&self, pool: &str) -> Option<Timetable> {
        Some(timetable(pool.into(), drafted(self, pool)?))
    }

    /// Whether a pool has a booking, or booked slots.
    pub fn has_bookings(&self, pool: &str) -> bool {
        let mut regions = self
            .find_pool(pool)
            .into_iter()
            .flat_map(|it| it.regions_by_name());
        regions.any(|it| it.settings.booked > 0 || !it.settings.bookings.is_empty())
    }

    /// Returns the timetables of the pools that a request changes, as it would leave them.
    /// `None` if the request is refused anyway.
    pub fn timetables_after(&self, request: &EditBudget) -> Option<Vec<Timetable>> {
        let mut draft = Draft::default();
        for edit in &request.changes {
            let made = match edit {
                Edit::Change(it) => it
                    .check(str::to_owned)
                    .and_then(|()| draft.change(self, it)),
                Edit::Region(it) => it
                    .check(str::to_owned)
                    .and_then(|()| draft.edit(self, it).map(drop)),
            };
            made.ok()?;
        }
        let pools = draft.pools.into_iter();
        Some(
            pools
                .filter_map(|(name, pool)| Some(timetable(name, pool?)))
                .collect(),
        )
    }
}

fn timetable(name: String, pool: PoolDraft) -> Timetable {
    let owned = pool
        .regions
        .values()
        .map(|it| it.nominal.saturating_add(it.reserves.configured()));
    let unowned = owned.fold(pool.capacity, u64::saturating_sub);
    let return_s = (pool.rules.reclaim_after_ms() + pool.ttl_ms).div_ceil(1_000);
    let regions = pool.regions.into_iter().map(|(name, it)| RegionTimetable {
        name,
        zone: Some(it.zone).filter(|zone| !zone.is_empty()),
        nominal: it.nominal,
        ceiling: it.ceiling,
        settings: it.settings,
    });
    Timetable {
        pool: name,
        unowned,
        return_s: u32::try_from(return_s).unwrap_or(u32::MAX),
        regions: regions.collect(),
    }
}
