//! Files that operators write.

use client::keys::Keys;
use quota::{Batch, Command, Configure, Reply, State};

use crate::{said, text};

pub fn settings(data: &[u8]) {
    let Some(text) = text(data) else { return };
    match preau::fuzzing::settings(text) {
        Ok(config) => assert_eq!(config.validate(), Ok(()), "accepted settings must be valid"),
        Err(why) => said(&why),
    }
}

pub fn budget(data: &[u8]) {
    let Some(text) = text(data) else { return };
    if let Err(why) = preau::fuzzing::plan(text) {
        said(&why);
    }
    match preau::fuzzing::budget(text) {
        Ok(changes) => configure(changes),
        Err(why) => said(&why),
    }
}

/// Applies a budget file that has been parsed. The rules may still refuse it, for example if its nominals
/// exceed the capacity.
fn configure(changes: Vec<api::v1::Change>) {
    let request = api::v1::ConfigureRequest {
        request_id: "file".into(),
        expected_revision: 0,
        changes,
    };
    let configure = Configure::try_from(request).expect("a budget file gives valid changes");
    if configure.changes.is_empty() || configure.changes.len() > quota::limits::MAX_CHANGES {
        return;
    }
    let batch = Batch::new(1, vec![Command::Configure(configure)]);
    let mut state = State::default();
    match state.apply(&batch).pop() {
        Some(Ok(Reply::Configured(_))) => crate::snapshot::round_trip(&state),
        Some(Err(refusal)) => said(&refusal.to_string()),
        other => panic!("unexpected answer to a budget: {other:?}"),
    }
}

pub fn scenario(data: &[u8]) {
    let Some(text) = text(data) else { return };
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
    let Some(text) = text(data) else { return };
    match Keys::parse(text) {
        Ok(keys) => crate::tokens::signs(&keys),
        Err(why) => said(&why.to_string()),
    }
}
