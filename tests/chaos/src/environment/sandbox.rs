//! Linux namespaces for the whole run. Its processes, networks and mounts disappear with it, even if it is killed.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::sh;

/// Environment variable that tells the program that it runs inside the namespaces. Its value is the process id
/// outside, which names the run's directory.
const INSIDE: &str = "PREAU_CHAOS_INSIDE";
const DIR_PREFIX: &str = "preau-chaos-";

/// Flags of `unshare` to try in turn: for root, then for users who may create user namespaces.
const UNSHARE_FLAGS: [&[&str]; 2] = [
    &["--mount", "--net", "--pid", "--fork", "--kill-child"],
    &[
        "--map-root-user",
        "--mount",
        "--net",
        "--pid",
        "--fork",
        "--kill-child",
    ],
];

/// The run's directory, and whether the run has namespaces.
#[derive(Debug)]
pub struct Sandbox {
    /// Directory for the nodes' data. Removed on drop.
    pub dir: PathBuf,
    /// Whether the run has namespaces, or why not.
    pub namespaces: Result<(), String>,
}

/// Starts this program again inside new namespaces, in which case this function doesn't return. It returns once
/// the program runs inside, or if the run has to do without namespaces.
pub fn enter(loopback: bool) -> Result<Sandbox, String> {
    let inside = std::env::var(INSIDE).ok().and_then(|pid| pid.parse().ok());
    if let Some(pid) = inside {
        prepare_mounts()?;
        return Sandbox::new(pid, Ok(()));
    }
    remove_old_directories();
    let without = |why| Sandbox::new(std::process::id(), Err(why));
    if loopback {
        return without("--loopback is given".to_owned());
    }
    let mut why = String::new();
    let program = std::env::current_exe().map_err(|e| format!("this program: {e}"))?;
    for flags in UNSHARE_FLAGS {
        // In a user namespace, this fails if the machine has no such directory yet.
        let trial = [flags, &["mkdir", "-p", "/run/netns"]].concat();
        if let Err(error) = sh("unshare", &trial) {
            why = format!("can't create namespaces: {error}");
            continue;
        }
        // `exec` keeps the process id, which names the directory.
        let error = Command::new("unshare")
            .args(flags)
            .args(["--mount-proc", "--"])
            .arg(program)
            .args(std::env::args_os().skip(1))
            .env(INSIDE, std::process::id().to_string())
            .exec();
        return Err(format!("unshare: {error}"));
    }
    without(why)
}

/// Shares mounts with the nodes' namespaces, so that unmounting a disk here also unmounts it there. Nothing
/// outside the run sees these mounts.
fn prepare_mounts() -> Result<(), String> {
    sh("mount", &["--make-rshared", "/"])?;
    sh("mount", &["-t", "tmpfs", "none", "/run/netns"])?;
    sh("ip", &["link", "set", "lo", "up"]).map(drop)
}

impl Sandbox {
    fn new(pid: u32, namespaces: Result<(), String>) -> Result<Self, String> {
        let dir = std::env::temp_dir().join(format!("{DIR_PREFIX}{pid}"));
        std::fs::create_dir_all(&dir).map_err(|e| format!("{}: {e}", dir.display()))?;
        Ok(Self { dir, namespaces })
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.dir) {
            eprintln!("can't remove {}: {error}", self.dir.display());
        }
    }
}

/// Removes the directories of earlier runs that were killed.
fn remove_old_directories() {
    let Ok(entries) = std::fs::read_dir(std::env::temp_dir()) else {
        return;
    };
    for entry in entries.flatten() {
        let name = entry.file_name();
        let pid = name
            .to_str()
            .and_then(|name| name.strip_prefix(DIR_PREFIX))
            .and_then(|pid| pid.parse::<u32>().ok());
        if pid.is_some_and(|pid| !Path::new(&format!("/proc/{pid}")).exists()) {
            // It may belong to another user.
            let _ = std::fs::remove_dir_all(entry.path());
        }
    }
}
