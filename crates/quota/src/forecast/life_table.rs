//! Estimates at which age sessions end, from a region's [counts](crate::admission::sessions).
//!
//! In a rush, most sessions are about to reach ages that few have reached before. For such ages the
//! counts say little, so each estimate starts from a prior: the mean rate for all classes
//! together, and their estimate for a single class.

use std::array::from_fn;

use crate::admission::sessions::{ClassLifetimes, WINDOW_S, WINDOWS, age_of};
use crate::limits::{SESSION_AGES, SESSION_AGES_S};
use crate::messages::settings::rules::SessionRules;

/// A prior counts as much as this many ended sessions of one age: for all classes, and for one.
const OVERALL_PRIOR: f64 = 8.0;
const CLASS_PRIOR: f64 = 30.0;
/// A class learns nothing from the others if their sessions differ by this factor, as in a flood of
/// bots.
const UNLIKE: f64 = 1.5;
/// An earlier day counts as this many ended sessions at most, and as this many for their pace.
const EARLIER_MOST: f64 = 2_000.0;
const PACE_PRIOR: f64 = 100.0;
/// Standard deviation of that pace between like days.
const PACE_SD: f64 = 0.2;
/// For the higher estimate, it counts as this many.
const CAUTIOUS_PRIOR: f64 = 0.2;
/// A region's sessions show their own pace once this number has ended, or should have.
const FEW_ENDS: f64 = 5.0;
/// An age counts half for the mean rate if this many sessions have passed through it.
const FEW_SESSIONS: f64 = 10.0;
/// Until the counts say otherwise, sessions have at most an hour left on average.
const LOWEST_PRIOR: f64 = 1.0 / WINDOWS as f64;
/// At this rate, hardly a session survives a window.
const HIGHEST_RATE: f64 = 5.0;
/// From the end of a session until the next user has its slot: the front-ends have to report both,
/// and hear of it.
pub(super) const HANDOVER_S: f64 = 1.0;

/// A number for each of the [ages](SESSION_AGES_S).
type ByAge = [f64; SESSION_AGES];

/// The rates at which the sessions of all classes end, per window.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rates(ByAge);

/// The counts of the sessions of a class, or of all classes.
#[derive(Debug, Clone, Default)]
pub(super) struct Evidence {
    ended: ByAge,
    /// Windows that sessions have spent at each age.
    exposure: ByAge,
    /// Windows that the open sessions have yet to spend at their present age.
    pending: ByAge,
}

impl Evidence {
    pub fn new(counted: Option<&ClassLifetimes>) -> Self {
        let mut evidence = Self::default();
        let parts = counted.iter().flat_map(|class| &class.sessions);
        for (age, part) in parts.enumerate() {
            let (all, ended) = part.numbers();
            // The pool counts open sessions at the end of each window. It misses much of the time
            // of short sessions, and counts the newest ones twice.
            let newest = if age == 0 { 1.0 } else { 0.5 };
            let open = (all - ended).max(ended / HIGHEST_RATE);
            let exposure = |exposure: f64, _| open / (newest + (-ended / exposure).exp() / 2.0);
            evidence.ended[age] = ended;
            if open > 0.0 {
                evidence.exposure[age] = (0..4).fold(open, exposure);
            }
        }
        evidence
    }

    /// Returns the counts of all classes together.
    pub fn of_all(classes: &[ClassLifetimes]) -> Self {
        let classes = classes.iter().map(|it| Self::new(Some(it)));
        Self::sum(&Vec::from_iter(classes))
    }

    /// Returns the sessions that have ended, and how many would have at the rates of other counts.
    fn against(&self, other: &Self) -> (f64, f64) {
        let ages = self.exposure.iter().zip(other.rates_alone());
        let expected = ages.map(|(exposure, rate)| exposure * rate).sum();
        (self.ended.iter().sum(), expected)
    }

    /// Returns how unlike those of an earlier day these sessions are; `None` if it had hardly any.
    pub fn misfit(&self, earlier: &Self) -> Option<f64> {
        (earlier.ended.iter().sum::<f64>() >= FEW_SESSIONS).then_some(())?;
        let (ended, expected) = self.against(earlier);
        let (ended, expected) = (ended + 1.0, expected + 1.0);
        let variance = 2.0 / (ended + expected) + PACE_SD.powi(2);
        Some((ended / expected).ln().powi(2) / variance)
    }

