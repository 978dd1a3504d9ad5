//! Linearizability of leases and of budget changes.
//!
//! The search goes holder by holder, which finds everything that a single holder can notice. [`crate::lease_reads`]
//! checks reads of several holders at once, and [`crate::budget`] checks the sum of their slots against the
//! capacity.
//!
//! A small pool is also searched as a whole. This covers capacities and the pool's figures. It needs the
//! requests of all holders, so the checker skips it for pools where some are missing.

mod calls;
mod pool_reads;
mod requests;
mod revisions;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::budget_model::BudgetModel;
use crate::history::{Answer, Call, Operation, Record};
use crate::judged::{Judged, Subject};
use crate::lease_model::{HolderRequest, LeaseModel, Step};
use crate::order_search::{self, SearchResult, Timed};
use crate::verdict::{Rule, Violation, violation};
use calls::{is_of, matters, pool_of, removed, removes, request_id};
use pool_reads::PoolReads;
use revisions::Revisions;

/// How soon after its last request the cluster may forget a holder. It remembers holders for an hour, by a
/// clock that may be fast.
const FORGETS_NS: u64 = 12 * 60 * 1_000_000_000;
/// The shortest lease that a pool can have, at the widest drift. Used where no grant tells more.
const SHORTEST_LEASE_NS: u64 = 800_000_000;

/// Largest pool that is searched as a whole: (holders, requests). The explanations of a read grow
/// exponentially with the number of holders, and every long history has a hard spot.
const MOST_TOGETHER: (usize, usize) = (4, 1_000);

/// Checks linearizability. Each search may take at most `max_steps` steps.
pub fn check(history: &[Record], max_steps: u64, judged: &mut Judged) -> Vec<Violation> {
    let index = Index::of(history);
    let mut found = Vec::new();
    for (&pool, operations) in &index.pools {
        let mut of_holder: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
        for operation in operations {
            for holder in index.concerned(pool, &operation.call) {
                of_holder.entry(holder).or_default().push(operation);
            }
        }
        let mut wrong = false;
        for (holder, operations) in of_holder {
            judged.add(Subject::HolderOrders, true);
            let before = found.len();
            found.extend(index.search(pool, Some(holder), &operations, max_steps));
            wrong |= found.len() > before;
        }
        // A violation that one holder notices also breaks the search of the whole pool. Report it once.
        let (holders, requests) = MOST_TOGETHER;
        let few = index.holders[pool].len() <= holders && operations.len() <= requests;
        if !wrong && few && !index.incomplete.contains(pool) {
            judged.add(Subject::PoolOrders, !index.holders[pool].is_empty());
            found.extend(index.search(pool, None, operations, max_steps));
        }
    }
    let timed: Vec<Timed<&Operation>> = index.admin.iter().map(|o| index.timed(o)).collect();
    judged.add(Subject::BudgetOrders, timed.len() > 1);
    let model = BudgetModel {
        retried: &index.retried,
    };
    let subject = "the budget";
    found.extend(verdict(
        order_search::check(&model, &timed, max_steps),
        subject,
        &timed,
        |o| format!("{:?} was answered {:?}", o.call, o.answer),
    ));
    found
}

/// Data that all searches share.
struct Index<'a> {
    pools: BTreeMap<&'a str, Vec<&'a Operation>>,
    admin: Vec<&'a Operation>,
    /// All holders that took a lease, by pool.
    holders: BTreeMap<&'a str, BTreeSet<&'a str>>,
    /// Pools where the history has the slots that some holder uses, but not its requests.
    incomplete: BTreeSet<&'a str>,
    owners: BTreeMap<u64, (&'a str, u64)>,
    retried: BTreeSet<&'a str>,
    /// The time of the first answer to each admin request.
    answered: BTreeMap<&'a str, u64>,
    revisions: Revisions,
    end_ns: u64,
}

