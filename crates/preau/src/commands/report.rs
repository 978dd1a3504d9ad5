//! `preau report`: collects the figures and events of a morning.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster::{self, Cluster, Minutes};
use admin::diagnosis::history_losses;
use admin::failure::Failure;
use admin::flag_values::{TypedTime, parse_time};
use admin::lessons::Occurrence;
use admin::output::time::zoned_text;
use admin::output::{Output, counted, stdout, warn};
use api::v1;
use futures_util::future::join_all;
use jiff::Timestamp;
use preau_console::Language;
use preau_console::report::{
    Counter, Figures, Shared, Sharing, Spreadsheet, Step, add_class_bookings, baseline, events,
    html,
};
use quota::limits::BOOKING_S;
use serde::Serialize;

/// Time for which the command retries a node that refuses connections.
const NODE_TIMEOUT: Duration = Duration::from_millis(1_500);
const FORMER_NODE: &str = "If a former node has them, copy the folder `history` of its data \
                           directory over that of one member.";

/// Write a report on a morning: who got in, who waited, and why a region was short.
///
/// Nodes keep the figures of every minute for 30 days, if their disks have room. The report has
/// them by region and class, the real waits beside the announced ones, and the changes of
/// operators. It is a single HTML file, which any browser opens and prints.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Times are in the zone of TZ, or else this machine's. On a machine in UTC, they are in Paris time.

Columns:
  MOST DEMAND      the peak of sessions, waiting users and block holders' demand
  IN USE, BORROWED, LENT  their peaks too
  MINUTES SHORT    minutes at whose end the region lacked slots
  BELOW GUARANTEE  those in which other regions held slots of its guarantee
A block holder reports slots and no users, so it adds nothing to the first table.

Examples:
  preau report --from \"yesterday 8:00\" --to \"yesterday 10:00\" --region corse
  preau report --from 30d --csv month.csv --step 15m
  preau report --from 8:00 --to 12:00 -o morning.html
  preau report --from \"2027-04-06 08:00\" --to \"2027-04-06 12:00\" --language en -o morning.html
  preau report --from 2h --output json")]
pub struct Args {
    /// Begin here: a time such as 8:00, "hier 9h" or "2027-04-06 08:00", or an age such as 2h.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    from: TypedTime,
    /// End here, given in the same way: 0s is now.
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "0s")]
    to: TypedTime,
    /// Write the page to this file [default: print the figures only].
    #[arg(short = 'o', long, value_name = "FILE.html")]
    file: Option<PathBuf>,
    /// Write each region's minutes to this file, for a spreadsheet.
    #[arg(long, value_name = "FILE.csv")]
    csv: Option<PathBuf>,
    /// Time that a row of the CSV file covers, with its peaks: 5m, 1h or 1d [default: 1m].
    #[arg(long, value_name = "DURATION", requires = "csv")]
    step: Option<Step>,
    /// Report on this region only.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Language of the page and the CSV file, which has semicolons in French.
    #[arg(long, value_enum, default_value_t, value_name = "LANGUAGE")]
    language: Language,
    /// The pool. Needed only if there are several.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    figures: Figures,
    sharing: Vec<Shared>,
    lessons: Vec<Occurrence>,
}

/// The failure of a period without a recorded minute.
pub async fn no_figures(cluster: &Cluster, minutes: &Minutes, pool: &str) -> Failure {
    warn_of_losses(cluster, minutes).await;
    Failure::operation(format!(
        "the nodes have no figures of pool {pool:?} in this time; they keep 30 days, from their \
         first full minute on"
    ))
    .hint(FORMER_NODE)
}

/// Says how many of the period's minutes have no figures, if some that are past have none.
fn gaps(figures: &Figures) -> Option<String> {
    // The nodes may be writing the last one just now.
    let until_s = figures.until_unix_s.min(Timestamp::now().as_second() - 5);
    let known = BTreeSet::from_iter(figures.minutes.iter().map(|it| it.unix_s));
    let (first, last) = (
        figures.from_unix_s.div_euclid(60) + 1,
        until_s.div_euclid(60),
    );
    let mut missing = (first..=last)
        .map(|it| it * 60)
        .filter(|it| !known.contains(it));
    let from_s = missing.next()?;
    let to_s = missing.next_back().unwrap_or(from_s);
    let count = (to_s - from_s) / 60 + 1 - known.range(from_s..=to_s).count() as i64;
    Some(format!(
        "the report lacks {} between {} and {}. That is normal before the pool's first minute, \
         while the nodes had no majority, and more than 30 days ago. Other minutes are lost. \
         {FORMER_NODE}",
        counted(count.unsigned_abs(), "minute"),
        zoned_text(from_s),
        zoned_text(to_s)
    ))
}

