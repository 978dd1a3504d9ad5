//! `preau bench`: puts load on a cluster and reports figures.

pub mod calls;
pub mod holder;
mod pool;
mod record;
mod report;
mod stats;
mod worker;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use admin::cluster;
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::Output;
use client::{Nodes, Options};
use tokio::task::JoinSet;

use crate::local::children::Children;
use crate::local::leader::Leaders;
use crate::local::{Home, Ports};
use crate::signals::Signals;

use pool::{POOL, PREPARE_WITHIN, epoch_now, region_name};
use record::Record;
use report::{Progress, Report};
use stats::Stats;
use worker::{End, Run, Worker};

pub use stats::code_name;

/// Maximum number of regions in the pool.
const REGIONS: u64 = 16;
/// Default number of holders per connection.
const HOLDERS_PER_CONNECTION: usize = 64;
/// Maximum number of connections, unless `--connections` is given.
const MOST_CONNECTIONS: usize = 16;

/// Put load on a cluster and measure it.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, clap::Subcommand)]
enum What {
    Lease(Lease),
}

/// Measure leases: each holder takes one, resizes it as fast as answers arrive, and gives it back.
///
/// Without --nodes, the command starts its own cluster: three processes on loopback that sync to a
/// real disk. It stops them and removes their data at the end. PREAU_NODES is ignored, so that no
/// cluster gets this load by accident.
///
/// A cluster with TLS needs two certificates, because an admin takes no leases: yours creates the
/// pool, and --front-end-cert carries the load. Without that flag, no connection uses TLS.
///
/// Each holder wants a random number of slots, from 0 to twice --slots. The pool `bench` has
/// --slots for each holder, so about half of the time demand exceeds its capacity.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau bench lease --holders 64 --seconds 10
  preau bench lease --holders 1024 --seconds 10 --group-commands 1 --output json
  preau bench lease --holders 1024 --report 64
  preau bench lease --nodes $PREAU_NODES --front-end-cert bench.pem --front-end-key bench.key
  preau bench lease --holders 16 --seconds 60 --nodes 127.0.0.1:4501 --record calls.jsonl --keep")]
// A run without TLS must not trip over PREAU_TLS_NAME.
#[command(mut_arg("tls_name", |it| it.requires(clap::builder::Resettable::Reset)))]
struct Lease {
    /// Number of concurrent holders.
    #[arg(long, value_name = "N", default_value_t = 64,
          value_parser = whole::<u32>(1..=100_000))]
    holders: u32,
    /// Length of the measurement, in seconds.
    #[arg(long, value_name = "S", default_value_t = 10,
          value_parser = whole::<u32>(1..=86_400))]
    seconds: u32,
    /// Nodes of an existing cluster, comma separated, each host:port. The command creates a pool
    /// `bench` there, and removes it at the end.
    #[arg(long, value_name = "ADDR,…", value_delimiter = ',', conflicts_with_all = ["data", "group_commands"])]
    nodes: Vec<String>,
    /// Report waiting users with each renewal. They arrived in up to this many different seconds.
    #[arg(long, value_name = "SECONDS", value_parser = whole::<u32>(1..=128))]
    report: Option<u32>,
    /// Number of connections to the cluster. Default: one for every 64 holders, up to 16.
    #[arg(long, value_name = "N", value_parser = whole::<u8>(1..=64))]
    connections: Option<u8>,
    /// Average number of slots that a holder wants.
    #[arg(long, value_name = "N", default_value_t = 100,
          value_parser = whole::<u64>(1..=1_000_000))]
    slots: u64,
    /// Time to live of the leases, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 10_000,
          value_parser = whole::<u64>(1_000..=3_600_000))]
    ttl_ms: u64,
    /// Maximum commands that a node of the command's own cluster puts into one log entry; 1 turns
    /// grouping off.
    #[arg(long, value_name = "N", value_parser = whole::<u32>(1..=4_096))]
    group_commands: Option<u32>,
    /// Write every request and its answer to this file, as one JSON object per line.
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// Leave the leases and the pool in place at the end.
    #[arg(long)]
    keep: bool,
    /// Keep the data of the command's own cluster in this directory.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Random seed. The same seed gives the same lease sizes.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Certificate of the holders (PEM). Its name needs the role front-end in the pool `bench`.
    #[arg(long, value_name = "FILE", requires_all = ["front_end_key", "nodes"])]
    front_end_cert: Option<PathBuf>,
    /// The private key of that certificate (PEM).
    #[arg(long, value_name = "FILE", requires = "front_end_cert")]
    front_end_key: Option<PathBuf>,
    #[command(flatten)]
    identity: cluster::Identity,
}

