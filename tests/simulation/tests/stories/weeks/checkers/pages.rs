//! No more users enter before someone than her page said were ahead, beyond pupils who come later.

use super::Verdict;
use crate::weeks::journal::{Journal, Visit};

/// Users who come within this time may have her arrival second, and are not ahead of her.
const SAME_SECOND_S: f64 = 2.0;
/// Time in which her gate learns of other users.
const SLACK_S: f64 = 3.0;

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for visit in &journal.visits {
        let Some((queued_s, last_s)) = visit.queued_s.zip(visit.last_wait_s()) else {
            continue;
        };
        let is_peer =
            |it: &Visit| (it.queued_s.unwrap_or(it.arrived_s) - queued_s).abs() <= SAME_SECOND_S;
        let others = journal
            .visits
            .iter()
            .filter(|it| it.region == visit.region && !is_peer(it));
        for &(read_s, ahead) in &visit.waits {
            let Some(ahead) = ahead else {
                continue;
            };
            // A user who is no longer told to wait has had their turn, and is not ahead.
            let passing = others.clone().filter(|it| {
                let has_priority = it.is_pupil && it.arrived_s > read_s - SLACK_S;
                let is_before = it.entered_s().is_some_and(|at_s| at_s < last_s);
                is_before && it.last_wait_s() > Some(read_s) && !has_priority
            });
            let passing = passing.count() as u64;
            verdict.judge(passing <= ahead, || {
                format!("at {read_s:.0} s, a page in {} says that {ahead} are ahead, and {passing} enter first", visit.region)
            });
        }
    }
}
