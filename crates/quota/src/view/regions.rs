//! Views of the regions' guarantees, shortages and bookings.

use crate::budget::calendar::Scheduled;
use crate::budget::overrides::{Key, Value};
use crate::budget::region::Region;
use crate::budget::shortage::Shortage;
use crate::draft::{PoolDraft, drafted};
use crate::limits::SILENT_MS;
use crate::messages::settings::calendar::Action;
use crate::messages::settings::region::RegionSettings;
use crate::state::State;
use crate::view::layers::ModeLayers;
use crate::view::overrides::RateOverride;

/// The figures that a [`RegionView`](crate::RegionView) lacks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegionDetails {
    /// The region's name.
    pub name: String,
    /// Its settings.
    pub settings: RegionSettings,
    /// Slots that its nominal and its bookings guarantee now.
    pub guarantee: u64,
    /// The part of them that no other region may use: booked, or above the lending limit.
    pub unlent: u64,
    /// Slots that it would be given if no portal had a limit, and at least the booked ones. Users
    /// who queue for an opening count.
    pub desired: u64,
    /// Its sessions, the waiting users of open classes, the wishes of block holders, and the unused
    /// slots that classes have booked.
    pub demand: u64,
    /// Set while it lacks slots, from cluster version 5 on.
    pub shortage: Option<Shortage>,
    /// Users who may enter now under its rate.
    pub may_admit: u64,
    /// Set while an operator overrides its rate.
    pub rate_override: Option<RateOverride>,
    /// Slots that it has set aside for the bookings of classes. No lease has them.
    pub for_classes: u64,
}

/// A pool's calendar and bookings, with the zones, limits and modes needed to judge them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Timetable {
    /// The pool's name.
    pub pool: String,
    /// Slots that are neither a nominal nor a reserve.
    pub unowned: u64,
    /// Longest time that a lent slot takes to come back: the reclaim time and a lease lifetime.
    pub return_s: u32,
    /// By name.
    pub regions: Vec<RegionTimetable>,
    /// The budget's own capacity. If `None`, the pool has `unowned` slots at all times.
    pub capacity: Option<u64>,
    /// Slots of all reserves.
    pub reserved: u64,
    /// The entries whose region and class exist.
    pub calendar: Vec<Scheduled>,
    /// Whether the pool has the layers of cluster version 6.
    pub has_layers: bool,
    /// The calendar's capacity, as the leader has last written it.
    pub calendar_capacity: Option<u64>,
    /// The places that have more than an open mode, in their order.
    pub modes: Vec<ModeLayers>,
    /// Longest time that a session takes to free its slot while users wait.
    pub session_s: u32,
    /// Each host as a pool of its own, under the name of its place. It has its regions, and the
    /// entries for its capacity.
    pub hosts: Vec<Self>,
}

