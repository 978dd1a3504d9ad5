//! Short runs of the program with a few faults each. Longer runs by hand cover all faults.
//!
//! They need `cargo test --workspace`, which also builds `preau`.
#![allow(missing_docs, clippy::unwrap_used)]

use std::path::Path;
use std::process::{Command, Stdio};

use check::history::{Answer, Record};

/// Faults that need a network and a disk per node.
const AS_ROOT: &str = "kill,isolate-leader,partition,loss,io-error,bit-flip,disk-full";
/// Faults that work on every machine.
const ANYWHERE: &str = "kill,pause,bit-flip,rolling-restart,transfer,churn";
const ON_LOOPBACK: &str = "isolate-leader,one-way,loss,kill";

#[test]
#[ignore = "long: 20 s of faults"]
fn cluster_keeps_its_guarantees_through_a_kill_and_a_freeze() {
    let dir = tempfile::tempdir().unwrap();
    let options = ["--rounds", "2", "--fault-seconds", "2", "--loopback"];
    let (status, output) = run("kill,pause", &options, dir.path());
    let history = passed(status, &output, dir.path());
    for kind in ["kill", "pause"] {
        let is_it = |record: &Record| matches!(record, Record::Fault(it) if it.kind == kind);
        assert!(history.iter().any(is_it), "no {kind}: {output}");
    }
    assert!(history.iter().any(|it| matches!(it, Record::Waits(_))));
    assert!(history.iter().any(|it| matches!(it, Record::Census(_))));
    assert!(grants(&history) > 16, "hardly any load: {output}");
}

#[test]
#[ignore = "long: a minute of faults"]
fn cluster_keeps_its_guarantees_under_a_mix_of_faults() {
    let dir = tempfile::tempdir().unwrap();
    let as_root = run(AS_ROOT, &["--minutes", "0.8"], dir.path());
    let (status, output) = match as_root {
        (Some(2), output) if output.contains("this run can't make") => {
            needs::skip(&output);
            run(ANYWHERE, &["--minutes", "0.8"], dir.path())
        }
        done => done,
    };
    let history = passed(status, &output, dir.path());
    let grants = grants(&history);
    assert!(grants > 200, "hardly any load: {grants} grants");
}

#[test]
#[ignore = "release: 40 s of faults"]
fn isolated_leader_is_replaced_on_loopback() {
    let dir = tempfile::tempdir().unwrap();
    let options = ["--minutes", "0.4", "--loopback"];
    let (status, output) = run(ON_LOOPBACK, &options, dir.path());
    let history = passed(status, &output, dir.path());
    assert!(output.contains("network: loopback"), "{output}");
    assert!(
        output.contains("NOT TESTED HERE: single packets"),
        "{output}"
    );
    // The leader that was cut off, and the first other node that led meanwhile.
    let mut replaced = Vec::new();
    let (mut leader, mut isolated) = (None, None);
    for record in &history {
        match record {
            Record::Leads(leads) => {
                if let Some(old) = isolated.take_if(|old| *old != leads.node) {
                    replaced.push((old, leads.node));
                }
                leader = Some(leads.node);
            }
            Record::Fault(fault) if fault.kind == "isolate-leader" => {
                let hits_leader = |node: &u64| fault.what.starts_with(&format!("node {node} "));
                isolated = leader.filter(hits_leader).filter(|_| fault.begins);
            }
            _ => {}
        }
    }
    println!("isolated leaders and their successors: {replaced:?}");
    assert!(!replaced.is_empty(), "no isolated leader was replaced");
}

#[test]
#[ignore = "release: faults of 15 s each"]
fn diagnosis_names_faults_that_last_and_is_clean_after_the_repair() {
    let dir = tempfile::tempdir().unwrap();
    let options = ["--minutes", "0.7", "--fault-seconds", "15"];
    let (status, output) = run("pause,isolate-leader", &options, dir.path());
    passed(status, &output, dir.path());
    assert!(output.matches("doctor: [\"").count() >= 2, "{output}");
}

fn grants(history: &[Record]) -> usize {
    let grants = history.iter().filter(|record| {
        matches!(record, Record::Operation(operation)
            if matches!(operation.answer, Answer::Granted(_)))
    });
    grants.count()
}

/// Checks that a run has passed, and returns its history. Prints the nodes' logs if it has not.
fn passed(status: Option<i32>, output: &str, dir: &Path) -> Vec<Record> {
    println!("{output}");
    if status != Some(0) {
        testkit::process::print_logs(&dir.join("chaos-files"));
    }
    assert_eq!(status, Some(0), "{output}");
    let page = std::fs::read_to_string(dir.join("chaos.html")).unwrap();
    assert!(page.contains("Verdict: <b class=\"good\">") && page.contains("<svg"));
    check::history::read_file(&dir.join("chaos-files/history.jsonl")).unwrap()
}

/// Runs the program, and returns its exit status and output.
fn run(faults: &str, options: &[&str], dir: &Path) -> (Option<i32>, String) {
    let ran = Command::new(env!("CARGO_BIN_EXE_preau-chaos"))
        .args(["run", "--nodes", "3", "--seed", "1", "--holders", "16"])
        .args(options)
        .args(["--faults", faults])
        .arg("--preau")
        .arg(testkit::paths::program())
        .arg("--report")
        .arg(dir.join("chaos.html"))
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let output = text(&ran.stderr) + &text(&ran.stdout);
    (ran.status.code(), output)
}
