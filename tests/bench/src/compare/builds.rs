//! Runs the same load on two builds of Préau, in turns.

use std::path::{Path, PathBuf};
use std::time::Duration;

use preau::test_support::{Failure, thousands};

use super::{MOST_LEASES, WARM_UP, WARM_UP_LEASES, clients};
use crate::environment::{Directories, Environment, progress};
use crate::figures::{Figures, Row, Rows, Spread, ratio};
use crate::load::{Bounds, Phase, phase};
use crate::machine::busy_percent;
use crate::report::{Report, Table};
use crate::targets::TTL_S;
use crate::targets::cluster::Cluster;
use crate::targets::nodes::Nodes;

/// Options of `builds`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name and `preau` binary of a build. Give this option twice: first the build to compare with,
    /// such as old=/tmp/old/preau, then the other one.
    #[arg(long = "build", value_name = "NAME=FILE", required = true, value_parser = parse_build)]
    builds: Vec<Build>,
    /// Number of concurrent clients.
    #[arg(long, value_name = "N", default_value_t = 256, value_parser = clients())]
    clients: u64,
    /// Measure without TLS.
    #[arg(long)]
    no_tls: bool,
    /// Number of runs. Each measures both builds.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
    /// Length of each measurement, in seconds.
    #[arg(long, value_name = "S", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=600))]
    seconds: u32,
    #[command(flatten)]
    directories: Directories,
}

/// Build of Préau.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Build {
    name: String,
    /// Its `preau` binary.
    file: PathBuf,
}

fn parse_build(text: &str) -> Result<Build, String> {
    match text.split_once('=') {
        Some((name, file)) if !name.is_empty() && !file.is_empty() => Ok(Build {
            name: name.into(),
            file: file.into(),
        }),
        _ => Err("expected NAME=FILE, such as old=/tmp/old/preau".into()),
    }
}

/// Measures both builds, once per run.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let (old, new) = match args.builds.as_slice() {
        [old, new] if old.name != new.name => (old, new),
        _ => {
            return Err(Failure::usage(
                "--build: expected two builds with different names",
            ));
        }
    };
    let files = [old.file.clone(), new.file.clone()];
    let environment = Environment::with_builds(&args.directories, &files, Vec::new())?;
    let mut report = Report::new("builds", "Two builds of Préau", &environment.machine);
    let bar = progress(2 * args.runs as usize);
    for run in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        // The order alternates, so that a gradual change of the machine's speed favours neither build.
        let order = match run.is_multiple_of(2) {
            true => [old, new],
            false => [new, old],
        };
        for build in order {
            bar.set_message(build.name.clone());
            let figures = measure(args, &environment, &build.file).await?;
            figures.require_calls(&build.name)?;
            let clients = args.clients as usize;
            let grants = Phase::Grant.name();
            report.rows.add(&build.name, grants, clients, figures);
            bar.inc(1);
        }
    }
    bar.finish_and_clear();
    report.tables.extend(compare(&report.rows));
    report.notes = args.notes();
    report.finish(&environment.out)
}

/// Measures new leases on a new cluster.
async fn measure(args: &Args, environment: &Environment, preau: &Path) -> Result<Figures, Failure> {
    let dir = environment.dir()?;
    let cluster = match args.no_tls {
        true => Cluster::start(preau, dir.path(), &[]).await?,
        false => Cluster::start_secure(preau, dir.path(), &[]).await?,
    };
    let Nodes {
        mut cluster,
        connector,
    } = Nodes::on(cluster, TTL_S).await?;
    let load = async {
        let warm_up = Bounds {
            time: WARM_UP,
            calls: WARM_UP_LEASES,
        };
        let bounds = Bounds {
            time: Duration::from_secs(args.seconds.into()),
            calls: MOST_LEASES,
        };
        let clients = connector.callers(args.clients as usize).await?;
        let (clients, _) = phase(clients, Phase::Grant, warm_up).await?;
        let (_, figures) = phase(clients, Phase::Grant, bounds).await?;
        Ok(figures)
    };
    tokio::select! {
        figures = load => figures,
        failure = cluster.ended() => Err(failure),
    }
}

/// Creates a table with both builds and the ratio of the second to the first.
fn compare(rows: &Rows) -> Option<Table> {
    const FIGURES: [fn(&Figures) -> f64; 3] = [
        |run| run.per_second,
        |run| run.p50_us as f64,
        |run| run.p99_us as f64,
    ];
    let [old, new] = rows.0.as_slice() else {
        return None;
    };
    let whole = |figure: f64| thousands(figure.round() as u64);
    let cells = |row: &Row| {
        let spreads = FIGURES.map(|figure| spread(row.spread(figure), whole));
        [vec![row.target.clone()], spreads.into()].concat()
    };
    let ratios = FIGURES.map(|figure| {
        let ratio = ratio(new, old, figure);
        ratio.map_or("-".into(), |ratio| spread(ratio, |r| format!("{r:.2}")))
    });
    let ratios = [
        vec![format!("{} / {}", new.target, old.target)],
        ratios.into(),
    ];
    Some(Table {
        title: "New leases: median of all runs (lowest to highest)".into(),
        columns: vec!["build", ">per second", ">p50 µs", ">p99 µs"],
        rows: vec![cells(old), cells(new), ratios.concat()],
    })
}

fn spread(spread: Spread, format: impl Fn(f64) -> String) -> String {
    let [median, lowest, highest] = [spread.median, spread.lowest, spread.highest].map(format);
    format!("{median} ({lowest} to {highest})")
}

impl Args {
    fn notes(&self) -> Vec<String> {
        let tls = match self.no_tls {
            true => "No connection is encrypted.",
            false => {
                "All connections use TLS, and every caller has a certificate. If a build has roles, \
                 the clients have that of a front-end."
            }
        };
        vec![
            format!(
                "{} clients each take a new lease, wait for the answer, and take the next. After a \
                 warm-up of {} s, that is measured for {} s or until there are {MOST_LEASES}. Each \
                 of the {} runs measures both builds, always with three new nodes and empty disks. \
                 The ratio compares the two measurements of a run.",
                self.clients,
                WARM_UP.as_secs(),
                self.seconds,
                self.runs,
            ),
            format!("Nodes run with defaults. Clients call the leader. {tls}"),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::tests::figures;

    #[test]
    fn build_has_a_name_and_a_file() {
        let build = parse_build("old=/tmp/a=b").unwrap();
        assert_eq!(
            (build.name.as_str(), build.file),
            ("old", "/tmp/a=b".into())
        );
        for wrong in ["preau", "=preau", "old="] {
            assert!(parse_build(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn table_compares_the_second_build_with_the_first() {
        let mut rows = Rows::default();
        for (old, new) in [(1_000, 900), (2_000, 2_000), (1_000, 800)] {
            rows.add("old", "grants", 256, figures(old, 1.0));
            rows.add("new", "grants", 256, figures(new, 1.0));
        }
        let table = compare(&rows).unwrap();
        assert_eq!(table.rows[0][..2], ["old", "1,000 (1,000 to 2,000)"]);
        assert_eq!(table.rows[2][..2], ["new / old", "0.90 (0.80 to 1.00)"]);
    }
}
