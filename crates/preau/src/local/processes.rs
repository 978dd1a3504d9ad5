//! Child processes that end with this one.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use admin::failure::Failure;
use rustix::process::{Pid, Signal, kill_process};

/// How long a process may take to end after SIGTERM.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Lines of its log that an error shows if a process ends by itself.
const LAST_LOG_LINES: usize = 10;

/// A group of named processes. Dropping it stops them.
#[derive(Debug, Default)]
pub struct Processes(Vec<Process>);

#[derive(Debug)]
struct Process {
    name: String,
    log: PathBuf,
    child: Child,
}

impl Processes {
    /// Starts a process. `log` gets its output, and errors call it `name`.
    pub fn start(
        &mut self,
        name: impl Into<String>,
        mut command: Command,
        log: PathBuf,
    ) -> Result<(), Failure> {
        let name = name.into();
        let failed = |e| Failure::operation(format!("can't start {name}: {e}"));
        let stderr = File::create(&log).map_err(failed)?;
        command
            .stdin(Stdio::null())
            .stdout(stderr.try_clone().map_err(failed)?)
            .stderr(stderr)
            // In a process group of its own, it does not get the terminal's Ctrl-C. We do, and stop it in order.
            .process_group(0);
        let child = command.spawn().map_err(failed)?;
        self.0.push(Process { name, log, child });
        Ok(())
    }

    /// Waits until a process ends by itself, and returns why.
    pub async fn ended(&mut self) -> Failure {
        loop {
            if let Err(failure) = self.check() {
                return failure;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that no process has ended by itself.
    ///
    /// # Errors
    /// Where one has: its exit status and the last lines of its log.
    fn check(&mut self) -> Result<(), Failure> {
        self.0.iter_mut().try_for_each(Process::check)
    }
}

impl Process {
    fn signal(&self, signal: Signal) {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        if let Some(pid) = pid {
            // This fails if the process has ended. The system does not reuse its id before we have waited for it.
            let _ = kill_process(pid, signal);
        }
    }

    fn check(&mut self) -> Result<(), Failure> {
        let how = match self.child.try_wait() {
            Ok(None) => return Ok(()),
            Ok(Some(status)) => format!("ended by itself ({status})"),
            Err(error) => format!("can't be watched: {error}"),
        };
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        let last = lines[lines.len().saturating_sub(LAST_LOG_LINES)..].join("\n  ");
        let name = &self.name;
        Err(Failure::operation(format!(
            "{name} {how}; its log ends with:\n  {last}"
        )))
    }
}

impl Drop for Processes {
    /// Stops all processes. A process that takes too long is killed.
    fn drop(&mut self) {
        for process in &self.0 {
            process.signal(Signal::TERM);
        }
        let end = Instant::now() + STOP_TIMEOUT;
        for process in &mut self.0 {
            while matches!(process.child.try_wait(), Ok(None)) {
                if Instant::now() >= end {
                    tracing::warn!(
                        process.name,
                        "process did not stop within {STOP_TIMEOUT:.0?}; killing it"
                    );
                    let _ = process.child.kill();
                    let _ = process.child.wait();
                    break;
                }
                std::thread::sleep(POLL_INTERVAL);
            }
        }
    }
}
