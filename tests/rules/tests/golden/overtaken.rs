//! At version 4, the overtaken users of two regions compete for slots, and one region is paused.

use quota::{Batch, Bucket, Change, Command, Mode};

use super::nth_lease;
use crate::common::*;

/// Returns the reports of both regions, each with four users who wait since a second.
fn reports(seq: u64, in_use: [u64; 2], seconds: [u32; 2]) -> Batch {
    let report = |at: usize| Report {
        in_use: in_use[at],
        waiting: vec![Bucket {
            class: 0,
            second: seconds[at],
            users: 4,
        }],
        complete_before_s: 20,
        ..Report::new(nth_lease(at as u64 + 1), seq, in_use[at])
    };
    Batch::new(20_000 + 200 * seq, [0, 1].map(|at| report(at).command()))
}

pub fn story() -> Vec<Batch> {
    let mut budget = vec![set_pool("ent", 0)];
    budget.extend(["bretagne", "corse", "normandie"].map(|it| set_region(it, 0, None, 1)));
    vec![
        Batch::new(
            20_000,
            [Command::RaiseVersion(4), configure("budget", budget)],
        ),
        Batch::new(
            20_200,
            ["bretagne", "corse"].map(|it| take(it, it, 1, 1, 0)),
        ),
        reports(2, [0, 0], [10, 10]),
        Batch::new(20_500, [configure("open", vec![set_pool("ent", 4)])]),
        reports(3, [0, 0], [10, 10]),
        reports(4, [2, 2], [5, 5]),
    ]
}

pub fn tail() -> Vec<Batch> {
    let pause = Change::SetMode {
        pool: "ent".into(),
        region: Some("bretagne".into()),
        class: None,
        mode: Mode::Paused,
        reason: "storm".into(),
    };
    vec![
        reports(5, [0, 0], [5, 5]),
        reports(6, [2, 1], [4, 10]),
        Batch::new(21_300, [configure("pause", vec![pause])]),
        reports(7, [2, 1], [4, 10]),
        Batch::new(21_500, [configure("more", vec![set_pool("ent", 6)])]),
        Batch::new(21_600, [take("normandie", "rouen", 1, 1, 1)]),
    ]
}
