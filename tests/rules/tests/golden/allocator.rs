//! A cluster rises to version 5 while Bretagne borrows. The snapshot has a debt, kept slots, a
//! stock and a wish. Then the wish lapses, and the cluster reclaims the debt.

use quota::{Batch, Bucket, Change, Command, Rules};

use super::nth_lease;
use crate::common::*;

/// A report of Corse, whose users can't enter until their second is complete.
fn report(seq: u64, complete_before_s: u32) -> Command {
    let report = Report {
        spare: 16,
        waiting: vec![Bucket {
            class: 0,
            second: 20,
            users: 30,
        }],
        complete_before_s,
        ..Report::new(nth_lease(2), seq, 0)
    };
    report.command()
}

pub fn story() -> Vec<Batch> {
    let rules = Rules {
        reclaim_after_s: Some(11),
        ..Rules::default()
    };
    let pool = quota::SetPool {
        name: "ent".into(),
        capacity: 100,
        ttl_ms: None,
        drift_ppm: None,
    };
    let mut budget = vec![
        Change::SetPool(pool),
        Change::SetRules {
            pool: "ent".into(),
            rules,
        },
    ];
    budget.extend(["bretagne", "corse", "normandie"].map(|it| set_region(it, 30, None, 1)));
    let wishes = [("bretagne", 100), ("corse", 0), ("normandie", 20)];
    vec![
        Batch::new(
            20_000,
            [Command::RaiseVersion(4), configure("budget", budget)],
        ),
        Batch::new(
            20_200,
            wishes.map(|(it, wanted)| take(it, it, 1, 1, wanted)),
        ),
        Batch::new(20_400, [report(2, 20), Command::RaiseVersion(5)]),
        Batch::new(20_600, [renew(nth_lease(1), 2, 95, 100), report(3, 20)]),
        Batch::new(20_800, [renew(nth_lease(3), 2, 0, 20)]),
    ]
}

pub fn tail() -> Vec<Batch> {
    let mut log =
        Vec::from_iter((4..10).map(|seq| Batch::new(14_000 + 2_000 * seq, [report(seq, 21)])));
    log.push(Batch::new(32_500, [renew(nth_lease(1), 3, 95, 100)]));
    log
}