impl<'a> Index<'a> {
    fn of(history: &'a [Record]) -> Self {
        let operations = history.iter().filter_map(|record| match record {
            Record::Operation(operation) => Some(operation),
            _ => None,
        });
        // A retried request is carried out only once. Of all attempts with an unknown outcome, keep the
        // first: its time span includes those of the others.
        let mut unknown = HashSet::new();
        let operations: Vec<&Operation> = operations
            .filter(|o| matters(o))
            .filter(|o| !matches!(o.answer, Answer::Unknown(_)) || unknown.insert(&o.call))
            .collect();
        let mut index = Self {
            pools: BTreeMap::new(),
            holders: BTreeMap::new(),
            incomplete: BTreeSet::new(),
            admin: Vec::new(),
            owners: BTreeMap::new(),
            retried: BTreeSet::new(),
            answered: BTreeMap::new(),
            revisions: Revisions::of(&operations),
            end_ns: operations.iter().map(|o| o.return_ns).max().unwrap_or(0),
        };
        let mut admin_ids = BTreeSet::new();
        for &operation in &operations {
            if let Some(id) = request_id(&operation.call) {
                if !admin_ids.insert(id) {
                    index.retried.insert(id);
                }
                if matches!(
                    operation.answer,
                    Answer::Configured { .. } | Answer::HolderRemoved { .. }
                ) {
                    let first = index.answered.entry(id).or_insert(u64::MAX);
                    *first = (*first).min(operation.return_ns);
                }
            }
            if let Some(pool) = pool_of(&operation.call) {
                index.pools.entry(pool).or_default().push(operation);
                let holders = index.holders.entry(pool).or_default();
                if let Call::Take { holder, .. } = &operation.call {
                    holders.insert(holder);
                }
            }
            match (&operation.call, &operation.answer) {
                (Call::Take { holder, epoch, .. }, Answer::Granted(granted)) => {
                    index.owners.insert(granted.lease, (holder, *epoch));
                }
                (_, Answer::Leases(listed)) => {
                    let owner = listed
                        .iter()
                        .map(|l| (l.lease, (l.holder.as_str(), l.epoch)));
                    index.owners.extend(owner);
                }
                _ => {}
            }
        }
        for record in history {
            if let Record::Use(used) = record
                && let Some(holders) = index.holders.get(used.pool.as_str())
                && !holders.contains(used.holder.as_str())
            {
                index.incomplete.insert(&used.pool);
            }
        }
        for &operation in &operations {
            match &operation.call {
                Call::Configure { changes, .. } => {
                    index.admin.push(operation);
                    for (pool, of_pool) in &mut index.pools {
                        if changes.iter().any(|change| is_of(change, pool)) {
                            of_pool.push(operation);
                        }
                    }
                }
                Call::RemoveHolder { pool: None, .. } => {
                    index
                        .pools
                        .values_mut()
                        .for_each(|of_pool| of_pool.push(operation));
                }
                Call::Budget { .. } => index.admin.push(operation),
                _ => {}
            }
        }
        index
    }

