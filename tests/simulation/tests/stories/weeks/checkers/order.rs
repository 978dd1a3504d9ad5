//! In a region, no user still waits after one who came later has entered. Pupils with a code
//! may pass, and a lot orders those who came before an opening.

use super::Verdict;
use crate::weeks::journal::{Journal, Visit};

/// Users who come within this time may have the same arrival second.
const SAME_SECOND_S: f64 = 2.0;
/// Time that a gate may take to seat a user after calling them.
const SLACK_S: f64 = 3.0;

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    let is_plain = |it: &&Visit| !it.is_pupil && !it.is_in_lottery;
    for first in journal.visits.iter().filter(is_plain) {
        let Some((queued_s, waited_s)) = first.queued_s.zip(first.last_wait_s()) else {
            continue;
        };
        let is_later =
            |it: &&Visit| it.region == first.region && it.arrived_s > queued_s + SAME_SECOND_S;
        for later in journal.visits.iter().filter(is_plain).filter(is_later) {
            let Some(entered_s) = later.entered_s() else {
                continue;
            };
            verdict.judge(waited_s <= entered_s + SLACK_S, || {
                format!(
                    "in {}, a user who came at {queued_s:.0} s waits at {waited_s:.0} s, and one who \
                     came at {:.0} s has entered at {entered_s:.0} s",
                    first.region, later.arrived_s
                )
            });
        }
    }
}
