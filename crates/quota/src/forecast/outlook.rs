//! The next hours of a pool, step by step.

use std::sync::Arc;

use crate::admission::sessions::{ClassLifetimes, WINDOW_S};
use crate::forecast::Forecast;
use crate::forecast::allocation::allocate;
use crate::forecast::life_table::{self, Evidence, HANDOVER_S, LifeTable};
use crate::forecast::modes::PlannedModes;
use crate::forecast::past_days::PastDays;
use crate::forecast::region::{ClassOutlook, RegionOutlook, is_paced};
use crate::forecast::similar_day::SimilarDay;
use crate::forecast::step::{Chances, RATE_S, Step};
use crate::limits::MAX_SLOTS;
use crate::messages::forecast::{ClassForecast, ExpectedEntry, RegionForecast};
use crate::messages::settings::calendar::{Action, CalendarEntry};
use crate::messages::settings::rules::Rules;
use crate::state::State;

/// Steps of equal width. Then the width doubles.
const STEPS: u32 = 60;
/// How often it doubles: from steps of 10 s to steps of 160 s, for more than five hours in all.
const DOUBLINGS: u32 = 4;

/// Time until front-ends have the next forecast, in seconds.
const SOON_S: u32 = 30;

/// Fewer ended sessions than three say nothing about how long others last. Counts fade a little.
const FEW_SESSIONS: f64 = 2.5;

/// Before a pool has seen users give up, this many windows of waiting and departures stand in for
/// them: a patience of about 40 minutes. A class starts from the pool's rate, with the same weight.
const PATIENCE_PRIOR: (f64, f64) = (1_000.0, 4.0);
/// An earlier day counts as this many windows of waiting at most.
const EARLIER_WAITS: f64 = 50_000.0;

/// Users of the busy forecast, as a multiple of those who are expected. Nine times in ten, no more arrive.
const BUSY: f64 = 1.5;
/// Even then, users can enter later by `LATE_S` seconds and 1 / `LATE_PART` of the wait.
const LATE_S: f64 = 2.0;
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
    /// Slots that reserves take off the capacity.
    reserved: u64,
    /// Slots that the regions can share, and from when on, in seconds from now.
    usable: Vec<(u32, u64)>,
    /// Changes of bookings: the time, the region's position, and its booked slots.
    bookings: Vec<(u32, usize, u64)>,
    rules: Arc<Rules>,
    modes: PlannedModes,
    lifetimes: Vec<ClassLifetimes>,
    /// The lifetimes of a similar day, and how far they count.
    earlier: (Vec<ClassLifetimes>, f64),
    /// Sessions that have ended lately.
    ended: f64,
    regions: Vec<RegionOutlook>,
}

impl State {
    /// Copies what a forecast of a pool's waits needs. `None` if there is no such pool, or if hardly any session has ended there
    /// yet, and no rate decides the waits instead.
    pub fn outlook(&self, pool: &str) -> Option<Outlook> {
        let pool = self.find_pool(pool)?;
        let ended = pool.lifetimes.ended();
        if ended < FEW_SESSIONS && !pool.regions_by_name().any(|it| is_paced(pool, it)) {
            return None;
        }
        let now_s = self.now.second();
        let regions = pool.regions_by_name();
        let regions = regions.map(|region| RegionOutlook::new(pool, region, self.now));
        let regions: Vec<RegionOutlook> = regions.collect();
        Some(Outlook {
            now_s,
            reserved: pool.reserved,
            usable: vec![(0, pool.usable())],
            bookings: Vec::new(),
            rules: Arc::clone(&pool.rules),
            modes: PlannedModes {
                pool: pool.modes.clone(),
                entries: Vec::new(),
            },
            lifetimes: pool.lifetimes.classes.clone(),
            earlier: (Vec::new(), 0.0),
            ended,
            regions,
        })
    }
}

