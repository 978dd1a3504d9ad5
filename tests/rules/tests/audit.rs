//! The limits of the audit trail.

use crate::common::*;
use quota::limits::*;
use quota::{
    Action, AuditEvent, AuditFilter, AuditRecord, CalendarEntry, CallerId, Change, Command,
    LogEntry, MemberChange, Mode, Origin, Proposal, RecordMembers, Role, RunCalendarEntry, State,
    Subject, When,
};

fn trail(state: &State) -> Vec<&AuditRecord> {
    state.audit(&AuditFilter::default(), usize::MAX)
}

fn start() -> State {
    let mut state = State::default();
    let changes = vec![
        set_access("ana", Role::Admin, &[], &[]),
        set_pool("ent", 100),
        set_region("corse", 10, None, 1),
    ];
    run(&mut state, 0, configure("start", changes)).unwrap();
    state
}

#[test]
fn values_that_are_too_long_are_left_out() {
    let mut state = start();
    let names: Vec<String> = (100..200).map(|i| format!("{i}").repeat(30)).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let operator = set_access("luca", Role::Operator, &[], &names);
    run(&mut state, 0, configure("1", vec![operator])).unwrap();
    let setting = Subject::Access {
        name: "luca".into(),
        role: Some(Role::Operator),
    };
    assert_eq!(trail(&state)[0].event, AuditEvent::LongChange(setting));
    let copy = State::restore(&state.snapshot()).unwrap();
    assert_eq!(trail(&copy), trail(&state));
}

#[test]
fn changes_of_the_budget_push_out_none_of_the_access_list() {
    let mut state = start();
    let mode = |i: usize| Change::SetMode {
        pool: "ent".into(),
        region: None,
        class: None,
        mode: Mode::Paused,
        reason: format!("{i:0>200}"),
    };
    let comment = "x".repeat(MAX_COMMENT_BYTES);
    for id in ["1", "2"] {
        let origin = Origin {
            comment: comment.clone(),
            ..Origin::default()
        };
        let call = Proposal {
            by: CallerId::CLUSTER,
            origin: Some(Box::new(origin)),
            command: configure(id, (0..MAX_CHANGES).map(mode).collect()),
        };
        let batch = LogEntry {
            time_ms: 0,
            proposals: vec![call],
        };
        state.apply_entry(&batch).pop().unwrap().unwrap();
    }
    let snapshot = state.snapshot();
    assert!(snapshot.len() < MAX_AUDIT_BYTES);
    assert!(snapshot.len() > MAX_AUDIT_BYTES - MAX_ACCESS_AUDIT_BYTES - MAX_AUDIT_RECORD_BYTES);
    let records = trail(&state);
    assert_eq!(records[0].number, 3 + 2 * MAX_CHANGES as u64);
    assert!(records.is_sorted_by(|a, b| a.number > b.number));
    let oldest = &records.last().unwrap().event;
    assert!(matches!(
        oldest,
        AuditEvent::Changed {
            after: Change::SetAccess(_),
            ..
        }
    ));
    let copy = State::restore(&snapshot).unwrap();
    assert_eq!(copy.snapshot(), snapshot);
}

#[test]
fn a_busy_calendar_pushes_no_change_of_an_operator_out() {
    let mut state = start();
    let name = |nth: i64| format!("{:0>128}", nth % 2);
    let entry = |nth| CalendarEntry {
        name: name(nth),
        region: None,
        class: None,
        when: When::Weekly {
            days: 127,
            minute: 0,
            zone: None,
        },
        action: Action::SetCapacity(500 + nth as u64),
    };
    let set = Change::SetCalendar {
        pool: "ent".into(),
        entries: vec![entry(0), entry(1)],
        since_s: 0,
    };
    run(&mut state, 0, configure("hours", vec![set])).unwrap();
    let changes = trail(&state).len();
    for nth in 1..30_000 {
        let due = RunCalendarEntry {
            pool: "ent".into(),
            entry: name(nth),
            occurrence_s: nth,
        };
        state.apply_entry(&LogEntry::of(0, vec![Command::RunCalendarEntry(due)]));
    }
    let numbers = Vec::from_iter(trail(&state).iter().rev().map(|it| it.number));
    assert_eq!(numbers[changes - 1], changes as u64);
    assert!(numbers[changes] > 1_000, "the trail was full");
}

#[test]
fn the_passing_of_time_deletes_old_records() {
    let mut state = start();
    assert_eq!(state.next_event_ms(u64::MAX), Some(KEEP_AUDIT_MS));
    run(&mut state, 5, configure("1", vec![set_pool("ent", 90)])).unwrap();
    tick(&mut state, KEEP_AUDIT_MS);
    assert_eq!(trail(&state).len(), 1);
    assert_eq!(state.next_event_ms(u64::MAX), Some(KEEP_AUDIT_MS + 5));
    tick(&mut state, KEEP_AUDIT_MS + 5);
    assert_eq!(trail(&state).len(), 0);
    run(&mut state, 0, configure("2", vec![set_pool("ent", 80)])).unwrap();
    assert_eq!(trail(&state)[0].number, 5);
}

#[test]
fn impossible_changes_of_the_members_are_refused() {
    let mut state = start();
    let mut check = |change, words: &str| {
        let request_id = "1".into();
        let command = Command::RecordMembers(RecordMembers { request_id, change });
        let refusal = run(&mut state, 0, command.clone()).unwrap_err();
        assert_eq!(refusal.to_string(), words);
        assert_eq!(command.check(), Err(refusal));
    };
    let words = "node_id: 0 given, expected at least 1";
    check(MemberChange::Remove { node_id: 0 }, words);
    let node_id = Some(0);
    check(MemberChange::TransferLeadership { node_id }, words);
    let add = MemberChange::Add {
        node_id: 4,
        address: String::new(),
    };
    let rule = "expected 1 to 260 bytes of printable text without white space";
    check(add, &format!("address: \"\" given, {rule}"));
}
