//! `preau region`: the regions of a pool.

mod set;

use admin::cluster;
use admin::failure::Failure;
use admin::output::limits::limits_text;
use admin::output::pool_tables::{REGION_COLUMNS, regions_table};
use admin::output::pools::Pools;
use admin::output::{Output, thousands};
use api::v1;
use api::v1::change::Change;
use clap::Subcommand;
use quota::limits::MAX_SLOTS;
use serde::Serialize;

use super::pool::only_pool;
use crate::commands::apply::warn_of_removal;
use crate::commands::running::refuse_removal;

/// List, show, set and remove the regions of a pool.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Show(Show),
    Set(set::Set),
    Remove(Remove),
}

/// List the regions of one pool, or of all pools.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("\
{REGION_COLUMNS}

Examples:
  preau region list
  preau region list ent --output json"))]
struct List {
    /// Name of the pool [default: all pools].
    pool: Option<String>,
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Show one region.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("\
{REGION_COLUMNS}

Example:
  preau region show ent normandie"))]
struct Show {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a region that holds no slots, and whose gates have stopped.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau region set ent corse --nominal 0 --ceiling 0
  preau region show ent corse                           # repeat until HELD is 0
  preau region remove ent corse")]
struct Remove {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct WithLimits<T, L> {
    #[serde(flatten)]
    it: T,
    limits: L,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::List(args) => {
            let cluster = args.cluster.cluster()?;
            let pool = args.pool.as_deref().unwrap_or_default();
            let pool = cluster.pool_name(pool, args.stale).await?;
            let pools = Pools::from(cluster.pools(&pool, args.stale).await?);
            output.show(
                &WithLimits {
                    it: &pools,
                    limits: &pools.limits,
                },
                |_| regions_table(&pools.pools).trim_fmt() + &limits_text(&pools.limits),
            )
        }
        Command::Show(args) => {
            let cluster = args.cluster.cluster()?;
            let (pool, name) = cluster
                .region_name((&args.pool, &args.region), args.stale)
                .await?;
            let mut read = Pools::from(cluster.pools(&pool, args.stale).await?);
            let mut pool = only_pool(&mut read, &pool)?;
            pool.regions.retain(|region| region.name == name);
            let Some(region) = pool.regions.first() else {
                return Err(Failure::operation(format!(
                    "region {:?} does not exist in pool {:?}; list its regions with: \
                     preau region list {}",
                    name, pool.name, pool.name
                )));
            };
            let limits = read.limits.into_iter().find(|it| it.region == name);
            output.show(
                &WithLimits {
                    it: region,
                    limits: &limits,
                },
                |_| {
                    let slots = region
                        .portal
                        .slots
                        .filter(|it| *it < MAX_SLOTS)
                        .map(thousands);
                    let portal =
                        slots.map_or(String::new(), |it| format!("\n\nportal_slots: {it}"));
                    let binding = limits.iter().flat_map(|it| &it.binding);
                    let binding = String::from_iter(binding.map(|it| format!("\n\n{}", it.line())));
                    regions_table([&pool]).trim_fmt()
                        + &limits_text(limits.as_slice())
                        + &portal
                        + &binding
                },
            )
        }
        Command::Set(args) => set::run(args, output).await,
        Command::Remove(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            let (pool, name) = cluster
                .region_name((&args.pool, &args.region), false)
                .await?;
            refuse_removal(&cluster, &pool, &name).await?;
            let done = format!("region {name:?} of pool {pool:?} removed");
            let before = cluster
                .pools(&pool, false)
                .await?
                .pools
                .pop()
                .unwrap_or_default();
            let connected = before
                .regions
                .iter()
                .find(|it| it.name == name && it.leases > 0);
            let change = Change::RemoveRegion(v1::RemoveRegion {
                pool: pool.clone(),
                name,
            });
            let changed = cluster.send([change], 0).await?;
            if let Some(it) = connected {
                warn_of_removal(&pool, &it.name, it.leases);
            }
            output.show(&changed, |c| c.text(&done))
        }
    }
}
