//! How many users arrived lately, and how many are still to come.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Seconds of a window in which arrivals are counted.
const WINDOW_S: u32 = 10;
/// Windows that are kept: five minutes.
const WINDOWS: usize = 30;
/// Windows between the times that are compared: one minute.
const STEP: usize = 6;
/// Arrivals in a minute that can be due to chance, whatever the trend.
const NOISE: f64 = 15.0;
/// The most users of a whole rush, as a multiple of those who have come so far.
const MOST_TIMES: f64 = 10.0;
/// Minutes whose arrivals show whether they are steady.
const MINUTES: usize = 4;
/// In steady arrivals, no minute differs from the mean by more than this part, apart from chance.
const STEADY: f64 = 0.07;
/// Steady arrivals are expected to last this long, in seconds.
const LASTING_S: f64 = 600.0;
/// For the higher estimate, the newest arrivals are expected to last this long, in seconds.
const UNABATED_S: f64 = 200.0;
/// Seconds that show a burst, or the end of a rush. A burst is expected to last as long again.
const NEWEST_S: u32 = 3;

/// Arrivals of a class in the last windows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecentArrivals {
    /// The current window.
    window: u32,
    /// Arrivals by window, the current one first.
    counts: Vec<u64>,
}

/// The arrivals to come: those of a rush or of a steady flow, whichever are more, and a burst.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ExpectedArrivals {
    rush: Rush,
    steady: Flow,
    burst: Flow,
    /// The newest arrivals, if they go on for a while.
    unabated: Flow,
}

/// Arrivals that fade exponentially.
#[derive(Debug, Clone, Copy, Default)]
struct Flow {
    per_s: f64,
    lasts_s: f64,
}

/// Arrivals that follow a logistic curve, of which the users so far are the beginning.
#[derive(Debug, Clone, Copy, Default)]
struct Rush {
    /// Users who come in all.
    all: f64,
    /// Time from now until half of them have come, in seconds. Negative if they have.
    half_s: f64,
    /// Width of the curve, in seconds.
    width_s: f64,
}

impl RecentArrivals {
    /// Counts users who arrive now.
    pub fn add(&mut self, now_s: u32, users: u64) {
        let window = now_s / WINDOW_S;
        let passed = window.saturating_sub(self.window) as usize;
        self.window = self.window.max(window);
        if users > 0 || !self.counts.is_empty() {
            let new = passed.min(WINDOWS).max(usize::from(self.counts.is_empty()));
            self.counts.splice(0..0, std::iter::repeat_n(0, new));
            self.counts.truncate(WINDOWS);
            self.counts[0] = self.counts[0].saturating_add(users);
        }
    }

    /// Returns the arrivals to come. `waiting` has the class's waiting users by arrival second.
    pub fn expected(
        &self,
        now_s: u32,
        is_steady: bool,
        waiting: &BTreeMap<u32, u64>,
    ) -> ExpectedArrivals {
        // A steady flood of bots can hide the rush of a small class.
        let is_steady = is_steady && Self::are_steady(std::iter::once(self), now_s);
        let per_s = self.minutes(now_s).iter().sum::<f64>() / (60 * MINUTES) as f64;
        let mut expected = ExpectedArrivals {
            rush: self.rush(now_s),
            burst: Flow::default(),
            unabated: Flow::default(),
            steady: Flow {
                per_s: if is_steady { per_s } else { 0.0 },
                lasts_s: LASTING_S,
            },
        };
        // Both follow whole windows. If the newest arrivals are far fewer, the rush has broken off.
        let windows = if now_s % WINDOW_S < NEWEST_S { 2 } else { 1 };
        let newest_s = f64::from(now_s % WINDOW_S + (windows - 1) * WINDOW_S);
        let newest = self.in_windows(now_s, 0, windows as usize);
        expected.unabated = Flow {
            per_s: newest / newest_s,
            lasts_s: UNABATED_S,
        };
        let most = 2.0 * (newest + 3.0 * (newest + 1.0).sqrt());
        expected.rush.all *= (most / expected.rush.between(-newest_s, 0.0)).min(1.0);
        expected.steady.per_s = expected.steady.per_s.min(most / newest_s);
        // The users of a single second are no burst that goes on.
        let newest = waiting.range(now_s.saturating_sub(NEWEST_S)..=now_s);
        let is_burst = newest.clone().count() > 1;
        let newest: f64 = newest.map(|(_, &users)| users as f64).sum();
        let lasts_s = f64::from(NEWEST_S);
        let surplus = newest - 3.0 * newest.sqrt() - expected.between(0.0, lasts_s);
        if is_burst && surplus > 0.0 {
            let per_s = surplus / lasts_s;
            expected.burst = Flow { per_s, lasts_s };
        }
        expected
    }

