//! How old the open sessions of a region are, and how long sessions last. The [forecast](crate::forecast) of waits needs
//! both: a portal that filled a minute ago frees few slots now, and many in ten minutes.
//!
//! Front-ends report how many sessions began, and how many ended by age. From this the pool learns a life table (Kaplan
//! and Meier, 1958): of the sessions that reach an age, the part that ends before the next one.

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_CLASSES, MAX_SLOTS, SESSION_AGES, SESSION_AGES_S, session_age};

/// Seconds of a window. Sessions that began in the same window count as equally old.
pub(crate) const WINDOW_S: u32 = 10;
/// Number of windows with a count of their own: one hour. All older sessions share the last count.
pub(crate) const WINDOWS: usize = 360;
/// Unit of a [`Part`], so that small numbers can fade too.
const SCALE: u64 = 1 << 10;
/// In each window, a [`Part`] loses 1 / `FADE`. Half of what the pool has learned fades in an hour of use.
const FADE: u64 = 512;

/// The sessions of one class in a region, by when they began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OpenSessions {
    /// Sessions that began in the current window.
    began: u64,
    /// Sessions that ended in the current window, by [age](SESSION_AGES_S).
    ended: Vec<u64>,
    /// Open sessions that began in earlier windows, the newest first. Number [`WINDOWS`] stands for all older ones, too.
    open: Vec<u64>,
}

/// How long the sessions and the waits of a pool's or a region's users last, by class.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lifetimes {
    /// The last window that taught something.
    window: u32,
    pub classes: Vec<ClassLifetimes>,
}

/// How long the sessions and the waits of a class last.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClassLifetimes {
    /// Sessions that ended within a window, by [age](SESSION_AGES_S).
    pub sessions: Vec<Part>,
    /// Users who gave up within a window.
    pub waits: Part,
}

/// How many out of `all` ended within a window, in units of 1 / 1,024.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    all: u64,
    ended: u64,
}

impl Part {
    pub fn add(&mut self, all: u64, ended: u64) {
        let add = |sum: u64, new: u64| sum.saturating_add(new.saturating_mul(SCALE));
        (self.all, self.ended) = (add(self.all, all), add(self.ended, ended.min(all)));
    }

    fn fade(&mut self) {
        self.all -= self.all.div_ceil(FADE);
        self.ended -= self.ended.div_ceil(FADE);
    }

    /// The numbers of all and of those that ended.
    pub fn numbers(self) -> (f64, f64) {
        let number = |n: u64| n as f64 / SCALE as f64;
        (number(self.all), number(self.ended))
    }

    fn is_sound(self) -> bool {
        self.ended <= self.all
    }
}

impl ClassLifetimes {
    /// Adds the counts of another time.
    pub fn add(&mut self, other: &Self) {
        self.sessions.resize(SESSION_AGES, Part::default());
        let sessions = self.sessions.iter_mut().zip(&other.sessions);
        for (sum, part) in sessions.chain([(&mut self.waits, &other.waits)]) {
            sum.all = sum.all.saturating_add(part.all);
            sum.ended = sum.ended.saturating_add(part.ended.min(part.all));
        }
    }
}

/// The position in [`SESSION_AGES_S`] of sessions that began this many windows ago.
pub(crate) fn age_of(windows: usize) -> usize {
    let windows = u32::try_from(windows).unwrap_or(u32::MAX);
    session_age(windows.saturating_mul(WINDOW_S))
}

impl OpenSessions {
    /// Counts sessions that began or ended now.
    pub fn count(&mut self, began: u64, ended: &[u64]) {
        self.began = self.began.saturating_add(began);
        if self.ended.len() < ended.len() {
            self.ended.resize(ended.len(), 0);
        }
        for (sum, &ended) in self.ended.iter_mut().zip(ended) {
            *sum = sum.saturating_add(ended);
        }
    }

    /// Ends the current window, and adds what it has taught to the `lifetimes`. Nothing was reported in the `empty`
    /// windows after it. No more than `most` sessions count as new, so that a region's front-ends can't teach the pool more
    /// than their slots allow.
    pub fn end_window(&mut self, empty: usize, most: u64, lifetimes: &mut ClassLifetimes) {
        self.began = self.began.min(most);
        let ended = std::mem::take(&mut self.ended);
        let ended = self.settle(&ended);
        let mut all = [0_u64; SESSION_AGES];
        for (windows, &open) in self.open.iter().enumerate() {
            // Within the window, one half of them was younger than this.
            let ages = [
                (windows.saturating_sub(1), open / 2),
                (windows, open.div_ceil(2)),
            ];
            for (windows, open) in ages {
                let all = &mut all[age_of(windows)];
                *all = all.saturating_add(open);
            }
        }
        lifetimes.sessions.resize(SESSION_AGES, Part::default());
        for ((part, open), ended) in lifetimes.sessions.iter_mut().zip(all).zip(ended) {
            part.add(open.saturating_add(ended), ended);
        }
        let empty = std::iter::repeat_n(0, empty.min(WINDOWS));
        self.open.splice(0..0, empty);
        if self.open.len() > WINDOWS {
            let older = self.open.drain(WINDOWS..).fold(0, u64::saturating_add);
            self.open[WINDOWS - 1] = self.open[WINDOWS - 1].saturating_add(older);
        }
        let oldest = self.open.iter().rposition(|&open| open > 0);
        self.open.truncate(oldest.map_or(0, |oldest| oldest + 1));
    }

