//! The gates that libraries start. They are no children of the test.

use std::path::Path;

use rustix::process::{Pid, Signal, kill_process};

/// Signals each gate that runs with this `XDG_STATE_HOME`, and returns their number. A test must
/// kill them at its end, or they would call the next cluster at the same ports.
pub fn signal(state: &Path, signal: Signal) -> usize {
    let dirs = state.read_dir().into_iter().flatten().flatten();
    let pids = dirs.filter_map(|dir| {
        // The id of a gate that has stopped may be another process's by now.
        std::fs::File::open(dir.path()).ok()?.try_lock().err()?;
        let log = std::fs::read_to_string(dir.path().join("gate.log")).ok()?;
        Pid::from_raw(log.split_once("pid=")?.1.lines().next()?.parse().ok()?)
    });
    pids.filter(|&it| kill_process(it, signal).is_ok()).count()
}
