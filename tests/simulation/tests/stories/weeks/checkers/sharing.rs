//! No region gets a user above its nominal while another one lacks slots of its own.

use super::Verdict;
use crate::weeks::journal::{Journal, Visit, number};
use crate::weeks::steps::SERVED;

/// A user may enter this long after their turn has come, and the shares follow within 5 s.
const SLACK_S: f64 = 60.0;
/// Longest time for which a user who has vanished holds a slot: the idle limit, and 5 % of it.
const HELD_S: f64 = 1_260.0;

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for visit in journal.visits.iter().filter(|it| !it.is_pupil) {
        let Some(at_s) = visit.entered_s() else {
            continue;
        };
        let since_s = at_s - SLACK_S;
        if journal.has_fault(since_s, at_s) || !journal.views(since_s, at_s).all(|it| it.is_usual())
        {
            continue;
        }
        let of = |region: &'static str| journal.visits.iter().filter(move |it| it.region == region);
        let nominals = |region| {
            journal
                .views(since_s, at_s)
                .map(move |it| number(&it.region(region)["nominal"]))
        };
        let users = of(visit.region).filter(|it| it.is_in_at(at_s)).count() as u64;
        if nominals(visit.region).any(|it| users <= it) {
            continue;
        }
        for owner in SERVED.into_iter().filter(|&it| it != visit.region) {
            let waits = of(owner).any(|it| it.arrived_s < since_s && it.last_wait_s() > Some(at_s));
            let held = of(owner)
                .filter(|it| may_hold_a_slot(it, since_s, at_s))
                .count() as u64;
            verdict.judge(!waits || nominals(owner).any(|it| held >= it), || {
                format!(
                    "at {at_s:.0} s, {} gets its user number {users}, while users of {owner} wait \
                     with at most {held} slots",
                    visit.region
                )
            });
        }
    }
}

/// Whether a slot may be in use or kept for a user in a period.
fn may_hold_a_slot(visit: &Visit, from_s: f64, until_s: f64) -> bool {
    let began_s = visit.last_wait_s().unwrap_or(visit.arrived_s);
    let seen_s = visit.in_s.map_or(began_s, |(_, last_s)| last_s);
    began_s <= until_s && from_s <= visit.left_s.unwrap_or(seen_s + HELD_S)
}
