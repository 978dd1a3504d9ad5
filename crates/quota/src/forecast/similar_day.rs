//! Finds the earlier day that is most like a region's today so far, and how far to trust it.
//!
//! A *misfit* is a sum of squared standard deviations: near 0 for a like day, and large otherwise.

use std::sync::Arc;

use crate::admission::sessions::ClassLifetimes;
use crate::forecast::life_table::Evidence;
use crate::forecast::past_days::{Arrivals, DAY_S, DAYS, PastDays};

/// A day with this misfit counts half. Chance alone gives a like day about 9.
const HALF_TRUST: f64 = 14.0;
/// Standard deviations between like days: of a rush's time in seconds, of the number of its users,
/// and of those in a single period.
const SHIFT_SD_S: f64 = 80.0;
const SIZE_SD: f64 = 0.12;
const PERIOD_SD: f64 = 0.1;
/// Users added to each period, so that an empty one has a logarithm.
const FEW_USERS: f64 = 2.0;
/// A shift whose misfit exceeds the best one's by this is twenty times less likely, and left out.
const UNLIKELY: f64 = 6.0;
/// The shifts that are tried: this many to each side, this far apart.
const SHIFTS: (i32, f64) = (30, 8.0);
/// The periods in which the days are compared end this long before now, in seconds.
const PERIODS_S: [f64; 9] = [0.0, 10.0, 20.0, 40.0, 70.0, 120.0, 240.0, 480.0, 960.0];

/// An earlier day, as of the same time.
#[derive(Debug, Clone)]
pub(super) struct SimilarDay {
    /// From 0 to 1.
    pub trust: f64,
    /// The counts of its next hours, by class.
    pub lifetimes: Vec<ClassLifetimes>,
    /// The arrivals that it lets expect, by class.
    pub arrivals: Vec<Repeat>,
}

/// The arrivals of a class if an earlier day repeats itself.
#[derive(Debug, Clone, Default)]
pub(super) struct Repeat {
    curve: Arc<Arrivals>,
    /// The times of that day which may stand for now, each with the part of its users that counts.
    starts: Arc<[(f64, f64)]>,
}

impl SimilarDay {
    /// `sessions` has the region's counts of all classes together. `newest` has the seconds and the
    /// arrivals of the window that is not over.
    pub fn find(
        past: &PastDays,
        unix_s: u64,
        region: &str,
        sessions: &Evidence,
        newest: (f64, f64),
    ) -> Option<Self> {
        let curves = past.arrivals.get(region).map_or(&[][..], Vec::as_slice);
        let days = (1..=DAYS).filter_map(|days| {
            let then_s = unix_s.checked_sub(days * DAY_S)?;
            let lifetimes = past.lifetimes_from(region, then_s);
            let misfit = sessions.misfit(&Evidence::of_all(&lifetimes))?;
            let (of_arrivals, starts) = align(curves, unix_s as f64, then_s as f64, newest);
            Some((misfit + of_arrivals, lifetimes, starts))
        });
        let (misfit, lifetimes, starts) = days.min_by(|a, b| a.0.total_cmp(&b.0))?;
        let arrivals = curves.iter().map(|curve| Repeat {
            curve: Arc::new(curve.clone()),
            starts: Arc::clone(&starts),
        });
        Some(Self {
            trust: 1.0 / (1.0 + ((misfit - HALF_TRUST) / 2.0).exp()),
            lifetimes,
            arrivals: arrivals.collect(),
        })
    }
}

impl Repeat {
    /// Users who arrive between two times, in seconds from now.
    pub fn between(&self, from_s: f64, until_s: f64) -> f64 {
        let users = |&(now_s, part): &(f64, f64)| {
            part * self.curve.between(now_s + from_s, now_s + until_s)
        };
        self.starts.iter().map(users).sum()
    }
}

/// Compares a region's last minutes with those before `then_s`. A rush may come minutes earlier or
/// later, and with more or fewer users. Early on, one looks like the other, so all shifts count as
/// far as they fit. Returns the misfit, and [`Repeat::starts`].
fn align(
    curves: &[Arrivals],
    now_s: f64,
    then_s: f64,
    (newest_s, newest): (f64, f64),
) -> (f64, Arc<[(f64, f64)]>) {
    let between = |from_s, until_s| curves.iter().map(|it| it.between(from_s, until_s)).sum();
    let periods = |end_s: f64| {
        let recorded_s = end_s - newest_s;
        let periods = PERIODS_S.windows(2);
        let periods = periods.map(|it| between(recorded_s - it[1], recorded_s - it[0]));
        Vec::from_iter(periods.chain([between(recorded_s, end_s)]))
    };
    let mut today = periods(now_s);
    today[PERIODS_S.len() - 1] = newest;
    let fits = Vec::from_iter((-SHIFTS.0..=SHIFTS.0).map(|shift| {
        let shift_s = f64::from(shift) * SHIFTS.1;
        let then = periods(then_s + shift_s);
        // Each period tells the ratio of the two days, as a logarithm with a variance.
        let ratios = today.iter().zip(&then).map(|(today, then): (&f64, &f64)| {
            let (today, then) = (today + FEW_USERS, then + FEW_USERS);
            let variance = 1.0 / today + 1.0 / then + PERIOD_SD.powi(2);
            ((today / then).ln(), variance)
        });
        let ratios = ratios.chain([(0.0, SIZE_SD.powi(2))]);
        let weight: f64 = ratios.clone().map(|it| 1.0 / it.1).sum();
        let mean = ratios.clone().map(|it| it.0 / it.1).sum::<f64>() / weight;
        let misfit: f64 = ratios.map(|it| (it.0 - mean).powi(2) / it.1).sum();
        let misfit = misfit + (shift_s / SHIFT_SD_S).powi(2);
        (misfit, then_s + shift_s, mean.exp())
    }));
    let best = fits.iter().map(|it| it.0).fold(f64::MAX, f64::min);
    let likely = fits.iter().filter(|it| it.0 < best + UNLIKELY);
    let chance = |misfit: f64| ((best - misfit) / 2.0).exp();
    let all: f64 = likely.clone().map(|it| chance(it.0)).sum();
    let starts = likely.map(|&(misfit, start_s, times)| (start_s, times * chance(misfit) / all));
    (best, starts.collect())
}
