//! `preau backup`: write what a new cluster needs to take over from this one.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use admin::cluster::{self, budget};
use admin::failure::Failure;
use admin::output::time::local_text;
use admin::output::{Output, counted};
use api::v1;
use quota::State;
use quota::limits::MAX_BACKUP_BYTES;
use serde::Serialize;
use tempfile::NamedTempFile;

/// Write a backup of the budget, the access list and the audit trail to a file.
///
/// `preau restore` brings it back after the loss of all nodes' data: pools and regions with their rules, modes, calendars and
/// reserves, all roles, and which tickets have changed gate. Slots in use are not in it, because gates know them.
///
/// Only admins can make a backup. The file lists all roles, so it is created readable only by you.
/// A file that exists is replaced as a whole: after a crash it is either the old or the new one.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau backup ent.backup
  preau backup /var/backups/preau-$(date +%F-%H)
  preau backup ent.backup --inspect")]
pub struct Args {
    /// File to write.
    file: PathBuf,
    /// Read the file instead: check that it is whole, and show what it has. Needs no cluster.
    #[arg(long)]
    inspect: bool,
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

/// Content of a backup, with its pools.
#[derive(Debug, Serialize)]
struct Inspected {
    #[serde(flatten)]
    content: Content,
    budget: Vec<SavedPool>,
}

#[derive(Debug, Serialize)]
struct SavedPool {
    name: String,
    capacity: u64,
    regions: usize,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    if args.inspect {
        return inspect(&args.file, output);
    }
    let cluster = args.cluster.cluster()?;
    let answer = cluster
        .call(|channel| async { budget(channel).backup(v1::BackupRequest {}).await })
        .await?;
    let state = State::restore(&answer.backup);
    let content = Content::of(&state.map_err(|error| Failure::operation(error.to_string()))?);
    write_private(&args.file, &answer.backup).map_err(|error| {
        let file = args.file.display();
        Failure::operation(format!("can't write {file}: {error}"))
    })?;
    output.show(&content, |content| {
        format!("{} written: {}", args.file.display(), content.text())
    })
}

fn inspect(file: &Path, output: Output) -> Result<(), Failure> {
    let (_, state) = read(file)?;
    let pools = state.pools().map(|pool| SavedPool {
        capacity: pool.capacity,
        regions: state.regions(&pool.name).len(),
        name: pool.name,
    });
    let (content, budget) = (Content::of(&state), pools.collect());
    output.show(&Inspected { content, budget }, |it| {
        let pools = it.budget.iter().map(|pool| {
            let slots = counted(pool.capacity, "slot");
            let regions = counted(pool.regions as u64, "region");
            format!("\npool {:?}: {slots}, {regions}", pool.name)
        });
        let (file, content) = (file.display(), it.content.text());
        format!("{file} is whole: {content}{}", String::from_iter(pools))
    })
}

/// Returns the bytes of a backup's file, and the state in them.
pub fn read(path: &Path) -> Result<(Vec<u8>, State), Failure> {
    let file = path.display();
    let bytes = File::open(path).and_then(|it| text_file::bytes(it, MAX_BACKUP_BYTES as u64));
    let bytes = bytes.map_err(|error| Failure::usage(format!("can't read {file}: {error}")))?;
    let state = State::restore(&bytes).map_err(|error| {
        Failure::usage(format!("{file}: {error}")).hint("It is no whole backup: take another copy.")
    })?;
    Ok((bytes, state))
}

impl Content {
    /// Counts what a backup has.
    pub fn of(state: &State) -> Self {
        Self {
            cluster_time_ms: state.now_ms(),
            pools: state.pools().count(),
            regions: state
                .pools()
                .map(|pool| state.regions(&pool.name).len())
                .sum(),
            roles: state.access().count(),
        }
    }

    /// Returns the content for people.
    pub fn text(&self) -> String {
        let count = |n: usize, what| counted(n as u64, what);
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
