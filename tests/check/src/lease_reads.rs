//! Reads of several leases: a read of all leases of a pool shows the state at one instant. This instant comes
//! after all requests that the read shows were sent, and before any request that it doesn't show was
//! answered.
//!
//! [`crate::linearizability`] explains the history of each holder. Both checks together make the whole history
//! linearizable.

use std::collections::{BTreeMap, HashMap};

use crate::history::{Answer, Call, Listed, Operation, Record};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};

/// Checks all reads of leases that aren't marked as stale.
pub fn check(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let operations: Vec<&Operation> = history
        .iter()
        .filter_map(|record| match record {
            Record::Operation(operation) => Some(operation),
            _ => None,
        })
        .collect();
    let traces = traces(&operations);
    let read =
        operations
            .iter()
            .filter_map(|operation| match (&operation.call, &operation.answer) {
                (Call::Leases { pool, stale: false }, Answer::Leases(listed)) => {
                    judged.add(Subject::LeaseReads, listed.len() > 1);
                    instant(operation, pool, listed, &traces)
                }
                _ => None,
            });
    read.collect()
}

/// A request that was carried out: when it was first sent and first answered, and the earliest expiry of its
/// grant.
#[derive(Debug, Clone, Copy)]
struct Done {
    sent_ns: u64,
    answered_ns: u64,
    good_until_ns: u64,
    /// Whether the request left the lease with slots. Then only time or a return can end the lease.
    holds: bool,
}

/// The requests for one lease.
struct LeaseTrace<'a> {
    pool: &'a str,
    /// By request number. If `returned`, the last one returned the lease.
    done: BTreeMap<u64, Done>,
    returned: bool,
    /// Whether any request for this lease has an unknown outcome.
    unsure: bool,
}

fn traces<'a>(operations: &[&'a Operation]) -> BTreeMap<u64, LeaseTrace<'a>> {
    let mut sent: HashMap<&Call, u64> = HashMap::new();
    for operation in operations {
        let first = sent.entry(&operation.call).or_insert(u64::MAX);
        *first = (*first).min(operation.invoke_ns);
    }
    let mut traces: BTreeMap<u64, LeaseTrace<'a>> = BTreeMap::new();
    for operation in operations {
        let (pool, named, seq) = match &operation.call {
            Call::Take { pool, seq, .. } => (pool, None, *seq),
            Call::Renew {
                pool, lease, seq, ..
            }
            | Call::Return { pool, lease, seq } => (pool, Some(*lease), *seq),
            _ => continue,
        };
        let (lease, lasts_ns, holds) = match &operation.answer {
            Answer::Granted(granted) => {
                let per_ms = 1_000_000 - u64::from(granted.drift_ppm.min(1_000_000));
                let lasts_ns = granted.ttl_ms.saturating_mul(per_ms);
                (Some(granted.lease), lasts_ns, granted.slots > 0)
            }
            _ => (named, 0, false),
        };
        let Some(lease) = lease else {
            continue;
        };
        let trace = traces.entry(lease).or_insert(LeaseTrace {
            pool,
            done: BTreeMap::new(),
            returned: false,
            unsure: false,
        });
        match operation.answer {
            Answer::Granted(_) => {}
            Answer::Returned { .. } => trace.returned = true,
            Answer::Unknown(_) => {
                trace.unsure = true;
                continue;
            }
            _ => continue,
        }
        let sent_ns = sent[&operation.call];
        let done = trace.done.entry(seq).or_insert(Done {
            sent_ns,
            answered_ns: operation.return_ns,
            good_until_ns: sent_ns.saturating_add(lasts_ns),
            holds,
        });
        done.answered_ns = done.answered_ns.min(operation.return_ns);
    }
    traces
}

/// Returns a violation if there is no instant at which the read was right.
fn instant(
    read: &Operation,
    pool: &str,
    listed: &[Listed],
    traces: &BTreeMap<u64, LeaseTrace<'_>>,
) -> Option<Violation> {
    let shown: BTreeMap<u64, u64> = listed
        .iter()
        .map(|lease| (lease.lease, lease.seq))
        .collect();
    // Bounds of the instant, each with the lease and the request number that it comes from.
    let mut after = (read.invoke_ns, 0, 0);
    let mut before = (read.return_ns, 0, 0);
    for (&lease, trace) in traces.iter().filter(|(_, trace)| trace.pool == pool) {
        let mut saw = |seq: u64, done: &Done| after = after.max((done.sent_ns, lease, seq));
        let mut missed =
            |seq: u64, done: &Done| before = before.min((done.answered_ns, lease, seq));
        let last = trace.done.last_key_value();
        if let Some(&seq) = shown.get(&lease) {
            if let Some(done) = trace.done.get(&seq) {
                saw(seq, done);
            }
            if let Some((&later, done)) = trace
                .done
                .range(seq + 1..)
                .min_by_key(|(_, d)| d.answered_ns)
            {
                missed(later, done);
            }
            continue;
        }
        // The read doesn't show this lease, which was either not granted yet or over already. Only while its
        // grants were certainly valid can the checker tell which.
        let good = trace
            .done
            .values()
            .all(|d| d.holds && d.good_until_ns > read.return_ns);
        let Some((&first, taken)) = trace.done.first_key_value() else {
            continue;
        };
        if taken.sent_ns > read.invoke_ns && !trace.returned && !trace.unsure && good {
            missed(first, taken);
        } else if let Some((&seq, done)) = last.filter(|_| trace.returned && !trace.unsure) {
            let grants = trace.done.range(..seq);
            let counted = grants
                .last()
                .is_some_and(|(_, d)| d.holds && d.good_until_ns > read.return_ns);
            if counted && taken.answered_ns < read.invoke_ns {
                saw(seq, done);
            }
        }
    }
    (after.0 > before.0).then(|| {
        let what = format!(
            "a read of pool {pool:?} shows request {} of lease {}, but not request {} of lease {}, \
             which was answered before the first was sent",
            after.2, after.1, before.2, before.1
        );
        violation(Rule::Linearizable, read.return_ns, what)
    })
}