impl Outlook {
    /// Expects another capacity `in_s` seconds from now, because the calendar says so. Changes are given in their order.
    pub fn plan_capacity(&mut self, in_s: u32, capacity: u64) {
        let usable = capacity.saturating_sub(self.reserved);
        self.usable.push((in_s, usable));
    }

    /// Expects a region to have booked these slots `in_s` seconds from now. Its changes are
    /// given in their order.
    pub fn plan_booking(&mut self, in_s: u32, region: &str, slots: u64) {
        if let Ok(at) = self
            .regions
            .binary_search_by(|it| it.name.as_str().cmp(region))
        {
            self.bookings.push((in_s, at, slots.min(MAX_SLOTS)));
        }
    }

    /// Expects a calendar entry to take effect `in_s` seconds from now. Entries are given in their
    /// order.
    pub fn plan_entry(&mut self, in_s: u32, entry: &CalendarEntry) {
        match entry.action {
            Action::SetCapacity(capacity) => self.plan_capacity(in_s, capacity),
            _ => self.modes.entries.push((in_s, entry.clone())),
        }
    }

    /// Expects the next hours to be like those of an earlier day, as far as the last minutes were.
    /// `past` must have just [recorded](PastDays::record) the state of this outlook, at `unix_s`.
    pub fn recall(&mut self, past: &PastDays, unix_s: u64) {
        let newest_s = f64::from(self.now_s % WINDOW_S);
        let regions = self.regions.iter();
        let regions = Vec::from_iter(regions.map(|it| (&*it.name, (newest_s, it.newest_arrivals))));
        let sessions = Evidence::of_pool(&self.lifetimes);
        let Some(day) = SimilarDay::find(past, unix_s, &sessions, &regions) else {
            return;
        };
        for (region, repeats) in self.regions.iter_mut().zip(day.arrivals) {
            for (class, repeat) in region.classes.iter_mut().zip(repeats) {
                class.repeat = (repeat, day.trust);
            }
        }
        self.earlier = (day.lifetimes, day.trust);
    }

