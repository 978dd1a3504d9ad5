//! Commands and outcomes of scenarios that concern the audit trail.
#![allow(clippy::unwrap_used)]

use std::fmt::Write as _;

use super::story::Line;

use quota::{
    Action, AuditEvent, AuditFilter, CalendarEntry, Change, MemberChange, Origin, RecordMembers,
    State, When,
};

/// `[from=ADDRESS] [time=N] [comment=...]`
pub fn origin(line: &mut Line<'_>) -> Option<Box<Origin>> {
    let origin = Origin {
        address: line.text_of("from").unwrap_or_default(),
        unix_ms: 1_000 * line.maybe("time").unwrap_or(0),
        comment: line.text_of("comment").unwrap_or_default(),
    };
    (origin != Origin::default()).then(|| Box::new(origin))
}

/// `ID add NODE ADDRESS` and so on.
pub fn record_members(line: &mut Line<'_>) -> RecordMembers {
    let (request_id, verb) = (line.word().into(), line.word());
    let node_id = line.word().parse().unwrap();
    let change = match verb {
        "add" => MemberChange::Add {
            node_id,
            address: line.word().into(),
        },
        "promote" => MemberChange::Promote { node_id },
        "remove" => MemberChange::Remove { node_id },
        "transfer-leadership" => MemberChange::TransferLeadership {
            node_id: Some(node_id),
        },
        "lead" => MemberChange::Lead { node_id },
        other => panic!("{other}: no such change of the members"),
    };
    RecordMembers { request_id, change }
}

/// The records that the options of `show-audit` select.
pub fn trail(state: &State, line: &mut Line<'_>) -> String {
    let texts = ["caller", "pool", "region", "visible-to"].map(|key| line.text_of(key));
    let [caller, pool, region, reader] = texts.each_ref().map(Option::as_deref);
    let ms = |seconds: Option<u64>| seconds.map(|seconds| seconds * 1_000);
    let filter = AuditFilter {
        before: line.maybe("before"),
        since_ms: ms(line.maybe("since")),
        until_ms: ms(line.maybe("until")),
        caller,
        pool,
        region,
        visible_to: reader.map(|name| state.entry_of(state.caller(name).unwrap()).unwrap()),
    };
    let mut text = String::new();
    for record in state.audit(&filter, line.maybe("limit").unwrap_or(usize::MAX)) {
        let origin = &record.origin;
        let caller = match record.caller.as_str() {
            "" => "the cluster",
            caller => caller,
        };
        write!(text, "{}: {caller}", record.number).unwrap();
        if !origin.address.is_empty() {
            write!(text, " from {}", origin.address).unwrap();
        }
        write!(text, " at {}", origin.unix_ms / 1_000).unwrap();
        if !origin.comment.is_empty() {
            write!(text, " ({})", origin.comment).unwrap();
        }
        let (after, before) = event(&record.event);
        writeln!(text, "\n  {after}").unwrap();
        for before in before {
            writeln!(text, "  before: {before}").unwrap();
        }
    }
    text
}

/// Returns the change, and the settings before it.
fn event(event: &AuditEvent) -> (String, Vec<String>) {
    match event {
        AuditEvent::Changed { before, after } => {
            (change(after), before.iter().map(change).collect())
        }
        AuditEvent::Set { before, after, .. } => {
            (format!("{after:?}"), vec![format!("{before:?}")])
        }
        AuditEvent::CalendarEntryRun {
            entry,
            before,
            after,
        } => {
            let after = format!("run-entry {entry}: {}", change(after));
            (after, vec![change(before)])
        }
        AuditEvent::HolderRemoved {
            holder,
            pool,
            region,
            is_stopped,
        } => (
            format!(
                "remove-holder {holder} of {pool} {region}{}",
                if *is_stopped { " (stopped)" } else { "" }
            ),
            Vec::new(),
        ),
        AuditEvent::HostCapacity { .. }
        | AuditEvent::Lessons { .. }
        | AuditEvent::CertificatesRevoked { .. } => (format!("{event:?}"), Vec::new()),
        AuditEvent::MembersChanged(change) => (format!("{change:?}"), Vec::new()),
        AuditEvent::LongChange(setting) => (format!("long change of {setting:?}"), Vec::new()),
    }
}

/// A change, as scenarios write it.
fn change(change: &Change) -> String {
    let one = |key: &str, name: &Option<String>| match name {
        Some(name) => format!(" {key}={name}"),
        None => String::new(),
    };
    let of = |region: &Option<String>, class: &Option<String>| {
        one("region", region) + &one("class", class)
    };
    let list = |key: &str, names: &[String]| match names {
        [] => String::new(),
        names => format!(" {key}={}", names.join(",")),
    };
    match change {
        Change::SetPool(set) => format!("pool {} capacity={}", set.name, set.capacity),
        Change::RemovePool { name } => format!("remove-pool {name}"),
        Change::SetRegion(set) => {
            format!("region {} {} nominal={}", set.pool, set.name, set.nominal)
        }
        Change::RemoveRegion { pool, name } => format!("remove-region {pool} {name}"),
        Change::SetMode {
            pool,
            region,
            class,
            mode,
            reason,
        } => {
            let mode = format!("{mode:?}").to_lowercase();
            format!("mode {pool}{} {mode}{}", of(region, class), why(reason))
        }
        Change::SetCapacity { pool, capacity } => format!("capacity {pool} slots={capacity}"),
        Change::SetCalendar { pool, entries, .. } => {
            let entry = |entry: &CalendarEntry| {
                let action = match &entry.action {
                    Action::SetCapacity(slots) => format!("capacity slots={slots}"),
                    Action::Close { reason } => format!("close{}", why(reason)),
                    Action::Pause { reason } => format!("pause{}", why(reason)),
                    other => format!("{other:?}").to_lowercase(),
                };
                let when = match &entry.when {
                    When::At { unix_s } => format!("at={unix_s}"),
                    When::Period { from_s, until_s } => format!("at={from_s} ends={until_s}"),
                    When::WeeklyPeriod {
                        days,
                        minute,
                        minutes,
                        ..
                    } => {
                        format!("days={days} minute={minute} minutes={minutes}")
                    }
                    When::Weekly { days, minute, .. } | When::Dated { days, minute, .. } => {
                        format!("days={days} minute={minute}")
                    }
                };
                let of = of(&entry.region, &entry.class);
                format!("\n    {} {when}{of} {action}", entry.name)
            };
            let entries: String = entries.iter().map(entry).collect();
            format!("calendar {pool}{entries}")
        }
        Change::SetAccess(entry) => {
            let (pools, regions) = (list("pools", &entry.pools), list("regions", &entry.regions));
            format!("access {} {}{pools}{regions}", entry.name, entry.role)
        }
        Change::RemoveAccess { name } => format!("remove-access {name}"),
        Change::SetPass { pool, pass } => {
            let (name, users, region) = (&pass.name, pass.max_users, of(&pass.region, &None));
            format!("pass {pool} {name} users={users}{region}")
        }
        Change::RemovePass { pool, name } => format!("remove-pass {pool} {name}"),
        Change::RecoverPool { name } => format!("recover-pool {name}"),
        other => format!("{other:?}"),
    }
}

fn why(reason: &str) -> String {
    match reason {
        "" => String::new(),
        reason => format!(" reason={}", reason.replace(' ', "_")),
    }
}
