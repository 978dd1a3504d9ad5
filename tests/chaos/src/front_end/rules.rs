//! Judges a log by the five rules of the protocol.

use std::fmt;
use std::time::Duration;

use serde::Serialize;

use super::log::Event;

/// Time for the front-end to act on an event, and for its output to arrive.
pub const GRACE: Duration = Duration::from_secs(1);
/// The rules, as the book names them.
const NAMES: [&str; 5] = [
    "Stop in time",
    "Never use more than slots",
    "Slots above kept are gone",
    "Come down to target",
    "Sessions end with the lease",
];

/// The first thing that a front-end did wrong.
#[derive(Debug, Clone, Serialize)]
pub struct Failure {
    /// From 1 to 5; `None` if the front-end kept the budget, but broke a term or didn't work.
    pub rule: Option<usize>,
    name: Option<&'static str>,
    at_s: f64,
    step: &'static str,
    what: String,
}

impl Failure {
    pub fn new(log: &[(Duration, Event)], at: Duration, rule: Option<usize>, what: String) -> Self {
        let step = log.iter().rev().find_map(|it| match it.1 {
            Event::Step(step) if it.0 <= at => Some(step),
            _ => None,
        });
        Self {
            rule,
            name: rule.map(|rule| NAMES[rule - 1]),
            at_s: at.as_secs_f64(),
            step: step.unwrap_or_default(),
            what,
        }
    }

    /// Names the term that was broken.
    pub fn of_term(self, name: &'static str) -> Self {
        let name = Some(name);
        Self { name, ..self }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.rule, self.name) {
            (Some(rule), Some(name)) => write!(f, "rule {rule}, \"{name}\", broke ")?,
            (None, Some(name)) => write!(f, "\"{name}\" broke ")?,
            (_, None) => {}
        }
        write!(
            f,
            "at {:.1} s, in the step \"{}\":\n  {}.",
            self.at_s, self.step, self.what
        )
    }
}

/// The front-end's users and rights after an event.
#[derive(Debug, Clone, Copy, Default)]
struct State {
    at: Duration,
    users: u64,
    /// Whether the event was an admission.
    has_admitted: bool,
    granted: u64,
    /// The granted slots, less those given back since.
    slots: u64,
    target: u64,
    /// `None` before the first grant.
    until: Option<Duration>,
}

impl State {
    fn after(mut self, at: Duration, event: Event) -> Self {
        (self.at, self.has_admitted) = (at, false);
        match event {
            Event::Step(_) => {}
            Event::Users(users) => (self.has_admitted, self.users) = (users > self.users, users),
            Event::Kept(kept) => self.slots = self.slots.min(kept),
            Event::Grant {
                slots,
                target,
                until,
            } => {
                (self.granted, self.slots, self.target) = (slots, slots, target);
                self.until = self.until.max(Some(until));
            }
        }
        self
    }
}

/// Returns the first broken rule up to `end`.
pub fn judge(log: &[(Duration, Event)], end: Duration) -> Result<(), Failure> {
    let mut states = vec![State::default()];
    // Slots that an answer has taken away, and the time in which they stay usable.
    let mut reclaims = Vec::new();
    for &(at, event) in log {
        let before = states[states.len() - 1];
        let after = before.after(at, event);
        if let (Event::Grant { .. }, Some(until)) = (event, before.until)
            && after.slots < before.slots
        {
            reclaims.push((at..until + GRACE, before.slots - after.slots));
        }
        states.push(after);
    }
    for (nth, state) in states.iter().enumerate() {
        let next = states.get(nth + 1).map_or(end, |it| it.at);
        // The most that the front-end was allowed within the grace before a moment.
        let most = |at: Duration, of: fn(&State) -> u64| {
            let first = states[..=nth].partition_point(|it| it.at + GRACE <= at);
            states[first.saturating_sub(1)..=nth]
                .iter()
                .map(of)
                .max()
                .unwrap_or(0)
        };
        let State {
            at,
            users,
            granted,
            slots,
            target,
            ..
        } = *state;
        let fail = |at, rule, what| Err(Failure::new(log, at, Some(rule), what));
        if let Some(until) = state.until.filter(|&it| users > 0 && it + GRACE < next) {
            let ended = format!("the grant ended at {:.1} s", until.as_secs_f64());
            // A front-end that counts wrongly breaks rule 5 too, but that isn't the cause.
            let mut expired = states[nth..]
                .iter()
                .take_while(|it| it.until == state.until);
            return match expired.find(|it| it.has_admitted && it.at > until + GRACE) {
                Some(late) => fail(late.at, 1, format!("a user entered, although {ended}")),
                None => fail(
                    until + GRACE,
                    5,
                    format!("{users} still in, although {ended}"),
                ),
            };
        }
        let reclaimed = |by: Duration| -> u64 {
            let usable = reclaims
                .iter()
                .filter(|it| it.0.start <= at && by <= it.0.end);
            usable.map(|it| it.1).sum()
        };
        let uncovered = users.saturating_sub(most(next, |it| it.slots));
        if uncovered > reclaimed(next) && uncovered <= reclaimed(at) {
            let what = format!("{users} still in, although all but {granted} slots were reclaimed");
            return fail(next, 5, what);
        }
        if users > most(next, |it| it.granted) + reclaimed(next) {
            return fail(
                at,
                2,
                format!("{users} in, with a grant of {granted} slots"),
            );
        }
        if uncovered > reclaimed(next) {
            return fail(
                at,
                3,
                format!("{users} in, after a request that kept {slots} slots"),
            );
        }
        if state.has_admitted && users > most(at, |it| it.target) {
            return fail(
                at,
                4,
                format!("user number {users} entered, with a target of {target}"),
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use Event::{Kept, Users};

    fn grant(slots: u64, target: u64, until_s: u64) -> Event {
        let until = Duration::from_secs(until_s);
        Event::Grant {
            slots,
            target,
            until,
        }
    }

    /// Judges events at tenths of a second. They follow 5 users on 5 slots that end at 10 s.
    fn broken(events: &[(u64, Event)]) -> Option<usize> {
        let all = [&[(0, grant(5, 5, 10)), (1, Users(5))], events].concat();
        let log = Vec::from_iter(
            all.iter()
                .map(|it| (Duration::from_millis(it.0 * 100), it.1)),
        );
        judge(&log, Duration::from_secs(20)).err()?.rule
    }

    #[test]
    fn each_rule_is_named() {
        assert_eq!(broken(&[(115, Users(4)), (120, Users(5))]), Some(1));
        assert_eq!(broken(&[(20, Users(6)), (21, Users(0))]), Some(2));
        assert_eq!(broken(&[(20, Kept(3)), (50, Users(0))]), Some(3));
        let lowered = (20, grant(5, 2, 30));
        assert_eq!(broken(&[lowered, (40, Users(2)), (41, Users(3))]), Some(4));
        assert_eq!(broken(&[]), Some(5));
    }

    #[test]
    fn reclaimed_slots_last_until_the_previous_grant_ends() {
        let reclaim = (20, grant(2, 2, 30));
        assert_eq!(broken(&[reclaim, (105, Users(2))]), None);
        assert_eq!(broken(&[reclaim, (115, Users(2))]), Some(5));
    }

    #[test]
    fn output_may_lag_and_sessions_outlast_a_lower_target() {
        assert_eq!(broken(&[(109, Users(0))]), None);
        assert_eq!(
            broken(&[(20, Kept(3)), (29, Users(3)), (99, Users(0))]),
            None
        );
        assert_eq!(
            broken(&[(20, grant(5, 0, 30)), (21, Users(4)), (22, Users(5))]),
            None
        );
    }
}
