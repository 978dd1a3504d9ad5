//! Commands of front-ends with queues, and the settings for their users.

use quota::{
    Action, Batch, Bucket, CalendarEntry, Change, Class, ClassCount, ClassPriority, Command,
    LeaseId, Mode, Pass, PassCount, PortalAnswers, PortalSettings, Reclaim, Rules,
    RunCalendarEntry, SessionRules, TokenClaim, When,
};

use crate::common::*;

const ROUEN: LeaseId = super::nth_lease(1);
const CAEN: LeaseId = super::nth_lease(2);
/// The hash of a pass's code.
const EXAM: u64 = 0x0123_4567_89ab_cdef;

fn at(time_ms: u64, commands: Vec<Command>) -> Batch {
    Batch::new(time_ms, commands)
}

fn rules() -> Rules {
    let class = |name: &str, weight, priority| Class::new(name, weight, priority);
    Rules {
        classes: vec![
            class("enseignants", 1, ClassPriority::First),
            class("élèves", 3, ClassPriority::Normal),
            class("autres", 1, ClassPriority::Normal),
            class("parents", 1, ClassPriority::Last),
        ],
        priority_after_s: 60,
        session: SessionRules {
            max_s: Some(3_600),
            idle_s: Some(600),
            when_waiting_s: Some(900),
            warning_s: 60,
            min_s: 300,
        },
        reclaim: Reclaim::Shorten,
        reclaim_after_s: Some(1_800),
        proof_of_work: true,
    }
}

fn entries() -> Vec<CalendarEntry> {
    let entry = |name: &str, region: Option<&str>, when, action| CalendarEntry {
        name: name.into(),
        region: region.map(Into::into),
        class: None,
        when,
        action,
    };
    let unix_s = 1_617_692_400;
    let weekly = |zone: Option<&str>| When::Weekly {
        days: 31,
        minute: 525,
        zone: zone.map(Into::into),
    };
    let reason = || "ouvre à 8 h 45".to_owned();
    vec![
        entry("less", None, When::At { unix_s }, Action::SetCapacity(12)),
        entry("open", Some("normandie"), weekly(None), Action::Open),
        entry(
            "close",
            None,
            weekly(Some("Indian/Reunion")),
            Action::Close { reason: reason() },
        ),
        entry(
            "pause",
            None,
            weekly(None),
            Action::Pause { reason: reason() },
        ),
        entry("resume", None, weekly(None), Action::Resume),
        CalendarEntry {
            class: Some("parents".into()),
            ..entry("parents", None, weekly(None), Action::Open)
        },
    ]
}

fn pass(name: &str, region: Option<String>, code_hash: u64) -> Pass {
    Pass {
        name: name.into(),
        code_hash,
        region,
        class: "élèves".into(),
        until_s: 1_617_703_200,
        max_users: 3,
    }
}

fn start() -> Vec<Change> {
    let (pool, region) = (|| "ent".to_owned(), || "normandie".to_owned());
    let mode = |region, mode, reason: &str| Change::SetMode {
        pool: pool(),
        region,
        class: None,
        mode,
        reason: reason.into(),
    };
    vec![
        set_pool("ent", 20),
        set_region("normandie", 6, Some(18), 2),
        set_region("corse", 2, None, 1),
        Change::SetRules {
            pool: pool(),
            rules: rules(),
        },
        mode(Some(region()), Mode::Closed, "ouvre à 8 h 45"),
        mode(None, Mode::Open, ""),
        Change::SetMode {
            pool: pool(),
            region: None,
            class: Some("parents".into()),
            mode: Mode::Closed,
            reason: "ouvre à 17 h 30".into(),
        },
        Change::SetMode {
            pool: pool(),
            region: Some(region()),
            class: Some("autres".into()),
            mode: Mode::Paused,
            reason: "examen".into(),
        },
        Change::SetZone {
            pool: pool(),
            region: region(),
            zone: "Europe/Paris".into(),
        },
        Change::SetReserve {
            pool: pool(),
            region: region(),
            holder: None,
            slots: 3,
        },
        Change::SetReserve {
            pool: pool(),
            region: region(),
            holder: Some("rouen-1".into()),
            slots: 1,
        },
        Change::SetPortal {
            pool: pool(),
            region: region(),
            portal: PortalSettings {
                slow_ms: 3_000,
                slots: None,
            },
        },
        Change::SetPortal {
            pool: pool(),
            region: "corse".into(),
            portal: PortalSettings {
                slots: Some(2),
                ..PortalSettings::default()
            },
        },
        Change::SetCalendar {
            pool: pool(),
            entries: entries(),
            since_s: 1_617_600_000,
        },
        Change::SetPass {
            pool: pool(),
            pass: pass("examen", Some(region()), EXAM),
        },
        Change::SetPass {
            pool: pool(),
            pass: pass("oral", None, 1),
        },
        Change::RemovePass {
            pool: pool(),
            name: "oral".into(),
        },
    ]
}

