//! Short runs of the program with a few faults each. Longer runs by hand cover all faults.
#![allow(missing_docs, clippy::unwrap_used)]

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;

use check::history::{Answer, Record};

/// Faults that need a network and a disk per node.
const AS_ROOT: &str = "kill,isolate-leader,partition,loss,io-error,bit-flip,disk-full";
/// Faults that work on every machine.
const ANYWHERE: &str = "kill,pause,bit-flip,rolling-restart,transfer,churn";
const ON_LOOPBACK: &str = "isolate-leader,one-way,loss,kill";

/// Lets only one cluster run at a time. Two would slow each other down, past their time limits.
static ONE_CLUSTER: Mutex<()> = Mutex::new(());

#[test]
#[ignore = "long: a minute of faults"]
fn cluster_keeps_its_guarantees_under_a_mix_of_faults() {
    let _one = ONE_CLUSTER.lock();
    let preau = preau();
    let dir = tempfile::tempdir().unwrap();
    let as_root = run(&preau, AS_ROOT, &["--minutes", "0.8"], dir.path());
    let (status, output) = match as_root {
        (Some(2), output) if output.contains("this run can't make") => {
            needs::skip(&output);
            run(&preau, ANYWHERE, &["--minutes", "0.8"], dir.path())
        }
        done => done,
    };
    let history = passed(status, &output, dir.path());
    let grants = history.iter().filter(|record| {
        matches!(record, Record::Operation(operation)
            if matches!(operation.answer, Answer::Granted(_)))
    });
    let grants = grants.count();
    assert!(grants > 200, "hardly any load: {grants} grants");
}

#[test]
#[ignore = "long: 40 s of faults"]
fn isolated_leader_is_replaced_on_loopback() {
    let _one = ONE_CLUSTER.lock();
    let dir = tempfile::tempdir().unwrap();
    let options = ["--minutes", "0.4", "--loopback"];
    let (status, output) = run(&preau(), ON_LOOPBACK, &options, dir.path());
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
#[ignore = "long: faults of 15 s each"]
fn diagnosis_names_faults_that_last_and_is_clean_after_the_repair() {
    let _one = ONE_CLUSTER.lock();
    let dir = tempfile::tempdir().unwrap();
    let options = ["--minutes", "0.7", "--fault-seconds", "15"];
    let (status, output) = run(&preau(), "pause,isolate-leader", &options, dir.path());
    passed(status, &output, dir.path());
    assert!(output.matches("doctor: [\"").count() >= 2, "{output}");
}

/// Checks that a run has passed, and returns its history. Prints the nodes' logs if it has not.
fn passed(status: Option<i32>, output: &str, dir: &Path) -> Vec<Record> {
    println!("{output}");
    if status != Some(0) {
        for entry in std::fs::read_dir(dir.join("chaos-files")).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|e| e == "log") {
                let text = std::fs::read_to_string(&path).unwrap();
                let lines: Vec<_> = text.lines().collect();
                let last = lines[lines.len().saturating_sub(10)..].join("\n  ");
                println!("{}:\n  {last}", path.display());
            }
        }
    }
    assert_eq!(status, Some(0), "{output}");
    let page = std::fs::read_to_string(dir.join("chaos.html")).unwrap();
    assert!(page.contains("Verdict: <b class=\"good\">") && page.contains("<svg"));
    check::history::read_file(&dir.join("chaos-files/history.jsonl")).unwrap()
}

/// Runs the program, and returns its exit status and output.
fn run(preau: &Path, faults: &str, options: &[&str], dir: &Path) -> (Option<i32>, String) {
    let ran = Command::new(env!("CARGO_BIN_EXE_preau-chaos"))
        .args(["run", "--nodes", "3", "--seed", "1", "--holders", "16"])
        .args(options)
        .args(["--faults", faults])
        .arg("--preau")
        .arg(preau)
        .arg("--report")
        .arg(dir.join("chaos.html"))
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let output = text(&ran.stderr) + &text(&ran.stdout);
    (ran.status.code(), output)
}

/// Builds the `preau` binary in this test's profile, and returns its path.
fn preau() -> std::path::PathBuf {
    let mut build = Command::new(env!("CARGO"));
    // Tests of a program need it. Built for them, and with the whole workspace, it is the one that `cargo test --workspace`
    // has already built.
    build.args(["test", "--quiet", "--workspace", "--no-run"]);
    build.args(["--test", "commands"]);
    build.args((!cfg!(debug_assertions)).then_some("--release"));
    // Cargo sets these for the test's own package. Passed on, they would make it rebuild others.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        let prefixes = [
            "CARGO_PKG_",
            "CARGO_MANIFEST_",
            "CARGO_BIN_",
            "CARGO_CRATE_",
        ];
        if prefixes.iter().any(|prefix| text.starts_with(prefix)) {
            build.env_remove(name);
        }
    }
    assert!(build.status().unwrap().success());
    needs::program(Path::new(env!("CARGO_BIN_EXE_preau-chaos")).with_file_name("preau"))
}
