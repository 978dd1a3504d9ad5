//! The next hours of a pool, step by step.

use std::sync::Arc;

use crate::admission::sessions::{ClassLifetimes, WINDOW_S};
use crate::budget::region::Region;
use crate::forecast::Forecast;
use crate::forecast::allocation::allocate;
use crate::forecast::chances::{FEW_SESSIONS, PoolCounts};
use crate::forecast::life_table::{Evidence, HANDOVER_S};
use crate::forecast::modes::PlannedModes;
use crate::forecast::past_days::PastDays;
use crate::forecast::region::{ClassOutlook, RegionOutlook, is_paced};
use crate::forecast::similar_day::SimilarDay;
use crate::forecast::step::{Chances, RATE_S, Step};
use crate::messages::forecast::{ClassForecast, ExpectedEntry, RegionForecast};
use crate::messages::settings::calendar::{Action, CalendarEntry};
use crate::messages::settings::region::RegionSetting;
use crate::messages::settings::rules::Rules;
use crate::state::State;

/// Steps of equal width. Then the width doubles.
const STEPS: u32 = 60;
/// How often it doubles: from steps of 10 s to steps of 160 s, for more than five hours in all.
const DOUBLINGS: u32 = 4;

/// Time until front-ends have the next forecast, in seconds.
const SOON_S: u32 = 30;

/// The usual and the longer wait of a user on a booked slot, in seconds.
const BOOKED_S: (u32, u32) = (3, 10);

/// Even in the busy forecast, users can enter later by `LATE_S` and 1 / `LATE_PART` of the wait.
/// The first figure is for a half empty region. In a fuller one, chance decides who finds a slot.
const LATE_S: (f64, f64) = (2.0, 12.0);
const LATE_PART: f64 = 33.0;
/// A step spreads its admissions evenly. Behind a `CROWD` of users, that can be off by `STEP_S`.
const STEP_S: f64 = 3.0;
const CROWD: f64 = 10.0;
/// Nine times in ten, a normal variable is at most this many standard deviations above its mean.
const NINE_IN_TEN: f64 = 1.28;

/// The forecast leaves out an entry if its neighbours give the same time, to within 1 / `TOLERANCE` of the wait.
const TOLERANCE: f64 = 500.0;

/// What a forecast needs to know of a pool.
#[derive(Debug, Clone)]
pub struct Outlook {
    now_s: u32,
    capacity: Capacity,
    hosts: Vec<Capacity>,
    /// Changes of bookings: the time, the region's position, and what it has booked from then on.
    bookings: Vec<(u32, usize, RegionSetting)>,
    rules: Arc<Rules>,
    modes: PlannedModes,
    lifetimes: Vec<ClassLifetimes>,
    regions: Vec<RegionOutlook>,
}

/// The capacity of a pool or host.
#[derive(Debug, Clone)]
struct Capacity {
    /// Slots that reserves take off it.
    reserved: u64,
    /// From when on it has each value, in seconds from now.
    steps: Vec<(u32, u64)>,
}

impl Capacity {
    fn new(capacity: u64, reserved: u64) -> Self {
        let steps = vec![(0, capacity)];
        Self { reserved, steps }
    }

    /// Returns the slots that the regions can share just before a time.
    fn usable(&self, before_s: u32) -> u64 {
        let step = self.steps.iter().rfind(|it| it.0 < before_s);
        step.map_or(0, |it| it.1.saturating_sub(self.reserved))
    }
}

impl State {
    /// Copies what a forecast of a pool's waits needs. `None` if there is no such pool, or if hardly any session has ended there
    /// yet, and no rate or booking decides the waits instead.
    pub fn outlook(&self, pool: &str) -> Option<Outlook> {
        let pool = self.find_pool(pool)?;
        let ended = pool.lifetimes.ended();
        let is_known = |it: &Region| is_paced(pool, it) || it.leases.for_classes > 0;
        if ended < FEW_SESSIONS && !pool.regions_by_name().any(is_known) {
            return None;
        }
        let now_s = self.now.second();
        let regions = pool.regions_by_name();
        let regions = regions.map(|region| RegionOutlook::new(pool, region, self.now));
        let regions: Vec<RegionOutlook> = regions.collect();
        let hosts = pool.hosts.all.iter();
        Some(Outlook {
            now_s,
            capacity: Capacity::new(pool.capacity, pool.reserved),
            hosts: hosts
                .clone()
                .map(|it| Capacity::new(it.terms.capacity, it.reserved))
                .collect(),
            bookings: Vec::new(),
            rules: Arc::clone(&pool.rules),
            modes: PlannedModes {
                pool: pool.modes.clone(),
                hosts: hosts
                    .map(|it| (it.place.clone(), it.terms.modes.clone()))
                    .collect(),
                entries: Vec::new(),
            },
            lifetimes: pool.lifetimes.classes.clone(),
            regions,
        })
    }
}

impl Outlook {
    /// Expects another capacity `in_s` seconds from now, because the calendar says so. Changes are given in their order.
    pub fn plan_capacity(&mut self, in_s: u32, capacity: u64) {
        self.capacity.steps.push((in_s, capacity));
    }

