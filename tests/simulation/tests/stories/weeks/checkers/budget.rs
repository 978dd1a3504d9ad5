//! No more users are in than the pool, the host and their region may have.
//!
//! A lower limit ends no session. The highest one counts that was in force since the first of the
//! users who are in arrived.

use super::Verdict;
use crate::weeks::journal::{Journal, View, Visit, items, number};

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for visit in &journal.visits {
        let Some(at_s) = visit.entered_s() else {
            continue;
        };
        let all = Vec::from_iter(journal.visits.iter().filter(|it| it.is_in_at(at_s)));
        let own = Vec::from_iter(all.iter().copied().filter(|it| it.region == visit.region));
        let mut judge = |what: &str, users: &[&Visit], limit: &dyn Fn(&View) -> Option<u64>| {
            let since_s = users.iter().map(|it| it.arrived_s).fold(at_s, f64::min);
            // A gate hears of a new limit with its next renewal.
            let limits = journal.views(since_s - 2.0, at_s).map(limit);
            let most = limits.map(|it| it.unwrap_or(u64::MAX)).max().unwrap_or(0);
            verdict.judge(users.len() as u64 <= most, || {
                format!(
                    "at {at_s:.0} s, {} users are in {what}, which has {most} slots",
                    users.len()
                )
            });
        };
        judge("the pool", &all, &|it| it.pool["capacity"].as_u64());
        judge("the host", &all, &|it| {
            items(&it.pool["hosts"])
                .first()
                .map(|it| number(&it["capacity"]))
        });
        judge(visit.region, &own, &|it| {
            it.region(visit.region)["ceiling"].as_u64()
        });
    }
}
