//! `preau pool`: the pools of a cluster.

mod capacity;
mod limits;
mod mode;

mod part;
mod reset;
mod set;

use admin::cluster;
use admin::failure::Failure;
use admin::output::Output;
use admin::output::layers::Layers;
use admin::output::pool_tables::{POOL_COLUMNS, pools_table};
use admin::output::pools::{Pool, Pools};
use api::v1;
use api::v1::change::Change;
use clap::Subcommand;
use quota::Mode;
use serde::Serialize;

use super::apply::warn_of_removal;
use super::running::refuse_removal;
use limits::Limits;

/// List, show, set and remove pools; open, pause, drain, freeze and close them.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Show(Show),
    Set(Box<set::Args>),
    Capacity(capacity::Args),
    Remove(Remove),
    /// Admit users again, after pause, drain, freeze or close.
    #[command(after_help = "\
Examples:
  preau pool open ent
  preau pool open ent --region normandie
  preau pool open ent --region normandie --slots 1000    # step by step, after a pause
  preau pool open ent --host datacentre-nord --slots 50000
  preau pool open ent --everyone --until 30m")]
    Open(Open),
    Reset(reset::Args),
    /// Stop admitting users. They can still queue, and open sessions go on.
    ///
    /// The calendar's hours don't end the pause: `pool open`, `pool reset` or --until does.
    #[command(after_help = "\
Examples:
  preau pool pause ent --reason \"The portal is being repaired; you keep your place\"
  preau pool pause ent --region normandie --until 9:30 --reason \"Back at 9:30\"")]
    Pause(mode::Args),
    /// Stop admitting users, and stop queueing. Open sessions go on until they end, or until their
    /// slots are reclaimed.
    #[command(after_help = "\
Example:
  preau pool drain ent --region normandie --reason \"Maintenance from 18:00\"")]
    Drain(mode::Args),
    /// Stop moving slots between front-ends. Each goes on with the slots that it has.
    #[command(after_help = "\
Example:
  preau pool freeze ent --reason \"Technical problem; waiting may take longer\"")]
    Freeze(mode::Args),
    /// Stop admitting users until the next opening. Users who arrive before it enter in random order.
    #[command(after_help = "\
Examples:
  preau pool close ent --reason \"The portal opens at 8:45\"
  preau pool close ent --class parents --reason \"Parents can enter from 17:30\"")]
    Close(mode::Args),
}

#[derive(Debug, clap::Args)]
struct Open {
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    mode: mode::Args,
}

/// List pools.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("\
{POOL_COLUMNS}

Examples:
  preau pool list
  preau pool list --output json"))]
struct List {
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Show a pool with its regions, queues, rules, reserves and calendar.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Columns:
  LONGEST WAIT                 how long the user who came first has waited
  HALF and 90 % WAIT UNDER     estimated wait of a user who arrives now
  PROMISED                     slots that front-ends may use when they are cut off
  `preau pool list --help` and `preau region list --help` explain the others.

Example:
  preau pool show ent")]
struct Show {
    /// Name of the pool.
    name: String,
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a pool and its regions. It must hold no slots, and its gates must have stopped.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau pool set old --capacity 0    # needs regions without nominals
  preau pool show old                # repeat until HELD is 0
  preau pool remove old")]
struct Remove {
    /// Name of the pool.
    name: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Shown {
    #[serde(flatten)]
    pool: Pool,
    layers: Layers,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let usual = Limits::default();
    match &args.command {
        Command::List(args) => {
            let pools = Pools::from(args.cluster.cluster()?.pools("", args.stale).await?);
            output.show(&pools, |pools| pools_table(&pools.pools).trim_fmt())
        }
        Command::Show(args) => {
            let cluster = args.cluster.cluster()?;
            let name = cluster.pool_name(&args.name, args.stale).await?;
            let read = cluster.pools(&name, args.stale).await?;
            let layers = Layers::from(&read.live().pop().unwrap_or_default());
            let pool = only_pool(&mut read.into(), &name)?;
            output.show(&Shown { pool, layers }, |it| {
                let lines = it.layers.lines().into_iter();
                let late = it
                    .pool
                    .calendar
                    .iter()
                    .filter(|it| it.last_unix_s.or(it.next_unix_s).is_none());
                let late =
                    late.map(|it| format!("entry {:?} came too late, and has no effect", it.name));
                let lines = Vec::from_iter(lines.chain(late)).join("\n");
                [it.pool.text(), lines].join("\n\n").trim_end().to_owned()
            })
        }
        Command::Set(args) => set::run(args, output).await,
        Command::Capacity(args) => capacity::run(args, output).await,
        Command::Remove(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            let name = cluster.pool_name(&args.name, false).await?;
            refuse_removal(&cluster, &name, "").await?;
            let done = format!("pool {name:?} removed");
            let before = cluster.pools(&name, false).await.unwrap_or_default().pools;
            let change = Change::RemovePool(v1::RemovePool { name: name.clone() });
            let changed = cluster.send([change], 0).await?;
            let regions = before.iter().flat_map(|it| &it.regions);
            for region in regions.filter(|it| it.leases > 0) {
                warn_of_removal(&name, &region.name, region.leases);
            }
            output.show(&changed, |c| c.text(&done))
        }
        Command::Open(it) => mode::run(&it.mode, Mode::Open, &it.limits, output).await,
        Command::Reset(args) => reset::run(args, output).await,
        Command::Pause(args) => mode::run(args, Mode::Paused, &usual, output).await,
        Command::Drain(args) => mode::run(args, Mode::Draining, &usual, output).await,
        Command::Freeze(args) => mode::run(args, Mode::Frozen, &usual, output).await,
        Command::Close(args) => mode::run(args, Mode::Closed, &usual, output).await,
    }
}

/// Takes the pool from a read of this name.
pub fn only_pool(read: &mut Pools, name: &str) -> Result<Pool, Failure> {
    read.pools.pop().ok_or_else(|| {
        Failure::operation(format!(
            "pool {name:?} does not exist; list the pools with: preau pool list"
        ))
    })
}
