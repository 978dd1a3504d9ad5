//! Files that operators write.

use client::keys::Keys;
use input::{date, days, echo, name, number, time};
use quota::{Command, EditBudget, LogEntry, Reply, State};

use crate::said;

fn decoded(data: &[u8]) -> Option<String> {
    let text = text_file::decode(data);
    text.inspect_err(|why| said(&why.to_string())).ok()
}

/// Gives each value of a file to every parser, and reads what they print again.
fn values(text: &str) {
    let zone = calendar::zone("Europe/Paris").expect("a built-in zone");
    for value in text.split(['"', '=', '\n']).take(64) {
        if let Some(whole) = number::whole(value) {
            assert_eq!(number::whole(&number::for_toml(whole)), Some(whole));
        }
        if let Some(time) = time::of_day(value) {
            assert_eq!(time::of_day(&time.to_string()), Some(time));
        }
        if let Ok(at) = date::moment(value, &zone) {
            said(&date::in_words(at, &zone));
        }
        assert!(days::parse(value).is_none_or(|days| (1..128).contains(&days)));
        assert!(time::duration_s(value).is_none_or(|seconds| seconds >= 0));
        assert_eq!(name::find(value, ["a", value]), Some(value));
        assert!(!number::split_list(value).is_empty());
        assert!(!echo::value(value).contains(char::is_control));
    }
}

pub fn settings(data: &[u8]) {
    let Some(text) = &decoded(data) else { return };
    match preau::fuzzing::settings(text) {
        Ok(config) => assert_eq!(config.validate(), Ok(()), "accepted settings must be valid"),
        Err(why) => said(&why),
    }
}

pub fn budget(data: &[u8]) {
    let Some(text) = &decoded(data) else { return };
    values(text);
    if let Err(why) = preau::fuzzing::plan(text) {
        said(&why);
    }
    match preau::fuzzing::budget(text) {
        Ok(changes) => configure(changes),
        Err(why) => said(&why),
    }
}

pub fn holidays(data: &[u8]) {
    let Some(text) = &decoded(data) else { return };
    match preau::fuzzing::holidays(text) {
        Ok(zones) => zones.iter().for_each(|periods| {
            assert!(
                periods
                    .iter()
                    .all(|(first, last)| (0..=*last).contains(first))
            );
            assert!(
                periods.is_sorted_by(|a, b| a.1 < b.0),
                "a cluster must accept them"
            );
        }),
        Err(why) => said(&why),
    }
}

pub fn timetable(data: &[u8]) {
    let Some(text) = &decoded(data) else { return };
    match preau::fuzzing::timetable(text) {
        Ok((rows, written)) => {
            let written = decoded(&written).expect("the output is text");
            let again = preau::fuzzing::timetable(&written).map(|it| it.0);
            assert_eq!(again, Ok(rows), "the output has the same lessons");
        }
        Err(why) => said(&why),
    }
}

/// Applies a budget file that has been parsed. The rules may still refuse it, for example if its nominals
/// exceed the capacity.
fn configure(edits: Vec<quota::Edit>) {
    let request = api::v1::EditBudgetRequest {
        request_id: "file".into(),
        expected_revision: 0,
        changes: edits.iter().cloned().map(Into::into).collect(),
    };
    let configure = EditBudget::try_from(request).expect("a budget file gives valid changes");
    assert_eq!(configure.changes, edits, "the protocol must carry them");
    if configure.changes.is_empty() || configure.changes.len() > quota::limits::MAX_CHANGES {
        return;
    }
    let batch = LogEntry::of(1, vec![Command::EditBudget(configure)]);
    let mut state = State::default();
    match state.apply_entry(&batch).pop() {
        Some(Ok(Reply::Configured(_))) => crate::snapshot::round_trip(&state),
        Some(Err(refusal)) => said(&refusal.to_string()),
        other => panic!("unexpected answer to a budget: {other:?}"),
    }
}

pub fn scenario(data: &[u8]) {
    let Some(text) = &decoded(data) else { return };
    match sim::Scenario::parse(text) {
        Ok(scenario) => {
            assert!(!scenario.classes().is_empty());
            for factor in [1e-3, 0.5, 1.0, 16.0] {
                if let Err(why) = scenario.scaled(factor) {
                    said(&why);
                }
            }
        }
        Err(why) => said(&why),
    }
}

pub fn keys(data: &[u8]) {
    let Some(text) = &decoded(data) else { return };
    match Keys::parse(text) {
        Ok(keys) => crate::tokens::signs(&keys),
        Err(why) => said(&why.to_string()),
    }
}
