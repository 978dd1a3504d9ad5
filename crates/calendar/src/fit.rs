//! Whether bookings fit beside the other regions' nominals and bookings.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashSet, VecDeque};
use std::hash::{BuildHasher as _, RandomState};

use jiff::Timestamp;
use quota::{Action, RegionTimetable, SET_BY_HAND, Timetable, When};

use crate::bookings::{Claim, claims};
use crate::effect::Calendar;

/// A booking for each region can fall short thousands of times.
const MAX_SHORTFALLS: usize = 8;
const WEEK_S: i64 = 7 * 24 * 60 * 60;
/// Weekly bookings are compared for two such years, which have both shifts of the clocks.
const YEAR_S: i64 = 53 * WEEK_S;

/// A booking that doesn't fit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Misfit {
    /// The region's name.
    pub region: String,
    /// The booking's name.
    pub booking: String,
    /// Its slots.
    pub slots: u64,
    /// The most that would fit, and why.
    pub expected: String,
}

impl Misfit {
    pub(crate) fn key(&self) -> (&str, &str) {
        (&self.region, &self.booking)
    }

    /// Describes it as a booking of this pool.
    pub fn text(&self, pool: &str) -> String {
        let Self {
            region,
            booking,
            slots,
            expected,
        } = self;
        format!(
            "pool {pool:?}: booking {booking:?} of region {region:?}: slots: {slots} given, \
             expected {expected}"
        )
    }
}

/// Finds a booking of the budget file that fits no capacity. Operators' bookings don't count, or a
/// region could keep an admin from changing the budget.
pub fn unfit(mut timetable: Timetable, now_s: i64) -> Option<Misfit> {
    let hosted = timetable.hosts.iter_mut().flat_map(|it| &mut it.regions);
    for region in timetable.regions.iter_mut().chain(hosted) {
        region.settings.bookings.retain(|it| !it.stays());
    }
    misfit(&timetable, now_s, |_, _| true)
}

/// Finds a booking that is still to end, and fits no capacity that the budget has by then.
/// `is_judged` chooses bookings by their region and name.
pub fn misfit(
    timetable: &Timetable,
    now_s: i64,
    is_judged: impl Fn(&str, &str) -> bool,
) -> Option<Misfit> {
    with_hosts(timetable).find_map(|it| misfit_in(it, now_s, &is_judged))
}

/// Returns each host as a pool of its own, and then the pool.
fn with_hosts(timetable: &Timetable) -> impl Iterator<Item = &Timetable> {
    timetable.hosts.iter().chain([timetable])
}

fn misfit_in(
    timetable: &Timetable,
    now_s: i64,
    is_judged: impl Fn(&str, &str) -> bool,
) -> Option<Misfit> {
    let entries = timetable
        .calendar
        .iter()
        .filter(|it| it.entry.name != SET_BY_HAND)
        .filter_map(|it| match it.entry.action {
            Action::SetCapacity(slots) => Some(match it.entry.when {
                When::At { unix_s } | When::Period { from_s: unix_s, .. } => (unix_s, slots),
                _ => (i64::MIN, slots),
            }),
            _ => None,
        });
    let pool = Pool::new(timetable, |claim, region| {
        claim.slots > region.nominal || claim.booking.class.is_some()
    });
    let mut steps = Vec::from_iter(entries.chain([(i64::MIN, pool.own_capacity())]));
    steps.sort_unstable();
    let mut most = 0;
    for (_, slots) in &mut steps {
        most = most.max(*slots);
        *slots = most;
    }
    pool.find(now_s, is_judged, |_, _| steps.clone())
}

/// Finds the first few bookings that are still to end, and won't get their slots at the capacity
/// of their own hours.
pub fn shortfalls(timetable: &Timetable, now_s: i64) -> Vec<Misfit> {
    let all = with_hosts(timetable).flat_map(|it| shortfalls_in(it, now_s));
    all.take(MAX_SHORTFALLS).collect()
}

fn shortfalls_in(timetable: &Timetable, now_s: i64) -> Vec<Misfit> {
    let pool = Pool::new(timetable, |claim, _| claim.booking.slots.is_some());
    let calendar = Calendar::of(timetable);
    let steps = |from_s, until_s| {
        let first = calendar
            .planned(from_s)
            .map_or(pool.own_capacity(), |it| it.0);
        let later = calendar.capacities(from_s, until_s);
        Vec::from_iter([(i64::MIN, first)].into_iter().chain(later))
    };
    let mut all: Vec<Misfit> = Vec::new();
    while all.len() < MAX_SHORTFALLS {
        let is_new = |region: &str, name: &str| {
            all.iter()
                .all(|it| (&*it.region, &*it.booking) != (region, name))
        };
        let Some(found) = pool.find(now_s, is_new, steps) else {
            break;
        };
        all.push(found);
    }
    all
}

/// A pool's capacity from each of these times on. The first is before all others.
type Steps = Vec<(i64, u64)>;

/// One occurrence of a booking: its claim's position, its start in its week, and the lowest
/// capacity while it lasts.
type Occurrence = (usize, i64, u64);

/// Slots above a nominal, the position of their claim, and its start.
type Extra = (u64, usize, i64);

