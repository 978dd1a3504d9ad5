//! Bretagne is overdue, and one of its two holders has yet to renew. The snapshot has an allowance.
//! Then that holder pays the rest, and the owner gets its slots.

use quota::{Batch, Change, Command, Rules};

use super::nth_lease;
use crate::common::*;

fn owner(seq: u64) -> Command {
    take("corse", "ajaccio", 1, seq, 60)
}

pub fn story() -> Vec<Batch> {
    let rules = Rules {
        reclaim_after_s: Some(2),
        ..Rules::default()
    };
    let pool = "ent".into();
    let budget = vec![
        set_pool("ent", 100),
        Change::SetRules { pool, rules },
        set_region("bretagne", 40, None, 1),
        set_region("corse", 60, None, 1),
    ];
    let borrowers = ["brest", "rennes"].map(|it| take("bretagne", it, 1, 1, 50));
    vec![
        Batch::new(0, [Command::RaiseVersion(5), configure("budget", budget)]),
        Batch::new(0, borrowers),
        Batch::new(1_000, [owner(1)]),
        Batch::new(3_000, [owner(2), renew(nth_lease(1), 2, 50, 50)]),
    ]
}

pub fn tail() -> Vec<Batch> {
    vec![
        Batch::new(7_000, [owner(3), renew(nth_lease(2), 2, 50, 100)]),
        Batch::new(10_000, [owner(4)]),
    ]
}