/// Cluster that is ready for the load.
struct Ready {
    own: Option<Children>,
    addresses: Vec<String>,
    /// For the pool's changes, and for the load.
    nodes: Nodes,
    load: Nodes,
    leaders: Leaders,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.what {
        What::Lease(lease) => output.show(&lease.run().await?, Report::table),
    }
}

impl Lease {
    async fn run(&self) -> Result<Report, Failure> {
        if let Some(secure) = self.nodes.iter().find(|node| node.contains("https://")) {
            return Err(Failure::usage(format!(
                "--nodes: {secure} given, expected host:port; for TLS, add --front-end-cert"
            )));
        }
        let record = self.record.as_deref().map(Record::create).transpose()?;
        let mut signals = Signals::new()?;
        let Ready {
            own,
            addresses,
            nodes,
            load,
            mut leaders,
        } = tokio::select! {
            ready = self.prepare() => ready?,
            name = signals.next() => return Err(Failure::operation(format!("ended by {name}"))),
        };
        let connections = self.connections();
        let run = Arc::new(Run {
            pool: POOL.into(),
            slots: self.slots,
            epoch: epoch_now(),
            buckets: self.report,
            keep: self.keep,
            stats: Stats::start(Duration::from_secs(self.seconds.into()))?,
            record,
            stop: AtomicBool::new(false),
        });
        let applied_before = leaders.seen().map_or(0, |leader| leader.applied);
        let mut holders = JoinSet::new();
        for holder in self.holders(&load, &run) {
            holders.spawn(holder.work());
        }
        let ends = self
            .watch(&run, &mut leaders, holders, &mut signals)
            .await?;
        let figures = run.stats.figures()?;
        leaders.look().await;
        if let Some(record) = &run.record {
            record.finish()?;
        }
        if own.is_none() && !self.keep {
            pool::remove(&nodes).await;
        }
        let count = |which| ends.iter().filter(|end| **end == which).count() as u64;
        Ok(Report {
            own_cluster: own.is_some(),
            holders: self.holders,
            connections,
            report: self.report,
            group_commands: self.group_commands,
            figures,
            leader: leaders.seen().map_or(0, |leader| leader.node_id),
            leader_changes: leaders.changes(),
            entries: leaders
                .seen()
                .map_or(0, |leader| leader.applied.saturating_sub(applied_before)),
            returned: count(End::Returned),
            kept: count(End::Kept),
            left: count(End::Left),
            nodes: addresses,
        })
    }

    fn serve_flags(&self) -> Vec<String> {
        self.group_commands
            .map(|commands| vec!["--limits-group-commands".into(), commands.to_string()])
            .unwrap_or_default()
    }

    fn connections(&self) -> usize {
        self.connections.map_or_else(
            || {
                (self.holders as usize)
                    .div_ceil(HOLDERS_PER_CONNECTION)
                    .min(MOST_CONNECTIONS)
            },
            usize::from,
        )
    }

    fn regions(&self) -> u64 {
        REGIONS.min(self.holders.into())
    }