/// The bookings that a region has at one time.
#[derive(Clone, Default)]
struct Held {
    for_all: BTreeSet<Extra>,
    /// Slots of the bookings for classes.
    on_top: u64,
    within: u64,
    /// The latter, as far as they are judged, by their capacity.
    judged_within: BTreeSet<(Reverse<u64>, Extra)>,
}

impl Held {
    /// Slots above the nominal that its bookings for all users have.
    fn largest(&self) -> u64 {
        self.for_all.last().map_or(0, |it| it.0)
    }

    fn extra(&self) -> u64 {
        self.largest() + self.on_top
    }

    fn set(&mut self, claim: &Claim<'_>, extra: Extra, begins: bool) {
        let Some(class) = &claim.booking.class else {
            match begins {
                true => self.for_all.insert(extra),
                false => self.for_all.remove(&extra),
            };
            return;
        };
        let sum = if class.is_on_top {
            &mut self.on_top
        } else {
            &mut self.within
        };
        *sum = if begins {
            *sum + claim.slots
        } else {
            *sum - claim.slots
        };
    }
}

struct Pool<'a> {
    timetable: &'a Timetable,
    nominals: u64,
    /// Each with the position of its region.
    claims: Vec<(usize, Claim<'a>)>,
}

impl<'a> Pool<'a> {
    fn new(timetable: &'a Timetable, counts: fn(&Claim<'_>, &RegionTimetable) -> bool) -> Self {
        let regions = timetable.regions.iter().enumerate();
        let claims = regions.flat_map(|(at, region)| {
            let mut claims = claims(region, timetable.return_s);
            let within = claims
                .iter_mut()
                .filter(|it| it.booking.is_within_guarantee());
            within.for_each(|it| it.lead_s = timetable.session_s.into());
            claims
                .into_iter()
                .filter(move |it| counts(it, region))
                .map(move |it| (at, it))
        });
        let nominals = timetable.regions.iter().map(|it| it.nominal).sum();
        Self {
            timetable,
            nominals,
            claims: claims.collect(),
        }
    }

    fn own_capacity(&self) -> u64 {
        let Timetable {
            capacity,
            unowned,
            reserved,
            ..
        } = self.timetable;
        capacity.unwrap_or(self.nominals + reserved + unowned)
    }

    /// Goes through the weeks. Most are like an earlier one, and so need no look.
    fn find(
        &self,
        now_s: i64,
        is_judged: impl Fn(&str, &str) -> bool,
        steps: impl Fn(i64, i64) -> Steps,
    ) -> Option<Misfit> {
        let regions = &self.timetable.regions;
        let judged = self
            .claims
            .iter()
            .map(|(at, it)| is_judged(&regions[*at].name, &it.booking.name));
        let (judged, hasher, mut seen) =
            (Vec::from_iter(judged), RandomState::new(), HashSet::new());
        for from_s in BTreeSet::from_iter(self.claims.iter().map(|it| first_year(&it.1, now_s))) {
            let until_s = from_s + 2 * YEAR_S;
            let steps = steps(from_s, until_s + 3 * WEEK_S);
            let mut series = Vec::from_iter(self.claims.iter().map(|(_, it)| {
                let starts = it.rule.series(from_s - i64::from(it.booking.duration_s));
                (starts.peekable(), VecDeque::new())
            }));
            let mut week = Vec::new();
            for week_s in (from_s..until_s).step_by(WEEK_S as usize) {
                week.clear();
                for (nth, ((_, claim), (starts, begun))) in
                    self.claims.iter().zip(&mut series).enumerate()
                {
                    let duration_s = i64::from(claim.booking.duration_s);
                    while let Some(at_s) = starts.next_if(|it| *it < week_s + WEEK_S + claim.lead_s)
                    {
                        begun
                            .push_back((at_s, lowest(&steps, at_s.max(from_s), at_s + duration_s)));
                    }
                    while begun.front().is_some_and(|it| it.0 + duration_s <= week_s) {
                        begun.pop_front();
                    }
                    week.extend(
                        begun
                            .iter()
                            .map(|&(at_s, slots)| (nth, at_s - week_s, slots)),
                    );
                }
                if seen.insert(hasher.hash_one(&week))
                    && let Some(found) = self.sweep(&week, &judged, (week_s, now_s))
                {
                    return Some(found);
                }
            }
        }
        None
    }

    fn sweep(
        &self,
        week: &[Occurrence],
        is_judged: &[bool],
        (week_s, now_s): (i64, i64),
    ) -> Option<Misfit> {
        let regions = &self.timetable.regions;
        // Ends sort before the starts of the same second.
        let mut events = Vec::from_iter(week.iter().flat_map(|&it @ (nth, start_s, _)| {
            let claim = &self.claims[nth].1;
            let end_s = start_s + i64::from(claim.booking.duration_s);
            [(start_s - claim.lead_s, true, it), (end_s, false, it)]
        }));
        events.sort_unstable();
        let (mut held, mut judged, mut all) =
            (vec![Held::default(); regions.len()], BTreeSet::new(), 0);
        for (at_s, begins, (nth, start_s, capacity)) in events {
            let (at, claim) = &self.claims[nth];
            let extra = (
                claim.slots.saturating_sub(regions[*at].nominal),
                nth,
                start_s,
            );
            let key = (Reverse(capacity), extra);
            all -= held[*at].extra();
            held[*at].set(claim, extra, begins);
            all += held[*at].extra();
            // Slots within a guarantee take nothing from other regions.
            let judged_here = match claim.booking.is_within_guarantee() {
                true => &mut held[*at].judged_within,
                false => &mut judged,
            };
            match begins {
                true => judged_here.extend(is_judged[nth].then_some(key)),
                false => _ = judged_here.remove(&key),
            }
            let keys = [
                judged.get(&key),
                judged.last(),
                held[*at].judged_within.last(),
            ];
            for &(Reverse(capacity), (_, nth, _)) in keys.into_iter().flatten() {
                let (at, claim) = &self.claims[nth];
                let when = Timestamp::from_second((week_s + at_s).max(now_s));
                let beside = (all - held[*at].extra(), when.unwrap_or(Timestamp::MAX));
                if let Some(expected) = self.refusal((*at, claim), &held[*at], capacity, beside) {
                    return Some(Misfit {
                        region: regions[*at].name.clone(),
                        booking: claim.booking.name.clone(),
                        slots: claim.slots,
                        expected: match quota::Place::host_in(&self.timetable.pool) {
                            Some(host) => format!("{expected}, in host {host:?}"),
                            None => expected,
                        },
                    });
                }
            }
        }
        None
    }

    /// Says what would fit, if a claim doesn't at a time when other regions book slots above their
    /// nominals. `held` includes the claim.
    fn refusal(
        &self,
        (at, claim): (usize, &Claim<'_>),
        held: &Held,
        capacity: u64,
        (others, when): (u64, Timestamp),
    ) -> Option<String> {
        let region = &self.timetable.regions[at];
        let room = self.room(region, capacity, others);
        let most = room.min(region.ceiling.unwrap_or(room));
        let guarantee = region.nominal + held.largest();
        if claim.booking.is_within_guarantee() {
            let (guarantee, taken) = (guarantee.min(most), held.within - claim.slots);
            let beside = match taken {
                0 => String::new(),
                _ => format!(
                    ", of which its classes have {taken} at {when}, because slots are set aside \
                     before a booking begins"
                ),
            };
            return (held.within > guarantee).then(|| {
                format!(
                    "at most {}: the region is guaranteed {guarantee}{beside}; \
                     an operator of all regions can book more on top",
                    guarantee.saturating_sub(taken)
                )
            });
        }
        let taken = match claim.booking.class {
            None => held.on_top,
            Some(_) => guarantee + held.on_top - claim.slots,
        };
        let by_calendar = Some(capacity).filter(|it| *it != self.own_capacity());
        (taken + claim.slots > most).then(|| {
            let why = expected(region, room, by_calendar, (others > 0).then_some(when));
            match taken {
                0 => why,
                _ => format!(
                    "at most {}: the region has {taken} other slots then, and can have {why}",
                    most.saturating_sub(taken)
                ),
            }
        })
    }

    /// Returns the most slots that a region can book, if others book these above their nominals.
    fn room(&self, region: &RegionTimetable, capacity: u64, others: u64) -> u64 {
        let usable = capacity.saturating_sub(self.timetable.reserved);
        match usable.checked_sub(self.nominals) {
            Some(unowned) => region.nominal + unowned.saturating_sub(others),
            None => {
                (u128::from(region.nominal) * u128::from(usable) / u128::from(self.nominals)) as u64
            }
        }
    }
}

