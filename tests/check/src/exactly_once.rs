//! Exactly once: a retried request has one effect and gets the same answer each time.

use std::collections::BTreeMap;

use crate::history::{Answer, Call, Granted, Operation, Record};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};

/// Checks that retries have one effect.
pub fn check(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let operations = || {
        history.iter().filter_map(|record| match record {
            Record::Operation(operation) => Some(operation),
            _ => None,
        })
    };
    let mut answers = Answers::default();
    operations().for_each(|operation| answers.check_owner(operation));
    operations().for_each(|operation| answers.check_repeats(operation));
    judged.add(Subject::HolderRetries, answers.holder_retries);
    judged.add(Subject::AdminRetries, answers.admin_retries);
    answers.found
}

/// The part of an answer that retries must repeat.
#[derive(Debug, PartialEq, Eq)]
enum RepeatedAnswer {
    Granted(Granted),
    Returned(u64),
}

#[derive(Default)]
struct Answers<'a> {
    found: Vec<Violation>,
    /// The pool, holder and epoch of each lease.
    owners: BTreeMap<u64, (&'a str, &'a str, u64)>,
    /// Answers by pool, holder, epoch and request number.
    numbered: BTreeMap<(&'a str, &'a str, u64, u64), RepeatedAnswer>,
    admin: BTreeMap<&'a str, &'a Answer>,
    revisions: BTreeMap<u64, &'a str>,
    holder_retries: u64,
    admin_retries: u64,
}

impl<'a> Answers<'a> {
    /// Checks that each lease belongs to one epoch of one holder.
    fn check_owner(&mut self, operation: &'a Operation) {
        if let (
            Call::Take {
                pool,
                holder,
                epoch,
                ..
            },
            Answer::Granted(granted),
        ) = (&operation.call, &operation.answer)
        {
            let owner = (pool.as_str(), holder.as_str(), *epoch);
            let known = *self.owners.entry(granted.lease).or_insert(owner);
            if known != owner {
                let what = format!(
                    "lease {} was granted to both {known:?} and {owner:?}",
                    granted.lease
                );
                self.found
                    .push(violation(Rule::Once, operation.return_ns, what));
            }
        }
    }

    /// Checks that all answers to one request are the same.
    fn check_repeats(&mut self, operation: &'a Operation) {
        let at_ns = operation.return_ns;
        match (&operation.call, &operation.answer) {
            (Call::Take { seq, .. } | Call::Renew { seq, .. }, Answer::Granted(granted)) => {
                // An answer tells the current reserve, so a retry may show another one.
                let granted = Granted {
                    reserve: 0,
                    ..*granted
                };
                self.check_numbered(granted.lease, *seq, RepeatedAnswer::Granted(granted), at_ns);
            }
            (Call::Return { lease, seq, .. }, Answer::Returned { slots }) => {
                self.check_numbered(*lease, *seq, RepeatedAnswer::Returned(*slots), at_ns);
            }
            (
                Call::Configure { request_id, .. } | Call::RemoveHolder { request_id, .. },
                answer @ (Answer::Configured { .. } | Answer::HolderRemoved { .. }),
            ) => {
                self.admin_retries += u64::from(self.admin.contains_key(request_id.as_str()));
                let before = *self.admin.entry(request_id).or_insert(answer);
                if before != answer {
                    let what = format!(
                        "request {request_id:?} got two answers, {before:?} and {answer:?}"
                    );
                    self.found.push(violation(Rule::Once, at_ns, what));
                }
                if let Answer::Configured { revision } = answer
                    && operation.call.makes_revision()
                {
                    let first = *self.revisions.entry(*revision).or_insert(request_id);
                    if first != request_id {
                        let what = format!(
                            "requests {first:?} and {request_id:?} both led to revision {revision}"
                        );
                        self.found.push(violation(Rule::Once, at_ns, what));
                    }
                }
            }
            _ => {}
        }
    }

    fn check_numbered(&mut self, lease: u64, seq: u64, answer: RepeatedAnswer, at_ns: u64) {
        let Some(&(pool, holder, epoch)) = self.owners.get(&lease) else {
            return;
        };
        let key = (pool, holder, epoch, seq);
        let before = self.numbered.get(&key);
        self.holder_retries += u64::from(before.is_some());
        if let Some(before) = before.filter(|before| **before != answer) {
            let what = format!(
                "request {seq} of {holder:?}, epoch {epoch}, got two answers, \
                 {before:?} and {answer:?}"
            );
            self.found.push(violation(Rule::Once, at_ns, what));
        } else {
            self.numbered.insert(key, answer);
        }
    }
}
