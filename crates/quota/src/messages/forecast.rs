//! Forecast of a region's waits, which front-ends use to tell their users how long they wait.

use serde::{Deserialize, Serialize};

/// When the waiting users of a region can expect to enter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegionForecast {
    /// The second of cluster time in which the forecast was made.
    pub made_s: u32,
    /// By class. Classes without a forecast are left out.
    pub classes: Vec<ClassForecast>,
}

/// When the waiting users of one class can expect to enter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClassForecast {
    /// The class's position in the pool's rules.
    pub class: u8,
    /// By arrival second, none twice. Users who arrive between two of them can expect a time between theirs. Those who arrive
    /// after the last one wait as long as it does.
    pub entries: Vec<ExpectedEntry>,
}

/// When the users of one arrival second can expect to enter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedEntry {
    /// The second of cluster time in which they arrived.
    pub arrived_s: u32,
    /// The second by which half of such forecasts come true.
    pub p50_s: u32,
    /// The second by which nine in ten of them come true.
    pub p90_s: u32,
}

/// An expected wait: at most `p50_s` half of the time, and at most `p90_s` nine times in ten.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    /// Seconds.
    pub p50_s: u32,
    /// Seconds, at least `p50_s`.
    pub p90_s: u32,
}

/// The shortest expected wait, in seconds. A front-end gets the slot for a new user with the answer to its second report.
const SOONEST_S: u32 = 2;

impl RegionForecast {
    /// How much longer a user who arrived in this second can expect to wait. `None` if there is no forecast.
    pub fn wait(&self, class: u8, arrived_s: u32, now_s: u32) -> Option<Wait> {
        let class = self
            .classes
            .iter()
            .find(|forecast| forecast.class == class)?;
        class.wait(arrived_s, now_s)
    }
}

impl ClassForecast {
    fn wait(&self, arrived_s: u32, now_s: u32) -> Option<Wait> {
        let next = self
            .entries
            .partition_point(|entry| entry.arrived_s <= arrived_s);
        let after = self.entries.get(next).or(self.entries.last())?;
        let before = next
            .checked_sub(1)
            .and_then(|at| self.entries.get(at))
            .unwrap_or(after);
        let between = |from_s: u32, until_s: u32| {
            // The entry is that of the first user of a second. This one is in the middle.
            let all = 2 * u64::from(after.arrived_s.saturating_sub(before.arrived_s));
            let passed = 2 * u64::from(arrived_s.saturating_sub(before.arrived_s)) + 1;
            let part = u64::from(until_s.saturating_sub(from_s)) * passed.min(all) / all.max(1);
            let enters_s = from_s
                .saturating_add(u32::try_from(part).unwrap_or(u32::MAX))
                .saturating_add(arrived_s.saturating_sub(after.arrived_s));
            enters_s.saturating_sub(now_s).max(SOONEST_S)
        };
        let p50_s = between(before.p50_s, after.p50_s);
        let p90_s = between(before.p90_s, after.p90_s).max(p50_s);
        Some(Wait { p50_s, p90_s })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_counts_down_and_is_longer_for_later_users() {
        let entry = |arrived_s, p50_s, p90_s| ExpectedEntry {
            arrived_s,
            p50_s,
            p90_s,
        };
        let expected = ClassForecast {
            class: 0,
            entries: vec![entry(100, 200, 220), entry(110, 300, 360)],
        };
        let wait = |arrived_s, now_s| {
            let wait = expected.wait(arrived_s, now_s).unwrap();
            (wait.p50_s, wait.p90_s)
        };
        assert_eq!(wait(100, 110), (95, 117));
        assert_eq!(wait(105, 110), (145, 187));
        assert_eq!(wait(105, 130), (125, 167));
        assert_eq!(wait(90, 110), (90, 110), "earlier than the first");
        assert_eq!(wait(115, 115), (190, 250), "later than the last");
        assert_eq!(wait(100, 400), (2, 2), "it is their turn");
        assert_eq!(ClassForecast::default().wait(0, 0), None);
    }
}