/// Returns the lowest capacity from one time up to another.
fn lowest(steps: &Steps, from_s: i64, end_s: i64) -> u64 {
    let first = steps.partition_point(|it| it.0 <= from_s) - 1;
    let during = steps[first..].iter().take_while(|it| it.0 < end_s);
    during.map(|it| it.1).min().unwrap_or(0)
}

/// The start of the year, counted from now, in which a booking first begins. Bookings that begin in
/// over a decade aren't compared: the pool will have changed by then.
fn first_year(claim: &Claim<'_>, now_s: i64) -> i64 {
    let first_s = claim.periods(now_s).next().map_or(now_s, |it| it.0);
    now_s + (first_s.saturating_sub(now_s) / YEAR_S).clamp(0, 10) * YEAR_S
}

fn expected(
    region: &RegionTimetable,
    room: u64,
    by_calendar: Option<u64>,
    clash: Option<Timestamp>,
) -> String {
    let of = by_calendar.map_or(String::new(), |it| {
        format!(" of the {it} slots at that time")
    });
    match (region.ceiling.filter(|&it| it < room), clash) {
        (Some(ceiling), _) => format!("at most {ceiling}, the region's ceiling"),
        (None, None) => {
            format!("at most {room}, which the other nominals and the reserves leave{of}")
        }
        (None, Some(at)) => format!(
            "at most {room}, which the other regions' nominals and bookings leave{of} at {at}; \
             a booking claims its slots a reclaim time and a lease lifetime early"
        ),
    }
}
