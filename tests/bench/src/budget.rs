//! Measures large budgets: `preau apply`, the opening of all regions, and the check of bookings.

use std::fmt::Write as _;
use std::process::Command;
use std::time::{Duration, Instant};

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use jiff::Timestamp;
use preau::test_support::Failure;
use quota::limits::{MAX_BOOKINGS, MAX_REGIONS_PER_POOL};
use quota::{Booking, EditRegion, RegionSetting, When};
use serde::Serialize;
use tokio::time::sleep;

use crate::environment::{self, Environment};
use crate::figures::{Figures, Spread};
use crate::front_ends;
use crate::load::lazily;
use crate::machine::busy_percent;
use crate::operator::failed;
use crate::report::{Goal, Report, Table};
use crate::targets::cluster::{Cluster, pool};
use crate::targets::error_text;
use crate::targets::nodes::Nodes;

const FEW_REGIONS: usize = 400;
const BOOKING_REGIONS: usize = 18;
/// Front-ends that renew once a second, so that one renewal comes every 2 ms.
const FRONT_ENDS: u32 = 500;
/// Time from `preau apply` to the opening.
const OPENS_IN_S: i64 = 8;
/// On a younger cluster, the first `preau apply` waits for front-ends with slots of a lost one.
const CLUSTER_AGE: Duration = Duration::from_secs(2);
const ZONES: [&str; 3] = ["Europe/Paris", "America/Cayenne", "Indian/Reunion"];

/// Results of one run, in seconds.
#[derive(Debug, Default, Serialize)]
struct Run {
    apply_few: f64,
    apply_most: f64,
    last_opening: f64,
    check: f64,
    /// The p99 and the slowest of the renewals.
    renewals_before: [f64; 2],
    renewals_during: [f64; 2],
}

pub async fn run(args: &environment::Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("budget", "Large budgets", &environment.machine);
    let mut runs = Vec::new();
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        let mut run = Run::default();
        (run.apply_few, _) = apply_and_open(&environment, FEW_REGIONS).await?;
        (run.apply_most, run.last_opening) =
            apply_and_open(&environment, MAX_REGIONS_PER_POOL).await?;
        check_bookings(&environment, args.time(), &mut run).await?;
        runs.push(run);
    }
    report.keep(&runs)?;
    let spread = |figure: fn(&Run) -> f64| Spread::of(runs.iter().map(figure));
    let row = |what, figure| (what, spread(figure));
    report.tables.push(Table::of_seconds([
        row("apply, 400 regions", |it| it.apply_few),
        row("apply, 4,096 regions", |it| it.apply_most),
        row("until all 4,096 are open", |it| it.last_opening),
        row("check of 18 × 64 bookings", |it| it.check),
        row("renewals without checks, p99", |it| it.renewals_before[0]),
        row("renewals during checks, p99", |it| it.renewals_during[0]),
        row("renewals without checks, slowest", |it| {
            it.renewals_before[1]
        }),
        row("renewals during checks, slowest", |it| {
            it.renewals_during[1]
        }),
    ]));
    let ratio = spread(|it| it.apply_most / it.apply_few);
    report.goals.extend(Goal::at_most(
        12.0,
        "apply of 4,096 regions over 400".into(),
        ratio,
    ));
    report.finish(&environment.out)
}

/// Returns a budget like `deploy/france.toml`. Its regions are closed until they open at a time.
fn file(regions: usize, opens: Timestamp) -> String {
    let mut text = format!(
        r#"[[pool]]
name = "ent"
capacity = 4_000_000
session = {{ max_s = 7_200, idle_s = 1_200, when_waiting_s = 2_400 }}
class = [{{ name = "everyone" }}, {{ name = "teachers", priority = "first" }}]
booking = [
  {{ name = "morning", for_each_region = true, days = "mon-fri", time = "8:45", ends = "9:30" }},
]
[[pool.calendar]]
name = "pre-queue"
for_each_region = true
days = "mon-sun"
time = "{closes}"
zone = "UTC"
action = "close"
reason = """Le portail ouvre à 8 h 45. Prenez place dès maintenant : \
  tous ceux qui arrivent avant ont la même chance."""
[[pool.calendar]]
name = "school-day"
for_each_region = true
at = "{opens}"
action = "open"
"#,
        closes = (opens - Duration::from_secs(1_800)).strftime("%R"),
    );
    for nth in 0..regions {
        let zone = ZONES[nth % ZONES.len()];
        let _ = writeln!(
            text,
            "[[pool.region]]\nname = 'normandie-{nth}'\nnominal = 700\nceiling = 2800\n\
             lending_limit = 693\nweight = 16\nzone = '{zone}'"
        );
    }
    text
}