    /// Adds the counts of an earlier day, at the pace that today's sessions have shown so far.
    pub fn add_earlier(&mut self, earlier: &Self, trust: f64) {
        let all: f64 = earlier.ended.iter().sum();
        if all < FEW_SESSIONS {
            return;
        }
        let (ended, expected) = self.against(earlier);
        let pace = (ended + PACE_PRIOR) / (expected + PACE_PRIOR);
        let weight = trust * (EARLIER_MOST / all).min(1.0);
        for age in 0..SESSION_AGES {
            self.ended[age] += weight * earlier.ended[age];
            self.exposure[age] += weight * earlier.exposure[age] / pace;
        }
    }

    /// Returns the sessions of all classes that have ended.
    pub fn ended(classes: &[Self]) -> f64 {
        classes.iter().flat_map(|it| it.ended).sum()
    }

    /// Returns the likely and the cautious rates of a region with these counts.
    ///
    /// The likely ones start from the rates of its pool, at the region's own pace, unless its
    /// sessions have shown to be unlike the pool's. The cautious ones are never higher, and expect
    /// hardly any end at an age that its own sessions have survived.
    pub fn rates_in(&self, pool: &Self) -> (Rates, Rates) {
        let (ended, expected) = self.against(pool);
        let pace = (ended + FEW_ENDS) / (expected + FEW_ENDS);
        let likely = match pace.max(1.0 / pace) < UNLIKE {
            true => self.rates(&pool.rates_alone().map(|it| it * pace), OVERALL_PRIOR),
            false => self.rates_alone(),
        };
        let prior = if ended < FEW_ENDS { pool } else { self }.mean_rate();
        let own = self.rates(&[prior; SESSION_AGES], CAUTIOUS_PRIOR);
        (
            Rates(likely),
            Rates(from_fn(|age| likely[age].min(own[age]))),
        )
    }

    /// Adds open sessions, by their age in windows.
    pub fn add_open(&mut self, sessions: &[f64]) {
        for (windows, sessions) in sessions.iter().enumerate().take(WINDOWS - 1) {
            let age = age_of(windows);
            self.pending[age] += sessions * (first_window(age + 1) - windows - 1) as f64;
        }
    }

    pub fn sum(classes: &[Self]) -> Self {
        let sum = |of: fn(&Self) -> &ByAge| from_fn(|age| classes.iter().map(|c| of(c)[age]).sum());
        Self {
            ended: sum(|class| &class.ended),
            exposure: sum(|class| &class.exposure),
            pending: sum(|class| &class.pending),
        }
    }

    /// The rate at which sessions end, per window. The `prior` counts as `weight` ended sessions.
    fn rates(&self, prior: &ByAge, weight: f64) -> ByAge {
        let mut rates = [0.0; SESSION_AGES];
        let mut older = f64::MAX;
        for age in (0..SESSION_AGES).rev() {
            let ended = self.ended[age] + weight;
            let exposure = self.exposure[age] + weight / prior[age];
            // Sessions may end in a bunch at the start of an age that spans minutes. Until the open
            // ones have passed through it, they count as ending no faster than older sessions.
            let pending = self.pending[age];
            let rate = ended / exposure;
            rates[age] = (ended + pending * rate.min(older)) / (exposure + pending);
            older = rates[age];
        }
        rates
    }

    fn rates_alone(&self) -> ByAge {
        self.rates(&[self.mean_rate(); SESSION_AGES], OVERALL_PRIOR)
    }

    /// The rate to expect at ages that few sessions have reached: the mean over a session's life,
    /// as far as counts go. All ends divided by all exposure would be the rate of young sessions,
    /// which are the most in a rush.
    fn mean_rate(&self) -> f64 {
        let (mut open, mut ends, mut time) = (1.0, 0.0, 0.0);
        for age in (0..SESSION_AGES).filter(|&age| self.exposure[age] > 0.0) {
            let (ended, exposure) = (self.ended[age], self.exposure[age]);
            let width = (first_window(age + 1) - first_window(age)) as f64;
            // Open sessions have seen only the beginning of their age.
            let whole = exposure + self.pending[age];
            let sessions = whole / width + ended / 2.0;
            let rate = (ended / exposure).max(f64::EPSILON);
            let ending = open * -(-rate * width * exposure / whole).exp_m1();
            // Older ages say more about the ages that follow.
            let trust = sessions / (sessions + FEW_SESSIONS) * first_window(age + 1) as f64;
            ends += trust * ending;
            time += trust * ending / rate;
            open -= ending;
        }
        (ends / time).max(LOWEST_PRIOR)
    }
}

/// The first window of an age. The last age counts as another hour.
fn first_window(age: usize) -> usize {
    let from_s = SESSION_AGES_S.get(age);
    from_s.map_or(2 * WINDOWS, |from_s| (from_s / WINDOW_S) as usize)
}

