//! Helpers for tests that need a program, a package or a permission of the machine.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Says that the calling test leaves something out. Every skip goes through here.
///
/// # Panics
/// If `CI` is set, as `.ci/run` does: there, a test that can't test has failed.
#[track_caller]
pub fn skip(why: impl Display) {
    assert!(
        std::env::var_os("CI").is_none(),
        "CI is set, so this test may not be skipped: {why}"
    );
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    // The test harness would hide what `eprintln!` prints.
    let _ = writeln!(std::io::stderr(), "SKIPPED {test}: {why}");
}

/// Returns what a test needs, or [skips](skip) the test.
pub fn or_skip<T>(needed: Result<T, impl Display>) -> Option<T> {
    needed.map_err(skip).ok()
}

/// Runs a command, and returns its output.
///
/// # Errors
/// If the command fails. The error has the command and its output.
pub fn run(command: &mut Command) -> Result<String, String> {
    let ran = command.output();
    let ran = ran.map_err(|error| format!("{command:?}: {error}"))?;
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    let (out, err) = (text(&ran.stdout), text(&ran.stderr));
    match ran.status.success() {
        true => Ok(out),
        false => Err(format!("{command:?}: {out}{err} ({})", ran.status)),
    }
}

/// Fills a folder by `install`, unless it has this `version` already. Tests in other threads and
/// processes wait meanwhile.
///
/// # Errors
/// If the installation fails.
pub fn install_once(
    dir: &Path,
    version: &str,
    install: impl FnOnce() -> Result<(), String>,
) -> Result<PathBuf, String> {
    let failed = |error| format!("{}: {error}", dir.display());
    let lock = File::create(dir.with_extension("lock")).map_err(failed)?;
    lock.lock().map_err(failed)?;
    let installed = dir.join("installed");
    if !fs::read_to_string(&installed).is_ok_and(|found| found == version) {
        if dir.exists() {
            fs::remove_dir_all(dir).map_err(failed)?;
        }
        fs::create_dir(dir).map_err(failed)?;
        install()?;
        fs::write(installed, version).map_err(failed)?;
    }
    Ok(dir.to_owned())
}

/// Makes `dir` a Python environment with these packages, once.
///
/// # Errors
/// If Python or a package is missing.
pub fn python(dir: &Path, packages: &[&str]) -> Result<PathBuf, String> {
    install_once(dir, &packages.join("\n"), || {
        run(Command::new("python3").args(["-m", "venv"]).arg(dir))?;
        let mut pip = Command::new(dir.join("bin/python"));
        pip.args(["-m", "pip", "install", "--disable-pip-version-check"]);
        pip.args(["--quiet", "--only-binary", ":all:"]);
        run(pip.args(packages)).map(drop)
    })
}
