//! Previews a budget without a cluster. `quota` can't, because it knows no time zones.

use quota::limits::{MAX_EDITS, MAX_SLOTS};
use quota::{
    Booking, Budget, Command, Edit, EditBudget, EditPool, Layer, LivePool, LogEntry, Place,
    PoolBudget, PoolEdit, Refusal, RegionBudget, RegionSetting, Setting, State, Timetable,
};

use crate::effect::Calendar;
use crate::fit::{Misfit, misfit, shortfalls, unfit};
use crate::recurrence::Rule;

/// Returns the state of a new cluster with these pools at `at_s`, or else without their calendars.
///
/// # Errors
/// If a cluster would refuse them.
pub fn state_at(pools: &[PoolBudget], at_s: Option<i64>) -> Result<State, Refusal> {
    let mut state = State::newest();
    for pool in pools {
        // Release 0.6.0 may have stored a capacity below the nominals.
        let lowered = Edit::Pool(EditPool::new(&pool.name, PoolEdit::Lowered));
        for part in pool.edits(None, i64::MIN).chunks(MAX_EDITS - 1) {
            let edits = part.iter().chain([&lowered]).cloned().collect();
            let request = EditBudget::new(format!("plan-{}", state.revision()), edits);
            let entry = LogEntry::new(0, vec![Command::from(request).into()]);
            state.apply_entry(&entry).pop().transpose()?;
        }
    }
    at_s.inspect(|at_s| crate::follow(&mut state, *at_s));
    Ok(state)
}

/// Returns `None` if a cluster would refuse the pool. It then says why.
pub fn timetable(pool: &PoolBudget) -> Option<Timetable> {
    let state = state_at(std::slice::from_ref(pool), None).ok()?;
    state.timetable(&pool.name)
}

/// Returns the timetable of a pool with such a booking. Most pools need no look.
fn with_booking(
    pool: &PoolBudget,
    is_such: fn(&RegionBudget, &Booking) -> bool,
) -> Option<Timetable> {
    let mut regions = pool.regions.iter();
    regions.find(|region| {
        region
            .settings
            .bookings
            .iter()
            .any(|it| is_such(region, it))
    })?;
    timetable(pool)
}

/// A booking within the nominal fits whenever the nominal does.
fn may_misfit(region: &RegionBudget, booking: &Booking) -> bool {
    booking
        .slots
        .is_some_and(|it| it > region.nominal || booking.class.is_some())
}

/// Finds a booking for which a cluster refuses a pool.
pub fn refused(pool: &PoolBudget, now_s: i64) -> Option<Misfit> {
    unfit(with_booking(pool, may_misfit)?, now_s)
}

/// Whether a booking fits no capacity of its pool, be it one of an operator.
pub fn has_misfit(pool: &PoolBudget, now_s: i64) -> bool {
    with_booking(pool, may_misfit).is_some_and(|it| misfit(&it, now_s, |_, _| true).is_some())
}

/// Describes each pool's first few bookings that won't get their slots in their own hours.
pub fn short_bookings(budget: &Budget, now_s: i64) -> Vec<String> {
    // A booking of the nominal always gets what the nominal guarantees.
    let pools = budget
        .pools
        .iter()
        .filter_map(|pool| with_booking(pool, |_, it| it.slots.is_some()));
    Vec::from_iter(pools.flat_map(|pool| {
        let found = shortfalls(&pool, now_s).into_iter();
        found.map(move |it| it.text(&pool.pool))
    }))
}

/// Returns the start of a booking's present or next occurrence; `None` once it is over.
pub fn begins(region: &RegionBudget, booking: &Booking, now_s: i64) -> Option<i64> {
    let rule = Rule::of(&booking.when, region.own_zone())?;
    Some(rule.periods(now_s, booking.duration_s).next()?.0)
}

/// Whether a cluster refuses a change of a pool's budget.
fn is_refused(from: &PoolBudget, to: &PoolBudget, now_s: i64) -> bool {
    to.check_sums().and(to.check_hosts()).is_err()
        || refused(to, now_s).is_some() && refused(from, now_s).is_none()
}

/// Returns the capacity that a pool's calendar says at a time, if it says any.
fn planned(pool: &PoolBudget, now_s: i64) -> Option<u64> {
    pool.capacities().next()?;
    let timetable = timetable(&PoolBudget {
        by_hand: None,
        ..pool.clone()
    })?;
    Some(Calendar::of(&timetable).capacity(now_s)?.0)
}

/// Gives a pool the cluster's capacity by hand, unless it has a newer word on today's capacity.
pub fn keep_by_hand(pool: &mut PoolBudget, cluster: &PoolBudget, now_s: i64) {
    let capacities = |it: &PoolBudget| (it.capacity, planned(it, now_s));
    if pool.by_hand.is_none()
        && cluster.by_hand.is_some()
        && capacities(pool) == capacities(cluster)
    {
        pool.by_hand = cluster.by_hand;
    }
}

/// Returns the edits that let a pool, host or region hold this many slots, or any number.
pub fn limit(live: &LivePool, place: &Place, slots: Option<u64>, now_s: i64) -> Vec<Edit> {
    match &place.region {
        Some(_) if let Some(host) = place.host_name() => {
            set_host(live, host, slots.unwrap_or(MAX_SLOTS), now_s)
        }
        Some(region) => set_ceiling(live, region, slots, now_s),
        None => {
            let (mut to, slots) = (live.budget.clone(), slots.unwrap_or(MAX_SLOTS));
            // The budget's own capacity is that of other hours.
            if planned(&to, now_s).is_some() {
                return Vec::from_iter(by_hand(live, &to, slots, now_s));
            }
            // A lone region shares with no other, so its nominal protects nothing.
            if let [only] = &mut to.regions[..] {
                only.nominal = only.nominal.min(slots.saturating_sub(only.reserves()));
            }
            set_capacity(live, to, slots, now_s)
        }
    }
}

