//! The verdict of a checker.

use std::fmt;

/// A violation of a rule, or a check that ended undecided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The rule.
    pub rule: Rule,
    /// When the violation shows, on the clock of the history.
    pub at_ns: u64,
    /// A description.
    pub what: String,
}

/// The rules that checkers apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Rule {
    /// The slots that all holders may use add up to at most the capacity.
    Budget,
    /// Some order of the requests explains all answers.
    Linearizable,
    /// Answered changes survive, and nodes keep what they told other nodes that they hold.
    Durable,
    /// A retried request has one effect and one answer.
    Once,
    /// All nodes have the same state at the same entry, and the entry has the same term.
    Agreement,
    /// Users are admitted in the order of their arrival seconds.
    Order,
    /// No region above its nominal fills a slot that another lacks within its own.
    GuaranteesFirst,
    /// A region that uses its guarantee keeps it.
    Isolation,
    /// An owner has its guarantee within a reclaim time and a lease lifetime.
    BoundedReturn,
    /// A debt shortens no more sessions than its size, and none too early.
    DebtSize,
    /// No slot idles for a dead holder or as a needless spare while users wait.
    PeopleFirst,
    /// A healed cluster serves requests again and loses no slots.
    Progress,
    /// The search reached its step limit, so the history may be right or wrong.
    Undecided,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.at_ns as f64 / 1e9;
        write!(f, "{:?} at {seconds:.6} s: {}", self.rule, self.what)
    }
}

pub(crate) fn violation(rule: Rule, at_ns: u64, what: impl Into<String>) -> Violation {
    let what = what.into();
    Violation { rule, at_ns, what }
}
