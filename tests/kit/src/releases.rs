//! Builds the programs of earlier releases.

use std::fs::File;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::cargo;
use crate::paths::{cache, repository};

/// The releases whose data this version opens, oldest first: the commit, since a clone may lack the
/// tags, the version, and the newest cluster version. The scripts in `.ci` read the commits.
const RELEASES: &[(&str, &str, u8)] = &[
    ("319b85351e00364708853478100c5bb596fe52db", "0.1.0", 1),
    ("e8aadfe4488082057ba57a16e7493250855a77ae", "0.1.0", 1),
    ("e2bb11d7c8a49f5c2024bb40d26d1901e77c4ae8", "0.2.0", 2),
    ("0b34a1f2ae44deeb0e5d27477155929758238fa1", "0.3.0", 3),
    ("25885de6e8cb72b91db4da88d7cfe4b7f511372f", "0.4.0", 4),
    ("d1d9e27164abf946be9576a6f6896d946ea1341f", "0.5.0", 5),
    ("2b50dae3da4175d82e3e0c69c2a1f8453b6e31c5", "0.6.0", 6),
    ("d3220c47d83e99e14ad1b00a49ff80d304ea21e7", "0.7.0", 7),
];

/// A release that has been built.
#[derive(Debug)]
pub struct Release {
    /// Its `preau`, or the program of [`with_rules`].
    pub program: PathBuf,
    /// Version that `preau --version` prints.
    pub version: &'static str,
    /// The newest cluster version that it supports.
    pub cluster_version: u8,
}

/// Builds the last release, which `.ci/run` upgrades from.
pub fn last() -> Option<Release> {
    RELEASES.last().and_then(release)
}

/// Builds the release of this version.
pub fn of(version: &str) -> Option<Release> {
    RELEASES.iter().find(|it| it.1 == version).and_then(release)
}

/// Builds the releases before the last. Tests with `older_releases` in their names run in
/// `.ci/release`.
pub fn older() -> impl Iterator<Item = Release> {
    RELEASES[..RELEASES.len() - 1].iter().filter_map(release)
}

/// Returns a file of a release. `None` if this source tree has no history.
pub fn file(version: &str, path: &str) -> Option<String> {
    let (commit, ..) = RELEASES.iter().find(|it| it.1 == version).unwrap();
    let mut git = Command::new("git");
    git.args(["show", &format!("{commit}:{path}")]);
    needs::or_skip(needs::run(git.current_dir(repository())))
}

fn release(&(commit, version, cluster_version): &(&str, &'static str, u8)) -> Option<Release> {
    Some(Release {
        program: program(commit)?,
        version,
        cluster_version,
    })
}

/// Builds a program with the `quota` of each release, newest first. `source` takes the release's
/// cluster version.
pub fn with_rules(source: impl Fn(u8) -> String) -> impl Iterator<Item = Release> {
    RELEASES
        .iter()
        .rev()
        .filter_map(move |&(commit, version, cluster_version)| {
            let (main, mut hasher) = (source(cluster_version), DefaultHasher::new());
            main.hash(&mut hasher);
            let name = format!("rules-{commit}-{:x}", hasher.finish());
            let program = build_once(commit, &name, |dir, tree| {
                let programs = tree.join("crates/quota/src/bin");
                std::fs::create_dir(&programs).unwrap();
                std::fs::write(programs.join("rules.rs"), main).unwrap();
                let flags = [
                    "--locked".into(),
                    "--package=quota".into(),
                    unoptimised("quota"),
                ];
                build(dir, tree, "rules", &flags)
            })?;
            Some(Release {
                program,
                version,
                cluster_version,
            })
        })
}

fn program(commit: &str) -> Option<PathBuf> {
    build_once(commit, &format!("preau-{commit}"), |dir, tree| {
        let mut flags = vec!["--locked".to_owned()];
        flags.extend(["quota", "front_end", "client", "sim"].map(unoptimised));
        // With the tests' features, cargo reuses the dependencies that `.ci/run` has copied here.
        if tree.join("tests/features").exists() {
            flags.push("--all-features".into());
        }
        build(dir, tree, "preau", &flags)
    })
}

fn unoptimised(package: &str) -> String {
    format!("--config=profile.dev.package.{package}.opt-level=0")
}

/// Builds a program from a release's tree, unless it was built before under this name. `None` if
/// this source tree has no history.
fn build_once(
    commit: &str,
    name: &str,
    build: impl FnOnce(&Path, &Path) -> PathBuf,
) -> Option<PathBuf> {
    let (dir, _only_build) = build_dir();
    let (program, tree) = (dir.join(name), dir.join("source"));
    if program.exists() {
        return Some(program);
    }
    if tree.exists() {
        std::fs::remove_dir_all(&tree).unwrap();
    }
    std::fs::create_dir_all(&tree).unwrap();
    let archive = dir.join("source.tar");
    let mut git = Command::new("git");
    git.args(["archive", commit, "--output"]).arg(&archive);
    needs::or_skip(needs::run(git.current_dir(repository())))?;
    // The releases share their dependencies. With fresh file times, cargo builds the rest again.
    let mut tar = Command::new("tar");
    needs::run(tar.arg("-xmf").arg(&archive).current_dir(&tree)).unwrap();
    std::fs::rename(build(&dir, &tree), &program).unwrap();
    Some(program)
}

/// Returns the folder for builds, and its lock. A test of another process may be building too.
pub fn build_dir() -> (PathBuf, File) {
    let dir = cache("releases");
    std::fs::create_dir_all(&dir).unwrap();
    let lock = File::create(dir.join("lock")).unwrap();
    lock.lock().unwrap();
    (dir, lock)
}

/// Builds a program as fast as possible, and returns its path.
pub fn build(dir: &Path, source: &Path, name: &str, flags: &[String]) -> PathBuf {
    let mut build = cargo();
    build
        .args(["build", "--bin", name])
        .args(flags)
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_PROFILE_DEV_LTO", "off")
        .env("CARGO_PROFILE_DEV_CODEGEN_UNITS", "8")
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_TARGET_DIR", dir.join("target"))
        // In the folder of this build, cargo would take the release's libraries for today's.
        .env_remove("CARGO_BUILD_BUILD_DIR")
        .current_dir(source);
    needs::run(&mut build).unwrap_or_else(|why| panic!("{why}"));
    dir.join("target/debug").join(name)
}