    /// Expects a setting that [follows](RegionSetting::is_derived) from the bookings, `in_s` seconds
    /// from now. A region's changes are given in their order.
    pub fn plan_booked(&mut self, in_s: u32, region: &str, booked: RegionSetting) {
        let found = (self.regions).binary_search_by(|it| it.name.as_str().cmp(region));
        let (Ok(at), Ok(())) = (found, booked.check(str::to_owned)) else {
            return;
        };
        if let (RegionSetting::ClassSlots(_, Some(it)), ..=SOON_S) = (&booked, in_s) {
            self.regions[at].expect_booked(&self.rules, it, in_s);
        }
        self.bookings.push((in_s, at, booked));
    }

    /// Expects a calendar entry to take effect `in_s` seconds from now. Entries are given in their
    /// order.
    pub fn plan_entry(&mut self, in_s: u32, entry: &CalendarEntry) {
        let mut hosts = self.modes.hosts.iter();
        match (
            &entry.action,
            hosts.position(|it| Some(&it.0) == entry.region.as_ref()),
        ) {
            (Action::SetCapacity(slots), Some(host)) => self.hosts[host].steps.push((in_s, *slots)),
            (Action::SetCapacity(slots), None) if entry.region.is_none() => {
                self.plan_capacity(in_s, *slots)
            }
            _ => self.modes.entries.push((in_s, entry.clone())),
        }
    }

    /// Expects the next hours to be like those of an earlier day, as far as the last minutes were.
    /// `past` must have just [recorded](PastDays::record) the state of this outlook, at `unix_s`.
    pub fn recall(&mut self, past: &PastDays, unix_s: u64) {
        let newest_s = f64::from(self.now_s % WINDOW_S);
        for region in &mut self.regions {
            let (sessions, newest) = (Evidence::of_all(&region.lifetimes), region.newest_arrivals);
            let Some(day) =
                SimilarDay::find(past, unix_s, &region.name, &sessions, (newest_s, newest))
            else {
                continue;
            };
            for (class, repeat) in region.classes.iter_mut().zip(day.arrivals) {
                class.repeat = (repeat, day.trust);
            }
            region.earlier = (day.lifetimes, day.trust);
        }
    }

    /// Plays the next hours twice: as expected, and with more users and only each region's own
    /// counts.
    pub fn forecast(self) -> Forecast {
        let (made_s, counts) = (
            self.now_s,
            PoolCounts::new(&self.rules, &self.lifetimes, &self.regions),
        );
        let learned = self.regions.iter().map(|it| counts.learned(it));
        let (likely, cautious, ended): (Vec<_>, Vec<_>, Vec<_>) = learned
            .map(|it| (it.likely, it.cautious, it.ended))
            .collect();
        let regions = self
            .regions
            .iter()
            .zip(&likely)
            .filter(|_| self.rules.has_lessons());
        let turnovers = regions
            .map(|(it, chances)| (it.name.to_string(), super::Turnover::new(it, chances)))
            .collect();
        let likely = self.clone().play(likely, false);
        let busy = self.play(cautious, true);
        let waits = likely
            .iter()
            .zip(&busy)
            .zip(ended)
            .map(|((likely, busy), ended)| {
                let ended = if likely.is_paced {
                    f64::INFINITY
                } else {
                    ended
                };
                let known = (ended, likely.is_half_empty);
                let classes = (0..).zip(likely.classes.iter().zip(&busy.classes));
                // Users who can't enter now read when they can, instead of a wait.
                let classes = classes.filter(|(_, (likely, _))| likely.is_open_now);
                let classes = classes.map(|(class, (likely, busy))| ClassForecast {
                    class,
                    entries: match likely.booked_in_s {
                        Some(in_s) => vec![on_booked_slots(made_s.saturating_add(in_s))],
                        None if ended < FEW_SESSIONS => Vec::new(),
                        None => simplified(&entries(likely, busy, made_s, known), made_s),
                    },
                });
                let classes = classes.filter(|class| !class.entries.is_empty()).collect();
                let forecast = RegionForecast { made_s, classes };
                (likely.name.to_string(), Arc::new(forecast))
            });
        let rates = likely.iter().map(|region| {
            let classes = region.classes.iter();
            let rates = classes.map(|class| (class.soon * 1_000.0 / f64::from(RATE_S)) as u64);
            (region.name.to_string(), rates.collect())
        });
        Forecast {
            made_s,
            waits: waits.collect(),
            rates: rates.collect(),
            turnovers,
        }
    }

