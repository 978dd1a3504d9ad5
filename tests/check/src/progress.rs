//! Progress: a healed cluster serves requests again in time, and all slots become free once every holder has
//! stopped.

use std::collections::BTreeSet;

use crate::history::{Answer, Call, Record};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};

/// The time from the end of all faults to the first successful request that was sent after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recovery {
    /// When all faults were over.
    pub healed_ns: u64,
    /// When a request succeeded, or `None` if none did before the next fault or the end.
    pub served_ns: Option<u64>,
    /// When the next fault began or the history ended.
    pub until_ns: u64,
}

/// Returns the recovery after each `Healed` record.
pub fn recoveries(history: &[Record]) -> Vec<Recovery> {
    let mut faults: Vec<u64> = Vec::new();
    let mut healed: Vec<u64> = Vec::new();
    let mut served: Vec<(u64, u64)> = Vec::new();
    let mut end_ns = 0;
    for record in history {
        match record {
            Record::Fault(fault) if fault.begins => faults.push(fault.at_ns),
            Record::Healed(moment) => healed.push(moment.at_ns),
            Record::Drained(moment) => end_ns = end_ns.max(moment.at_ns),
            Record::Operation(operation) => {
                end_ns = end_ns.max(operation.return_ns);
                if operation.carried_out() {
                    served.push((operation.invoke_ns, operation.return_ns));
                }
            }
            _ => {}
        }
    }
    faults.sort_unstable();
    served.sort_unstable();
    let recovery = |healed_ns: u64| {
        let next = faults.partition_point(|at| *at <= healed_ns);
        let until_ns = faults.get(next).copied().unwrap_or(end_ns.max(healed_ns));
        let first = served.partition_point(|(invoke, _)| *invoke < healed_ns);
        let served_ns = served[first..].iter().map(|(_, at)| *at).min();
        Recovery {
            healed_ns,
            served_ns: served_ns.filter(|at| *at <= until_ns),
            until_ns,
        }
    };
    healed.into_iter().map(recovery).collect()
}

/// Checks that a request succeeds within `recover_ns` of each healing, unless the next fault comes sooner.
/// Also checks that all slots are free `drain_ns` after the last holder has stopped.
pub fn check(
    history: &[Record],
    recover_ns: u64,
    drain_ns: u64,
    judged: &mut Judged,
) -> Vec<Violation> {
    let late = recoveries(history).into_iter().filter_map(|recovery| {
        let due_ns = recovery.healed_ns.saturating_add(recover_ns);
        let served = recovery.served_ns.is_some_and(|at| at <= due_ns);
        judged.add(Subject::Recoveries, recovery.until_ns > due_ns);
        (!served && recovery.until_ns > due_ns).then(|| {
            let seconds = recover_ns as f64 / 1e9;
            let what = format!("no request succeeded for {seconds} s after the last fault ended");
            violation(Rule::Progress, due_ns, what)
        })
    });
    let mut found: Vec<Violation> = late.collect();
    found.extend(drained(history, drain_ns, judged));
    found
}

/// Checks that no pool has slots in leases once all holders have stopped and all leases had time to expire.
fn drained(history: &[Record], drain_ns: u64, judged: &mut Judged) -> Vec<Violation> {
    let last = history.iter().filter_map(|record| match record {
        Record::Drained(moment) => Some(moment.at_ns),
        _ => None,
    });
    let Some(at_ns) = last.max() else {
        return Vec::new();
    };
    let due_ns = at_ns.saturating_add(drain_ns);
    let mut found = Vec::new();
    let (mut pools, mut seen) = (BTreeSet::new(), BTreeSet::new());
    for record in history {
        let Record::Operation(operation) = record else {
            continue;
        };
        match (&operation.call, &operation.answer) {
            (Call::Take { pool, .. }, Answer::Granted(_)) => {
                pools.insert(pool.as_str());
            }
            (Call::Inspect { pool, stale: false }, Answer::Inspected { held, leases, .. })
                if operation.invoke_ns >= due_ns =>
            {
                judged.add(Subject::DrainedPools, seen.insert(pool.as_str()));
                if *held > 0 || *leases > 0 {
                    let what = format!(
                        "pool {pool:?} still has {held} slots in {leases} leases after all \
                         holders stopped"
                    );
                    found.push(violation(Rule::Progress, operation.return_ns, what));
                }
            }
            _ => {}
        }
    }
    let unseen = pools.difference(&seen).map(|pool| {
        let what = format!("no read shows whether the slots of pool {pool:?} became free");
        violation(Rule::Progress, due_ns, what)
    });
    found.extend(unseen);
    found
}
