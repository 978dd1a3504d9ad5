//! `preau run`: one portal behind one process.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;

use crate::common::cluster::eventually;
use crate::common::web::{Browser, PAGE, free_address, portal};
use crate::common::{Process, Ran, command, preau, preau_with};

/// A running `preau run`. Dropping it is `kill -9`.
struct School {
    process: Process,
    started: Value,
}

impl School {
    fn start(home: &Path, flags: &[&str]) -> Self {
        let mut run = command();
        run.env_clear().env("HOME", home).stdout(Stdio::piped());
        run.args(["run", "--admin", "127.0.0.1:0", "--output", "json"]);
        let mut process = Process(run.args(flags).spawn().unwrap());
        let mut out = BufReader::new(process.0.stdout.take().unwrap()).lines();
        let started = serde_json::from_str(&out.next().unwrap().unwrap()).unwrap();
        Self { process, started }
    }

    fn run(&self, words: &str) -> Ran {
        let nodes = ["--nodes", self.started["node"].as_str().unwrap()];
        preau(&words.split(' ').chain(nodes).collect::<Vec<_>>())
    }

    fn region(&self) -> Value {
        self.run("region show ent ecole --output json").json()
    }
}

#[test]
fn one_command_protects_a_portal_and_keeps_its_users_through_a_crash() {
    let home = tempfile::tempdir().unwrap();
    let (upstream, gate, node) = (portal(), free_address(), free_address());
    let start = |more: &[&str]| {
        let flags = ["--upstream", &upstream, "--listen", &gate];
        School::start(home.path(), &[&flags, more].concat())
    };
    let is_in = |user: &mut Browser| user.open(&gate, "/").ends_with(PAGE);
    let port = node.rsplit(':').next().unwrap();
    let school = start(&["--capacity", "1", "--port", port]);
    let [mut seated, mut first, mut second] = [(); 3].map(|()| Browser::default());
    eventually("the first user is in", || is_in(&mut seated));
    // The cookie comes back, which turns the borrowed slot into a session.
    assert!(is_in(&mut seated));
    assert!(!is_in(&mut first));
    // The queue is ordered by the second of arrival.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    assert!(!is_in(&mut second));
    let pool = school.run("pool show ent --output json").json();
    assert_eq!(pool["rules"]["idle_s"], 1_200, "{pool}");
    let console = school.started["console"].as_str().unwrap();
    let console = console.split('/').nth(2).unwrap();
    assert!(Browser::default().open(console, "/").contains(" 200 OK"));

    drop(school);
    let school = start(&["--capacity", "1"]);
    assert!(!is_in(&mut second) && !is_in(&mut first));
    assert!(is_in(&mut seated));
    school.run("pool capacity ent 2").ok();
    eventually("the user who came first is in", || {
        assert!(!is_in(&mut second));
        is_in(&mut first)
    });

    // The same flag leaves the operator's capacity alone, and another one replaces it.
    drop(school);
    let school = start(&["--capacity", "1"]);
    assert_eq!(school.started["capacity"], 2);
    drop(school);
    let mut school = start(&["--capacity", "1 000"]);
    assert_eq!(school.region()["nominal"], 1_000);
    assert!(school.run("status").ok().contains("led by node 1"));
    assert_eq!(school.process.terminate(), Some(0));
}

#[test]
fn wrong_settings_are_refused_before_anything_starts() {
    let data = tempfile::tempdir().unwrap();
    let run = ["run", "--capacity", "5", "--config", "-", "--data"];
    let run = [&run[..], &[data.path().to_str().unwrap()]].concat();
    for (file, expected) in [
        ("upstream = 'portal:80'", "upstream: \"portal:80\" given"),
        ("nodes = ['127.0.0.1:1']", "use `preau gate`"),
    ] {
        let error = preau_with(&run, file).failed(2);
        assert!(error.contains(expected), "{error}");
    }
    assert!(!data.path().join("node").exists());
}
