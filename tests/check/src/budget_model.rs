//! Sequential model of budget changes: the revision and the capacities. The first reads tell what both were
//! before the history began.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Answer, Call, Change, Operation};
use crate::order_search::Model;

#[derive(Debug)]
pub struct BudgetModel<'a> {
    /// Admin requests that were sent more than once.
    pub retried: &'a BTreeSet<&'a str>,
}

/// The budget between two operations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct State<'a> {
    /// `None` until an answer tells it.
    revision: Option<u64>,
    /// Known capacities. `None` marks a pool that doesn't exist.
    capacities: BTreeMap<&'a str, Option<u64>>,
    /// The revision after each retried request.
    done: BTreeMap<&'a str, Option<u64>>,
}

impl<'a> Model for BudgetModel<'a> {
    type State = State<'a>;
    type Operation = &'a Operation;

    fn initial(&self) -> State<'a> {
        State::default()
    }

    fn step(&self, state: &State<'a>, operation: &&'a Operation) -> Vec<State<'a>> {
        let legal = |legal: bool| if legal { vec![state.clone()] } else { vec![] };
        match (&operation.call, &operation.answer) {
            (
                Call::Configure {
                    request_id,
                    expected_revision,
                    changes,
                },
                answer,
            ) => {
                let at = state.revision;
                let stale = expected_revision.filter(|r| at.is_some_and(|at| at != *r));
                if let Answer::Refused(refused) = answer {
                    let fresh = expected_revision.is_none() || expected_revision == &at;
                    return legal(refused.reason != "REVISION_MISMATCH" || !fresh);
                }
                let answered = match answer {
                    Answer::Configured { revision } => Some(*revision),
                    _ => None,
                };
                if let Some(&before) = state.done.get(request_id.as_str()) {
                    let same = answered.is_none() || before.is_none() || answered == before;
                    return legal(same);
                }
                let rise = u64::from(operation.call.makes_revision());
                let next = at.map(|at| at + rise).or(answered);
                if stale.is_some() || (answered.is_some() && answered != next) {
                    return legal(answered.is_none());
                }
                vec![self.changed(state, next, request_id, changes)]
            }
            (
                Call::Budget { .. },
                Answer::Budget {
                    revision,
                    capacities,
                },
            ) => self
                .read(state, *revision, capacities)
                .into_iter()
                .collect(),
            (_, answer) => legal(matches!(answer, Answer::Unknown(_) | Answer::Refused(_))),
        }
    }
}

impl<'a> BudgetModel<'a> {
    fn changed(
        &self,
        state: &State<'a>,
        revision: Option<u64>,
        id: &'a str,
        changes: &'a [Change],
    ) -> State<'a> {
        let mut state = state.clone();
        state.revision = revision;
        if self.retried.contains(id) {
            state.done.insert(id, revision);
        }
        for change in changes {
            match change {
                Change::Capacity { pool, capacity } => {
                    state.capacities.insert(pool, Some(*capacity));
                }
                Change::RemovePool { pool } => {
                    state.capacities.insert(pool, None);
                }
                Change::Other(_) => {}
            }
        }
        state
    }

    /// Returns the state that a read shows, or `None` if the read contradicts the earlier state.
    fn read(
        &self,
        state: &State<'a>,
        revision: u64,
        read: &'a [(String, u64)],
    ) -> Option<State<'a>> {
        let mut after = state.clone();
        after.revision = Some(revision);
        for (pool, capacity) in read {
            let known = *after.capacities.entry(pool).or_insert(Some(*capacity));
            if known != Some(*capacity) {
                return None;
            }
        }
        let shown = |pool: &str| read.iter().any(|(name, _)| name == pool);
        let mut known = after
            .capacities
            .iter()
            .filter(|(_, capacity)| capacity.is_some());
        let all = known.all(|(pool, _)| shown(pool));
        (all && state.revision.is_none_or(|at| at == revision)).then_some(after)
    }
}
