//! Agreement: all nodes that have applied the log up to the same entry have the same state, and the entry has
//! the same term on each.
//!
//! Two nodes may lead in one term, one after the other, because openraft numbers leaders by term and node
//! together.

use std::collections::BTreeMap;

use crate::history::{Applied, Record};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};

/// Checks agreement.
pub fn check(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut entries: BTreeMap<u64, &Applied> = BTreeMap::new();
    for record in history {
        let Record::Applied(applied) = record else {
            continue;
        };
        let first = *entries.entry(applied.index).or_insert(applied);
        judged.add(Subject::States, first.node != applied.node);
        if (first.term, first.hash) != (applied.term, applied.hash) {
            let what = format!(
                "at entry {} node {} has term {} and state {:016x}, but node {} has term {} and state \
                 {:016x}",
                applied.index,
                first.node,
                first.term,
                first.hash,
                applied.node,
                applied.term,
                applied.hash
            );
            found.push(violation(Rule::Agreement, applied.at_ns, what));
        }
    }
    found
}