/// Returns the edits that give a pool the budget `to`, and a capacity of `slots` at once. If its
/// nominals or bookings need more, the budget stays as it is, and only that capacity counts.
pub fn set_capacity(live: &LivePool, mut to: PoolBudget, slots: u64, now_s: i64) -> Vec<Edit> {
    to.capacity = slots;
    if is_refused(&live.budget, &to, now_s) {
        to = live.budget.clone();
    }
    let mut edits = to.edits(Some(&live.budget), now_s);
    edits.extend(by_hand(live, &to, slots, now_s));
    edits
}

/// Returns the edit that lets `slots` count at once, whatever the budget `to` says for now.
pub fn by_hand(live: &LivePool, to: &PoolBudget, slots: u64, now_s: i64) -> Option<Edit> {
    let wanted = Some(slots).filter(|it| *it != planned(to, now_s).unwrap_or(to.capacity));
    let mut set = live.change(&Place::default(), Layer::ByHand);
    set.values
        .push((Setting::Capacity, wanted.map(|it| Some(it).into())));
    (wanted != live.capacity_by_hand()).then(|| set.into())
}

/// Returns the edits that set a host's capacity. If its regions need more, or the calendar decides
/// it, the number becomes an emergency limit instead, and the budget stays as it is.
fn set_host(live: &LivePool, host: &str, slots: u64, now_s: i64) -> Vec<Edit> {
    let (mut to, place) = (live.budget.clone(), Place::host(host));
    let own = std::mem::replace(&mut to.host_mut(host).capacity, slots);
    let is_planned = live.usual(Setting::HostCapacity, &place).number() != Some(own);
    match is_planned || is_refused(&live.budget, &to, now_s) {
        true => live.limit(&place, slots),
        false => to.edits(Some(&live.budget), now_s),
    }
}

/// Returns the edits that set a region's ceiling. If its nominal or its bookings need more, the
/// number becomes an emergency limit instead, and the budget stays as it is.
fn set_ceiling(live: &LivePool, region: &str, slots: Option<u64>, now_s: i64) -> Vec<Edit> {
    let (mut to, mut fits) = (live.budget.clone(), true);
    for it in to.regions.iter_mut().filter(|it| it.name == region) {
        it.ceiling = slots;
        fits = it.check().is_ok();
    }
    let is_unfit = || refused(&to, now_s).is_some() && refused(&live.budget, now_s).is_none();
    match slots.filter(|_| !fits || is_unfit()) {
        Some(slots) => live.limit(&Place::region(region), slots),
        None => to.edits(Some(&live.budget), now_s),
    }
}

/// Turns a pool that release 0.6.0 let an operator lower into one that a file can describe. The same
/// is in force: the lower capacity counts by hand, and each booking has the slots that it can get.
pub fn fitted(mut pool: PoolBudget, now_s: i64) -> PoolBudget {
    let mut needed = pool.capacity.max(pool.promised());
    if let Some(mut table) =
        with_booking(&pool, may_misfit).filter(|it| unfit(it.clone(), now_s).is_some())
    {
        (table.capacity, table.hosts) = (Some(MAX_SLOTS), Vec::new());
        while let Some(it) = unfit(table.clone(), now_s) {
            let fits = |slots| {
                let mut table = table.clone();
                let own = table.regions.iter_mut().filter(|own| own.name == it.region);
                own.for_each(|own| resize(&mut own.settings, &it.booking, slots));
                unfit(table, now_s).is_none_or(|other| other.key() != it.key())
            };
            let slots = first(1, it.slots, |slots| !fits(slots)) - 1;
            let of_table = table
                .regions
                .iter_mut()
                .map(|it| (&it.name, &mut it.settings));
            let of_pool = pool
                .regions
                .iter_mut()
                .map(|it| (&it.name, &mut it.settings));
            for (_, own) in of_table.chain(of_pool).filter(|own| *own.0 == it.region) {
                resize(own, &it.booking, slots);
            }
        }
        needed = first(needed, MAX_SLOTS, |slots| {
            let capacity = Some(slots);
            let table = table.clone();
            unfit(Timetable { capacity, ..table }, now_s).is_none()
        });
    }
    if needed > pool.capacity {
        // It goes before all entries, as the pool's own capacity does.
        pool.by_hand = pool.by_hand.or(Some((pool.capacity, 0)));
        pool.capacity = needed.min(MAX_SLOTS);
    }
    pool
}

/// Gives a booking other slots, or removes it if they are 0.
fn resize(settings: &mut quota::RegionSettings, name: &str, slots: u64) {
    let booking = settings.booking(name).cloned().filter(|_| slots > 0);
    settings.set(match booking {
        Some(it) => RegionSetting::Booking(Booking {
            slots: Some(slots),
            ..it
        }),
        None => RegionSetting::NoBooking(name.into()),
    });
}

/// Returns the first number from `low` on for which a condition holds, or else `high`.
fn first(mut low: u64, mut high: u64, holds: impl Fn(u64) -> bool) -> u64 {
    while low < high {
        let middle = low.midpoint(high);
        match holds(middle) {
            true => high = middle,
            false => low = middle + 1,
        }
    }
    low
}
