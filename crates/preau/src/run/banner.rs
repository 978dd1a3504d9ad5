//! The lines that `preau run` prints once it serves.

use std::io::{IsTerminal as _, stdout};
use std::net::SocketAddr;
use std::path::PathBuf;

use admin::output::pools::Pool;
use admin::output::{counted, private};
use quota::limits::MAX_SLOTS;
use serde::Serialize;

use super::data::CONSOLE;
use crate::local::FIRST_PORT;

#[derive(Debug, Serialize)]
pub struct Banner {
    /// Address for users.
    pub listen: SocketAddr,
    pub admin: SocketAddr,
    /// Address of the console, with the secret that opens it.
    pub console: String,
    pub node: SocketAddr,
    pub data: PathBuf,
    pub pool: String,
    pub region: String,
    /// The capacity outside emergencies.
    pub capacity: u64,
    pub observe: bool,
    /// The accounts that may make changes.
    pub admins: String,
    /// Faults that will keep users out.
    pub warnings: Vec<String>,
}

impl Banner {
    /// `is_regional` says whether the region has an override of its own.
    pub fn text(&self, pool: &Pool, is_regional: bool) -> String {
        let nodes = match self.node.port() {
            FIRST_PORT => String::new(),
            _ => format!(" --nodes {}", self.node),
        };
        let mut headline = self.headline(pool);
        if !pool.overrides.is_empty() && !self.observe {
            let (name, all) = (&self.pool, if is_regional { " --all" } else { "" });
            headline += &format!("\nTo go back to normal: preau pool reset {name}{all}{nodes}");
        }
        // A service's output is a log, and the console shows the audit trail.
        let is_log = std::env::var_os("JOURNAL_STREAM").is_some() && !stdout().is_terminal();
        let console = match is_log || private::stdout().is_err() {
            true => format!("see {}", self.data.join(CONSOLE).display()),
            false => format!("{}  (keep it secret)", self.console),
        };
        format!(
            "{headline}\n  \
             users     {}\n  \
             console   {console}\n  \
             commands  preau status{nodes}\n  \
             admins    {}\n  \
             data      {}",
            self.listen,
            self.admins,
            self.data.display()
        )
    }

    fn headline(&self, pool: &Pool) -> String {
        if self.observe {
            return "Préau only observes: it lets every user in, and suggests a capacity.".into();
        }
        let region = pool.regions.iter().find(|it| it.name == self.region);
        let ceiling = region.and_then(|it| it.ceiling).unwrap_or(MAX_SLOTS);
        let admits = match pool.capacity.min(ceiling) {
            MAX_SLOTS => "Préau admits every user, without a limit".into(),
            slots => format!("Préau admits up to {} at a time", counted(slots, "user")),
        };
        let mut modes = region.map(|it| it.mode).into_iter().chain([pool.mode]);
        match modes.find(|mode| *mode != "open") {
            Some(mode) => format!("{admits}, but the portal is {mode} now."),
            None => admits + ".",
        }
    }
}
