//! Runs the `preau` binary.

#![allow(dead_code, reason = "each test binary uses its part")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

pub mod cluster;
pub mod web;

use std::io::Write as _;
use std::process::{Child, Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// A process that is killed when it is dropped.
pub struct Process(pub Child);

impl Process {
    /// Sends SIGTERM, and returns the exit code.
    pub fn terminate(&mut self) -> Option<i32> {
        kill_process(Pid::from_child(&self.0), Signal::TERM).unwrap();
        self.0.wait().unwrap().code()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Result of a run.
#[derive(Debug)]
pub struct Ran {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Ran {
    /// Checks that the run succeeded, and returns its stdout.
    #[track_caller]
    pub fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:#?}");
        self.out
    }

    /// Checks that the run succeeded, and returns its stdout as JSON.
    #[track_caller]
    pub fn json(self) -> serde_json::Value {
        serde_json::from_str(&self.ok()).unwrap()
    }

    /// Checks that the run failed with `code` and printed no data, and returns the error.
    #[track_caller]
    pub fn failed(self, code: i32) -> String {
        assert_eq!(self.code, code, "{self:#?}");
        assert_eq!(self.out, "", "{self:#?}");
        // Before a change, the command names the cluster.
        let named = self.err.strip_prefix("changing cluster preau\n");
        let error = named.unwrap_or(&self.err);
        assert!(error.starts_with("error: "), "{self:#?}");
        error.to_owned()
    }
}

impl From<Output> for Ran {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

/// Returns the binary's command, without the `PREAU_` variables of the environment.
pub fn command() -> Command {
    let mut command = Command::new(needs::program(env!("CARGO_BIN_EXE_preau")));
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("PREAU_") {
            command.env_remove(name);
        }
    }
    command
}

/// Runs `preau` with `args`.
pub fn preau(args: &[&str]) -> Ran {
    command().args(args).output().unwrap().into()
}

/// Runs `preau` with `args` and `input` on its stdin.
pub fn preau_with(args: &[&str], input: &str) -> Ran {
    let mut command = command();
    command.args(args);
    run_with(command, input)
}

/// Runs a command with `input` on its stdin.
pub fn run_with(mut command: Command, input: &str) -> Ran {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(input.as_bytes())
        .unwrap();
    child.wait_with_output().unwrap().into()
}

/// Returns a number from a run's JSON output.
#[track_caller]
pub fn number(json: &serde_json::Value, field: &str) -> u64 {
    json[field]
        .as_u64()
        .unwrap_or_else(|| panic!("{field} is {}, expected a number", json[field]))
}
