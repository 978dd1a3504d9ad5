//! Measures what one report per second from each holder costs, by number of holders, regions and
//! pools.

mod rebalance;
mod report;
pub mod reports;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use preau::test_support::Failure;
use quota::limits::MAX_SLOTS;
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use self::reports::{NOMINAL, Reporter, Tally, pool_name, region_name, take};
use crate::connection::Connection;
use crate::environment::{Environment, Paths, progress};
use crate::figures::{Figures, Spread};
use crate::load::connect;
use crate::machine::busy_percent;
use crate::process::{Usage, disk, usage, written};
use crate::report::Report;
use crate::targets::TTL_S;
use crate::targets::cluster::{Cluster, pool};
use crate::targets::nodes::FLAGS;

/// Pools and regions while the number of holders varies: one pool with France's 18 regions.
const FRANCE: (usize, usize) = (1, 18);
/// Seconds of reports before the measurement starts.
const WARM_UP: u64 = 10;
/// Delay before the extra holder of each pool asks for all slots. By then, every other holder has
/// what it asks for.
const SETTLED: Duration = Duration::from_secs(6);
/// Region of each pool whose only holder wants all slots. Demand therefore always exceeds the
/// capacity, and each change of demand causes a rebalance.
const REST: &str = "rest";

/// Options of `scale`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Numbers of holders in one pool with 18 regions, comma separated.
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "10,100,1000,10000", value_parser = count(100_000))]
    holders: Vec<u64>,
    /// Numbers of regions per pool, comma separated. Each is combined with each number of --pools.
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "1,10,100,1000", value_parser = count(1_000))]
    regions: Vec<u64>,
    /// Numbers of pools, comma separated.
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "1,10,100", value_parser = count(100))]
    pools: Vec<u64>,
    /// Number of holders while --regions and --pools vary.
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = count(100_000))]
    spread_holders: u64,
    /// Holders that share one call of `LeaseBatch`. With 1, each calls `Renew`.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = count(1_024))]
    batch: u64,
    /// Another `preau` binary, such as the last release. Each run measures it too, and the findings
    /// have the ratios.
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Number of runs. More than two show how much the figures vary.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
    /// Length of each measurement, in seconds. From 120 s on, the report also shows the leader's
    /// memory and disk use by minute.
    #[arg(long, value_name = "S", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    seconds: u32,
    #[command(flatten)]
    paths: Paths,
}

fn count(most: u64) -> clap::builder::RangedU64ValueParser<u64> {
    clap::value_parser!(u64).range(1..=most)
}

/// Number of pools, of regions in each pool, and of holders in total.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Shape {
    pools: usize,
    regions: usize,
    holders: usize,
}

impl Shape {
    /// Returns the numbers of a holder's pool and region.
    fn location(&self, holder: usize) -> (usize, usize) {
        (holder % self.pools, holder / self.pools % self.regions)
    }

    /// Returns the maximum number of holders in a region.
    fn max_per_region(&self) -> usize {
        self.holders.div_ceil(self.pools * self.regions)
    }
}

#[derive(Debug, Serialize)]
struct Row {
    #[serde(flatten)]
    shape: Shape,
    /// Cost of one rebalance with that many regions in a pool, in microseconds.
    rebalance_us: f64,
    /// One entry per run, in order.
    runs: Vec<Point>,
    /// The same for `--baseline`.
    baseline: Vec<Point>,
}

/// Results of one measurement.
#[derive(Debug, Clone, Serialize)]
struct Point {
    due: u64,
    /// Reports skipped because the previous one had no answer yet.
    late: u64,
    /// Answered reports. Latencies count from when a report was due.
    reports: Figures,
    /// Their p99 without the second after each checksum of the state. Only batches tell the time.
    calm_p99_us: u64,
    /// Number of processors that the leader kept busy.
    leader_cores: f64,
    /// Number of processors that each follower kept busy, on average.
    follower_cores: f64,
    /// The leader's processor time per report, in microseconds, background work included.
    leader_us_per_report: f64,
    /// Memory of the leader at the end, in bytes.
    leader_resident: u64,
    /// Average memory of the followers at the end, in bytes.
    follower_resident: u64,
    /// Memory and disk use of the leader after each minute.
    minutes: Vec<Minute>,
    /// Bytes that all nodes have sent to the disk.
    written: u64,
    /// Number of log entries applied.
    entries: u64,
    /// Number of leader changes. After a change, the leader's figures are still those of the first
    /// leader.
    leader_changes: u64,
}

/// Memory and disk use of a node, in bytes.
#[derive(Debug, Clone, Copy, Serialize)]
struct Minute {
    resident: u64,
    disk: u64,
}

