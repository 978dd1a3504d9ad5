//! Records the system calls by which a process changes files, with strace.

use std::path::Path;
use std::process::Command;

/// The system calls that change files, names or file descriptors.
const CALLS: &str = "open,openat,creat,close,write,pwrite64,writev,pwritev,pwritev2,lseek,fsync,fdatasync,\
    ftruncate,truncate,fallocate,rename,renameat,renameat2,unlink,unlinkat,mkdir,mkdirat,rmdir,dup,dup2,dup3,\
    fcntl,link,linkat,symlink,symlinkat,copy_file_range,sendfile,sync,syncfs,msync";

/// Returns whether strace works here.
pub fn is_available() -> bool {
    let works = Command::new("strace")
        .args(["-f", "-o", "/dev/null", "true"])
        .status();
    let works = works.is_ok_and(|status| status.success());
    if !works {
        needs::skip("this test needs strace, and permission to trace a process");
    }
    works
}

/// Returns a command that runs the program in its arguments and records it in `file`.
pub fn command(file: &Path) -> Command {
    let mut command = Command::new("strace");
    command.args([
        "-f",
        "-qq",
        "-xx",
        "-s",
        "100000000",
        "--seccomp-bpf",
        "-e",
        "signal=none",
        "-e",
    ]);
    command.arg(format!("trace={CALLS}")).arg("-o").arg(file);
    command
}

/// The beginning or end of a system call.
#[derive(Debug)]
pub enum Event {
    Begin {
        thread: u32,
        name: String,
        args: String,
    },
    /// `result` is -1 if the call failed.
    End { thread: u32, result: i64 },
}

/// Reads a file that strace wrote.
pub fn read(path: &Path) -> Vec<Event> {
    let text = std::fs::read_to_string(path).unwrap();
    let mut events = Vec::new();
    for line in text.lines() {
        let (thread, rest) = line.split_once(' ').unwrap();
        let (thread, rest) = (thread.parse().unwrap(), rest.trim_start());
        let result = |rest: &str| {
            let (_, result) = rest.rsplit_once(" = ").unwrap_or(("", "-1"));
            let number = result.split_whitespace().next().unwrap();
            number.parse().unwrap_or(0)
        };
        if rest.starts_with("+++") || rest.starts_with("---") {
            continue;
        }
        if rest.starts_with("<...") {
            events.push(Event::End {
                thread,
                result: result(rest),
            });
            continue;
        }
        let (name, args) = rest.split_once('(').unwrap();
        let unfinished = args.strip_suffix(" <unfinished ...>");
        let whole = || args.rsplit_once(" = ").map_or(args, |(args, _)| args);
        events.push(Event::Begin {
            thread,
            name: name.into(),
            args: unfinished
                .unwrap_or_else(whole)
                .trim_end()
                .trim_end_matches(')')
                .into(),
        });
        if unfinished.is_none() {
            events.push(Event::End {
                thread,
                result: result(rest),
            });
        }
    }
    events
}