/// The age at which the rules end a session while users wait, in windows. `None` beyond an hour,
/// where the pool doesn't tell ages apart.
pub(super) fn limit(rules: &SessionRules) -> Option<usize> {
    let limit_s = rules.max_s.into_iter().chain(rules.when_waiting_s).min()?;
    Some(limit_s.div_ceil(WINDOW_S) as usize).filter(|windows| (1..=WINDOWS).contains(windows))
}

/// Spreads sessions that seem older than the limit over the last age before it. The pool only hears
/// in which age a session ended, so it may have taken a younger one off its count.
pub(super) fn apply_limit(sessions: &mut Vec<f64>, limit: usize) {
    if sessions.len() > limit {
        let older: f64 = sessions.drain(limit..).sum();
        let last = &mut sessions[first_window(age_of(limit - 1))..];
        let each = older / last.len() as f64;
        last.iter_mut().for_each(|sessions| *sessions += each);
    }
}

/// How long the sessions of a class keep their slots.
#[derive(Debug, Clone)]
pub(super) struct LifeTable {
    /// Of the sessions that begin within a step, the part that has its slot at the end of that
    /// step, of the next one, and so on.
    open: Vec<f64>,
    /// The part of the sessions that survives a step, by their age in steps.
    survives: Vec<f64>,
    /// The part of the sessions beyond the table that survives a step.
    beyond: f64,
}

impl LifeTable {
    /// Returns the table of each class, for steps of one window.
    pub fn of_classes(
        classes: &[Evidence],
        Rates(overall): Rates,
        limit: Option<usize>,
    ) -> Vec<Self> {
        let all = Evidence::sum(classes);
        let expected = |of: &Evidence| -> f64 {
            let ages = of.exposure.iter().zip(&overall);
            ages.map(|(exposure, rate)| exposure * rate).sum()
        };
        let ended = |of: &Evidence| of.ended.iter().sum::<f64>();
        let of_class = |class: &Evidence| {
            // The sessions of a class end this many times as fast as those of all classes.
            let expected = ended(&all) * expected(class) / expected(&all).max(f64::EPSILON);
            let times = (ended(class) + CLASS_PRIOR) / (expected + CLASS_PRIOR);
            let rates = match times.max(1.0 / times) < UNLIKE {
                true => class.rates(&overall.map(|rate| rate * times), CLASS_PRIOR),
                false => class.rates_alone(),
            };
            Self::new(rates, limit)
        };
        classes.iter().map(of_class).collect()
    }

    fn new(mut rates: ByAge, limit: Option<usize>) -> Self {
        // The counts of the limit's age include the sessions that the limit has ended.
        if let Some(age) = limit.map(age_of).filter(|&age| age > 0) {
            rates[age] = rates[age].min(rates[age - 1]);
        }
        let survives = rates.map(|rate| (-rate).exp());
        let handover = HANDOVER_S / f64::from(WINDOW_S);
        let mut open = 1.0;
        let mean = |windows| {
            let age = age_of(windows);
            let ending = open * (1.0 - survives[age]);
            open -= ending;
            ending / rates[age] + ending * handover
        };
        let open = (0..limit.unwrap_or(WINDOWS + 1)).map(mean).collect();
        Self::of_steps(open, limit.map_or(survives[SESSION_AGES - 1], |_| 0.0))
    }

    fn of_steps(open: Vec<f64>, beyond: f64) -> Self {
        let survives = |open: &[f64]| open[1] / open[0].max(f64::MIN_POSITIVE);
        Self {
            survives: open.windows(2).map(survives).collect(),
            open,
            beyond,
        }
    }

    /// The part of the sessions that still has its slot at the end of the step in which it began.
    pub fn first_step(&self) -> f64 {
        self.open[0].clamp(0.001, 1.0)
    }

    /// Lets a step pass for open sessions, by their age in steps. Returns how many are left.
    pub fn pass_step(&self, sessions: &mut Vec<f64>) -> f64 {
        let last = self.survives.len();
        let oldest = sessions.drain(last.min(sessions.len())..).sum::<f64>() * self.beyond;
        let mut left = oldest;
        for (sessions, survives) in sessions.iter_mut().zip(&self.survives) {
            *sessions *= survives;
            left += *sessions;
        }
        sessions.insert(0, 0.0);
        if let Some(sessions) = sessions.get_mut(last) {
            *sessions += oldest;
        }
        left
    }

    /// Doubles the width of steps.
    pub fn double(&mut self) {
        let second = |pair: &[f64]| pair.get(1).copied().unwrap_or(pair[0] * self.beyond);
        let open = self
            .open
            .chunks(2)
            .map(|pair| pair[0].midpoint(second(pair)));
        *self = Self::of_steps(open.collect(), self.beyond.powi(2));
    }
}
