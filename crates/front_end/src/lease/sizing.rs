//! Decides how many slots to ask for. The number rises at once with demand and falls slowly.

use std::time::Duration;

/// Spare slots as a fraction of the slots in use: one in 10.
const HEADROOM_PART: u64 = 10;
/// Time constant of the decline: after 10 s without demand, about a third of a surplus is left.
const SHRINK_TIME: Duration = Duration::from_secs(10);
/// A surplus below an eighth of the wanted slots stays, so that small ripples in demand change nothing.
const SURPLUS_PART: u64 = 8;
/// A rise below an eighth of the wanted slots waits for the next regular renewal.
const JUMP_PART: u64 = 8;

/// Refused users count as gone after this time without another refusal.
const BACKLOG_TIME: Duration = Duration::from_secs(60);

/// Demand at one instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Demand {
    /// Seats that are open.
    pub in_use: u64,
    /// Users who found no seat.
    pub unserved: u64,
    /// Slots to ask for, if the front-end counts them itself.
    pub wanted: Option<u64>,
}

/// The slots asked for so far.
#[derive(Debug, Clone)]
pub struct Sizing {
    spare: u64,
    wanted: u64,
    since: Duration,
    /// Users who were refused while slots were still to come, and when the last of them was.
    backlog: (u64, Duration),
}

impl Sizing {
    /// Asks for at least `spare` slots beyond those in use.
    pub fn new(spare: u64) -> Self {
        Self {
            spare,
            wanted: 0,
            since: Duration::ZERO,
            backlog: (0, Duration::ZERO),
        }
    }

    /// Slots that the holder last asked for.
    pub fn wanted(&self) -> u64 {
        self.wanted
    }

    /// Slots that cover the demand, whatever the holder asked for before.
    fn need(&self, demand: Demand) -> u64 {
        if let Some(wanted) = demand.wanted {
            return wanted;
        }
        let headroom = self.spare.max(demand.in_use / HEADROOM_PART);
        demand
            .in_use
            .saturating_add(demand.unserved)
            .saturating_add(self.backlog.0)
            .saturating_add(headroom)
    }

    /// Adds refusals up while `to_come` slots of the target are with other holders. Otherwise the
    /// cluster would reclaim only the slots for one second's users in each reclaim time.
    pub fn note_refusals(&mut self, now: Duration, refused: u64, to_come: u64) {
        let (users, last) = self.backlog;
        self.backlog = match refused {
            0 if now >= last + BACKLOG_TIME => (0, last),
            0 => (users.min(to_come), last),
            _ => (users.saturating_add(refused).min(to_come), now),
        };
    }

    /// Whether demand has risen so far that the next renewal should not wait.
    pub fn jumped(&self, demand: Demand) -> bool {
        self.need(demand) > self.wanted.saturating_add(self.wanted / JUMP_PART)
    }

    /// Returns the number of slots to ask for now.
    pub fn update(&mut self, now: Duration, demand: Demand) -> u64 {
        let need = self.need(demand);
        let passed = now.saturating_sub(self.since).min(SHRINK_TIME);
        self.since = now;
        if need >= self.wanted || demand.wanted.is_some() {
            self.wanted = need;
        } else {
            let surplus = self.wanted - need;
            if surplus > self.wanted / SURPLUS_PART {
                let part = u128::from(surplus) * passed.as_nanos() / SHRINK_TIME.as_nanos();
                self.wanted -= u64::try_from(part).unwrap_or(surplus).clamp(1, surplus);
            }
        }
        self.wanted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn demand(in_use: u64, unserved: u64) -> Demand {
        Demand {
            in_use,
            unserved,
            wanted: None,
        }
    }

    #[test]
    fn wanted_slots_rise_at_once_with_a_spare_tenth() {
        let mut sizing = Sizing::new(5);
        assert_eq!(sizing.update(Duration::ZERO, demand(0, 0)), 5);
        assert_eq!(sizing.update(Duration::ZERO, demand(1_000, 200)), 1_300);
        assert!(!sizing.jumped(demand(1_000, 300)), "within an eighth");
        assert!(sizing.jumped(demand(1_000, 400)));
    }

    #[test]
    fn wanted_slots_fall_slowly_and_ignore_ripples() {
        let mut sizing = Sizing::new(0);
        sizing.update(Duration::ZERO, demand(0, 1_000));
        assert_eq!(sizing.update(Duration::from_secs(1), demand(700, 0)), 977);
        let mut now = Duration::from_secs(1);
        for _ in 0..80 {
            now += Duration::from_secs(1);
            sizing.update(now, demand(0, 0));
        }
        assert_eq!(sizing.wanted(), 0, "an idle front-end ends with its spare");
        sizing.update(now, demand(0, 100));
        now += Duration::from_secs(60);
        assert_eq!(sizing.update(now, demand(0, 90)), 100, "a ripple");
    }

    #[test]
    fn refusals_add_up_while_slots_are_to_come() {
        let (mut sizing, at) = (Sizing::new(0), Duration::from_secs);
        for second in 0..10 {
            sizing.note_refusals(at(second), 5, 40);
        }
        assert_eq!(sizing.update(at(10), demand(0, 5)), 45);
        sizing.note_refusals(at(11), 0, 30);
        assert_eq!(sizing.need(demand(0, 0)), 30);
        sizing.note_refusals(at(70), 0, 30);
        assert_eq!(sizing.need(demand(0, 0)), 0, "the users have gone");
    }

    #[test]
    fn the_largest_demand_does_not_overflow() {
        let mut sizing = Sizing::new(u64::MAX);
        assert_eq!(
            sizing.update(Duration::ZERO, demand(u64::MAX, u64::MAX)),
            u64::MAX
        );
        assert!(!sizing.jumped(demand(u64::MAX, u64::MAX)));
    }
}
