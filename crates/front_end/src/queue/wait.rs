//! Predicts how long a user waits, and measures how good the predictions are.

use std::sync::Arc;

use quota::{RegionForecast, Wait};

use super::arrival_rate::ArrivalRate;
use super::slab::{BySecond, Entry, State};
use super::{Place, Queue};

/// A forecast doesn't know of the arrivals of its last seconds: their reports are on their way.
const UNREPORTED_S: u32 = 1;
/// The first figure that a user reads counts as their prediction if it comes this soon, in seconds.
const ON_ARRIVAL_S: u32 = 15;

/// The wait of a user who has a slot, and is called within moments.
const ADMITTED: Wait = Wait { p50_s: 2, p90_s: 8 };

/// The knowledge from which a queue predicts waits.
#[derive(Debug, Default)]
pub struct Waits {
    /// When the region's waiting users can expect to enter.
    pub forecast: Arc<RegionForecast>,
    /// Second in which the users ahead of each second were last counted.
    counted_s: Option<u32>,
    pub accuracy: Accuracy,
    pub arrivals: ArrivalRate,
}

impl Waits {
    /// A forecast from before a surge would promise its users the wait of a quiet moment.
    fn foresees(&self, arrival_s: u32) -> bool {
        let unknown_s = self.forecast.made_s.saturating_sub(UNREPORTED_S);
        arrival_s < unknown_s || self.arrivals.surged_s() < Some(unknown_s)
    }

    fn expected_wait(&self, user: &Entry, waiting: &BySecond<0>, now_s: u32) -> Option<Wait> {
        let Entry { class, second, .. } = *user;
        if user.state == State::Admitted {
            // The forecast is about those who still lack a slot, and may say an hour.
            return Some(ADMITTED);
        }
        if !self.foresees(second) {
            return None;
        }
        let before = |second| waiting.ahead(second);
        self.forecast.wait_in_queue(class, second, now_s, &before)
    }
}

impl Queue {
    /// Returns a user's place in the queue.
    pub(super) fn place(&mut self, at: u32, now_s: u32) -> Place {
        let Entry { class, second, .. } = self.users[at];
        let class = usize::from(class);
        self.count_ahead(now_s);
        let waiting = &self.users.waiting[class];
        let ahead = waiting.ahead(second) + self.waiting_before(self.users[at].class);
        let wait = self.waits.expected_wait(&self.users[at], waiting, now_s);
        if let Some(waited_s @ ..=ON_ARRIVAL_S) = now_s.checked_sub(second) {
            self.users[at].set_prediction(waited_s, wait);
        }
        Place {
            class: self.users[at].class,
            ahead,
            wait,
            enter_within_s: None,
        }
    }

    /// Returns the place that another gate's user would have here, and their wait. `before` counts
    /// the users at that gate who arrived before a second.
    pub(crate) fn place_of(
        &mut self,
        class: u8,
        second: u32,
        now_s: u32,
        before: &dyn Fn(u32) -> u64,
    ) -> Place {
        self.count_ahead(now_s);
        let waiting = self.users.waiting.get(usize::from(class));
        let wait = || {
            self.waits
                .forecast
                .wait_in_queue(class, second, now_s, before)
        };
        Place {
            class,
            ahead: waiting.map_or(0, |it| it.ahead(second)) + self.waiting_before(class),
            wait: self.waits.foresees(second).then(wait).flatten(),
            enter_within_s: None,
        }
    }

    /// Returns the open classes whose priority lets all their users enter before those of a class.
    pub(crate) fn classes_before(&self, class: u8) -> impl Iterator<Item = u8> {
        let all = (0..).zip(&self.users.waiting).map(|it| it.0);
        all.filter(move |&it| self.rank(it) < self.rank(class) && !self.modes.is_shut(it))
    }

    /// Counts the waiting users of those classes.
    pub(super) fn waiting_before(&self, class: u8) -> u64 {
        self.classes_before(class)
            .map(|it| self.users.waiting[usize::from(it)].len())
            .sum()
    }

    fn count_ahead(&mut self, now_s: u32) {
        if self.waits.counted_s.replace(now_s) != Some(now_s) {
            self.users.waiting.iter_mut().for_each(BySecond::count);
        }
    }

    /// The second of cluster time in which the known forecast was made, 0 for none.
    pub fn forecast_s(&self) -> u32 {
        self.waits.forecast.made_s
    }
}

/// Accuracy of the waits predicted on arrival, or within seconds of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Accuracy {
    /// Users who got a prediction and have been called since.
    pub predicted: u64,
    /// How many of them waited no longer than the predicted median.
    pub within_p50: u64,
    /// How many of them waited no longer than the predicted 90th percentile.
    pub within_p90: u64,
    /// Users by the ratio of their wait to the predicted median, in steps of a quarter: below 0.25, below 0.5 and so
    /// on. The last one counts ratios of 4 and more.
    pub quarters: [u64; 17],
}

impl Accuracy {
    /// Counts a user who is called now.
    pub(super) fn count(&mut self, entry: &Entry, now_s: u32) {
        let [p50, p90] = entry.predicted_s.map(u32::from);
        if p50 == 0 {
            return;
        }
        let waited = now_s.saturating_sub(entry.second);
        self.predicted += 1;
        self.within_p50 += u64::from(waited <= p50);
        self.within_p90 += u64::from(waited <= p90);
        let quarter = u64::from(waited) * 4 / u64::from(p50);
        self.quarters[usize::try_from(quarter).unwrap_or(16).min(16)] += 1;
    }
}
