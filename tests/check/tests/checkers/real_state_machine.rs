//! Histories of the real state machine. The checkers accept them, and report violations as soon as a bug is
//! planted in the world around it.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::BufWriter;
use std::path::Path;
use std::process::{Command, Output};

use crate::world::{self, Bug};
use check::history::{Record, Writer};
use check::{Limits, Rule, judge};

const LIMITS: Limits = Limits {
    max_steps: 2_000_000,
    order_slack_ns: 0,
    recover_ns: 1_000_000_000,
    drain_ns: 2_200_000_000,
};

#[test]
#[ignore = "long: searches many orders"]
fn correct_histories_have_no_violations() {
    for seed in 0..60 {
        let found = judge(&world::run(seed, Bug::Nothing, 4, 15_000), &LIMITS);
        assert!(
            found.is_empty(),
            "seed {seed}: {:#?}",
            found.iter().map(ToString::to_string).collect::<Vec<_>>()
        );
    }
}

/// Returns the rules that a bug breaks in the first ten seeds.
fn broken_by(bug: Bug) -> BTreeSet<Rule> {
    let histories = (0..10).map(|seed| world::run(seed, bug, 4, 15_000));
    histories
        .flat_map(|history| judge(&history, &LIMITS))
        .map(|v| v.rule)
        .collect()
}

#[test]
#[ignore = "long: searches many orders"]
fn planted_bugs_break_the_expected_rules() {
    use Rule::*;
    let expected: [(Bug, &[Rule]); 8] = [
        (Bug::EarlyExpiry, &[Budget, Linearizable]),
        (Bug::CountFromTheAnswer, &[Budget]),
        (Bug::CountLowered, &[Budget, Linearizable]),
        (Bug::Overcommit, &[Budget, Linearizable]),
        (Bug::SkipDedup, &[Once, Linearizable]),
        (Bug::Rollback, &[Durable, Linearizable]),
        (Bug::StaleReads, &[Durable, Linearizable]),
        (Bug::Leak, &[Progress]),
    ];
    for (bug, rules) in expected {
        let broken = broken_by(bug);
        println!("{bug:?}: {broken:?}");
        for rule in rules {
            assert!(
                broken.contains(rule),
                "{bug:?} breaks {broken:?}, not {rule:?}"
            );
        }
    }
}

#[test]
fn forty_holders_for_forty_seconds_have_no_violations() {
    let found = judge(&world::run(7, Bug::Nothing, 40, 40_000), &LIMITS);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn preau_check_reports_violations_in_history_files() {
    let command = |file: &Path| -> Output {
        Command::new(env!("CARGO_BIN_EXE_preau-check"))
            .arg(file)
            .output()
            .unwrap()
    };
    let directory = tempfile::tempdir().unwrap();
    for (bug, code) in [(Bug::Nothing, 0), (Bug::Overcommit, 1)] {
        let file = directory.path().join(format!("{bug:?}.jsonl"));
        let mut writer = Writer::new(BufWriter::new(File::create(&file).unwrap()));
        let history = world::run(1, bug, 4, 15_000);
        // These histories end too soon for the usual time limit on free slots.
        for record in history
            .iter()
            .filter(|record| !matches!(record, Record::Drained(_)))
        {
            writer.write(record).unwrap();
        }
        writer.finish().unwrap();
        let output = command(&file);
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains("test, seed 1: "), "{text}");
        assert_eq!(text.contains("Budget at "), code == 1, "{text}");
    }
    let output = command(&directory.path().join("none.jsonl"));
    assert_eq!(output.status.code(), Some(2));
    assert!(
        String::from_utf8(output.stderr)
            .unwrap()
            .contains("history can't be read")
    );
}
