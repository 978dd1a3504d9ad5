//! Switches a region between walk-in (arrivals enter at once) and queueing (arrivals wait to be admitted).
//!
//! All front-ends switch at the same cluster time, a while after the decision. Otherwise users could walk in at one
//! front-end while earlier users still queue at another.

use serde::{Deserialize, Serialize};

use crate::limits::{CALM_MS, SETTLE_MS, STEP_MS};
use crate::messages::schedule::{Schedule, Step};
use crate::messages::time::ClusterTime;

/// Arrival seconds that enter one after the other when a region opens. Earlier ones enter together.
const STAGGERED_S: u32 = 3;

/// Who may walk in, and when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WalkIn {
    pub schedule: Schedule,
    /// When the region last had less than it asked for.
    last_short: ClusterTime,
}

impl Default for WalkIn {
    fn default() -> Self {
        Self {
            schedule: Schedule::everyone(),
            last_short: ClusterTime(0),
        }
    }
}

/// How much a region can have of what it asks for: a slot for each waiting user, and the spare slots. These count
/// twice if the region has several front-ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Supply {
    /// The mode admits no users.
    None,
    /// Less than one lot of spare slots.
    Short,
    /// One lot of spare slots, and less than half of the second lot.
    Tight,
    /// Not everything, but enough to stay as it is.
    Enough,
    /// Everything.
    Full,
}

impl WalkIn {
    /// Whether some arrivals may walk in now.
    pub fn is_open(&self, now: ClusterTime) -> bool {
        self.schedule.before_s(now.0) > 0
    }

    /// Whether arrivals may walk in once all steps have taken effect.
    pub fn ends_open(&self) -> bool {
        self.schedule.last_before_s() == Step::EVERYONE
    }

    /// Whether [`WalkIn::decide`] would announce an opening.
    pub fn is_due_to_open(&self, supply: Supply, now: ClusterTime) -> bool {
        let is_calm = now >= self.last_short.plus_ms(CALM_MS);
        let is_switching = self.schedule.next_ms(now.0).is_some();
        supply == Supply::Full && is_calm && !is_switching && !self.ends_open()
    }

    /// Switches the region if its supply asks for it.
    ///
    /// `settle` says that other front-ends have to hear of it first. A region reopens once it has been fully
    /// supplied for [`CALM_MS`], and not before the last admitted user has entered, at `last_entry_ms`.
    pub fn decide(&mut self, supply: Supply, now: ClusterTime, settle: bool, last_entry_ms: u64) {
        if supply < Supply::Full {
            self.last_short = now;
        }
        let now_ms = now.0;
        let wait_ms = if settle { SETTLE_MS } else { 0 };
        let settled_ms = now_ms.saturating_add(wait_ms);
        let is_switching = self.schedule.next_ms(now_ms).is_some();
        let closed = |at_ms| Step { at_ms, before_s: 0 };
        match (supply, self.ends_open()) {
            (Supply::None, true) => self.schedule.replace_ahead(closed(now_ms), now_ms),
            (Supply::None | Supply::Short, false) if is_switching => {
                self.schedule.replace_ahead(closed(now_ms), now_ms);
            }
            // An opening that was announced goes through. Some front-ends have heard of it, and would let users in
            // before earlier users elsewhere.
            (Supply::Short, true) if !is_switching => self.schedule.push(closed(now_ms), now_ms),
            (Supply::Tight, true) if !is_switching => {
                self.schedule.push(closed(settled_ms), now_ms)
            }
            _ if self.is_due_to_open(supply, now) => {
                self.open(settled_ms.max(last_entry_ms), now_ms);
            }
            _ => {}
        }
    }

    /// Opens from `at_ms` on. The last arrival seconds enter one after the other, because
    /// their users may wait at different front-ends.
    fn open(&mut self, at_ms: u64, now_ms: u64) {
        let staggered = if at_ms > now_ms { STAGGERED_S } else { 0 };
        let at_s = ClusterTime(at_ms).second();
        let step_ms = |i: u32| at_ms.saturating_add(u64::from(i) * STEP_MS);
        for i in 0..staggered {
            let before_s = at_s.saturating_add(i + 1).saturating_sub(STAGGERED_S);
            let at_ms = step_ms(i);
            self.schedule.push(Step { at_ms, before_s }, now_ms);
        }
        let everyone = Step {
            at_ms: step_ms(staggered),
            before_s: Step::EVERYONE,
        };
        self.schedule.push(everyone, now_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_MS: u64 = 10_000;

    /// Decides at a time, for a region with several front-ends.
    fn decide(region: &mut WalkIn, supply: Supply, now_ms: u64) {
        region.decide(supply, ClusterTime(now_ms), true, 0);
    }

    fn is_open(region: &WalkIn, now_ms: u64) -> bool {
        region.is_open(ClusterTime(now_ms))
    }

    #[test]
    fn region_reopens_only_after_five_calm_seconds() {
        let mut region = WalkIn::default();
        decide(&mut region, Supply::Enough, START_MS);
        assert!(is_open(&region, START_MS) && region.schedule.next_ms(START_MS).is_none());

        decide(&mut region, Supply::Tight, START_MS);
        let closes = START_MS + SETTLE_MS;
        assert_eq!(region.schedule.next_ms(START_MS + 100), Some(closes));
        assert!(is_open(&region, closes - 1) && !is_open(&region, closes));

        // It doesn't reopen while it is closing, nor before it has been calm.
        decide(&mut region, Supply::Full, START_MS + 500);
        decide(&mut region, Supply::Full, START_MS + CALM_MS - 1);
        assert!(!region.ends_open());
        let calm = ClusterTime(START_MS + CALM_MS);
        region.decide(Supply::Full, calm, true, 20_500);
        assert!(region.ends_open() && !is_open(&region, 20_499) && is_open(&region, 20_500));
    }

    #[test]
    fn an_opening_lets_the_last_seconds_in_one_after_the_other() {
        let limits = |region: &WalkIn| {
            let times = [20_499, 20_500, 20_520, 20_540, 20_560];
            times.map(|time| region.schedule.before_s(time))
        };
        let mut region = WalkIn::default();
        decide(&mut region, Supply::None, START_MS);
        decide(&mut region, Supply::Full, 19_000);
        assert_eq!(limits(&region), [0, 18, 19, 20, Step::EVERYONE]);

        // An announced opening goes through, unless a mode forbids it.
        decide(&mut region, Supply::Short, 19_500);
        assert_eq!(limits(&region), [0, 18, 19, 20, Step::EVERYONE]);
        decide(&mut region, Supply::None, 19_600);
        assert_eq!(limits(&region), [0; 5]);
    }

    #[test]
    fn region_closes_at_once_without_spare_slots_or_with_one_front_end() {
        let mut region = WalkIn::default();
        decide(&mut region, Supply::Short, START_MS);
        assert!(!is_open(&region, START_MS));

        let mut region = WalkIn::default();
        region.decide(Supply::Tight, ClusterTime(START_MS), false, 0);
        assert!(!is_open(&region, START_MS));

        // Even if closing was announced for later.
        let mut region = WalkIn::default();
        decide(&mut region, Supply::Tight, START_MS);
        decide(&mut region, Supply::Short, START_MS + 100);
        assert!(!is_open(&region, START_MS + 100));
    }
}
