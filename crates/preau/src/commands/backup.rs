//! `preau backup`: write what a new cluster needs to take over from this one.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use admin::cluster::{self, budget};
use admin::failure::Failure;
use admin::output::time::local_text;
use admin::output::{Output, thousands};
use api::v1;
use quota::State;
use serde::Serialize;
use tempfile::NamedTempFile;

/// Write a backup of the budget and the access list to a file.
///
/// `preau restore` brings it back after the loss of all nodes' data: pools and regions with their rules, modes, calendars and
/// reserves, all roles, and which tickets have changed gate. Slots in use are not in it, because gates know them.
///
/// Only admins can make a backup. The file says who may do what, so that only you can read it. A file that exists is
/// replaced as a whole: after a crash it is either the old or the new one.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau backup ent.backup
  preau backup /var/backups/preau-$(date +%F-%H)")]
pub struct Args {
    /// File to write.
    file: PathBuf,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Content of a backup.
#[derive(Debug, Serialize)]
pub struct Content {
    /// Cluster time of the backup.
    pub cluster_time_ms: u64,
    pub pools: usize,
    pub regions: usize,
    pub roles: usize,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let answer = cluster
        .call(|channel| async { budget(channel).backup(v1::BackupRequest {}).await })
        .await?;
    let content = Content::read(&answer.backup).map_err(Failure::operation)?;
    write_private(&args.file, &answer.backup).map_err(|error| {
        let file = args.file.display();
        Failure::operation(format!("can't write {file}: {error}"))
    })?;
    output.show(&content, |content| {
        format!("{} written: {}", args.file.display(), content.text())
    })
}

impl Content {
    /// Returns what is in a backup, or why its bytes are none.
    pub fn read(backup: &[u8]) -> Result<Self, String> {
        let state = State::restore(backup).map_err(|error| error.to_string())?;
        Ok(Self {
            cluster_time_ms: state.now_ms(),
            pools: state.pools().count(),
            regions: state
                .pools()
                .map(|pool| state.regions(&pool.name).len())
                .sum(),
            roles: state.access().count(),
        })
    }

    /// Returns the content for people.
    pub fn text(&self) -> String {
        let count = |n: usize, what: &str| {
            let plural = if n == 1 { "" } else { "s" };
            format!("{} {what}{plural}", thousands(n as u64))
        };
        format!(
            "{}, {} and {}, as of {}",
            count(self.pools, "pool"),
            count(self.regions, "region"),
            count(self.roles, "role"),
            local_text(self.cluster_time_ms)
        )
    }
}

/// Replaces a file atomically. Only its owner can read it.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let dir = match path.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => dir,
        _ => Path::new("."),
    };
    // The mode of a temporary file is 0600.
    let mut file = NamedTempFile::new_in(dir)?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}
