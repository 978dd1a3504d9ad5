//! `preau watch`: pools and regions, live.

use std::io::IsTerminal as _;
use std::time::Duration;

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::calendar::local_time;
use admin::output::pool_tables::{pools_table, regions_table};
use admin::output::pools::Pools;
use admin::output::screen::redraw;
use admin::output::{Output, json, print_line, thousands};
use jiff::Timestamp;
use serde::Serialize;
use tokio::time::MissedTickBehavior;

/// Follow pools and regions live.
///
/// A terminal shows tables that are updated in place. A file or pipe gets one line for each update.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau watch
  preau watch --pool ent
  preau watch --count 60 --output json > minute.jsonl")]
pub struct Args {
    /// Watch only this pool.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// Interval between updates, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 1_000)]
    #[arg(value_parser = whole::<u64>(100..=3_600_000))]
    interval_ms: u64,
    /// Stop after this many updates [default: never].
    #[arg(long, value_name = "N", value_parser = whole::<u64>(1..))]
    count: Option<u64>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Update {
    /// Null if there is no leader.
    leader_id: Option<u64>,
    term: u64,
    #[serde(flatten)]
    budget: Pools,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let pool = args.pool.as_deref().unwrap_or_default();
    let pool = &cluster.pool_name(pool, false).await?;
    let live = output == Output::Table && std::io::stdout().is_terminal();
    let mut ticks = tokio::time::interval(Duration::from_millis(args.interval_ms));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut updates = 0;
    while args.count.is_none_or(|count| updates < count) {
        ticks.tick().await;
        updates += 1;
        match read(&cluster, pool).await {
            Ok(update) if live => redraw(&update.tables())?,
            Ok(update) => print_line(&match output {
                Output::Json => json(&update)?,
                Output::Table => update.line(),
            })?,
            // A cluster that has answered once may come back, so only a first or last failure ends the command.
            Err(failure) if updates == 1 || args.count == Some(updates) => return Err(failure),
            Err(failure) => eprintln!("no update: {failure}"),
        }
    }
    Ok(())
}

async fn read(cluster: &Cluster, pool: &str) -> Result<Update, Failure> {
    let (status, budget) = tokio::try_join!(cluster.status(), cluster.pools(pool, false))?;
    Ok(Update {
        leader_id: (status.leader_id != 0).then_some(status.leader_id),
        term: status.term,
        budget: budget.into(),
    })
}

impl Update {
    fn heading(&self) -> String {
        let leader = match self.leader_id {
            Some(id) => format!("led by node {id} in term {}", self.term),
            None => "no leader".to_owned(),
        };
        let now = local_time(Timestamp::now().as_second(), "");
        format!("{now}, {leader}")
    }

    fn tables(&self) -> String {
        let pools = pools_table(&self.budget.pools).trim_fmt();
        let regions = regions_table(&self.budget.pools).trim_fmt();
        format!("{}\n\n{pools}\n\n{regions}", self.heading())
    }

    fn line(&self) -> String {
        let mut line = self.heading();
        for pool in &self.budget.pools {
            let numbers = [
                pool.held,
                pool.capacity,
                pool.wanted,
                pool.short(),
                pool.queued(),
            ];
            let [held, capacity, wanted, short, queued] = numbers.map(thousands);
            line += &format!(
                "; {} ({}): held {held} of {capacity}, wanted {wanted}, short {short}, queued {queued}",
                pool.name, pool.mode,
            );
        }
        line
    }
}
