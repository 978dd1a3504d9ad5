//! Runs an operator's commands on the cluster.

use std::process::Command;

use serde_json::Value;

use super::Cluster;
use crate::certificates::{self, ADMIN};
use crate::command::{Ran, command, preau, without_settings};
use crate::wait::eventually;

impl Cluster {
    /// Runs a `preau` command on this cluster.
    pub fn preau(&self, args: &[&str]) -> Ran {
        self.call(ADMIN, args, "")
    }

    /// Runs a command with `input` on its stdin.
    pub fn preau_with(&self, args: &[&str], input: &str) -> Ran {
        self.call(ADMIN, args, input)
    }

    /// Runs a command with another certificate than the admin's.
    pub fn preau_as(&self, name: &str, args: &[&str]) -> Ran {
        self.call(name, args, "")
    }

    /// Runs a command that is given only one node.
    pub fn preau_at(&self, id: u64, args: &[&str]) -> Ran {
        self.preau(&[args, &["--nodes", self.address(id)]].concat())
    }

    /// Runs a command with the nodes' own program, which may be of an earlier release.
    pub fn own_preau(&self, args: &[&str]) -> Ran {
        let own = without_settings(Command::new(&self.program));
        self.call_with(own, ADMIN, args, "")
    }

    fn call(&self, name: &str, args: &[&str], input: &str) -> Ran {
        self.call_with(command(), name, args, input)
    }

    fn call_with(&self, mut preau: Command, name: &str, args: &[&str], input: &str) -> Ran {
        preau.env("PREAU_NODES", self.addresses().join(","));
        preau.env("XDG_STATE_HOME", self.operator_state());
        Ran::with_input(preau.args(args).args(self.tls_flags(name)), input)
    }

    /// Runs a command that must succeed, and returns its stdout.
    #[track_caller]
    pub fn run(&self, args: &[&str]) -> String {
        let ran = self.preau(args);
        assert_eq!(ran.code, 0, "preau {}: {ran}", args.join(" "));
        ran.out
    }

    /// Repeats a command until it succeeds.
    pub async fn run_eventually(&self, args: &[&str]) {
        eventually(&args.join(" "), async || {
            let ran = self.preau(args);
            (ran.code == 0).then_some(()).ok_or(ran.to_string())
        })
        .await;
    }

    /// Like [`Cluster::run_eventually`], for a command whose arguments have no spaces.
    pub async fn operate(&self, command: &str) {
        self.run_eventually(&Vec::from_iter(command.split(' ')))
            .await;
    }

    /// Runs a command that must succeed, and returns its JSON.
    #[track_caller]
    pub fn json(&self, args: &[&str]) -> Value {
        self.preau(&[args, &["--output", "json"]].concat()).json()
    }

    /// Returns what a command prints as JSON, even if it fails.
    pub fn try_json(&self, args: &[&str]) -> Result<Value, String> {
        let ran = self.preau(&[args, &["--output", "json"]].concat());
        serde_json::from_str(&ran.out).map_err(|_| ran.to_string())
    }

    /// Returns the budget's revision and settings, without figures such as the slots held.
    pub fn terms(&self) -> String {
        let budget = self.json(&["pool", "list"]);
        let terms = |v: &Value, names: &[&str]| -> Vec<Value> {
            names.iter().map(|name| v[name].clone()).collect()
        };
        let mut all = vec![budget["revision"].clone()];
        for pool in budget["pools"].as_array().unwrap() {
            all.extend(terms(pool, &["name", "capacity", "ttl_ms", "drift_ppm"]));
            for region in pool["regions"].as_array().unwrap() {
                all.extend(terms(region, &["name", "nominal", "ceiling", "weight"]));
            }
        }
        serde_json::to_string(&all).unwrap()
    }

    /// Waits until `preau doctor` names a problem with these words, and returns its advice.
    pub async fn wait_for_finding(&self, words: &str) -> String {
        eventually(words, || async {
            let findings = self.findings()?;
            let is_it = |one: &&Value| one["problem"].as_str().unwrap().contains(words);
            let found = findings.iter().find(is_it).ok_or(format!("{findings:?}"))?;
            Ok(found["action"].as_str().unwrap().to_owned())
        })
        .await
    }

    /// Waits until `preau doctor` finds nothing wrong with the cluster.
    pub async fn wait_for_health(&self) {
        eventually("a clean diagnosis", || async {
            let findings = self.findings()?;
            findings
                .is_empty()
                .then_some(())
                .ok_or(format!("{findings:?}"))
        })
        .await;
    }

    /// Leaves out the clock and the disk of the test's machine, unless a test has slowed it.
    pub fn findings(&self) -> Result<Vec<Value>, String> {
        let report = self.try_json(&["doctor"])?;
        let is_of_machine = |problem: &str| {
            let is_slowed = ["SLOW_DISK", "HUNG_DISK"].map(|fault| self.file(fault).exists());
            let is_of_disk = problem.starts_with("The disk") && is_slowed == [false; 2];
            is_of_disk || problem.starts_with("This machine")
        };
        let mut findings = report["findings"].as_array().unwrap().clone();
        findings.retain(|one| !is_of_machine(one["problem"].as_str().unwrap()));
        Ok(findings)
    }

    /// Directory in which this cluster's commands remember it, until a node's data is deleted.
    pub fn operator_state(&self) -> std::path::PathBuf {
        self.file("operator-state")
    }

    /// Directory of the certificates.
    pub fn certs(&self) -> String {
        self.file("certs").display().to_string()
    }

    /// Makes a certificate: `preau cert new`.
    pub fn new_cert(&self, args: &[&str]) {
        let certs = self.certs();
        let dirs = ["--ca", &certs, "--out", &certs];
        preau(&[&["cert", "new"], args, &dirs].concat()).ok();
    }

    /// Flags with which `preau` uses a certificate.
    pub fn tls_flags(&self, name: &str) -> Vec<String> {
        certificates::flags(self.certificates.as_deref(), name)
    }
}
