//! Measures lessons: imports and lists of timetables, and what a full pool costs the renewals.

use std::fmt::Write as _;
use std::ops::Range;

use std::time::{Duration, Instant};

use preau::test_support::Failure;
use serde::Serialize;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::environment::{self, Environment};
use crate::figures::Spread;
use crate::front_ends::{self, FrontEnd};
use crate::machine::busy_percent;
use crate::operator::{Operator, failed, timetable};
use crate::report::{Goal, Report, Table};
use crate::targets::cluster::Cluster;
use crate::targets::nodes::{POOL, REGIONS, region};

const FEW: usize = 2_000;
const MANY: usize = 20_000;
const ALL: usize = 100_000;
/// Front-ends that renew once a second, so that one renewal comes every 2 ms.
const FRONT_ENDS: u32 = 500;
/// With these, the renewals bring about a snapshot every few seconds.
const SNAPSHOTS: [&str; 2] = ["--raft-snapshot-every", "100"];
const BETWEEN_IMPORTS: Duration = Duration::from_secs(2);

/// Results of one cluster, in seconds. For renewals, they are the p99.
#[derive(Debug, Default, Serialize)]
struct Times {
    import_few: f64,
    import_many: f64,
    import_again: f64,
    list: f64,
    renewals_without: f64,
    renewals_with: f64,
    renewals_importing: f64,
}

#[derive(Debug, Serialize)]
struct Run {
    usual: Times,
    snapshots: Times,
}

type Figure = fn(&Run) -> f64;

const ROWS: [(&str, Figure); 10] = [
    ("import of 2,000", |it| it.usual.import_few),
    ("import of 20,000", |it| it.usual.import_many),
    ("correction of 20,000 in 100,000", |it| {
        it.usual.import_again
    }),
    ("list of 100,000", |it| it.usual.list),
    ("renewals' p99, no lessons", |it| it.usual.renewals_without),
    ("with 100,000", |it| it.usual.renewals_with),
    ("and imports", |it| it.usual.renewals_importing),
    ("among snapshots, no lessons", |it| {
        it.snapshots.renewals_without
    }),
    ("among snapshots, with 100,000", |it| {
        it.snapshots.renewals_with
    }),
    ("among snapshots, and imports", |it| {
        it.snapshots.renewals_importing
    }),
];

const GOALS: [(f64, &str, Figure); 5] = [
    (5.0, "seconds for an import of 20,000", |it| {
        it.usual.import_many
    }),
    (12.0, "import of 20,000 over 2,000", |it| {
        it.usual.import_many / it.usual.import_few
    }),
    (1.2, "renewals' p99 with 100,000 lessons over none", |it| {
        it.usual.renewals_with / it.usual.renewals_without
    }),
    (1.2, "the same during imports", |it| {
        it.usual.renewals_importing / it.usual.renewals_without
    }),
    (1.2, "the same among snapshots", |it| {
        it.snapshots.renewals_with / it.snapshots.renewals_without
    }),
];

pub async fn run(args: &environment::Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("lessons", "Lessons", &environment.machine);
    let mut runs = Vec::new();
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        runs.push(Run {
            usual: measure(&environment, &[], args.time()).await?,
            snapshots: measure(&environment, &SNAPSHOTS, args.time()).await?,
        });
    }
    report.keep(&runs)?;
    let spread = |figure: Figure| Spread::of(runs.iter().map(figure));
    let rows = ROWS.map(|(what, figure)| (what, spread(figure)));
    report.tables.push(Table::of_seconds(rows));
    for (bound, what, figure) in GOALS {
        let goal = Goal::at_most(bound, what.into(), spread(figure));
        report.goals.extend(goal);
    }
    report.finish(&environment.out)
}

async fn measure(
    environment: &Environment,
    flags: &[&str],
    time: Duration,
) -> Result<Times, Failure> {
    let dir = environment.dir()?;
    let mut cluster = Cluster::start(&environment.preau, dir.path(), flags).await?;
    let operator = Operator::new(environment, &mut cluster, dir.path()).await?;
    std::fs::write(dir.path().join("budget.toml"), budget()).map_err(failed)?;
    operator.run(&["apply", "-f", "budget.toml"]).await?;
    let mut times = Times::default();
    let all = front_ends::start(&cluster, FRONT_ENDS, 3).await?;
    let (all, without) = p99(all, time).await?;
    times.import_few = import(&operator, 0..FEW, 30).await?;
    times.import_many = import(&operator, FEW..FEW + MANY, 30).await?;
    import(&operator, FEW + MANY..ALL, 30).await?;
    times.list = operator.run(&["booking", "list"]).await?;
    let snapshots = cluster.snapshots(1)?;
    let (all, with) = p99(all, time).await?;
    if flags == SNAPSHOTS && cluster.snapshots(1)? == snapshots {
        return Err(failed(
            "no snapshot was made meanwhile: give more --seconds",
        ));
    }
    let corrections = async {
        let (end, mut times) = (Instant::now() + time, Vec::new());
        while Instant::now() < end {
            times.push(import(&operator, 0..MANY, 31 + times.len()).await?);
            sleep(BETWEEN_IMPORTS).await;
        }
        Ok(Spread::of(times).map_or(0.0, |it| it.median))
    };
    let ((_, importing), again) = tokio::try_join!(p99(all, time), corrections)?;
    Ok(Times {
        import_again: again,
        renewals_without: without,
        renewals_with: with,
        renewals_importing: importing,
        ..times
    })
}

async fn p99(all: Vec<FrontEnd>, time: Duration) -> Result<(Vec<FrontEnd>, f64), Failure> {
    let (all, renewals) = front_ends::renew(all, time).await?;
    Ok((all, renewals.figures(time)?.p99_us as f64 / 1e6))
}

fn budget() -> String {
    let mut text = format!(
        "[[pool]]\nname = '{POOL}'\ncapacity = 4_000_000\nclass = [{{ name = 'lessons' }}]\n\
         session = {{ max_s = 7_200, idle_s = 1_200, when_waiting_s = 2_400 }}\n"
    );
    for name in (0..REGIONS).map(region) {
        let _ = writeln!(
            text,
            "[[pool.region]]\nname = '{name}'\nnominal = 250_000\nzone = 'Europe/Paris'"
        );
    }
    text
}

async fn import(operator: &Operator<'_>, rows: Range<usize>, seats: usize) -> Result<f64, Failure> {
    let regions = Vec::from_iter((0..REGIONS).map(region));
    // The renewals go on meanwhile.
    let text = spawn_blocking(move || timetable(&regions, rows, seats)).await;
    operator.import(text.map_err(failed)?).await
}
