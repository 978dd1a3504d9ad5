//! A pause stops a lease without a queue, and a revoked name gets its lease back.

use quota::{Batch, Call, CallerId, Change, Command, Mode, Role};

use super::nth_lease;
use crate::common::*;

fn by_portal(time_ms: u64, command: Command) -> Batch {
    let calls = vec![Call {
        by: CallerId(1),
        ..command.into()
    }];
    Batch { time_ms, calls }
}

fn grant() -> Change {
    set_access("portal", Role::FrontEnd, &[], &[])
}

pub fn story() -> Vec<Batch> {
    let budget = vec![
        set_pool("ent", 100),
        set_region("corse", 10, None, 1),
        grant(),
    ];
    let pause = Change::SetMode {
        pool: "ent".into(),
        region: None,
        class: None,
        mode: Mode::Paused,
        reason: "storm".into(),
    };
    let revoke = Change::RemoveAccess {
        name: "portal".into(),
    };
    vec![
        Batch::new(
            1_000,
            [Command::RaiseVersion(3), configure("budget", budget)],
        ),
        by_portal(1_000, take("corse", "bastia", 1, 1, 5)),
        Batch::new(2_000, [configure("pause", vec![pause])]),
        by_portal(2_000, renew(nth_lease(1), 2, 5, 5)),
        Batch::new(3_000, [Command::RaiseVersion(4)]),
        by_portal(3_000, renew(nth_lease(1), 3, 5, 5)),
        Batch::new(4_000, [configure("revoke", vec![revoke])]),
    ]
}

pub fn tail() -> Vec<Batch> {
    vec![
        by_portal(5_000, renew(nth_lease(1), 4, 5, 5)),
        Batch::new(6_000, [configure("undo", vec![grant()])]),
        by_portal(6_000, renew(nth_lease(1), 4, 5, 5)),
    ]
}
