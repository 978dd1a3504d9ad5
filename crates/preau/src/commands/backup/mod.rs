//! `preau backup`: write what a new cluster needs to take over from this one.

mod file;
mod succession;

use std::path::{Path, PathBuf};

use admin::cluster;
use admin::failure::Failure;
use admin::output::time::local_text;
use admin::output::{Output, counted, stdout};
use api::v1;
use quota::State;
use serde::Serialize;

use crate::known_clusters::KnownClusters;

pub use file::{kept_copies, read};
pub use succession::continues;

/// Advice if the cluster has no pool.
const RESTORE_FIRST: &str = "If its nodes have lost their data, bring the last backup back: \
    preau restore FILE. Otherwise check --nodes.";

/// Write a backup of the budget, the access list and the audit trail to a file.
///
/// `preau restore` brings it back after the loss of all nodes' data: pools and regions with their rules, modes, calendars and
/// reserves, all roles, and which tickets have changed gate. Slots in use are not in it, because gates know them.
///
/// Only admins can make a backup. The file lists all roles, so it is created readable only by you.
/// A file that exists is replaced as a whole: after a crash it is either the old or the new one.
/// The command refuses a file in a data directory, such as /var/lib/preau.
///
/// A backup never costs the last good one. If the file is from another cluster, has a pool or
/// region that this one lacks, or is no backup, it is kept as FILE.TIME. If the cluster has no
/// pool, the command fails. With stdout, name a new file each time.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau backup ent.backup
  preau backup /var/backups/preau-$(date +%F-%H)
  preau backup - > ent-$(date +%F-%H%M).backup
  preau backup ent.backup --inspect")]
pub struct Args {
    /// File to write; - is stdout, or stdin with --inspect.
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

#[derive(Debug, Serialize)]
struct Written {
    #[serde(flatten)]
    content: Content,
    /// The new name of the earlier file, if it is kept.
    kept: Option<PathBuf>,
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
    if !file::is_stdout(&args.file) {
        file::check_place(&args.file)?;
    }
    let cluster = args.cluster.cluster()?;
    let answer = cluster.ask(&v1::BackupRequest {}).await?;
    let state = State::restore(&answer.backup);
    let state = state.map_err(|error| Failure::operation(error.to_string()))?;
    let content = Content::of(&state);
    if content.pools == 0 {
        // A job that rotates its files must not count this one.
        let why = "the cluster has no pool, so there is nothing to back up";
        return Err(Failure::operation(why).hint(RESTORE_FIRST));
    }
    if let Ok(known) = KnownClusters::ask(&args.cluster, &cluster).await {
        let pools = Vec::from_iter(state.pools().map(|it| it.name));
        known.remember(&Vec::from_iter(pools.iter().map(|it| &**it)));
    }
    if file::is_stdout(&args.file) {
        file::print(&answer.backup)?;
        if !stdout::has_stderr() {
            eprintln!("written to stdout: {}", content.text());
        }
        return Ok(());
    }
    let kept = file::write(&args.file, &answer.backup, &state)?;
    output.show(&Written { content, kept }, |it| {
        format!("{} written: {}", args.file.display(), it.content.text())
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