impl Row {
    fn spread(&self, figure: impl Fn(&Point) -> f64) -> Spread {
        Spread::of(self.runs.iter().map(figure)).unwrap_or(Spread {
            median: 0.0,
            lowest: 0.0,
            highest: 0.0,
        })
    }
}

/// Measures every shape, once per run.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("scale", "Cost of reports", &environment.machine);
    let mut rows = Vec::new();
    for shape in args.plan() {
        rows.push(Row {
            shape,
            rebalance_us: 1e6 * rebalance::cost(shape.regions)?.as_secs_f64(),
            runs: Vec::new(),
            baseline: Vec::new(),
        });
    }
    let bar = progress(rows.len() * args.runs as usize);
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        for row in &mut rows {
            let Shape {
                pools,
                regions,
                holders,
            } = row.shape;
            bar.set_message(format!("{holders} holders, {pools} x {regions} regions"));
            let of = |preau| measure(&environment, preau, row.shape, args);
            if let Some(baseline) = &args.baseline {
                row.baseline.push(of(baseline).await?);
            }
            row.runs.push(of(&environment.preau).await?);
            bar.inc(1);
        }
    }
    bar.finish_and_clear();
    report.keep(&rows)?;
    report::fill(&mut report, &rows, args);
    report.finish(&environment.out)
}

impl Args {
    /// Lists all shapes, without duplicates.
    fn plan(&self) -> Vec<Shape> {
        let (pools, regions) = FRANCE;
        let by_holders = self.holders.iter().map(|&holders| Shape {
            pools,
            regions,
            holders: holders as usize,
        });
        let spread = self.pools.iter().flat_map(|&pools| {
            self.regions.iter().map(move |&regions| Shape {
                pools: pools as usize,
                regions: regions as usize,
                holders: self.spread_holders as usize,
            })
        });
        let mut plan: Vec<Shape> = Vec::new();
        for shape in by_holders.chain(spread) {
            if !plan.contains(&shape) {
                plan.push(shape);
            }
        }
        plan
    }
}

/// Measures one shape on a new cluster.
async fn measure(
    environment: &Environment,
    preau: &Path,
    shape: Shape,
    args: &Args,
) -> Result<Point, Failure> {
    let (seconds, batch) = (u64::from(args.seconds), args.batch as usize);
    let dir = environment.dir()?;
    let mut cluster = Cluster::start(preau, dir.path(), &FLAGS).await?;
    cluster.configure(changes(shape)).await?;
    let leader = cluster.leader().await?;
    let connections = connect(&leader.address, shape.holders, None).await?;

    let mut starting = JoinSet::new();
    for first in (0..shape.holders).step_by(batch) {
        let connection = connections[first / batch % connections.len()].clone();
        let numbers = first..shape.holders.min(first + batch);
        starting.spawn(Reporter::start(connection, shape, numbers));
    }
    let mut holders = Vec::with_capacity(shape.holders);
    while let Some(holder) = starting.join_next().await {
        holders.push(holder.map_err(ended_badly)??);
    }

    let start = Instant::now();
    let mut working = JoinSet::new();
    for holder in holders {
        working.spawn(holder.work(start, WARM_UP..WARM_UP + seconds));
    }
    sleep_until(start + SETTLED).await;
    take_the_rest(connections.first(), shape.pools).await?;
    sleep_until(start + Duration::from_secs(WARM_UP)).await;
    let before = snapshot(&mut cluster).await?;
    let mut minutes = Vec::new();
    for minute in 1..=seconds / 60 {
        sleep_until(start + Duration::from_secs(WARM_UP + 60 * minute)).await;
        let nodes = snapshot(&mut cluster).await?.nodes;
        minutes.extend(nodes.get(&leader.node_id).map(|(usage, disk)| Minute {
            resident: usage.resident,
            disk: *disk,
        }));
    }
    sleep_until(start + Duration::from_secs(WARM_UP + seconds)).await;
    let after = snapshot(&mut cluster).await?;
    let took = (after.at - before.at).as_secs_f64();

    let mut tally = Tally::default();
    while let Some(holder) = working.join_next().await {
        tally.append(holder.map_err(ended_badly)?);
    }
    let of = |id: &u64| compare(&before.nodes, &after.nodes, *id, took);
    let leads = of(&leader.node_id);
    let others: Vec<Used> = cluster
        .ids()
        .filter(|id| *id != leader.node_id)
        .map(|id| of(&id))
        .collect();
    let mean = |figure: fn(&Used) -> f64| {
        others.iter().map(figure).sum::<f64>() / others.len().max(1) as f64
    };
    let reports = tally.latencies.figures(seconds as f64, tally.errors)?;
    Ok(Point {
        due: tally.due,
        late: tally.late,
        calm_p99_us: tally.calm.figures(seconds as f64, BTreeMap::new())?.p99_us,
        leader_cores: leads.cores,
        follower_cores: mean(|used| used.cores),
        leader_us_per_report: 1e6 * leads.cores * took / reports.calls.max(1) as f64,
        reports,
        leader_resident: leads.resident,
        follower_resident: mean(|used| used.resident as f64) as u64,
        minutes,
        written: after.written.saturating_sub(before.written),
        entries: after.applied.saturating_sub(before.applied),
        leader_changes: cluster.leader_changes(),
    })
}

