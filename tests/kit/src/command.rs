//! Runs commands to their end.

use std::fmt;
use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use crate::paths::{cache, program};

/// Result of a command.
#[derive(Debug)]
pub struct Ran {
    /// Exit code, or -1 after a signal.
    pub code: i32,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

impl Ran {
    /// Runs a command with `input` on its stdin.
    pub fn with_input(command: &mut Command, input: &str) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
        // A command that refuses its flags ends without reading.
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        child.wait_with_output().unwrap().into()
    }

    /// Checks that the command succeeded, and returns its stdout.
    #[track_caller]
    pub fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self}");
        self.out
    }

    /// Checks that the command succeeded, and returns its stdout as JSON.
    #[track_caller]
    pub fn json(self) -> Value {
        serde_json::from_str(&self.ok()).unwrap()
    }

    /// Checks that `preau` failed with `code` and printed no data, and returns the error.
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

impl fmt::Display for Ran {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}(exit code {})", self.out, self.err, self.code)
    }
}

/// Returns a number from a command's JSON.
#[track_caller]
pub fn number(json: &Value, field: &str) -> u64 {
    let number = json[field].as_u64();
    number.unwrap_or_else(|| panic!("{field} is {}, expected a number", json[field]))
}

/// Returns the command of the `preau` under test.
pub fn command() -> Command {
    without_settings(Command::new(program()))
}

/// Runs `preau`.
pub fn preau(args: &[&str]) -> Ran {
    preau_with(args, "")
}

/// Runs `preau` with `input` on its stdin.
pub fn preau_with(args: &[&str], input: &str) -> Ran {
    Ran::with_input(command().args(args), input)
}

/// Runs a system tool such as `ip`, and returns its output.
pub fn sh(program: &str, args: &[&str]) -> Result<String, String> {
    needs::run(Command::new(program).args(args))
}

/// Returns the name of the account that runs the test.
pub fn account() -> String {
    sh("id", &["-un"]).unwrap().trim().to_owned()
}

/// Returns a command that runs as the account `nobody`. Skips the test without root.
pub fn as_nobody(program: &str) -> Option<Command> {
    const NOBODY: u32 = 65_534;
    if !rustix::process::geteuid().is_root() {
        needs::skip("this test needs root, to act as another account");
        return None;
    }
    let mut command = without_settings(Command::new(program));
    command.uid(NOBODY).gid(NOBODY).current_dir("/");
    Some(command)
}

/// Runs `preau` as `nobody`. Skips the test without root.
pub fn preau_as_nobody(args: &[&str]) -> Option<Ran> {
    // That account may be unable to enter the directory of the build.
    let mut preau = as_nobody("/proc/self/fd/0")?;
    preau.stdin(std::fs::File::open(program()).unwrap());
    Some(preau.args(args).output().unwrap().into())
}

/// Removes the `PREAU_*` variables, which configure the user's own nodes. The command also gets
/// an empty state directory, or it would take other tests' clusters for lost ones.
pub fn without_settings(command: Command) -> Command {
    let mut command = without(command, &["PREAU_"]);
    if command.get_envs().all(|it| it.0 != "XDG_STATE_HOME") {
        let state = cache("state").join(format!("{:x}", fastrand::u64(..)));
        command.env("XDG_STATE_HOME", state);
    }
    // A planted bug has to reach real nodes too.
    command.envs(std::env::vars_os().filter(|it| it.0 == "PREAU_MUTATION"));
    command
}

/// Returns cargo's command, without the variables that cargo has set for the test. Build scripts
/// watch them, so most crates would be compiled again.
pub(crate) fn cargo() -> Command {
    let set_for_test = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_", "OUT_DIR"];
    without(Command::new(env!("CARGO")), &set_for_test)
}

fn without(mut command: Command, prefixes: &[&str]) -> Command {
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if prefixes.iter().any(|prefix| text.starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command
}
