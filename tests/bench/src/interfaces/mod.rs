//! Times each feature through each interface, for one client: at a usual size, and at ten times
//! that. A wait for a timer shows here, and so does work that grows faster than the job.

mod commands;
mod console;
mod grpc;
#[path = "../../../../crates/preau/tests/recorded_days.rs"]
#[allow(clippy::unwrap_used, reason = "the tests share this file")]
mod recorded_days;

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use preau::test_support::Failure;

use crate::environment::{self, Environment};
use crate::figures::Spread;
use crate::gate::calls;
use crate::machine::busy_percent;
use crate::operator::{Operator, failed};
use crate::report::{Goal, Report, Table};
use crate::targets::cluster::Cluster;

const POOL: &str = "ent";
const LARGER: usize = 10;
/// Goals: for a call in milliseconds, and for the growth of any time with the size.
const MOST_MS: f64 = 5.0;
const MOST_GROWTH: f64 = 12.0;

/// Options of `interfaces`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Time the four libraries too. This needs the source tree, and the libraries' languages.
    #[arg(long)]
    libraries: bool,
    /// Time only the cluster, with its commands and its console, or only the gates.
    #[arg(long, value_enum)]
    only: Option<Part>,
    #[command(flatten)]
    paths: environment::Paths,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Part {
    Cluster,
    Gates,
}

/// The times of some features, in milliseconds.
#[derive(Debug, Default)]
pub struct Times(Vec<(String, Vec<f64>)>);

impl Times {
    /// Adds the time of some work to a feature, and returns its result.
    pub async fn of<T>(&mut self, feature: &str, work: impl Future<Output = T>) -> T {
        let began = Instant::now();
        let result = work.await;
        let ms = began.elapsed().as_secs_f64() * 1e3;
        match self.0.iter_mut().find(|it| it.0 == feature) {
            Some(known) => known.1.push(ms),
            None => self.0.push((feature.into(), vec![ms])),
        }
        result
    }

    fn medians(&self) -> impl Iterator<Item = (&str, f64)> {
        let median = |times: &[f64]| Spread::of(times.iter().copied()).map_or(0.0, |it| it.median);
        self.0.iter().map(move |it| (it.0.as_str(), median(&it.1)))
    }
}

/// The size of a country.
#[derive(Debug, Clone, Copy)]
struct Size {
    regions: usize,
    lessons: usize,
    leases: usize,
}

/// One interface: its name, whether its calls have the goal of [`MOST_MS`], and their times.
type Measured = (&'static str, bool, Times);

pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("interfaces", "Each interface", &environment.machine);
    report.busy_before_percent.push(busy_percent().await);
    let usual = measure(&environment, args.only, 1).await?;
    let larger = measure(&environment, args.only, LARGER).await?;
    for ((interface, is_call, usual), (.., larger)) in usual.iter().zip(&larger) {
        let both = || usual.medians().zip(larger.medians());
        let row = |((what, usual), (_, larger)): ((&str, f64), (&str, f64))| {
            let figures = [usual, larger, larger / usual].map(|it| format!("{it:.2}"));
            Vec::from_iter([what.to_owned()].into_iter().chain(figures))
        };
        report.tables.push(Table {
            title: format!("{interface}: median milliseconds"),
            columns: vec!["FEATURE", ">USUAL", ">TEN TIMES", ">RATIO"],
            rows: both().map(row).collect(),
        });
        let mut want = |bound, what: &str, worst: Option<f64>| {
            let what = format!("{interface}: {what}");
            report
                .goals
                .extend(Goal::at_most(bound, what, Spread::of(worst)));
        };
        let growth = both().map(|(usual, larger)| larger.1 / usual.1);
        want(MOST_GROWTH, "most growth", growth.reduce(f64::max));
        let slowest = usual.medians().map(|it| it.1).reduce(f64::max);
        want(MOST_MS, "slowest call, in ms", slowest.filter(|_| *is_call));
    }
    if args.libraries {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../libraries/cost/run.sh");
        let ran = testkit::Ran::with_input(Command::new(script).arg(&environment.preau), "");
        if ran.code != 0 {
            return Err(failed(ran.err));
        }
        report.findings.extend(ran.out.lines().map(String::from));
    }
    report.finish(&environment.out)
}

async fn measure(
    environment: &Environment,
    only: Option<Part>,
    scale: usize,
) -> Result<Vec<Measured>, Failure> {
    let mut all = Vec::new();
    if only != Some(Part::Gates) {
        all = measure_cluster(environment, scale).await?;
    }
    if only != Some(Part::Cluster) {
        for (interface, gates) in [("A lone gate", 1), ("Three gates", 3)] {
            let times = calls::measure(environment, gates, 100 * scale as u32).await?;
            all.push((interface, true, times));
        }
    }
    Ok(all)
}

async fn measure_cluster(
    environment: &Environment,
    scale: usize,
) -> Result<Vec<Measured>, Failure> {
    let size = Size {
        regions: 18 * scale,
        lessons: 2_000 * scale,
        leases: 1_000 * scale,
    };
    let dir = environment.dir()?;
    let mut cluster = Cluster::start(&environment.preau, dir.path(), &[]).await?;
    let operator = Operator::new(environment, &mut cluster, dir.path()).await?;
    commands::fill(&operator, &mut cluster, size).await?;
    let grpc = grpc::measure(&operator.nodes, size).await?;
    Ok(vec![
        ("gRPC", true, grpc),
        ("Commands", false, commands::measure(&operator, size).await?),
        ("Console", false, console::measure(&operator).await?),
    ])
}

/// Returns a region's name, which is also that in the recorded days.
fn region(number: usize) -> String {
    format!("r{number:03}")
}
