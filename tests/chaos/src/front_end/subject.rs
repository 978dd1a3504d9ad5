//! The process of the front-end under test.

use std::ffi::OsString;
use std::io::{BufRead as _, BufReader, Read};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use testkit::Process;

use super::log::{Event, Log};

/// Longer lines of output are read in pieces.
const MAX_LINE_BYTES: u64 = 4_096;

/// The process with its children, since the command may be a script. Dropping it kills them.
pub struct Subject(pub Process);

impl Subject {
    pub fn start(
        words: &[OsString],
        variables: &[(&str, OsString)],
        log: Log,
    ) -> Result<Self, String> {
        let (program, args) = words.split_first().ok_or("no command given")?;
        let mut command = Command::new(program);
        command
            .args(args)
            .envs(variables.iter().cloned())
            .process_group(0);
        let mut process = Process::spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()))?;
        let output = process
            .child
            .stdout
            .take()
            .ok_or("the command has no output")?;
        std::thread::spawn(move || read(output, &log));
        Ok(Self(process))
    }

    pub fn signal(&self, signal: Signal) {
        // This fails if all have ended.
        let _ = kill_process_group(Pid::from_child(&self.0.child), signal);
    }
}

impl Drop for Subject {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
    }
}

/// Notes the counts of users, and shows all other lines.
fn read(output: impl Read, log: &Log) {
    let (mut output, mut line, mut last) = (BufReader::new(output), Vec::new(), None);
    while let Ok(1..) = output
        .by_ref()
        .take(MAX_LINE_BYTES)
        .read_until(b'\n', &mut line)
    {
        let text = String::from_utf8_lossy(&line);
        let count = text.trim().strip_prefix("users ");
        match count.and_then(|count| count.trim().parse().ok()) {
            Some(users) if last.replace(users) == Some(users) => {}
            Some(users) => log.add(Event::Users(users)),
            None => eprint!("{text}"),
        }
        line.clear();
    }
}
