//! Processes that run beside a test, and end with it.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::wait::within;

/// Time for a server to stop its workers.
const WORKERS_STOP: Duration = Duration::from_secs(5);
const WATCH_INTERVAL: Duration = Duration::from_millis(20);

/// A process. Dropping it is `kill -9`.
#[derive(Debug)]
pub struct Process {
    /// For its id and its pipes.
    pub child: Child,
    /// Name of the process in errors.
    name: String,
    log: Option<PathBuf>,
    has_workers: bool,
}

impl Process {
    /// Starts a command as it is.
    pub fn spawn(command: &mut Command) -> Result<Self, String> {
        let name = command.get_program().display().to_string();
        let child = command.spawn();
        Ok(Self {
            child: child.map_err(|error| format!("can't start {name}: {error}"))?,
            name,
            log: None,
            has_workers: false,
        })
    }

    /// Starts a command, and appends its output to `log`.
    pub fn start(command: &mut Command, log: &Path) -> Result<Self, String> {
        Self::start_with(command, log, |_| {})
    }

    /// Like [`Process::start`], after a last change to the command.
    pub fn start_with(
        command: &mut Command,
        log: &Path,
        change: impl FnOnce(&mut Command),
    ) -> Result<Self, String> {
        let open = || {
            let file = File::options().create(true).append(true).open(log);
            file.map_err(|error| format!("{}: {error}", log.display()))
        };
        change(command.stdin(Stdio::null()).stdout(open()?).stderr(open()?));
        let mut this = Self::spawn(command)?;
        this.name = log.file_stem().unwrap_or_default().display().to_string();
        this.log = Some(log.to_owned());
        Ok(this)
    }

    /// Marks a server whose workers would outlive `kill -9`. Dropping it sends SIGTERM first.
    pub fn with_workers(mut self) -> Self {
        self.has_workers = true;
        self
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) -> Result<(), String> {
        let sent = kill_process(Pid::from_child(&self.child), signal);
        sent.map_err(|error| format!("can't send {signal:?} to {}: {error}", self.name))
    }

    /// Checks that the process still runs. The error has the end of its log.
    pub fn check(&mut self) -> Result<(), String> {
        let Some(status) = self.child.try_wait().map_err(|error| error.to_string())? else {
            return Ok(());
        };
        let log = self.log.as_ref().map(|log| last_lines(log, 10));
        let log = log.unwrap_or_default();
        Err(format!("{} has ended ({status})\n{log}", self.name))
    }

    /// Waits until the process has ended. After `timeout`, it is killed.
    pub async fn wait(mut self, timeout: Duration) -> Result<ExitStatus, String> {
        within(timeout, &format!("the end of {}", self.name), async || {
            let status = self.child.try_wait().map_err(|error| error.to_string())?;
            status.ok_or("it still runs".to_owned())
        })
        .await
    }

    /// Sends SIGTERM, and [waits](Process::wait).
    pub async fn terminate(self, timeout: Duration) -> Result<ExitStatus, String> {
        self.signal(Signal::TERM)?;
        self.wait(timeout).await
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.has_workers && self.check().is_ok() && self.signal(Signal::TERM).is_ok() {
            let end = Instant::now() + WORKERS_STOP;
            while self.check().is_ok() && Instant::now() < end {
                std::thread::sleep(WATCH_INTERVAL);
            }
        }
        // These fail if the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until one of the processes ends by itself, and returns why.
pub async fn ended<'a>(processes: impl IntoIterator<Item = &'a mut Process>) -> String {
    let mut processes = Vec::from_iter(processes);
    loop {
        if let Err(why) = processes.iter_mut().try_for_each(|it| it.check()) {
            return why;
        }
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

/// Returns the end of a log.
pub fn last_lines(log: &Path, count: usize) -> String {
    let log = std::fs::read_to_string(log).unwrap_or_default();
    let lines = Vec::from_iter(log.lines());
    lines[lines.len().saturating_sub(count)..].join("\n")
}

/// Prints the end of each log in a folder, for a test that has failed.
pub fn print_logs(dir: &Path) {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut logs = Vec::from_iter(files.map(|file| file.path()));
    logs.retain(|path| path.extension().is_some_and(|it| it == "log"));
    logs.sort();
    for log in logs {
        eprintln!("-- end of {}\n{}", log.display(), last_lines(&log, 15));
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::test_kill_process;

    use super::*;

    #[test]
    fn dropped_process_is_gone_even_if_it_was_frozen() {
        let process = Process::spawn(Command::new("sleep").arg("600")).unwrap();
        let pid = Pid::from_child(&process.child);
        process.signal(Signal::STOP).unwrap();
        drop(process);
        assert!(test_kill_process(pid).is_err());
    }

    #[tokio::test]
    async fn process_that_ends_by_itself_is_named_with_its_last_words() {
        let (dir, mut shell) = (tempfile::tempdir().unwrap(), Command::new("sh"));
        shell.args(["-c", "echo disk full >&2; exit 3"]);
        let mut process = Process::start(&mut shell, &dir.path().join("node-1.log")).unwrap();
        let why = ended([&mut process]).await;
        assert_eq!(why, "node-1 has ended (exit status: 3)\ndisk full");
    }
}
