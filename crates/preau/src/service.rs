//! Checks the settings of a packaged service as the user that it runs as. Root can read any file.

use std::fs::canonicalize;
use std::process::Command;

use admin::failure::Failure;

/// A service of the Debian package.
pub struct Service {
    unit: &'static str,
    settings: &'static str,
    /// The command that checks its settings.
    check: [&'static str; 2],
}

pub const GATE: Service = Service {
    unit: "preau-gate",
    settings: "/etc/preau/gate.toml",
    check: ["gate", "--check"],
};

pub const NODE: Service = Service {
    unit: "preau-node",
    settings: "/etc/preau/node.toml",
    check: ["config", "check"],
};

impl Service {
    /// Fails if root checks this service's own file, and the service could not read all it names.
    pub fn check(&self, file: Option<&str>) -> Result<(), Failure> {
        let Some((user, why)) = file.and_then(|file| self.denial(file)) else {
            return Ok(());
        };
        let what = format!(
            "{} runs as the user {user}, and would fail: {why}",
            self.unit
        );
        let cure = format!("Let it read the file: chgrp {user} FILE && chmod 640 FILE");
        Err(Failure::usage(what).hint(&cure))
    }

    /// Returns the service's user, and the error of a file that this user can't open.
    fn denial(&self, file: &str) -> Option<(String, String)> {
        let is_own = canonicalize(file).ok()? == canonicalize(self.settings).ok()?;
        (is_own && rustix::process::geteuid().is_root()).then_some(())?;
        let show = ["show", "--property=User", "--value", self.unit];
        let shown = Command::new("systemctl").args(show).output().ok()?;
        let user = String::from_utf8_lossy(&shown.stdout).trim().to_owned();
        (!["", "root", "0"].contains(&user.as_str())).then_some(())?;
        let checked = Command::new("/sbin/runuser")
            .args(["--user", &user, "--"])
            .arg(std::env::current_exe().ok()?)
            .args(self.check)
            .args(["--config", self.settings])
            .output()
            .ok()?;
        let said = String::from_utf8_lossy(&checked.stderr);
        let why = said.lines().find_map(|line| line.strip_prefix("error: "))?;
        why.contains("(os error 13)").then(|| (user, why.into()))
    }
}