    /// Returns an operation with the time span in which it may take effect.
    ///
    /// An admin request with an unknown outcome can't take effect after one of its retries was answered, nor
    /// while the revision stays the same.
    fn timed(&self, operation: &'a Operation) -> Timed<&'a Operation> {
        let certain = !matches!(operation.answer, Answer::Unknown(_));
        let answered = request_id(&operation.call).and_then(|id| self.answered.get(id));
        Timed {
            from: match !certain && operation.call.makes_revision() {
                true => self.revisions.changed_from(operation.invoke_ns),
                false => operation.invoke_ns,
            },
            until: match certain {
                true => operation.return_ns,
                false => answered.copied().unwrap_or(u64::MAX),
            },
            certain,
            operation,
        }
    }

    /// Returns the holders whose leases a request may tell about or change.
    fn concerned(&self, pool: &str, call: &'a Call) -> Vec<&'a str> {
        match call {
            Call::Take { holder, .. } | Call::RemoveHolder { holder, .. } => vec![holder],
            Call::Renew { lease, .. } | Call::Return { lease, .. } => self
                .owners
                .get(lease)
                .map(|(holder, _)| *holder)
                .into_iter()
                .collect(),
            // A capacity belongs to no single holder.
            Call::Configure { changes, .. } if !changes.iter().any(removes) => vec![],
            Call::Leases { .. } | Call::Configure { .. } => {
                let holders = self.holders.get(pool).into_iter().flatten();
                holders.copied().collect()
            }
            Call::Inspect { .. } | Call::Budget { .. } => vec![],
        }
    }

    fn search(
        &self,
        pool: &'a str,
        holder: Option<&'a str>,
        operations: &[&'a Operation],
        max_steps: u64,
    ) -> Option<Violation> {
        let steps = self.steps(operations);
        let model = LeaseModel {
            pool,
            holder,
            owners: &self.owners,
            retried: &self.retried,
            forgets: removed(operations)
                || steps
                    .iter()
                    .any(|s| matches!(s.operation, Step::Forgets(_))),
        };
        let subject = match holder {
            Some(holder) => format!("pool {pool:?}, holder {holder:?}"),
            None => format!("pool {pool:?}"),
        };
        verdict(
            order_search::check(&model, &steps, max_steps),
            &subject,
            &steps,
            |step| match step {
                Step::Request(call, answer) => format!("{call:?} was answered {answer:?}"),
                other => format!("{other:?}"),
            },
        )
    }

    /// Returns the requests, and the expiries and forgotten holders that may follow from them.
    fn steps(&self, operations: &[&'a Operation]) -> Vec<Timed<Step<'a>>> {
        let requests = self.requests(operations);
        let reads = PoolReads::of(operations, requests.keys().map(|request| request.holder));
        let mut steps: Vec<Timed<Step<'a>>> = operations
            .iter()
            .map(|o| {
                let Timed {
                    mut from,
                    mut until,
                    certain,
                    ..
                } = self.timed(o);
                let step = Step::Request(&o.call, &o.answer);
                let request = self.holder_request(&o.call).filter(|_| !certain);
                if let Some((request, attempts)) =
                    request.and_then(|a| Some((a, requests.get(&a)?)))
                {
                    from = reads.carried_out_from(request, attempts.lease, from);
                    until = attempts.carried_out_by_ns;
                }
                Timed {
                    from,
                    until,
                    certain,
                    operation: step,
                }
            })
            .collect();
        for (&request, attempts) in &requests {
            let expires = attempts.invoke_ns + attempts.lasts_ns.unwrap_or(SHORTEST_LEASE_NS);
            let expires = (expires, attempts.expires_by_ns);
            let expires =
                reads.expires_within(request, attempts.lease, attempts.answered_ns, expires);
            let forgets = attempts.invoke_ns + FORGETS_NS;
            let ends = [
                (expires, Step::Expires(request)),
                ((forgets, attempts.forgets_by_ns), Step::Forgets(request)),
            ];
            for ((from, until), operation) in ends {
                if from < until && from <= self.end_ns {
                    steps.push(Timed {
                        from,
                        until,
                        certain: false,
                        operation,
                    });
                }
            }
        }
        steps
    }

    fn holder_request(&self, call: &'a Call) -> Option<HolderRequest<'a>> {
        match call {
            Call::Take {
                holder, epoch, seq, ..
            } => Some(HolderRequest {
                holder,
                epoch: *epoch,
                seq: *seq,
            }),
            Call::Renew { lease, seq, .. } | Call::Return { lease, seq, .. } => {
                let (holder, epoch) = *self.owners.get(lease)?;
                Some(HolderRequest {
                    holder,
                    epoch,
                    seq: *seq,
                })
            }
            _ => None,
        }
    }
}

fn verdict<T>(
    found: SearchResult,
    of: &str,
    operations: &[Timed<T>],
    words: impl Fn(&T) -> String,
) -> Option<Violation> {
    let (rule, stuck, what) = match found {
        SearchResult::Linearizable => return None,
        SearchResult::NotLinearizable { stuck } => (
            Rule::Linearizable,
            stuck,
            "no order of the requests explains",
        ),
        SearchResult::Undecided { stuck } => (
            Rule::Undecided,
            stuck,
            "the search reached its step limit before it explained",
        ),
    };
    let timed = &operations[stuck];
    let what = format!("{of}: {what} that {}", words(&timed.operation));
    Some(violation(rule, timed.until, what))
}
