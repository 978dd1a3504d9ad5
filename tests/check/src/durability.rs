//! Durability: later reads show every answered change, and a restarted node still has what it told other
//! nodes that it holds.

use std::collections::{BTreeMap, HashMap};

use crate::history::{Answer, Call, Listed, Operation, Record};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};

/// Checks durability.
pub fn check(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let mut found = disks(history, judged);
    found.extend(entries(history));
    let operations: Vec<&Operation> = history
        .iter()
        .filter_map(|record| match record {
            Record::Operation(operation) => Some(operation),
            _ => None,
        })
        .collect();
    found.extend(revisions(&operations, judged));
    found.extend(leases(&operations, judged));
    found
}

/// Checks that each node finds on its disk what it held before it stopped.
///
/// No leader removes a committed entry. A node's last entry therefore never falls below one that it
/// has stored, in the order of term and index.
fn disks(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let mut in_time: Vec<&Record> = history.iter().collect();
    in_time.sort_by_key(|record| match record {
        Record::Stored(stored) => stored.at_ns,
        Record::Started(started) => started.at_ns,
        _ => 0,
    });
    let mut held: BTreeMap<u64, ((u64, u64), u64)> = BTreeMap::new();
    let mut found = Vec::new();
    for record in in_time {
        match record {
            Record::Stored(stored) => {
                let (last, vote) = held.entry(stored.node).or_default();
                *last = (*last).max((stored.term, stored.index));
                *vote = (*vote).max(stored.vote);
            }
            Record::Started(started) => {
                let ((term, index), vote) = held.get(&started.node).copied().unwrap_or_default();
                judged.add(Subject::StoredEntries, index > 0);
                if (started.term, started.index) < (term, index) {
                    let what = format!(
                        "node {} held entry {index} of term {term}, but restarted with entry {} of \
                         term {}",
                        started.node, started.index, started.term
                    );
                    found.push(violation(Rule::Durable, started.at_ns, what));
                }
                judged.add(Subject::StoredVotes, vote > 0);
                if started.vote < vote {
                    let what = format!(
                        "node {} voted in term {vote}, but restarted with a vote of term {}",
                        started.node, started.vote
                    );
                    found.push(violation(Rule::Durable, started.at_ns, what));
                }
            }
            _ => {}
        }
    }
    found
}

/// Checks that an entry that any node has applied is still applied on some node at the end. An applied entry
/// is committed for good.
fn entries(history: &[Record]) -> Option<Violation> {
    let applied = || {
        history.iter().filter_map(|record| match record {
            Record::Applied(applied) => Some(applied),
            _ => None,
        })
    };
    let highest = applied().max_by_key(|applied| applied.index)?;
    let mut last: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for applied in applied() {
        let last = last.entry(applied.node).or_default();
        *last = (*last).max((applied.at_ns, applied.index));
    }
    let (at_ns, index) = last.into_values().max_by_key(|(_, index)| *index)?;
    (index < highest.index).then(|| {
        let what = format!(
            "node {} applied entry {}, but at the end no node has gone beyond entry {index}",
            highest.node, highest.index
        );
        violation(Rule::Durable, at_ns, what)
    })
}

/// Checks that every later read shows at least the revision that was answered.
fn revisions(operations: &[&Operation], judged: &mut Judged) -> Vec<Violation> {
    let mut answered: Vec<(u64, u64)> = operations
        .iter()
        .filter_map(|operation| match operation.answer {
            Answer::Configured { revision } => Some((operation.return_ns, revision)),
            _ => None,
        })
        .collect();
    answered.sort_unstable();
    let mut highest = 0;
    for (_, revision) in &mut answered {
        highest = highest.max(*revision);
        *revision = highest;
    }
    let read =
        operations
            .iter()
            .filter_map(|operation| match (&operation.call, &operation.answer) {
                (Call::Budget { stale: false }, Answer::Budget { revision, .. }) => {
                    let before = answered.partition_point(|(at, _)| *at < operation.invoke_ns);
                    let known = before.checked_sub(1).map_or(0, |last| answered[last].1);
                    judged.add(Subject::Revisions, known > 0);
                    (*revision < known).then(|| {
                        let what = format!(
                            "a read shows revision {revision} after revision {known} was answered"
                        );
                        violation(Rule::Durable, operation.return_ns, what)
                    })
                }
                _ => None,
            });
    read.collect()
}

