//! Measures the renewals of front-ends while strangers attack every node.

pub mod attack;
mod processes;
mod report;

use std::time::Duration;

use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;
use serde::Serialize;

use self::attack::Attack;
use self::processes::Strangers;
use crate::environment::{Environment, Paths, progress};
use crate::figures::Figures;
use crate::front_ends;
use crate::machine::busy_percent;
use crate::report::Report;
use crate::targets::cluster::Cluster;
use crate::targets::nodes::Nodes;

/// How long front-ends renew their leases before the first measurement.
const WARM_UP: Duration = Duration::from_secs(3);
/// How long they go on after the attack. A front-end whose lease has expired learns it then.
const AFTERWARDS: Duration = Duration::from_secs(3);

/// Options of `strangers`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of front-ends. Each renews its lease once a second.
    #[arg(long, value_name = "N", default_value_t = 300, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    front_ends: u32,
    /// Number of connections that the front-ends share. They are spread over all nodes.
    #[arg(long, value_name = "N", default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    connections: u32,
    /// Number of strangers with an idle connection, for all nodes together.
    #[arg(long, value_name = "N", default_value_t = 60_000, value_parser = clap::value_parser!(u32).range(0..=100_000))]
    idle: u32,
    /// How long each of them keeps its connection before opening the next, in seconds. With 3, the strangers
    /// stay connected all the time, because nodes cut them off after that.
    #[arg(long, value_name = "S", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..=600))]
    idle_s: u32,
    /// Number of strangers for each other attack, for all nodes together: half-open TLS handshakes,
    /// random bytes, and oversized HTTP/2 frames.
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(0..=10_000))]
    active: u32,
    /// Number of runs. More than two show how much the figures vary.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
    /// Length of each measurement, in seconds. A run has two: before the attack and during it.
    #[arg(long, value_name = "S", default_value_t = 60, value_parser = clap::value_parser!(u32).range(5..=3_600))]
    seconds: u32,
    #[command(flatten)]
    paths: Paths,
}

/// Results of one run.
#[derive(Debug, Serialize)]
struct Run {
    before: Figures,
    during: Figures,
    /// Leases that ended before their front-end could renew them.
    lost_leases: u64,
    /// Nodes that stopped or no longer answered after the attack, with the reason.
    failed_nodes: Vec<String>,
    leader_changes: u64,
    attack: Attack,
}

/// Measures everything, once per run.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new(
        "strangers",
        "Renewals while strangers attack",
        &environment.machine,
    );
    let bar = progress(args.runs as usize);
    bar.set_message("runs");
    let mut runs = Vec::new();
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        runs.push(measure(args, &environment).await?);
        bar.inc(1);
    }
    bar.finish_and_clear();
    report.keep(&runs)?;
    report::fill(&mut report, &runs, args);
    report.finish(&environment.out)
}

/// Measures a new cluster before the attack and during it.
async fn measure(args: &Args, environment: &Environment) -> Result<Run, Failure> {
    let dir = environment.dir()?;
    let cluster = Cluster::start_secure(&environment.preau, dir.path(), &[]).await?;
    let Nodes { mut cluster, .. } = Nodes::on(cluster, DEFAULT_TTL_MS / 1_000).await?;
    let time = Duration::from_secs(args.seconds.into());
    let all = front_ends::start(&cluster, args.front_ends, args.connections).await?;
    let (all, _) = front_ends::renew(all, WARM_UP).await?;
    let (all, before) = front_ends::renew(all, time).await?;

    let mut strangers = Strangers::start(&cluster, args, dir.path())?;
    let (all, during) = front_ends::renew(all, time).await?;
    let attack = strangers.stop().await?;
    let (_, after) = front_ends::renew(all, AFTERWARDS).await?;

    let mut failed_nodes = Vec::new();
    for id in cluster.ids() {
        if !cluster.answers(id).await? {
            failed_nodes.push(format!("node {id} does not answer"));
        }
    }
    if let Err(failure) = cluster.check() {
        failed_nodes.push(failure.to_string());
    } else {
        cluster.leader().await?;
    }
    Ok(Run {
        before: before.figures(time)?,
        lost_leases: during.lost_leases + after.lost_leases,
        during: during.figures(time)?,
        failed_nodes,
        leader_changes: cluster.leader_changes(),
        attack,
    })
}