/// Names the known causes of missing minutes.
async fn warn_of_losses(cluster: &Cluster, minutes: &Minutes) {
    for (node, why) in minutes.failures() {
        let why = why.problem_and_hint().0;
        warn(&format!(
            "node {node} may have more figures, but did not send them: {why}"
        ));
    }
    let mut members = cluster.status().await.unwrap_or_default().members;
    members.retain(|member| minutes.failures().all(|it| it.0 != member.node_id));
    let answers = members.iter().map(async |member| {
        let node = cluster.with_nodes([&member.address]).ok()?;
        let answer = node
            .with_usual_timeout(NODE_TIMEOUT)
            .describe_history(false)
            .await;
        Some((member.node_id, answer.ok()?))
    });
    let answers = BTreeMap::from_iter(join_all(answers).await.into_iter().flatten());
    history_losses(&answers).iter().for_each(|it| warn(it));
}

fn unwritable(path: &Path, why: &std::io::Error) -> Failure {
    Failure::operation(format!("can't write {}: {why}", path.display()))
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    // Before any refusal: `--from 8h --to 12h` are two ages, and the notes say so.
    args.from.print_reading("--from");
    args.to.print_reading("--to");
    if args.to.unix_ms() <= args.from.unix_ms() {
        return Err(Failure::usage("--to: expected a time after --from"));
    }
    let cluster = args.cluster.cluster()?;
    let pool = match &args.pool {
        Some(pool) => cluster.pool_name(pool, true).await?,
        None => only_pool(&cluster).await?,
    };
    let period = (args.from.unix_s(), args.to.unix_s());
    let region = match &args.region {
        Some(given) => Some(find_region(&cluster, &pool, period, given).await?),
        None => None,
    };
    let minutes = cluster.minutes(&pool, region.as_deref(), period.0, period.1);
    let mut minutes = minutes.await?;
    let Some(first) = minutes.next().await? else {
        return Err(no_figures(&cluster, &minutes, &pool).await);
    };
    let trail = cluster.audit(v1::ListAuditRequest {
        // The figures cover the whole of the first minute.
        since_unix_ms: args.from.unix_ms() / 60_000 * 60_000,
        // The end of a booking says how much of it was used.
        until_unix_ms: args.to.unix_ms() + u64::from(*BOOKING_S.end()) * 1_000,
        ..v1::ListAuditRequest::default()
    });
    let whole_trail = trail.await.inspect_err(|error| {
        eprintln!("The report lacks what was changed and by whom, and past bookings: {error}");
    });
    let trail = whole_trail.as_ref().ok().map(|all| {
        let in_time = all.iter().filter(|it| it.unix_ms < args.to.unix_ms());
        Vec::from_iter(in_time.cloned())
    });
    let history = async |from_s, until_s| cluster.history(&pool, from_s, until_s).await;
    let starts = v1::DescribeHistoryRequest {
        pool: pool.clone(),
        since_unix_s: period.0.div_euclid(60) * 60,
        with_days: false,
    };
    let starts = cluster.ask(&starts).await?;
    let before = baseline(&first.0, period.0, &starts, history).await?;
    let mut before = before.unwrap_or_else(|| first.0.clone());
    if let Some(region) = &region {
        before.narrow(region);
    }

    let csv_failed = |why| unwritable(&args.csv.clone().unwrap_or_default(), &why);
    let csv = args.csv.as_ref().map(|path| {
        let (step, zone) = (args.step.unwrap_or_default(), admin::zone::local());
        Spreadsheet::new(File::create(path)?, args.language, step, zone)
    });
    let mut csv = csv.transpose().map_err(csv_failed)?;
    let (mut counter, mut sharing) = (Counter::after(&before), Sharing::default());
    let (mut next, mut has_one_region) = (Some(first), true);
    while let Some((now, shared)) = next {
        has_one_region &= now.regions.len() <= 1 && now.other_regions == 0;
        counter.add(&now, &shared);
        sharing.add(&now, &shared.regions);
        if let Some(csv) = &mut csv {
            csv.add(&now, &shared.regions).map_err(csv_failed)?;
        }
        next = minutes.next().await?;
    }
    if let Some((path, why)) = args
        .csv
        .as_ref()
        .zip(csv.as_ref().and_then(Spreadsheet::warning))
    {
        warn(&format!("{} {why}", path.display()));
    }
    csv.map(Spreadsheet::finish)
        .transpose()
        .map_err(csv_failed)?;
    let figures = counter.finish(&pool, period);
    if let Some(gaps) = gaps(&figures) {
        warn(&gaps);
        warn_of_losses(&cluster, &minutes).await;
    }
    let events = trail.map(|it| events(&it, (&pool, has_one_region), args.language));
    let mut sharing = sharing.finish();
    let regions = cluster.pools(&pool, true).await.unwrap_or_default().regions;
    let ended = whole_trail.unwrap_or_default();
    add_class_bookings(&mut sharing, (&pool, period.0, period.1), &ended, &regions);
    let filter = v1::ListLessonsRequest {
        pool,
        regions: Vec::from_iter(region),
        from_unix_s: Some(period.0),
        until_unix_s: Some(period.1),
        ..Default::default()
    };
    let lessons = cluster
        .lessons(&filter)
        .await
        .inspect_err(|why| warn(&format!("the report lacks the lessons: {why}")));
    let lessons = Occurrence::all(
        lessons.unwrap_or_default(),
        (period.0, period.1.min(Timestamp::now().as_second())),
    );
    if let Some(path) = &args.file {
        let page = html(
            &figures,
            (&sharing, &lessons),
            events.as_deref(),
            args.language,
        );
        // The page names the operators who have acted.
        admin::output::private::write(path, page.map_err(Failure::operation)?.as_bytes())
            .map_err(|why| unwritable(path, &why))?;
    }
    show(
        args,
        &Report {
            figures,
            sharing,
            lessons,
        },
        output,
    )
}