    /// Returns how the operator connects, and how the holders do.
    fn callers(&self) -> Result<(Options, Options), Failure> {
        let Some((cert, key)) = self
            .front_end_cert
            .as_ref()
            .zip(self.front_end_key.as_ref())
        else {
            return Ok(Default::default());
        };
        let operator = self.identity.options()?;
        if operator.connector.tls.is_none() {
            return Err(Failure::usage(
                "--tls-ca, --tls-cert and --tls-key: nothing given, expected the PEM files of an \
                 admin, who creates the pool",
            ));
        }
        Ok((operator, self.identity.other("front-end", cert, key)?))
    }

    /// Starts a cluster unless `--nodes` names one, and creates the pool.
    async fn prepare(&self) -> Result<Ready, Failure> {
        let (operator, mut front_end) = self.callers()?;
        let own = if self.nodes.is_empty() {
            let program = std::env::current_exe()
                .map_err(|e| Failure::operation(format!("can't find this program's file: {e}")))?;
            let home = Home::new(self.data.as_deref(), Ports::Free)?;
            Some(Children::start(&program, home, &self.serve_flags()).await?)
        } else {
            None
        };
        let mut addresses = own
            .as_ref()
            .map_or_else(|| self.nodes.clone(), Children::addresses);
        let mut leaders = Leaders::with(&addresses, &operator)?;
        let found = leaders.wait(PREPARE_WITHIN).await;
        found.map_err(
            |failure| match own.is_none() && self.front_end_cert.is_none() {
                true => failure.hint("If they use TLS, add --front-end-cert and --front-end-key."),
                false => failure,
            },
        )?;
        if own.is_none() {
            pool::check_unused(&addresses, &operator).await?;
        }
        // The leader comes first, because a follower would only forward calls to it.
        if let Some(leader) = leaders.seen() {
            addresses.sort_by_key(|address| *address != leader.address);
        }
        front_end.connections = self.connections();
        let [nodes, load] = [operator, front_end].map(|it| Nodes::with(&addresses, it));
        let wrong = |error| Failure::usage(format!("--nodes: {error}"));
        let (nodes, load) = (nodes.map_err(wrong)?, load.map_err(wrong)?);
        let capacity = self.slots * u64::from(self.holders);
        pool::create(&nodes, capacity, self.regions(), self.ttl_ms).await?;
        if self.front_end_cert.is_some()
            && let Err(failure) = pool::check_role(&load).await
        {
            pool::remove(&nodes).await;
            return Err(failure);
        }
        Ok(Ready {
            own,
            addresses,
            nodes,
            load,
            leaders,
        })
    }

    fn holders(&self, nodes: &Nodes, run: &Arc<Run>) -> Vec<Worker> {
        let holder = |number: u32| {
            let region = region_name(u64::from(number) % self.regions());
            let nodes = nodes.clone();
            Worker::new(number as usize, region, nodes, self.seed, Arc::clone(run))
        };
        (0..self.holders).map(holder).collect()
    }

    /// Waits until every holder has ended. Ctrl-C ends the load early, and a second Ctrl-C ends it
    /// at once.
    async fn watch(
        &self,
        run: &Run,
        leaders: &mut Leaders,
        mut holders: JoinSet<End>,
        signals: &mut Signals,
    ) -> Result<Vec<End>, Failure> {
        let mut second = tokio::time::interval(Duration::from_secs(1));
        let mut progress = Progress::default();
        let mut ends = Vec::with_capacity(self.holders as usize);
        // Over a slow link, a look takes longer than its second.
        let mut looks = Box::pin(async {
            loop {
                second.tick().await;
                leaders.look().await;
                progress.show(run, leaders);
            }
        });
        loop {
            tokio::select! {
                end = holders.join_next() => match end {
                    Some(Ok(end)) => ends.push(end),
                    Some(Err(error)) => {
                        return Err(Failure::operation(format!("a holder's task failed: {error}")));
                    }
                    None => break,
                },
                () = &mut looks => {}
                name = signals.next() => {
                    if run.stop.swap(true, Ordering::Relaxed) {
                        return Err(Failure::operation(format!(
                            "ended at once by a second {name}; the leases remain until they expire"
                        )));
                    }
                }
            }
        }
        drop(looks);
        progress.clear();
        Ok(ends)
    }
}
