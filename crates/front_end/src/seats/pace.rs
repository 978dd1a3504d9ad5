//! Keeps a holder without a queue to its region's rate of new users.

use std::time::Duration;

use quota::limits::STALE_MS;

/// A region saves up its rate for this long.
const BURST: Duration = Duration::from_millis(STALE_MS);

/// Decides whether the rate allows a new user.
///
/// The cluster applies a rate to the slots that a lease gains, and can't see one filled again. So
/// each slot serves one user, and then goes back. While the cluster grants nothing, the holder
/// fills its slots again at its own part of the rate.
#[derive(Debug, Default)]
pub struct Pace {
    /// Time between two new users at that part; `None` without a rate.
    interval: Option<Duration>,
    /// Slots that no user has had yet.
    unused: u64,
    is_cut_off: bool,
    next_turn: Duration,
}

impl Pace {
    /// Takes on the cluster's terms.
    pub fn set(&mut self, interval: Option<Duration>) {
        let before = std::mem::replace(&mut self.interval, interval);
        if interval > before {
            self.unused = before.map_or(u64::MAX, |_| self.unused).min(self.burst());
        }
    }

    /// Most users who may enter at once.
    pub fn burst(&self) -> u64 {
        let users = |it: Duration| BURST.as_nanos().checked_div(it.as_nanos());
        let users = self.interval.and_then(users);
        users.map_or(u64::MAX, |it| it as u64 + 1)
    }

    /// Counts a new user, if the rate allows one.
    pub fn take_turn(&mut self, now: Duration) -> bool {
        let has_turn = self.has_turn(now);
        if has_turn {
            self.unused = self.unused.saturating_sub(1);
            let turn = self.next_turn.clamp(now.saturating_sub(BURST), now);
            self.next_turn = turn.saturating_add(self.interval.unwrap_or_default());
        }
        has_turn
    }

    /// Whether the rate allows a new user.
    pub fn has_turn(&self, now: Duration) -> bool {
        self.interval.is_none() || self.unused > 0 || self.is_cut_off && now >= self.next_turn
    }

    /// Returns the most idle slots that the next request may keep.
    pub fn most_idle(&self) -> Option<u64> {
        (self.interval.is_some() && !self.is_cut_off).then_some(self.unused)
    }

    /// Notes a request that keeps this many idle slots.
    pub fn sent(&mut self, idle: u64) {
        self.unused = self.unused.min(idle);
    }

    /// Notes the slots that a request has gained, or `None` if it got no grant.
    pub fn settled(&mut self, gained: Option<u64>) {
        self.is_cut_off = gained.is_none();
        self.unused = self.unused.saturating_add(gained.unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn turns(pace: &mut Pace, at_s: u32) -> usize {
        (0..100).filter(|_| pace.take_turn(at_s * SECOND)).count()
    }

    #[test]
    fn slots_that_the_lease_gains_are_the_turns_until_no_node_answers() {
        let mut pace = Pace::default();
        assert_eq!((turns(&mut pace, 100), pace.most_idle()), (100, None));
        pace.set(Some(SECOND));
        assert_eq!([100, 200].map(|at_s| turns(&mut pace, at_s)), [4, 0]);
        pace.settled(Some(7));
        pace.sent(5);
        assert_eq!((pace.most_idle(), turns(&mut pace, 201)), (Some(5), 5));
        pace.settled(None);
        assert_eq!(pace.most_idle(), None);
        let cut_off = [201, 202, 204, 300].map(|at_s| turns(&mut pace, at_s));
        assert_eq!(cut_off, [0, 1, 2, 4]);
        pace.set(None);
        assert_eq!(turns(&mut pace, 300), 100);
    }
}
