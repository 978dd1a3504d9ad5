//! A process that uses a store, and that the tests trace or kill.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use super::load::{self, Kind};
use super::trace::{self, Event};
use crate::scratch;

/// Environment variable with the worker's arguments, one a line.
const ARGUMENTS: &str = "STORE_TEST_WORKER";

/// The directories of a worker. Several processes can use them, one after the other.
pub struct Worker {
    disk: TempDir,
    notes: TempDir,
}

impl Worker {
    pub fn new() -> Self {
        Self {
            disk: scratch(),
            notes: scratch(),
        }
    }

    /// The directory that stands for a disk. The store is in it.
    pub fn disk(&self) -> &Path {
        self.disk.path()
    }

    /// The store's data directory.
    pub fn dir(&self) -> PathBuf {
        self.disk.path().join("data")
    }

    /// The file in which the worker notes its requests and their results.
    pub fn history(&self) -> PathBuf {
        self.notes.path().join("history")
    }

    /// Returns the history of a killed worker, and cuts a torn last line off the file.
    ///
    /// Linux ends a write between two pages if the process is killed. Such a line's request was
    /// never made, or its acknowledgement was still on its way.
    pub fn history_after_kill(&self) -> String {
        let mut text = fs::read_to_string(self.history()).unwrap_or_default();
        text.truncate(text.rfind('\n').map_or(0, |at| at + 1));
        fs::write(self.history(), &text).unwrap();
        text
    }

    /// Starts a worker that makes `steps` steps, the first with request `number`. `prefix` is a command that runs it.
    pub fn spawn(
        &self,
        prefix: Option<Command>,
        kind: Kind,
        seed: u64,
        number: u64,
        steps: u64,
    ) -> Child {
        let program = std::env::current_exe().unwrap();
        let mut command = match prefix {
            Some(mut command) => {
                command.arg(program);
                command
            }
            None => Command::new(program),
        };
        let kind = match kind {
            Kind::Short => "short",
            Kind::Long => "long",
        };
        let (dir, history) = (self.dir(), self.history());
        let (dir, history) = (dir.display(), history.display());
        let arguments = format!("{dir}\n{history}\n{kind}\n{seed}\n{number}\n{steps}");
        command
            .args(["--exact", "power_cuts::worker", "--ignored"])
            .args(["--nocapture", "--quiet"])
            .env(ARGUMENTS, arguments)
            .stdout(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Runs a worker to its end under strace.
    pub fn trace(&self, kind: Kind, seed: u64, number: u64, steps: u64) -> Vec<Event> {
        let file = self.notes.path().join("trace");
        let prefix = trace::command(&file);
        let mut process = self.spawn(Some(prefix), kind, seed, number, steps);
        assert!(process.wait().unwrap().success(), "the worker failed");
        let events = trace::read(&file);
        fs::remove_file(file).unwrap();
        events
    }
}

/// Runs in the worker's process.
pub fn main() {
    let Ok(arguments) = std::env::var(ARGUMENTS) else {
        return;
    };
    let mut lines = arguments.lines();
    let mut line = || lines.next().unwrap();
    let (dir, history) = (PathBuf::from(line()), PathBuf::from(line()));
    let kind = match line() {
        "long" => Kind::Long,
        _ => Kind::Short,
    };
    let mut number = || line().parse().unwrap();
    load::run(&dir, &history, kind, number(), number(), number());
    // The process ends as if it were killed: the store is never closed.
    std::process::exit(0);
}
