//! Counts of what the checkers have compared. A checker that gets no input finds no violation, so
//! only these counts tell a right history from an empty one.

use std::collections::BTreeMap;

/// Declares [`Subject`] and the list of its variants together, so that the list can't lack one.
macro_rules! subjects {
    ($($name:ident: $text:literal,)*) => {
        /// A kind of comparison that could show a violation.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Subject {
            $(#[doc = $text] $name,)*
        }

        impl Subject {
            /// Every subject.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// Returns the subject's name in reports.
            pub const fn text(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)*
                }
            }
        }
    };
}

subjects! {
    Uses: "uses of slots compared with the capacity",
    HolderRetries: "answers to a holder's retry compared with the first",
    AdminRetries: "answers to an operator's retry compared with the first",
    States: "states compared between two nodes",
    StoredEntries: "restarts compared with the entries that the node had acknowledged",
    StoredVotes: "restarts compared with the node's last vote",
    Revisions: "reads compared with an answered revision",
    Grants: "reads compared with a valid grant",
    Admissions: "users admitted in order while others waited",
    Recoveries: "recoveries compared with the time limit",
    DrainedPools: "pools read after all holders stopped",
    LeaseReads: "reads of several leases checked for one instant",
    HolderOrders: "searches for an order of one holder's requests",
    PoolOrders: "searches for an order of a whole pool's requests",
    BudgetOrders: "searches for an order of the budget's changes",
    Borrowers: "seconds in which a region was above its nominal while an owner lacked slots",
    Owners: "seconds in which a region used its guarantee while others lacked slots",
    Returns: "seconds at the end of the time in which an owner must get its slots",
    Debts: "seconds in which a region without a queue of its own owed slots",
    Shortages: "seconds in which idle slots were counted while users waited",
}

impl Subject {
    /// Whether only a history with a [`Census`](crate::history::Census) has this subject.
    pub fn needs_census(self) -> bool {
        self >= Self::Borrowers
    }
}

/// How many comparisons of each subject the checkers have made.
#[derive(Debug, Clone, Default)]
pub struct Judged(BTreeMap<Subject, u64>);

impl Judged {
    /// Returns the number of comparisons of a subject.
    pub fn of(&self, subject: Subject) -> u64 {
        self.0.get(&subject).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, subject: Subject, count: impl Into<u64>) {
        *self.0.entry(subject).or_default() += count.into();
    }
}