    /// Plays the next hours twice: with as many users as are expected, and with more.
    pub fn forecast(self) -> Forecast {
        let (made_s, ended) = (self.now_s, self.ended);
        let chances = self.chances();
        let likely = self.clone().play(chances.clone(), 1.0);
        let busy = self.play(chances, BUSY);
        let waits = likely.iter().zip(&busy).map(|(likely, busy)| {
            let ended = if likely.is_paced {
                f64::INFINITY
            } else {
                ended
            };
            let classes = (0..).zip(likely.classes.iter().zip(&busy.classes));
            // Users who can't enter now read when they can, instead of a wait.
            let classes =
                classes.filter(|(_, (likely, _))| likely.is_open_now && ended >= FEW_SESSIONS);
            let classes = classes.map(|(class, (likely, busy))| ClassForecast {
                class,
                entries: simplified(&entries(likely, busy, made_s, ended), made_s),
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
        }
    }

    /// Plays the next hours. `arrivals` times as many users arrive as are expected.
    fn play(mut self, mut chances: Chances, arrivals: f64) -> Vec<RegionOutlook> {
        let (mut until_s, mut width_s) = (0, WINDOW_S);
        for doubling in 0..=DOUBLINGS {
            if doubling > 0 {
                width_s *= 2;
                chances.double();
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
                if !self.step(step, &chances, arrivals) {
                    return self.regions;
                }
            }
        }
        self.regions
    }

    /// Returns whether to go on: users still wait for a figure, or may do so soon.
    fn step(&mut self, step: Step, chances: &Chances, arrivals: f64) -> bool {
        // A change takes effect at the nearer end of its step.
        let middle_s = step.from_s.midpoint(step.until_s);
        let regions = &mut self.regions;
        self.modes.apply(self.now_s, middle_s, &self.rules, regions);
        for region in &mut self.regions {
            region.pass_time(step, chances, arrivals);
        }
        for (_, at, slots) in self.bookings.extract_if(.., |it| it.0 < middle_s) {
            self.regions[at].ownership.booked = slots;
        }
        let usable = self.usable.iter().rfind(|(in_s, _)| *in_s < middle_s);
        let free = allocate(
            &self.regions,
            usable.map_or(0, |it| it.1),
            step,
            arrivals > 1.0,
        );
        for (region, free) in self.regions.iter_mut().zip(free) {
            region.admit(&self.rules, step, chances, free);
        }
        let is_planned = !self.modes.entries.is_empty();
        let soon_s = self.now_s.saturating_add(SOON_S);
        step.until_s < RATE_S || self.regions.iter().any(|it| it.goes_on(soon_s, is_planned))
    }

    fn chances(&self) -> Chances {
        let (known, rules, regions) = (&self.lifetimes, &self.rules, &self.regions);
        let (earlier, trust) = (&self.earlier.0, self.earlier.1);
        let classes = rules.classes.len().max(known.len());
        let evidence = |class: usize| {
            let mut evidence = Evidence::new(known.get(class));
            evidence.add_earlier(&Evidence::new(earlier.get(class)), trust);
            for class in regions.iter().filter_map(|it| it.classes.get(class)) {
                evidence.add_open(&class.sessions);
            }
            evidence
        };
        let evidence: Vec<Evidence> = (0..classes).map(evidence).collect();
        let add = |sum: (f64, f64), more: (f64, f64)| (sum.0 + more.0, sum.1 + more.1);
        let waits = |class: usize| {
            let newest = regions.iter().filter_map(|it| it.classes.get(class));
            let counted = known.get(class).map(|class| class.waits.numbers());
            let earlier = earlier.get(class).map(|class| {
                let (all, gave_up) = class.waits.numbers();
                let weight = trust * (EARLIER_WAITS / all).min(1.0);
                (weight * all, weight * gave_up)
            });
            newest
                .map(|it| it.newest_waits)
                .chain(counted)
                .chain(earlier)
                .fold((0.0, 0.0), add)
        };
        let (all, gave_up) = (0..classes).map(waits).fold(PATIENCE_PRIOR, add);
        let of_pool = gave_up / all;
        let gives_up = |class: usize| {
            let (all, gave_up) = waits(class);
            (gave_up + PATIENCE_PRIOR.0 * of_pool) / (all + PATIENCE_PRIOR.0)
        };
        Chances {
            sessions: LifeTable::of_classes(&evidence, life_table::limit(&rules.session)),
            gives_up: (0..classes).map(gives_up).collect(),
        }
    }
}

impl Chances {
    /// Doubles the width of steps.
    fn double(&mut self) {
        self.sessions.iter_mut().for_each(LifeTable::double);
        for gives_up in &mut self.gives_up {
            *gives_up = 1.0 - (1.0 - *gives_up).powi(2);
        }
    }
}

/// When the users of a class enter. If more users arrive than expected, they enter as late as in a `busy` pool.
fn entries(
    likely: &ClassOutlook,
    busy: &ClassOutlook,
    made_s: u32,
    ended: f64,
) -> Vec<ExpectedEntry> {
    let entries = likely.enters.iter().map(|turn| {
        let (arrived_s, enters_s) = (turn.arrived_s, turn.enters_s);
        let next = busy.enters.partition_point(|it| it.arrived_s < arrived_s);
        let busy = busy.enters.get(next).or(busy.enters.last());
        let late_s = busy.map_or(enters_s, |busy| busy.enters_s.max(enters_s));
        // Both counts vary by chance: the sessions that have ended, and the ends before this turn.
        let chance = (1.0 / ended + 1.0 / (turn.after + 1.0)).sqrt();
        let part = 1.0 / LATE_PART + NINE_IN_TEN * chance;
        let step_s = if turn.after < CROWD { 0.0 } else { STEP_S };
        let margin_s = LATE_S + step_s + (late_s - f64::from(made_s) - HANDOVER_S) * part;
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