/// Checks that every read shows a granted lease until it expires, unless a request may have ended it.
fn leases(operations: &[&Operation], judged: &mut Judged) -> Vec<Violation> {
    // The lease time counts from the first attempt.
    let mut sent: HashMap<&Call, u64> = HashMap::new();
    for operation in operations {
        let first = sent.entry(&operation.call).or_insert(u64::MAX);
        *first = (*first).min(operation.invoke_ns);
    }
    let mut traces: BTreeMap<u64, LeaseTrace<'_>> = BTreeMap::new();
    for operation in operations {
        if let Answer::Granted(granted) = &operation.answer {
            let (pool, seq) = match &operation.call {
                Call::Take { pool, seq, .. } | Call::Renew { pool, seq, .. } => {
                    (pool.as_str(), *seq)
                }
                _ => continue,
            };
            let lasts_ns = granted
                .ttl_ms
                .saturating_mul(1_000_000 - u64::from(granted.drift_ppm.min(1_000_000)));
            let trace = traces.entry(granted.lease).or_insert(LeaseTrace {
                pool,
                grants: Vec::new(),
                ends_ns: u64::MAX,
            });
            let until = sent[&operation.call].saturating_add(lasts_ns);
            trace
                .grants
                .push((operation.return_ns, until, seq, granted.slots));
        }
    }
    for operation in operations {
        // A lease without slots may end at any time.
        let ends = match &operation.call {
            Call::Return { lease, .. } => Some(lease),
            Call::Renew { lease, kept: 0, .. } => Some(lease),
            _ => None,
        };
        if let Some(trace) = ends.and_then(|lease| traces.get_mut(lease)) {
            trace.ends_ns = trace.ends_ns.min(operation.invoke_ns);
        }
    }
    let mut found = Vec::new();
    for operation in operations {
        let (Call::Leases { pool, stale: false }, Answer::Leases(listed)) =
            (&operation.call, &operation.answer)
        else {
            continue;
        };
        let shown: BTreeMap<u64, &Listed> = listed.iter().map(|l| (l.lease, l)).collect();
        for (&lease, trace) in traces.iter().filter(|(_, trace)| trace.pool == pool) {
            let Some(seq) = trace.seq_at(operation) else {
                continue;
            };
            judged.add(Subject::Grants, true);
            let kept = shown.get(&lease).is_some_and(|shown| shown.seq >= seq);
            if !kept {
                let what = format!(
                    "the grant for request {seq} of lease {lease} was valid, but a read shows {:?}",
                    shown.get(&lease)
                );
                found.push(violation(Rule::Durable, operation.return_ns, what));
            }
        }
    }
    found
}

/// The grants of a lease.
struct LeaseTrace<'a> {
    pool: &'a str,
    /// Of each grant: time of the answer, earliest expiry, request number, slots.
    grants: Vec<(u64, u64, u64, u64)>,
    /// The earliest time at which the lease may have been returned or left without slots.
    ends_ns: u64,
}

impl LeaseTrace<'_> {
    /// Returns the request number that a read of this lease must have reached, or `None` if the read needn't
    /// show the lease. It needn't show a lease without slots, because that ends when its holder restarts.
    fn seq_at(&self, read: &Operation) -> Option<u64> {
        if self.ends_ns <= read.return_ns {
            return None;
        }
        let answered = self.grants.iter().filter(|(at, ..)| *at < read.invoke_ns);
        let good = answered
            .clone()
            .any(|(_, until, ..)| *until > read.return_ns);
        let last = answered.max_by_key(|(.., seq, _)| *seq)?;
        (good && last.3 > 0).then_some(last.2)
    }
}