    /// Adds the sessions that began, and takes those that ended off the ones that have their age. Returns how many had it.
    fn settle(&mut self, ended: &[u64]) -> [u64; SESSION_AGES] {
        self.open.insert(0, std::mem::take(&mut self.began));
        let mut known = [0; SESSION_AGES];
        for (age, (known, &ended)) in known.iter_mut().zip(ended).enumerate() {
            let from = SESSION_AGES_S[age] / WINDOW_S;
            let next = SESSION_AGES_S.get(age + 1);
            let until = next.map_or(usize::MAX, |&from_s| (from_s / WINDOW_S) as usize + 1);
            let until = until.min(self.open.len());
            let from = (from as usize).min(until - 1);
            *known = take(&mut self.open[from..until], ended);
        }
        known
    }

    /// Forgets sessions, because the region has fewer: a front-end has died with them.
    pub fn forget(&mut self, sessions: u64) {
        take(&mut self.open, sessions);
    }

    /// All open sessions.
    pub fn sum(&self) -> u64 {
        self.open.iter().copied().fold(0, u64::saturating_add)
    }

    /// Open sessions by when they began, the newest window first.
    pub fn open_now(&self) -> Vec<u64> {
        let mut now = self.clone();
        now.settle(&self.ended);
        now.open
    }

    /// Whether a state can have this.
    pub fn is_sound(&self) -> bool {
        self.ended.len() <= SESSION_AGES
            && self.open.len() <= WINDOWS
            && self.open.iter().all(|&open| open <= 2 * MAX_SLOTS)
    }
}

impl Lifetimes {
    /// Makes room for what the current window teaches about the first `classes` classes. Older observations fade.
    pub fn begin_window(&mut self, window: u32, classes: usize) {
        if self.classes.len() < classes {
            self.classes.resize_with(classes, ClassLifetimes::default);
        }
        if window > self.window {
            self.window = window;
            for class in &mut self.classes {
                class.waits.fade();
                class.sessions.iter_mut().for_each(Part::fade);
            }
        }
    }

    /// Adds what one window of one region has taught.
    pub fn learn(&mut self, taught: &Self) {
        self.begin_window(taught.window, taught.classes.len());
        for (class, taught) in self.classes.iter_mut().zip(&taught.classes) {
            class.add(taught);
        }
    }

    /// Lets no more users give up in a window than stay. One wrong report would otherwise outweigh
    /// an hour of right ones.
    pub fn without_floods(mut self) -> Self {
        for Part { all, ended } in self.classes.iter_mut().map(|it| &mut it.waits) {
            let stay = *all - *ended;
            *ended = stay.max(SCALE).min(*ended);
            *all = stay + *ended;
        }
        self
    }

    /// The sessions that ended lately.
    pub fn ended(&self) -> f64 {
        let ages = self.classes.iter().flat_map(|class| &class.sessions);
        ages.map(|part| part.numbers().1).sum()
    }

    /// Whether a state can have this at that time.
    pub fn is_sound(&self, now_s: u32) -> bool {
        let is_sound = |class: &ClassLifetimes| {
            let parts = class.sessions.iter().chain([&class.waits]);
            class.sessions.len() <= SESSION_AGES && parts.copied().all(Part::is_sound)
        };
        self.window <= now_s / WINDOW_S
            && self.classes.len() <= MAX_CLASSES
            && self.classes.iter().all(is_sound)
    }
}

/// Takes `amount` off some numbers, in proportion, as far as they have it. Returns how much that was.
fn take(from: &mut [u64], amount: u64) -> u64 {
    let sum = from.iter().fold(0_u128, |sum, &n| sum + u128::from(n));
    let amount = u128::from(amount).min(sum);
    let (mut before, mut taken) = (0, 0);
    for n in from {
        before += u128::from(*n);
        let all = before * amount / sum.max(1);
        *n -= u64::try_from(all - taken).unwrap_or(*n);
        taken = all;
    }
    u64::try_from(taken).unwrap_or(u64::MAX)
}

#[cfg(test)]
#[path = "sessions_tests.rs"]
mod tests;
