//! A cluster rises to version 2, sets an option, and takes back a calendar entry.

use quota::{Action, Batch, CalendarEntry, Change, Command, RegionOption, RunCalendarEntry, When};

use crate::common::*;

fn min_gates(id: &str, count: u32) -> Command {
    let option = Change::SetOption {
        pool: "ent".into(),
        region: "north".into(),
        option: RegionOption::MinGates(count),
    };
    configure(id, vec![option])
}

pub fn story() -> Vec<Batch> {
    let entry = CalendarEntry {
        name: "exam".into(),
        region: None,
        class: None,
        when: When::At { unix_s: 9_000 },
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
    let run = Command::RunCalendarEntry(RunCalendarEntry {
        pool: "ent".into(),
        entry: "exam".into(),
        occurrence_s: 9_000,
    });
    vec![
        Batch::new(1_000, [configure("first", budget), min_gates("early", 2)]),
        Batch::new(
            2_000,
            [Command::RaiseVersion(2), min_gates("gates", 2), run],
        ),
    ]
}

pub fn tail() -> Vec<Batch> {
    let rewind = Command::RewindCalendars { now_s: 50 };
    vec![Batch::new(3_000, [rewind, min_gates("none", 0)])]
}