fn report(lease: LeaseId, seq: u64, kept: u64, in_use: u64, waiting: &[(u8, u32, u32)]) -> Report {
    let bucket = |&(class, second, users)| Bucket {
        class,
        second,
        users,
    };
    Report {
        lease,
        seq,
        kept,
        in_use,
        spare: 1,
        waiting: waiting.iter().map(bucket).collect(),
        complete_before_s: 70,
        counts: vec![ClassCount {
            class: 0,
            arrived: 4,
            admitted: 2,
            abandoned: 1,
            ended: vec![0, 3, 1],
        }],
        passes: vec![PassCount {
            code_hash: EXAM,
            users: 1,
        }],
        reserve: 0,
        claims: Vec::new(),
        released: Vec::new(),
        refused: Vec::new(),
        portal: PortalAnswers {
            answers: 40,
            slow: 6,
        },
    }
}

fn due(entry: &str, occurrence_s: i64) -> Command {
    let (pool, entry) = ("ent".into(), entry.into());
    Command::RunCalendarEntry(RunCalendarEntry {
        pool,
        entry,
        occurrence_s,
    })
}

pub fn story() -> Vec<Batch> {
    let claim = |id| TokenClaim {
        id,
        issuer: quota::issuer("rouen-1", 7),
    };
    let capacity = Change::SetCapacity {
        pool: "ent".into(),
        capacity: 17,
    };
    vec![
        at(1_000, vec![configure("start", start())]),
        at(
            2_000,
            vec![
                take("normandie", "rouen-1", 7, 1, 0),
                take("normandie", "caen-1", 1, 1, 0),
                take("corse", "bastia-1", 1, 1, 3),
                report(ROUEN, 2, 0, 0, &[(0, 2, 1), (1, 1, 9)]).command(),
            ],
        ),
        at(
            3_000,
            vec![
                due("open", 1_617_690_000),
                due("open", 1_617_690_000),
                due("nothing", 1),
                report(CAEN, 2, 0, 0, &[(1, 2, 4), (2, 1, 6), (3, 1, 5)]).command(),
                report(ROUEN, 3, 0, 0, &[(0, 2, 1), (1, 1, 9)]).command(),
            ],
        ),
        at(
            3_500,
            vec![
                Report {
                    claims: vec![claim(77), claim(78)],
                    ..report(CAEN, 3, 3, 2, &[(1, 2, 4), (2, 1, 3)])
                }
                .command(),
                Report {
                    reserve: 2,
                    ..report(ROUEN, 4, 8, 8, &[(1, 1, 2)])
                }
                .command(),
                configure("smaller", vec![capacity]),
                due("less", 1_617_692_400),
                due("pause", 4),
                due("resume", 5),
                due("parents", 6),
            ],
        ),
        at(
            4_500,
            vec![
                Report {
                    reserve: 2,
                    released: vec![77],
                    refused: vec![78],
                    ..report(ROUEN, 5, 5, 5, &[(1, 1, 2), (2, 4, 1)])
                }
                .command(),
                Report {
                    claims: vec![claim(77), claim(78), claim(79)],
                    ..report(CAEN, 4, 2, 2, &[(1, 2, 4), (2, 1, 3)])
                }
                .command(),
                report(CAEN, 4, 9, 9, &[]).command(),
                renew(CAEN, 5, 2, 9),
            ],
        ),
        at(4_800, Vec::new()),
    ]
}

pub fn tail() -> Vec<Batch> {
    vec![
        at(
            5_200,
            vec![
                Report {
                    reserve: 1,
                    ..report(CAEN, 5, 2, 2, &[(1, 2, 4), (2, 1, 3)])
                }
                .command(),
            ],
        ),
        at(8_000, vec![due("close", 6), give_back(ROUEN, 6)]),
        at(9_000, vec![remove_holder("gone", "caen-1")]),
    ]
}
