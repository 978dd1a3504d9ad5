//! Histories of Préau's test runs, and the checkers that judge them.
//!
//! The simulation and the chaos test each record a [`history`]. It has the requests by call, batch
//! and stream, and their answers. It also has the slots that each front-end may use, what each node
//! has stored, and who waited.
//!
//! A request without an answer may or may not have been carried out, and the checkers allow for
//! both. If a search for an order of the requests exceeds [`Limits::max_steps`], the run fails.
//!
//! A checker without input can't fail, so each one counts its comparisons in [`Judged`].
//!
//! [`Limits`] has the time limits. [`admission_order`] and [`sharing`] list their own tolerances
//! and exemptions.

pub mod admission_order;
pub mod agreement;
pub mod budget;
mod budget_model;
mod class_bookings;
pub mod durability;
pub mod exactly_once;
pub mod history;
mod judged;
mod lease_model;
pub mod lease_reads;
pub mod linearizability;
pub mod order_search;
pub mod progress;
pub mod sharing;
mod touch;
mod verdict;

pub use judged::{Judged, Subject};
pub use verdict::{Rule, Violation};

use history::Record;

/// Limits and tolerances of the checkers.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Steps that one search for an order may take.
    pub max_steps: u64,
    /// How long a user must have waited before another user may not pass them.
    pub order_slack_ns: u64,
    /// How soon a healed cluster must serve requests again.
    pub recover_ns: u64,
    /// How soon all slots must be free after the last holder has stopped: the longest lease, plus time for
    /// leader changes.
    pub drain_ns: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_steps: 20_000_000,
            order_slack_ns: 3_000_000_000,
            recover_ns: 15_000_000_000,
            drain_ns: 30_000_000_000,
        }
    }
}

impl Limits {
    /// Returns the limits for the program that recorded the history. Simulated leases are short.
    pub fn of(history: &[Record]) -> Self {
        match history.first() {
            Some(Record::Run(run)) if run.by == "simulation" => Self {
                drain_ns: 10_000_000_000,
                ..Self::default()
            },
            _ => Self::default(),
        }
    }
}

/// Checks a history against all rules. Returns no violations if the history is right.
pub fn judge(history: &[Record], limits: &Limits) -> Vec<Violation> {
    judge_and_count(history, limits).0
}

/// Like [`judge`], and also returns how much each checker had to compare.
pub fn judge_and_count(history: &[Record], limits: &Limits) -> (Vec<Violation>, Judged) {
    let mut judged = Judged::default();
    let found = [
        budget::check(history, &mut judged),
        exactly_once::check(history, &mut judged),
        agreement::check(history, &mut judged),
        durability::check(history, &mut judged),
        admission_order::check(history, limits.order_slack_ns, &mut judged),
        sharing::check(history, &mut judged),
        progress::check(history, limits.recover_ns, limits.drain_ns, &mut judged),
        lease_reads::check(history, &mut judged),
        linearizability::check(history, limits.max_steps, &mut judged),
    ];
    (found.concat(), judged)
}
