//! Installs the scripts of `tests/browser`, which drive Chromium.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::paths::{cache, repository};

/// Copies the scripts into the target directory and installs their npm packages there. Returns that
/// folder, or skips the test on a machine without a browser.
pub fn prepare() -> Option<PathBuf> {
    needs::or_skip(install())
}

/// Returns the folder, or what is missing.
fn install() -> Result<PathBuf, String> {
    let chromium = std::env::var_os("CHROMIUM").unwrap_or("/usr/bin/chromium".into());
    if !Path::new(&chromium).exists() {
        return Err("no Chromium at /usr/bin/chromium; set CHROMIUM to another path".to_owned());
    }
    let (from, to) = (repository().join("tests/browser"), cache("browser"));
    let files = fs::read_dir(from).unwrap().map(Result::unwrap);
    let files = files.filter(|file| file.path().is_file());
    let files = files.map(|file| (file.file_name(), fs::read_to_string(file.path()).unwrap()));
    let files = BTreeMap::from_iter(files);
    needs::install_once(&to, &format!("{files:?}"), || {
        for (name, text) in &files {
            fs::write(to.join(name), text).unwrap();
        }
        let mut npm = Command::new("npm");
        npm.args(["install", "--no-package-lock", "--no-audit", "--no-fund"]);
        needs::run(npm.args(["--ignore-scripts", "--silent"]).current_dir(&to)).map(drop)
    })
}
