//! The times at which users may enter, as the cluster has set them.

use std::collections::BTreeMap;
use std::time::Duration;

use quota::{Schedule, Step};

/// Orders the waiting users of all classes and gates: the lowest enters first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Turn {
    pub rank: (u8, u32),
    pub second: u32,
}

/// The times at which users may enter. Methods take cluster time, which is unknown at first.
#[derive(Debug, Default)]
pub struct Calls {
    /// Whether the region is open: arrivals get a free slot at once.
    pub is_open: bool,
    /// When arrivals may enter without queueing, by the last grant.
    pub walk_in: Schedule,
    /// Admitted users who are called later, by cluster time.
    pub admitted: BTreeMap<Duration, Vec<u64>>,
    /// The first turn at other gates. While no node answers, no later user enters here.
    pub next_elsewhere: Option<Turn>,
}

impl Calls {
    /// Opens or closes the region if its scheduled time has come.
    pub fn update(&mut self, time: Option<Duration>) {
        self.is_open = self.walk_in_before_s(time) > 0;
    }

    /// Users who arrived before this second may enter without being admitted.
    pub fn walk_in_before_s(&self, time: Option<Duration>) -> u32 {
        time.map_or(0, |time| self.walk_in.before_s(ms(time)))
    }

    /// Whether the region is open once the last grant has taken full effect.
    pub fn opens(&self) -> bool {
        self.walk_in.last_before_s() == Step::EVERYONE
    }

    /// Lets no arrival walk in until the next grant.
    pub fn close(&mut self) {
        (self.is_open, self.walk_in) = (false, Schedule::default());
    }

    /// Returns when users are next called, or the region next opens or closes.
    pub fn next(&self, time: Duration) -> Option<Duration> {
        let admitted = self.admitted.keys().next().copied();
        let step = self.walk_in.next_ms(ms(time)).map(Duration::from_millis);
        admitted.into_iter().chain(step).min()
    }
}

/// Whole milliseconds, the unit of schedules.
pub fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
