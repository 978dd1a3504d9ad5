//! A gate inherits from another, a front-end takes over its earlier run, and an operator overrides
//! the capacity beside a calendar with dates.

use quota::{
    Action, Batch, CalendarEntry, Change, Command, Dates, GateReport, LeaseId, QueueReport, Renew,
    RenewGate, Take, Term, When, issuer,
};

use super::nth_lease;
use crate::common::*;

fn renew_gate(nth: u64, seq: u64, in_use: u64, inherit: &[LeaseId]) -> Command {
    let renew = Renew {
        lease: nth_lease(nth),
        seq,
        kept: in_use,
        wanted: in_use,
        queue: Some(QueueReport {
            in_use,
            ..QueueReport::default()
        }),
    };
    let gate = GateReport {
        address: format!("http://gate-{nth}:8080"),
        readers: vec![issuer(&format!("gate-{}", 3 - nth), 1)],
        inherit: inherit.to_vec(),
    };
    Command::RenewGate(Box::new(RenewGate { renew, gate }))
}

fn set_capacity(id: &str, term: Term, capacity: u64) -> Command {
    let pool = || "ent".to_owned();
    let changes = vec![
        Change::SetTerm { pool: pool(), term },
        Change::SetCapacity {
            pool: pool(),
            capacity,
        },
    ];
    configure(id, changes)
}

pub fn story() -> Vec<Batch> {
    let dates = Dates {
        from: Some(20_700),
        until: Some(21_000),
        except: vec![(20_750, 20_764)],
        known_until: Some(20_990),
    };
    let entry = CalendarEntry {
        name: "school".into(),
        region: None,
        class: None,
        when: When::Dated {
            days: 31,
            minute: 450,
            zone: Some("Europe/Paris".into()),
            dates,
        },
        action: Action::SetCapacity(70),
    };
    let calendar = Change::SetCalendar {
        pool: "ent".into(),
        entries: vec![entry],
        since_s: 1,
    };
    let budget = vec![
        set_pool("ent", 100),
        set_region("north", 60, None, 1),
        calendar,
    ];
    let take_over = Command::TakeOver(Take {
        pool: "ent".into(),
        region: "north".into(),
        holder: "portal".into(),
        epoch: 2,
        seq: 1,
        wanted: 5,
        kept: 0,
    });
    let emergency = Term::Override {
        until_s: Some(9_000),
    };
    let first = [
        Command::RaiseVersion(2),
        configure("budget", budget),
        take("north", "gate-1", 1, 1, 10),
        take("north", "gate-2", 1, 1, 20),
        take("north", "portal", 1, 1, 5),
    ];
    let renewals = [renew_gate(1, 2, 10, &[]), renew_gate(2, 2, 20, &[])];
    let last = [
        give_back(nth_lease(1), 3),
        take_over,
        set_capacity("emergency", emergency, 80),
        set_capacity("usual", Term::Usual, 120),
    ];
    vec![
        Batch::new(1_000, first),
        Batch::new(2_000, renewals),
        Batch::new(3_000, last),
    ]
}

pub fn tail() -> Vec<Batch> {
    let inherit = renew_gate(2, 3, 30, &[nth_lease(1)]);
    let retry = set_capacity("usual", Term::Usual, 120);
    vec![Batch::new(4_000, [inherit, retry])]
}
