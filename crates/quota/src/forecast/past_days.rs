//! A pool's last days: when its users arrived, and how long their sessions and waits lasted.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::admission::sessions::{ClassLifetimes, WINDOW_S};
use crate::limits::MAX_CLASSES;
use crate::state::State;

pub(super) const DAY_S: u64 = 86_400;
/// A week has the last day with the same timetable.
pub(super) const DAYS: u64 = 7;
/// Interval at which the lifetimes are noted. The pool's own counts fade in an hour.
const NOTE_EVERY_S: u64 = 1_800;
/// Sessions that begin now have mostly ended by then, and have taught the pool their length.
const AHEAD_S: u64 = 4 * NOTE_EVERY_S;

/// A region's notes take about 300 kB a week. In a pool with more regions, all share one set.
const MAX_NOTED_REGIONS: usize = 64;

/// The counts of a pool's last week, for [`Outlook::recall`](crate::Outlook::recall).
///
/// Like a forecast, it is advice, and no part of the state. Its times are seconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PastDays {
    /// The names of the classes, in the order of the lists below.
    classes: Vec<SmolStr>,
    /// The first window of cluster time that has yet to be recorded.
    next_window: u32,
    pub(super) arrivals: BTreeMap<SmolStr, Vec<Arrivals>>,
    /// The notes of the whole pool, for a region that has none of its own.
    lifetimes: Notes,
    #[serde(default)]
    lifetimes_by_region: BTreeMap<SmolStr, Notes>,
}

/// The counts of each class, by the time at which they were noted.
type Notes = BTreeMap<u64, Vec<ClassLifetimes>>;

/// The users of a class who had arrived by some seconds. Between those, they came evenly.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Arrivals(Vec<(u64, u64)>);

impl PastDays {
    /// Adds what is new in a pool. Call this at least every few minutes.
    pub fn record(&mut self, state: &State, pool: &str, unix_s: u64) {
        let Some(pool) = state.find_pool(pool) else {
            return;
        };
        let classes = Vec::from_iter(pool.rules.classes.iter().map(|it| SmolStr::new(&it.name)));
        if classes != self.classes {
            *self = Self::default();
            self.classes = classes;
        }
        let now_s = state.now.second();
        let (window, oldest_s) = (now_s / WINDOW_S, unix_s.saturating_sub((DAYS + 1) * DAY_S));
        let new = window.saturating_sub(std::mem::replace(&mut self.next_window, window));
        let mut before = std::mem::take(&mut self.arrivals);
        let mut notes = std::mem::take(&mut self.lifetimes_by_region);
        let has_own_notes = (2..=MAX_NOTED_REGIONS).contains(&pool.region_names.len());
        let noted_s = unix_s - unix_s % NOTE_EVERY_S;
        for region in pool.regions_by_name() {
            let mut curves = before.remove(&region.name).unwrap_or_default();
            curves.resize_with(self.classes.len(), Arrivals::default);
            for (curve, class) in curves.iter_mut().zip(&region.queue.classes) {
                for (age_s, users) in class.arrived.past_windows(now_s, new as usize) {
                    curve.add(unix_s.saturating_sub(age_s.into()), users, oldest_s);
                }
            }
            self.arrivals.insert(region.name.clone(), curves);
            if has_own_notes {
                let mut own = notes
                    .remove(&region.name)
                    .unwrap_or_default()
                    .split_off(&oldest_s);
                if new > 0 && region.leases.in_use > 0 {
                    own.insert(noted_s, pool.lifetimes_of(region).classes.clone());
                }
                self.lifetimes_by_region.insert(region.name.clone(), own);
            }
        }
        self.lifetimes = self.lifetimes.split_off(&oldest_s);
        if new > 0 {
            let lifetimes = pool.lifetimes.classes.clone();
            self.lifetimes.insert(noted_s, lifetimes);
        }
    }

