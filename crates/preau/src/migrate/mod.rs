//! `preau migrate`: carries a budget over from a build before the first release.
//!
//! Only that build can replay its log, because its rules differ. It prints its state as JSON, and
//! this command makes the same budget in a new cluster.

mod calendar;
mod export;

use admin::cluster;
use admin::failure::Failure;
use admin::output::Output;
use admin::output::counted;
use admin::toml_file;
use serde::Serialize;

use crate::commands::apply::RECOVERS;
use export::Export;

/// Carry a budget over from a data directory of format 2, from before release 0.1.0.
///
/// It carries over pools, regions, rules, reserves, modes and calendars. The old cluster's leases
/// stay counted until they have expired. The old directories are left as they are.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example, step by step:
  1. While the old nodes run, let the old program print the budget:
       /old/preau pool list --output json > old.json
  2. Stop the old nodes for good. Their gates go on until their leases expire.
  3. Start the new nodes with empty data directories, and found a cluster:
       preau init
  4. Load the budget, then give gates their roles and restart them with the new program:
       preau migrate old.json")]
pub struct Args {
    /// Output of the old program's `pool list --output json`; - reads stdin.
    file: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Migrated {
    pools: usize,
    regions: usize,
    calendar_entries: usize,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let now_s = jiff::Timestamp::now().as_second();
    let (export, changes) = toml_file::load(Some(&args.file), |text| {
        let export = Export::parse(text)?;
        let changes = export.changes(now_s)?;
        Ok((export, changes))
    })?;
    let cluster = args.cluster.cluster_to_change().await?;
    let now = cluster.pools("", false).await?;
    if !now.pools.is_empty() {
        let why = "the cluster has pools already, so it can't tell which slots are still in use";
        return Err(Failure::operation(why).hint("Migrate into a new cluster."));
    }
    let known = crate::known_clusters::KnownClusters::ask(&args.cluster, &cluster).await?;
    cluster.send(changes, now.revision).await?;
    known.remember_new(
        &Vec::from_iter(export.pools.iter().map(|it| &*it.name)),
        &[],
    );
    let later = export.later_changes(now_s);
    if !later.is_empty() {
        cluster.send(later, 0).await?;
    }
    let pools = &export.pools;
    let migrated = Migrated {
        pools: pools.len(),
        regions: pools.iter().map(|pool| pool.regions.len()).sum(),
        calendar_entries: pools.iter().map(|pool| pool.calendar.len()).sum(),
    };
    output.show(&migrated, |done| {
        format!(
            "migrated: {}, {}, {}{RECOVERS}",
            counted(done.pools as u64, "pool"),
            counted(done.regions as u64, "region"),
            counted(done.calendar_entries as u64, "calendar entry")
        )
    })
}