fn ended_badly(error: tokio::task::JoinError) -> Failure {
    Failure::operation(format!("a holder's task failed: {error}"))
}

/// Returns the changes that create all pools. Only `REST` has fewer slots than requested.
fn changes(shape: Shape) -> Vec<api::v1::change::Change> {
    let nominal = NOMINAL * shape.max_per_region() as u64;
    let pools = (0..shape.pools).flat_map(|number| {
        let regions = (0..shape.regions).map(|number| (region_name(number), nominal));
        let regions = regions.chain([(REST.to_owned(), 0)]);
        pool(&pool_name(number), regions, TTL_S).collect::<Vec<_>>()
    });
    pools.collect()
}

/// Takes a lease for all slots in each pool.
async fn take_the_rest(connection: Option<&Connection>, pools: usize) -> Result<(), Failure> {
    let connection = connection.ok_or_else(|| Failure::operation("there is no connection"))?;
    for pool in 0..pools {
        take(connection, pool, REST.into(), REST.into(), MAX_SLOTS).await?;
    }
    Ok(())
}

/// State of the cluster at one moment.
struct Snapshot {
    at: Instant,
    /// Usage of each node, and the size of its data directory in bytes.
    nodes: BTreeMap<u64, (Usage, u64)>,
    applied: u64,
    written: u64,
}

async fn snapshot(cluster: &mut Cluster) -> Result<Snapshot, Failure> {
    cluster.check()?;
    let applied = cluster.leader().await?.applied;
    let (at, mut nodes) = (Instant::now(), BTreeMap::new());
    for id in cluster.ids() {
        let pid = cluster.node(id)?.pid();
        let pid = pid.ok_or_else(|| Failure::operation(format!("node {id} is not running")))?;
        nodes.insert(id, (usage(pid)?, disk(&cluster.node(id)?.data)));
    }
    Ok(Snapshot {
        at,
        nodes,
        applied,
        written: written(),
    })
}

/// Resources that a node used during the measurement.
struct Used {
    cores: f64,
    resident: u64,
}

fn compare(
    before: &BTreeMap<u64, (Usage, u64)>,
    after: &BTreeMap<u64, (Usage, u64)>,
    id: u64,
    seconds: f64,
) -> Used {
    let [before, after] = [before, after].map(|it| it.get(&id).copied().unwrap_or_default().0);
    Used {
        cores: (after.cpu_s - before.cpu_s) / seconds.max(1e-6),
        resident: after.resident,
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn plan(words: &[&str]) -> Vec<Shape> {
        let words = [&["scale"], words].concat();
        Line::try_parse_from(words).unwrap().args.plan()
    }

    #[test]
    fn plan_contains_each_shape_once() {
        let all = plan(&[]);
        assert_eq!(all.len(), 4 + 12);
        let shape = |pools, regions, holders| Shape {
            pools,
            regions,
            holders,
        };
        assert_eq!(all[0], shape(1, 18, 10));
        assert_eq!(all[3], shape(1, 18, 10_000));
        assert_eq!(all[4], shape(1, 1, 10_000));
        assert_eq!(all[15], shape(100, 1_000, 10_000));
        let words = "--holders 10,50 --regions 18 --pools 1 --spread-holders 50";
        let words: Vec<&str> = words.split(' ').collect();
        assert_eq!(plan(&words), [shape(1, 18, 10), shape(1, 18, 50)]);
        assert!(Line::try_parse_from(["scale", "--pools", "101"]).is_err());
    }

    #[test]
    fn holders_are_spread_evenly_over_pools_and_regions() {
        let shape = Shape {
            pools: 10,
            regions: 7,
            holders: 1_000,
        };
        let mut counts = BTreeMap::<(usize, usize), usize>::new();
        for holder in 0..shape.holders {
            *counts.entry(shape.location(holder)).or_default() += 1;
        }
        assert_eq!(counts.len(), 70);
        assert!(
            counts
                .values()
                .all(|count| *count <= shape.max_per_region())
        );
        assert_eq!(changes(shape).len(), 10 * (1 + 7 + 1));
    }
}
