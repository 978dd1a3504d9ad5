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

/// With fewer users than this between two entries, their seconds say more than their order.
const FEW_USERS: f64 = 4.0;

impl RegionForecast {
    /// How much longer a user who arrived in this second can expect to wait. `None` if there is no forecast.
    pub fn wait(&self, class: u8, arrived_s: u32, now_s: u32) -> Option<Wait> {
        self.wait_in_queue(class, arrived_s, now_s, &|_| 0)
    }

    /// The same for a front-end that knows how many of its users of the class arrived `before` a
    /// second. The entries of a long queue are minutes apart, and users don't arrive evenly.
    pub fn wait_in_queue(
        &self,
        class: u8,
        arrived_s: u32,
        now_s: u32,
        before: &dyn Fn(u32) -> u64,
    ) -> Option<Wait> {
        let class = self
            .classes
            .iter()
            .find(|forecast| forecast.class == class)?;
        class.wait(arrived_s, now_s, self.made_s, before)
    }
}

impl ClassForecast {
    fn wait(
        &self,
        arrived_s: u32,
        now_s: u32,
        made_s: u32,
        users_before: &dyn Fn(u32) -> u64,
    ) -> Option<Wait> {
        let next = self
            .entries
            .partition_point(|entry| entry.arrived_s <= arrived_s);
        let after = self.entries.get(next).or(self.entries.last())?;
        let before = next
            .checked_sub(1)
            .and_then(|at| self.entries.get(at))
            .unwrap_or(after);
        // The entry is that of the first user of a second. This one is in the middle.
        let seconds = f64::from(after.arrived_s.saturating_sub(before.arrived_s));
        let passed = f64::from(arrived_s.saturating_sub(before.arrived_s)) + 0.5;
        let mut part = (passed / seconds.max(1.0)).min(seconds).min(1.0);
        if (before.arrived_s..after.arrived_s).contains(&arrived_s) && after.arrived_s <= made_s {
            let first = users_before(before.arrived_s);
            let until = |second| users_before(second).saturating_sub(first) as f64;
            let (ahead, few) = (until(arrived_s).midpoint(until(arrived_s + 1)), FEW_USERS);
            part = ((ahead + few * part) / (until(after.arrived_s) + few)).min(1.0);
        }
        let between = |from_s: u32, until_s: u32| {
            let part = (f64::from(until_s.saturating_sub(from_s)) * part) as u32;
            let enters_s = from_s
                .saturating_add(part)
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
            let wait = expected.wait(arrived_s, now_s, 110, &|_| 0).unwrap();
            (wait.p50_s, wait.p90_s)
        };
        assert_eq!(wait(100, 110), (95, 117));
        assert_eq!(wait(105, 110), (145, 187));
        assert_eq!(wait(105, 130), (125, 167));
        assert_eq!(wait(90, 110), (90, 110), "earlier than the first");
        assert_eq!(wait(115, 115), (190, 250), "later than the last");
        assert_eq!(wait(100, 400), (2, 2), "it is their turn");
        assert_eq!(ClassForecast::default().wait(0, 0, 0, &|_| 0), None);
        let all_in_second_100 = |second| if second > 100 { 996 } else { 0 };
        let wait = expected.wait(101, 110, 110, &all_in_second_100).unwrap();
        assert_eq!(wait.p50_s, 189, "behind nearly all users of the period");
    }
}
