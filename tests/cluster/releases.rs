//! Builds the programs of earlier releases.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use crate::harness::said;

/// The releases that this version works with, oldest first, by their commits: a clone may lack the
/// tags. The scripts in `.ci` read this list.
pub const RELEASES: [&str; 3] = [
    "319b85351e00364708853478100c5bb596fe52db", // 0.1.0
    "e8aadfe4488082057ba57a16e7493250855a77ae", // 0.1.0, later
    "e2bb11d7c8a49f5c2024bb40d26d1901e77c4ae8", // 0.2.0
];

/// Builds the last release, which `.ci/run` upgrades from.
pub fn last() -> Option<PathBuf> {
    program(RELEASES[RELEASES.len() - 1])
}

/// Builds the releases before it. Tests with `older_releases` in their names run in `.ci/release`.
pub fn older() -> impl Iterator<Item = PathBuf> {
    let older = &RELEASES[..RELEASES.len() - 1];
    older.iter().copied().filter_map(program)
}

/// Builds a release, unless it was built before. `None` if this source tree has no history.
fn program(commit: &str) -> Option<PathBuf> {
    let (dir, _only_build) = build_dir();
    let (program, source) = (dir.join(format!("preau-{commit}")), dir.join("source"));
    if program.exists() {
        return Some(program);
    }
    if source.exists() {
        std::fs::remove_dir_all(&source).unwrap();
    }
    std::fs::create_dir_all(&source).unwrap();
    let archive = dir.join("source.tar");
    let archived = run(Command::new("git")
        .args(["archive", commit, "--output"])
        .arg(&archive)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")));
    if !archived.status.success() {
        needs::skip(format!("this clone lacks {commit}: {}", said(&archived)));
        return None;
    }
    // The releases share their dependencies. With fresh file times, cargo builds the rest again.
    let unpacked = run(Command::new("tar")
        .arg("-xmf")
        .arg(&archive)
        .current_dir(&source));
    assert!(unpacked.status.success(), "tar: {}", said(&unpacked));
    let unoptimized = ["quota", "client", "sim", "sled"]
        .map(|name| format!("--config=profile.dev.package.{name}.opt-level=0"));
    let flags = [&["--locked".to_owned()], &unoptimized[..]].concat();
    std::fs::rename(build(&dir, &source, "preau", &flags), &program).unwrap();
    Some(program)
}

/// Returns the folder for builds, and its lock. A test of another process may be building too.
pub fn build_dir() -> (PathBuf, File) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("releases");
    std::fs::create_dir_all(&dir).unwrap();
    let lock = File::create(dir.join("lock")).unwrap();
    lock.lock().unwrap();
    (dir, lock)
}

/// Builds a program as fast as possible, and returns its path.
pub fn build(dir: &Path, source: &Path, name: &str, flags: &[String]) -> PathBuf {
    let built = run(Command::new(env!("CARGO"))
        .args(["build", "--bin", name])
        .args(flags)
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_PROFILE_DEV_LTO", "off")
        .env("CARGO_PROFILE_DEV_CODEGEN_UNITS", "8")
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_TARGET_DIR", dir.join("target"))
        // In the folder of this build, cargo would take the release's libraries for today's.
        .env_remove("CARGO_BUILD_BUILD_DIR")
        .current_dir(source));
    assert!(built.status.success(), "cargo build: {}", said(&built));
    dir.join("target/debug").join(name)
}

fn run(command: &mut Command) -> Output {
    command.stdin(Stdio::null()).output().unwrap()
}
