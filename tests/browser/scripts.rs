//! Prepares the browser scripts in this folder for the tests of the page (`crates/gate/tests/variants.rs`), of the whole
//! waiting room (`tests/gate/browser.rs`) and of the console (`tests/cluster/console.rs`).

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Copies the scripts into the target directory and installs their npm packages there. Returns that folder, or `None` on a
/// machine without a browser. CI must have one.
pub fn prepare() -> Option<PathBuf> {
    // Tests run at the same time, and two installations would disturb each other.
    static DONE: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    match DONE.get_or_init(install) {
        Ok(scripts) => Some(scripts.clone()),
        Err(why) => {
            assert!(std::env::var_os("CI").is_none(), "{why}");
            eprintln!("SKIPPED: no browser: {why}");
            None
        }
    }
}

/// Returns the folder, or what is missing.
fn install() -> Result<PathBuf, String> {
    let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/browser");
    let to = Path::new(env!("CARGO_TARGET_TMPDIR")).join("browser");
    let read =
        |path: &Path| std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()));
    let chromium = std::env::var_os("CHROMIUM").unwrap_or("/usr/bin/chromium".into());
    if !Path::new(&chromium).exists() {
        return Err("no Chromium at /usr/bin/chromium; set CHROMIUM to another path".to_owned());
    }
    let wanted = read(&from.join("package.json"))?;
    let done = to.join("done.json");
    std::fs::create_dir_all(&to).map_err(|error| error.to_string())?;
    for file in [
        "package.json",
        "chromium.mjs",
        "variants.mjs",
        "journey.mjs",
        "login.mjs",
        "work.mjs",
        "console.mjs",
        "classes.mjs",
        "arrivals.mjs",
        "rival.mjs",
        "wiki.mjs",
        "wiki_user.mjs",
        "wiki_gates.mjs",
        "wiki_connector.mjs",
    ] {
        let text = read(&from.join(file))?;
        std::fs::write(to.join(file), text).map_err(|error| error.to_string())?;
    }
    if read(&done).is_ok_and(|done| done == wanted) {
        return Ok(to);
    }
    let installed = Command::new("npm")
        .args(["install", "--no-package-lock", "--no-audit", "--no-fund"])
        .args(["--ignore-scripts", "--silent"])
        .current_dir(&to)
        .output();
    match installed {
        Ok(ran) if ran.status.success() => {}
        Ok(ran) => return Err(format!("npm: {}", String::from_utf8_lossy(&ran.stderr))),
        Err(error) => return Err(format!("npm: {error}")),
    }
    std::fs::write(done, wanted).map_err(|error| error.to_string())?;
    Ok(to)
}