    /// Returns the users of the last windows that are over, the oldest first. Each comes with the
    /// seconds since its end.
    pub fn past_windows(&self, now_s: u32, count: usize) -> impl Iterator<Item = (u32, u64)> {
        (1..=count.min(WINDOWS - 1)).rev().map(move |back| {
            let age_s = now_s % WINDOW_S + (back as u32 - 1) * WINDOW_S;
            (age_s, self.in_windows(now_s, back, back + 1) as u64)
        })
    }

    /// Returns the users of the window that is not over.
    pub fn newest(&self, now_s: u32) -> f64 {
        self.in_windows(now_s, 0, 1)
    }

    /// Returns the users of that window, or of the one before if they are more.
    pub fn busiest(&self, now_s: u32) -> u64 {
        let missed = (now_s / WINDOW_S).saturating_sub(self.window) as usize;
        let recent = self.counts.iter().take(2_usize.saturating_sub(missed));
        recent.copied().max().unwrap_or(0)
    }

    /// Arrivals in some windows, counted back from the one of `now_s`.
    fn in_windows(&self, now_s: u32, from: usize, until: usize) -> f64 {
        let missed = (now_s / WINDOW_S).saturating_sub(self.window) as usize;
        let windows = from.saturating_sub(missed)..until.saturating_sub(missed);
        let counts = self.counts.iter().take(windows.end).skip(windows.start);
        counts.fold(0.0, |sum, &users| sum + users as f64)
    }

    /// Arrivals of each of the last minutes. The current window is not over yet.
    fn minutes(&self, now_s: u32) -> [f64; MINUTES] {
        std::array::from_fn(|at| self.in_windows(now_s, 1 + at * STEP, 1 + (at + 1) * STEP))
    }

    /// Whether users have come evenly for minutes. A single class has too few users to tell.
    pub fn are_steady<'a>(classes: impl Iterator<Item = &'a Self>, now_s: u32) -> bool {
        let minutes = classes.fold([0.0; MINUTES], |sum, class| {
            let minutes = class.minutes(now_s);
            std::array::from_fn(|at| sum[at] + minutes[at])
        });
        let mean = minutes.iter().sum::<f64>() / MINUTES as f64;
        let most = STEADY * mean + 2.0 * mean.sqrt();
        minutes.iter().all(|users| (users - mean).abs() <= most)
    }

    /// Expects a rush to go on as a logistic curve. Of such a curve, the inverse of the users so far falls exponentially
    /// to that of all users. So their numbers at three times give the whole curve.
    fn rush(&self, now_s: u32) -> Rush {
        let in_windows = |from, until| self.in_windows(now_s, from, until);
        // The current window is not over yet.
        let (late, early) = (in_windows(1, 1 + STEP), in_windows(1 + STEP, 1 + 2 * STEP));
        let before = in_windows(1 + 2 * STEP, WINDOWS);
        let sofar = before + early + late;
        if late == 0.0 {
            return Rush::default();
        }
        let step_s = f64::from(STEP as u32 * WINDOW_S);
        let growth = (late + NOISE) / (early + NOISE);
        let falls = (growth * (before + NOISE) / (sofar + NOISE)).clamp(0.01, 0.95);
        let come = 1.0 - late / (before + early + NOISE) * falls / (1.0 - falls);
        let come = come.clamp(1.0 / MOST_TIMES, 0.999);
        let width_s = -step_s / falls.ln();
        Rush {
            all: sofar / come,
            half_s: -width_s * (come / (1.0 - come)).ln() - f64::from(now_s % WINDOW_S),
            width_s,
        }
    }

    /// Whether a state can have this at that time.
    pub fn is_sound(&self, now_s: u32) -> bool {
        self.window <= now_s / WINDOW_S && self.counts.len() <= WINDOWS
    }
}

impl ExpectedArrivals {
    /// Users who arrive between two times if a rush has a flat top, which no curve foresees.
    pub fn unabated(self, from_s: f64, until_s: f64) -> f64 {
        self.unabated.between(from_s, until_s)
    }

    /// Users who arrive between two times, in seconds from now.
    pub fn between(self, from_s: f64, until_s: f64) -> f64 {
        let rush = self.rush.between(from_s, until_s);
        rush.max(self.steady.between(from_s, until_s)) + self.burst.between(from_s, until_s)
    }
}

impl Flow {
    fn between(self, from_s: f64, until_s: f64) -> f64 {
        let left = |t: f64| (-t / self.lasts_s.max(1.0)).exp();
        self.per_s * self.lasts_s * (left(from_s) - left(until_s))
    }
}

impl Rush {
    fn between(self, from_s: f64, until_s: f64) -> f64 {
        let by = |t: f64| 1.0 / (1.0 + ((self.half_s - t) / self.width_s.max(1.0)).exp());
        self.all * (by(until_s) - by(from_s))
    }
}