    /// Returns what a region learned of sessions and waits in the hours from a time on.
    pub(super) fn lifetimes_from(&self, region: &str, unix_s: u64) -> Vec<ClassLifetimes> {
        let mut sum: Vec<ClassLifetimes> = Vec::new();
        let noted = unix_s.saturating_sub(NOTE_EVERY_S)..unix_s.saturating_add(AHEAD_S);
        // The notes of a pool from before its regions had their own are better than none.
        let own = self.lifetimes_by_region.get(region);
        let own = own.filter(|it| {
            it.first_key_value()
                .is_some_and(|(&at_s, _)| at_s < noted.end)
        });
        for (_, classes) in own.unwrap_or(&self.lifetimes).range(noted) {
            let count = classes.len().min(MAX_CLASSES).max(sum.len());
            sum.resize_with(count, ClassLifetimes::default);
            for (sum, class) in sum.iter_mut().zip(classes) {
                sum.add(class);
            }
        }
        sum
    }
}

impl Arrivals {
    /// Adds the users of the window that ends at a time.
    fn add(&mut self, end_s: u64, users: u64, oldest_s: u64) {
        let points = &mut self.0;
        let first = (end_s.saturating_sub(WINDOW_S.into()), 0);
        points.extend(points.is_empty().then_some(first));
        // The wall clock may have been set back.
        points.truncate(points.partition_point(|it| it.0 < end_s));
        let before = points.last().map_or(0, |it| it.1);
        points.push((end_s, before.saturating_add(users)));
        while let [.., first, middle, last] = points[..]
            && are_alike(first, middle, last)
        {
            points.remove(points.len() - 2);
        }
        let old = points.partition_point(|it| it.0 < oldest_s);
        points.drain(..old.saturating_sub(1));
    }

    /// Returns the users who arrived between two times.
    pub fn between(&self, from_s: f64, until_s: f64) -> f64 {
        (self.by(until_s) - self.by(from_s)).max(0.0)
    }

    fn by(&self, unix_s: f64) -> f64 {
        let next = self.0.partition_point(|it| it.0 as f64 <= unix_s);
        let point = |at: usize| self.0.get(at).map(|it| (it.0 as f64, it.1 as f64));
        let (from_s, before) = point(next.saturating_sub(1)).unwrap_or_default();
        let (until_s, after) = point(next).unwrap_or((from_s, before));
        before + (after - before) * (unix_s - from_s) / (until_s - from_s).max(1.0)
    }
}

/// Whether two periods may count as one. A long one takes in no shorter one after it, or it would
/// swallow the first windows of a rush one by one.
fn are_alike(first: (u64, u64), middle: (u64, u64), last: (u64, u64)) -> bool {
    let period = |from: (u64, u64), until: (u64, u64)| {
        let difference = |from: u64, until: u64| until.saturating_sub(from) as f64;
        (difference(from.0, until.0), difference(from.1, until.1))
    };
    let ((early_s, early), (late_s, late)) = (period(first, middle), period(middle, last));
    let expected = (early + late) * late_s / (early_s + late_s);
    let fewer = expected.min(early + late - expected).max(0.0);
    let is_even = (late - expected).abs() <= 1.5 * fewer.sqrt() + fewer / 50.0;
    early + late == 0.0 || early_s < 1.5 * late_s && is_even
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_week_of_arrivals_takes_little_room_and_keeps_each_rush() {
        let users_at = |second: u64| match second % DAY_S {
            32_400..32_460 => 900,
            28_000..64_000 => 40 + second * 7 / 10 % 13,
            _ => 0,
        };
        let mut arrivals = Arrivals::default();
        for second in (0..20 * DAY_S).step_by(10) {
            let oldest_s = second.saturating_sub((DAYS + 1) * DAY_S);
            arrivals.add(second + 10, users_at(second), oldest_s);
        }
        assert!(arrivals.0.len() < 2_000, "{}", arrivals.0.len());
        let rush_s = (13 * DAY_S + 32_400) as f64;
        assert_eq!(arrivals.between(rush_s, rush_s + 60.0), 5_400.0);
        let week_before = rush_s - (7 * DAY_S) as f64;
        assert_eq!(arrivals.between(week_before, week_before + 60.0), 0.0);
    }

    #[test]
    fn arrivals_stay_in_order_when_the_clock_is_set_back() {
        let mut arrivals = Arrivals::default();
        for (end_s, users) in [(1_000, 5), (1_010, 500), (400, 7), (410, 70)] {
            arrivals.add(end_s, users, 0);
        }
        assert!(arrivals.0.is_sorted(), "{arrivals:?}");
        assert_eq!(arrivals.between(400.0, 410.0), 70.0);
    }
}
