//! Finds the problems of a cluster, for `preau doctor`, `preau status` and the console.
//!
//! A [`Survey`] returns a [`Status`], and [`diagnose`] its [`Problem`]s. `findings` puts them into
//! words for a terminal. The console's page has its own, in two languages. These are causes. The
//! [`Outcome`] says whether users are harmed, even if no cause is known.

mod answers;
mod budget;
mod certificates;
mod findings;
mod nodes;
mod observer;
mod outcome;
mod problem;
mod records;
mod releases;
mod roles;
pub mod status;
mod supervisor;
mod survey;
mod waiting;

pub use certificates::CALLER_CERTIFICATE;
pub use findings::{Finding, Severity};
pub use observer::Observer;
pub use outcome::{Outcome, Report};
pub use problem::Problem;
pub use records::history_losses;
pub use releases::{GateRelease, Holdback};
pub use roles::Needs;
pub use status::{NO_CLUSTER, Node, SOON_DAYS, Status};
pub use survey::Survey;
pub use waiting::{bindings, shortages, why_limited};

/// Returns what is wrong in a cluster whose nodes answer, the most urgent first.
pub fn diagnose(status: &Status) -> Vec<Problem> {
    if status.cluster_id.is_empty() {
        return [vec![Problem::NoCluster], nodes::upkeep(status)].concat();
    }
    let mut found = Vec::from_iter(nodes::consensus(status));
    found.extend(budget::gates(status));
    found.extend(budget::queues(status));
    found.extend(nodes::members(status));
    found.extend(budget::modes(status));
    found.extend(nodes::upkeep(status));
    found
}