/// A region in a [`Timetable`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegionTimetable {
    /// Its name.
    pub name: String,
    /// Its time zone.
    pub zone: Option<String>,
    /// Its nominal.
    pub nominal: u64,
    /// The budget's own ceiling for it.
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
        let desired = |need: fn(&Region) -> u64| {
            let needs = pool.regions_by_name().map(need);
            let shares = pool.regions_by_name().zip(pool.shares_for(needs));
            shares.map(move |(region, share)| share.min(need(region).max(region.settings.booked)))
        };
        // A queue that is kept out for hours must not take servers from the regions that are open.
        let desired = desired(Region::need).zip(desired(need_once_open));
        // Earlier versions have no allocator to ask.
        let debtors = (self.version() >= 5).then(|| pool.debtors(self.now));
        let mut overrides = self.rate_overrides(&pool.name).into_iter().peekable();
        let regions = pool.regions_by_name().zip(desired);
        Vec::from_iter(regions.map(|(region, (now, once_open))| {
            RegionDetails {
                name: region.name.to_string(),
                settings: region.settings.clone(),
                guarantee: pool.guarantee(region),
                unlent: region.unlent(pool.guarantee(region)),
                rate_override: overrides.next_if(|it| it.region == region.name),
                may_admit: region.tokens(self.now, 0),
                for_classes: region.leases.for_classes,
                desired: now.max(once_open),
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
        regions.any(|Region { settings: it, .. }| {
            it.booked > 0 || !it.bookings.is_empty() || !it.class_slots.is_empty()
        })
    }
}

/// Returns a region's need, including the users who wait in a closed or paused queue.
fn need_once_open(region: &Region) -> u64 {
    let classes = (0..).zip(&region.queue.classes);
    let shut = classes.filter(|&(class, _)| region.queue.is_shut(class));
    let open = region.need().max(region.users());
    shut.fold(open, |sum, (_, it)| sum.saturating_add(it.users))
}

fn timetable(name: String, mut pool: PoolDraft) -> Timetable {
    let (unowned, modes) = (
        pool.capacity.saturating_sub(pool.owned()),
        pool.mode_layers(),
    );
    let return_s = (pool.rules.reclaim_after_ms() + pool.ttl_ms).div_ceil(1_000);
    let session = pool.rules.session;
    let longest_s = session
        .when_waiting_s
        .or(session.max_s)
        .map(|it| it.max(session.warning_s));
    let longest_s = longest_s.unwrap_or((pool.rules.reclaim_after_ms() / 1_000) as u32);
    // Its front-end has to hear of the limit, and to report the end.
    let session_s = longest_s + (SILENT_MS / 1_000) as u32;
    let reserves = pool.regions.values().map(|it| it.reserves.configured());
    let reserved = reserves.fold(0, u64::saturating_add);
    let stack = pool.stack(&Key::Capacity);
    let usual = pool.overrides.get(&Key::Capacity).map(|it| &it.usual);
    let own = stack.as_ref().map(|it| &it.own).or(usual);
    let capacity = own.and_then(Value::limit).or(Some(pool.capacity));
    pool.calendar.retain(|it| {
        it.entry
            .region
            .iter()
            .all(|it| pool.regions.contains_key(it) || pool.hosts.contains_key(it))
            && it.entry.class.iter().all(|it| pool.rules.has_class(it))
    });
    let is_of_host = |it: &mut Scheduled| {
        it.entry.region.is_some() && matches!(it.entry.action, Action::SetCapacity(_))
    };
    let of_hosts = Vec::from_iter(pool.calendar.extract_if(.., is_of_host));
    let mut hosts = Vec::from_iter(pool.hosts.iter().map(|(place, host)| {
        let stack = pool.stack(&Key::HostCapacity(place.clone()));
        let regions = host.regions.iter().filter_map(|it| pool.regions.get(it));
        let own = of_hosts
            .iter()
            .filter(|it| it.entry.region.as_ref() == Some(place));
        let mut calendar = Vec::from_iter(own.cloned());
        calendar.iter_mut().for_each(|it| it.entry.region = None);
        Timetable {
            pool: place.clone(),
            return_s: u32::try_from(return_s).unwrap_or(u32::MAX),
            capacity: stack.as_ref().and_then(|it| it.own.limit()),
            reserved: regions.map(|it| it.reserves.configured()).sum(),
            calendar,
            calendar_capacity: stack.and_then(|it| it.calendar?.limit()),
            session_s,
            ..Timetable::default()
        }
    }));
    let layers = pool.layers.as_ref();
    let regions = pool.regions.into_iter().map(|(name, it)| RegionTimetable {
        ceiling: match layers.and_then(|it| it.get(&Key::Ceiling(name.clone()))) {
            Some(stack) => stack.own.limit(),
            None => it.ceiling,
        },
        name,
        zone: Some(it.zone).filter(|zone| !zone.is_empty()),
        nominal: it.nominal,
        settings: it.settings,
    });
    let regions = Vec::from_iter(regions);
    for (host, terms) in hosts.iter_mut().zip(pool.hosts.values()) {
        let at = |name| regions.binary_search_by(|it| it.name.cmp(name)).ok();
        host.regions.extend(
            terms
                .regions
                .iter()
                .filter_map(at)
                .map(|at| regions[at].clone()),
        );
    }
    Timetable {
        hosts,
        pool: name,
        unowned,
        return_s: u32::try_from(return_s).unwrap_or(u32::MAX),
        regions,
        capacity,
        reserved,
        calendar: pool.calendar,
        has_layers: layers.is_some(),
        calendar_capacity: stack.and_then(|it| it.calendar?.limit()),
        modes,
        session_s,
    }
}
