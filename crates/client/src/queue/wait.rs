//! Predicts how long a user waits, and measures how good the predictions are.

use quota::Wait;

use super::slab::{BySecond, Entry};
use super::{Place, Queue};

impl Queue {
    /// Returns a user's place in the queue.
    pub(super) fn place(&mut self, at: u32, now_s: u32) -> Place {
        let Entry { class, second, .. } = self.users[at];
        let class = usize::from(class);
        let ahead = self.waiting[class]
            .ahead_of_last(second)
            .unwrap_or_else(|| {
                if self.counted_s != now_s {
                    self.waiting.iter_mut().for_each(BySecond::count);
                    self.counted_s = now_s;
                }
                self.waiting[class].ahead(second)
            });
        Place {
            class: self.users[at].class,
            ahead: ahead.saturating_add(self.gates.ahead(self.users[at].class, second)),
            wait: self.expected_wait(at, now_s),
            enter_within_s: None,
        }
    }

    /// The second of cluster time in which the known forecast was made, 0 for none.
    pub fn forecast_s(&self) -> u32 {
        self.forecast.made_s
    }

    fn expected_wait(&self, at: u32, now_s: u32) -> Option<Wait> {
        let Entry { class, second, .. } = self.users[at];
        self.forecast.wait(class, second, now_s)
    }
}

/// Accuracy of the waits predicted on arrival.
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
