//! `preau restore`: bring a backup back after the loss of all data.

use std::path::{Path, PathBuf};

use admin::cluster::{self, Cluster, request_id};
use admin::failure::Failure;
use admin::output::time::local_text;
use admin::output::{Output, counted, note, thousands, warn};
use api::v1;
use quota::State;
use quota::limits::MAX_RESTORE_PART_BYTES;

use super::apply::RECOVERS;
use super::backup::{self, Content};
use crate::known_clusters::KnownClusters;

const UNDO: &str = "A restore sets all free slots aside for a lease lifetime. To go back to an \
    earlier budget, use `preau budget undo` instead.";

/// Restore a backup on a new cluster, after the loss of all nodes' data.
///
/// Users stay in and keep their places. Front-ends keep the slots that they use, and the cluster sets the others aside until
/// no lease of the lost cluster can be alive.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau init
  preau restore ent.backup")]
pub struct Args {
    /// A file that `preau backup` wrote; - reads stdin.
    file: PathBuf,
    /// Replace the budget and the roles that the cluster has. This blocks its free slots: to take a
    /// change back, use `preau budget undo`.
    #[arg(long)]
    replace: bool,
    /// Restore a backup although it has no pool.
    #[arg(long)]
    allow_empty: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let (backup, state) = backup::read(&args.file)?;
    let content = Content::of(&state);
    if content.pools == 0 && !args.allow_empty {
        let (file, content) = (args.file.display(), content.text());
        let why = format!("{file} would bring no budget back: it has {content}");
        return Err(Failure::usage(why).hint("Take an earlier backup, or pass --allow-empty."));
    }
    let cluster = args.cluster.cluster_to_change().await?;
    let now = cluster.pools("", false).await?;
    if !args.replace && !now.pools.is_empty() {
        return Err(would_lose(&now.pools, &content));
    }
    // It is 0 until the first leader has stamped an entry.
    if now.cluster_time_ms != 0 && now.cluster_time_ms < content.cluster_time_ms {
        return Err(Failure::operation(format!(
            "the cluster's time is {}, and the backup is from {}: the clocks of the lost nodes were ahead, or those of the new ones are behind",
            local_text(now.cluster_time_ms),
            local_text(content.cluster_time_ms)
        ))
        .hint("If the new nodes' clocks are right, wait until the time of the backup, or load the budget: preau apply -f budget.toml --recover"));
    }
    if !now.pools.is_empty() {
        refuse_later_backup(&cluster, &args.file, &state).await?;
        warn(UNDO);
    }
    for (kept, state) in kept_backups(&args.file) {
        let (kept, content) = (kept.display(), Content::of(&state).text());
        note(&format!("an earlier backup was kept as {kept}: {content}"));
    }
    let known = KnownClusters::ask(&args.cluster, &cluster).await?;
    send(&cluster, &backup, args.replace).await?;
    let pools = Vec::from_iter(state.pools().map(|it| it.name));
    let pools = Vec::from_iter(pools.iter().map(|it| &**it));
    known.remember_new(&pools, &known.lost(&pools).await);
    output.show(&content, |content| {
        format!("restored: {}{RECOVERS}", content.text())
    })
}

/// Returns the backups that later ones have pushed aside, the newest last.
fn kept_backups(file: &Path) -> impl Iterator<Item = (PathBuf, State)> {
    let copies = backup::kept_copies(file).into_iter();
    copies.filter_map(|path| backup::read(&path).ok().map(|it| (path, it.1)))
}

/// Refuses a backup that a job has made since the loss of data. It would bring nothing back.
async fn refuse_later_backup(cluster: &Cluster, file: &Path, given: &State) -> Result<(), Failure> {
    let lost = kept_backups(file).filter(|(_, kept)| !backup::continues(kept, given));
    let Some((kept, state)) = lost.last() else {
        return Ok(());
    };
    let running = State::restore(&cluster.ask(&v1::BackupRequest {}).await?.backup);
    if !running.is_ok_and(|it| backup::continues(given, &it)) {
        return Ok(());
    }
    let (file, kept, content) = (file.display(), kept.display(), Content::of(&state).text());
    Err(Failure::operation(format!(
        "{file} is a backup of the running cluster. The one from before a loss of data was kept as \
         {kept}: {content}"
    ))
    .hint("Restore that file, or move it away if you mean the later one."))
}

/// The refusal to replace a budget.
fn would_lose(pools: &[v1::Pool], content: &Content) -> Failure {
    let status = pools.iter().filter_map(|pool| pool.status.as_ref());
    let lost: Vec<String> = status
        .map(|pool| {
            let (capacity, held) = (counted(pool.capacity, "slot"), thousands(pool.held));
            format!("pool {:?} ({held} of {capacity} in use)", pool.name)
        })
        .collect();
    Failure::operation(format!(
        "the cluster has a budget already, and would lose it: {}. It would also lose its roles",
        lost.join(", ")
    ))
    .hint(&format!(
        "{UNDO} To put the backup with {} in their place, pass --replace.",
        content.text()
    ))
}

/// Sends a backup in parts, because it can be larger than a log entry.
async fn send(cluster: &Cluster, backup: &[u8], replace: bool) -> Result<(), Failure> {
    let (request_id, mut offset) = (request_id(), 0);
    for part in backup.chunks(MAX_RESTORE_PART_BYTES) {
        let end = offset + part.len();
        let request = v1::RestoreRequest {
            request_id: request_id.clone(),
            offset: offset as u64,
            part: part.to_vec().into(),
            last: end == backup.len(),
            replace,
        };
        cluster.ask(&request).await?;
        offset = end;
    }
    Ok(())
}