/// Returns the time of `preau apply` on a new cluster, and that from the opening until a reader
/// sees all regions open.
async fn apply_and_open(environment: &Environment, regions: usize) -> Result<(f64, f64), Failure> {
    let dir = environment.dir()?;
    let mut cluster = Cluster::start(&environment.preau, dir.path(), &[]).await?;
    let leader = cluster.leader().await?.address;
    sleep(CLUSTER_AGE).await;
    let opens = Timestamp::from_second(Timestamp::now().as_second() + OPENS_IN_S);
    let (opens, path) = (opens.map_err(failed)?, dir.path().join("budget.toml"));
    std::fs::write(&path, file(regions, opens)).map_err(failed)?;
    let mut apply = testkit::without_settings(Command::new(&environment.preau));
    apply.args(["apply", "--nodes", &leader, "-f"]).arg(path);
    let began = Instant::now();
    let ran = testkit::Ran::with_input(&mut apply, "");
    let took = began.elapsed().as_secs_f64();
    if ran.code != 0 {
        return Err(failed(ran.err));
    }
    let mut client = BudgetServiceClient::new(lazily(&leader, None)?);
    let mut open = async || {
        let pools = client.list_pools(v1::ListPoolsRequest::default()).await;
        let pools = pools
            .map_err(|it| failed(error_text(&it)))?
            .into_inner()
            .pools;
        let all = pools.iter().flat_map(|it| &it.regions);
        Ok::<_, Failure>(all.filter(|it| it.mode() == v1::Mode::Open).count())
    };
    if open().await? > 0 {
        return Err(failed("a region is open before its time"));
    }
    sleep(
        Timestamp::now()
            .duration_until(opens)
            .try_into()
            .unwrap_or_default(),
    )
    .await;
    while open().await? < regions {
        if opens.duration_until(Timestamp::now()).as_secs() > 60 {
            return Err(failed("some regions are still closed after a minute"));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Ok((took, opens.duration_until(Timestamp::now()).as_secs_f64()))
}

/// Replaces all bookings again and again, while front-ends renew their leases.
async fn check_bookings(
    environment: &Environment,
    time: Duration,
    run: &mut Run,
) -> Result<(), Failure> {
    let dir = environment.dir()?;
    let Nodes { mut cluster, .. } = Nodes::start(&environment.preau, dir.path(), &[]).await?;
    // The last region's nominal is then free for bookings.
    let regions = (0..=BOOKING_REGIONS).map(|nth| (nth.to_string(), 1_000));
    let mut changes = Vec::from_iter(pool("ent", regions, 60));
    changes.pop();
    cluster.configure(changes).await?;
    let mut request = v1::EditBudgetRequest::default();
    for (region, nth) in
        (0..BOOKING_REGIONS).flat_map(|it| (0..MAX_BOOKINGS).map(move |nth| (it, nth)))
    {
        let zone = Some(ZONES[region % ZONES.len()].into());
        let when = When::Weekly {
            days: 127,
            minute: (nth * 22 + region) as u16,
            zone,
        };
        let booking = Booking::new(nth.to_string(), when, 1_200, Some(1_001 + nth as u64 % 50));
        let edit = EditRegion::new("ent", &region.to_string(), RegionSetting::Booking(booking));
        request.changes.push(edit.into());
    }
    let mut client = BudgetServiceClient::new(lazily(&cluster.leader().await?.address, None)?);
    let all = front_ends::start(&cluster, FRONT_ENDS, 3).await?;
    let (all, before) = front_ends::renew(all, time).await?;
    let checks = async {
        let (end, mut times) = (Instant::now() + time, Vec::new());
        while Instant::now() < end {
            request.request_id = format!("bookings-{}", times.len());
            let began = Instant::now();
            client
                .edit_budget(request.clone())
                .await
                .map_err(|it| failed(error_text(&it)))?;
            times.push(began.elapsed().as_secs_f64());
            sleep(Duration::from_millis(300)).await;
        }
        Ok(times)
    };
    let ((_, during), times) = tokio::try_join!(front_ends::renew(all, time), checks)?;
    run.check = Spread::of(times).map_or(0.0, |it| it.median);
    let seconds = |it: Figures| [it.p99_us, it.max_us].map(|us| us as f64 / 1e6);
    run.renewals_before = seconds(before.figures(time)?);
    run.renewals_during = seconds(during.figures(time)?);
    Ok(())
}