    /// Plays the next hours. In a busy pool, more users arrive than are expected.
    fn play(mut self, mut chances: Vec<Chances>, is_busy: bool) -> Vec<RegionOutlook> {
        let (mut until_s, mut width_s) = (0, WINDOW_S);
        for doubling in 0..=DOUBLINGS {
            if doubling > 0 {
                width_s *= 2;
                chances.iter_mut().for_each(Chances::double);
                self.regions.iter_mut().for_each(RegionOutlook::double);
            }
            for _ in 0..STEPS {
                let from_s = until_s;
                until_s += width_s;
                let step = Step {
                    now_s: self.now_s,
                    from_s,
                    until_s,
                };
                if !self.step(step, &chances, is_busy) {
                    return self.regions;
                }
            }
        }
        self.regions
    }

    /// Returns whether to go on: users still wait for a figure, or may do so soon.
    fn step(&mut self, step: Step, chances: &[Chances], is_busy: bool) -> bool {
        // A change takes effect at the nearer end of its step.
        let middle_s = step.from_s.midpoint(step.until_s);
        let regions = &mut self.regions;
        self.modes.apply(self.now_s, middle_s, &self.rules, regions);
        for (region, chances) in self.regions.iter_mut().zip(chances) {
            region.pass_time(step, chances, is_busy);
        }
        for (_, at, booked) in self.bookings.extract_if(.., |it| it.0 < middle_s) {
            match booked {
                RegionSetting::Booked(slots) => self.regions[at].ownership.booked = slots,
                RegionSetting::ClassSlots(name, it) => self.regions[at].set_class_slots(&name, it),
                _ => {}
            }
        }
        let hosts = Vec::from_iter(self.hosts.iter().map(|it| it.usable(middle_s)));
        let free = allocate(
            &self.regions,
            (self.capacity.usable(middle_s), &hosts),
            step,
            is_busy,
        );
        for ((region, chances), free) in self.regions.iter_mut().zip(chances).zip(free) {
            region.admit(&self.rules, step, chances, free);
        }
        let is_planned = !self.modes.entries.is_empty();
        let soon_s = self.now_s.saturating_add(SOON_S);
        step.until_s < RATE_S || self.regions.iter().any(|it| it.goes_on(soon_s, is_planned))
    }
}

/// When users enter who have booked slots from a second on.
fn on_booked_slots(from_s: u32) -> ExpectedEntry {
    ExpectedEntry {
        arrived_s: from_s,
        p50_s: from_s.saturating_add(BOOKED_S.0),
        p90_s: from_s.saturating_add(BOOKED_S.1),
    }
}

/// When the users of a class enter. If more users arrive than expected, they enter as late as in a `busy` pool.
fn entries(
    likely: &ClassOutlook,
    busy: &ClassOutlook,
    made_s: u32,
    (ended, is_half_empty): (f64, bool),
) -> Vec<ExpectedEntry> {
    let fixed_s = if is_half_empty { LATE_S.0 } else { LATE_S.1 };
    let entries = likely.enters.iter().map(|turn| {
        let (arrived_s, enters_s) = (turn.arrived_s, turn.enters_s);
        let next = busy.enters.partition_point(|it| it.arrived_s < arrived_s);
        let busy = busy.enters.get(next).or(busy.enters.last());
        let late_s = busy.map_or(enters_s, |busy| busy.enters_s.max(enters_s));
        // Both counts vary by chance: the sessions that have ended, and the ends before this turn.
        let chance = (1.0 / ended + 1.0 / (turn.after + 1.0)).sqrt();
        let part = 1.0 / LATE_PART + NINE_IN_TEN * chance;
        let step_s = if turn.after < CROWD { 0.0 } else { STEP_S };
        let margin_s = fixed_s + step_s + (late_s - f64::from(made_s) - HANDOVER_S) * part;
        ExpectedEntry {
            arrived_s,
            p50_s: enters_s as u32,
            p90_s: (late_s + margin_s) as u32,
        }
    });
    entries.collect()
}

/// Leaves out the entries that follow from their neighbours, and those of users who arrive after the next forecast.
fn simplified(entries: &[ExpectedEntry], made_s: u32) -> Vec<ExpectedEntry> {
    let soon = entries.partition_point(|entry| entry.arrived_s <= made_s.saturating_add(SOON_S));
    let entries = &entries[..entries.len().min(soon + 1)];
    let mut kept: Vec<ExpectedEntry> = Vec::new();
    let mut from = 0;
    while let Some(first) = entries.get(from) {
        kept.push(*first);
        let follows = |until: &usize| {
            let last = entries[*until];
            entries[from + 1..*until].iter().all(|entry| {
                let part = f64::from(entry.arrived_s - first.arrived_s)
                    / f64::from(last.arrived_s - first.arrived_s);
                let is_near = |first: u32, last: u32, is_s: u32| {
                    let expected = f64::from(first) + part * (f64::from(last) - f64::from(first));
                    let wait_s = f64::from(is_s.saturating_sub(made_s));
                    (expected - f64::from(is_s)).abs() <= 0.5 + wait_s / TOLERANCE
                };
                is_near(first.p50_s, last.p50_s, entry.p50_s)
                    && is_near(first.p90_s, last.p90_s, entry.p90_s)
            })
        };
        from = (from + 2..entries.len())
            .take_while(follows)
            .last()
            .unwrap_or(from + 1);
    }
    kept
}