fn show(args: &Args, report: &Report, output: Output) -> Result<(), Failure> {
    let files = Vec::from_iter(args.file.iter().chain(&args.csv));
    for file in &files {
        stdout::make_way_for(file);
        if !stdout::is_at(file) {
            eprintln!("Wrote {}", file.display());
        }
    }
    if !files.is_empty() && output == Output::Table {
        return Ok(());
    }
    output.show(report, |it| {
        let lessons = (!it.lessons.is_empty()).then(|| Occurrence::table(&it.lessons));
        Vec::from_iter(
            [it.figures.table(), Shared::tables(&it.sharing)]
                .into_iter()
                .chain(lessons),
        )
        .join("\n\n")
    })
}

/// Returns the name of a region that exists, or did in the report's first minute.
async fn find_region(
    cluster: &Cluster,
    pool: &str,
    (from_s, until_s): (i64, i64),
    given: &str,
) -> Result<String, Failure> {
    let pools = cluster.pools(pool, true).await.unwrap_or_default().pools;
    let mut known =
        BTreeSet::from_iter(pools.iter().flat_map(|it| &it.regions).map(|it| &*it.name));
    if let Some(name) = input::name::find(given, known.iter().copied()) {
        return Ok(name.into());
    }
    let mut minutes = cluster.minutes(pool, None, from_s, until_s).await?;
    let (first, _) = minutes.next().await?.unwrap_or_default();
    known.extend(first.regions.iter().map(|it| &*it.name));
    let found = input::name::find(given, known.iter().copied()).map(Into::into);
    found.ok_or_else(|| {
        let near = input::name::suggestion(given, known.iter().copied());
        Failure::usage(format!(
            "--region: {given:?} given, expected a region of the pool{near}"
        ))
    })
}

/// Returns the cluster's pool if it has just one.
async fn only_pool(cluster: &Cluster) -> Result<String, Failure> {
    let pools = cluster.pools("", true).await?.pools;
    let names = pools.into_iter().filter_map(|pool| pool.status);
    let mut names: Vec<String> = names.map(|status| status.name).collect();
    match (names.pop(), names.is_empty()) {
        (Some(pool), true) => Ok(pool),
        (None, _) => Err(Failure::operation(
            "the cluster has no pool yet; load a budget with: preau apply -f budget.toml",
        )),
        (Some(last), false) => {
            names.push(last);
            let names = names.join(", ");
            Err(Failure::usage(format!("--pool: expected one of {names}")))
        }
    }
}
