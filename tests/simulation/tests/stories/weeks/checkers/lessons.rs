//! The pupils of an accepted lesson are in within a minute, unless an operator has stopped or
//! limited the portal.

use super::Verdict;
use crate::weeks::journal::Journal;

const WITHIN_S: f64 = 60.0;

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for pupil in journal.visits.iter().filter(|it| it.is_pupil) {
        let (from_s, until_s) = (pupil.arrived_s, pupil.arrived_s + WITHIN_S);
        if journal.views(from_s, until_s).all(|it| it.is_as_planned()) {
            verdict.judge(pupil.entered_s().is_some_and(|it| it <= until_s), || {
                format!(
                    "a pupil of the lesson in {} at {from_s:.0} s is not in after a minute",
                    pupil.region
                )
            });
        }
    }
}
