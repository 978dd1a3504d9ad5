//! `preau booking import`: a timetable from a spreadsheet.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;

use admin::budget_file::booking;
use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::lessons::timetable::{Row, Timetable};
use admin::lessons::{self, DEFAULT_CLASS};
use admin::output::{Output, counted, note, stdout, thousands};
use api::v1::{self, LessonOutcome as Outcome};
use input::name;
use quota::PoolBudget;
use serde::Serialize;
use text_file::Readers;

use crate::commands::pass::PoolArg;

/// A dry run shows this many lessons of each kind.
const SHOWN: usize = 10;

/// Make the lessons of a timetable, and write it again with their codes and links.
///
/// The file is a spreadsheet saved as CSV, with the columns Nom, Région, Date, Début, Fin and
/// Places. A day such as "mardi" in place of a date makes a weekly lesson. Times are in each
/// region's time zone.
///
/// It takes all rows or none. A lesson that exists keeps its code, so correct the file and import
/// it again. Lessons that the file lacks stay.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau booking import lessons.csv --dry-run
  preau booking import lessons.csv --portal https://ent.example -o codes.csv")]
pub struct Args {
    /// The timetable, of at most 16 MiB; - for stdin.
    #[arg(value_name = "FILE.csv")]
    file: String,
    /// Write the timetable with its codes to this file, which only you can read [default: stdout].
    #[arg(short = 'o', long, value_name = "FILE.csv")]
    codes: Option<PathBuf>,
    /// Say what would change, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Remove the lessons that the file names.
    #[arg(long, conflicts_with = "codes")]
    remove: bool,
    /// Region of the rows that name none.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Class whose priority and hours the users have.
    #[arg(long, value_name = "CLASS", default_value = DEFAULT_CLASS)]
    class: String,
    /// Address of the portal, for the links of rows that have none.
    #[arg(long, value_name = "URL")]
    portal: Option<String>,
    #[command(flatten)]
    pool: PoolArg,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Lessons by region and name.
type Known = BTreeMap<(String, String), quota::Lesson>;

#[derive(Serialize)]
struct Imported {
    dry_run: bool,
    /// False if there was nothing to change.
    changed: bool,
    lessons: Vec<Lesson>,
}

#[derive(Serialize)]
struct Lesson {
    line: u64,
    region: String,
    name: String,
    seats: u64,
    /// `added`, `changed`, `unchanged`, `removed` or `over`.
    result: &'static str,
    /// Null in a dry run, and if the cluster doesn't know the code.
    code: Option<String>,
    link: Option<String>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let file = admin::toml_file::load(Some(&args.file), Timetable::parse)?;
    let cluster = match args.dry_run {
        true => args.cluster.cluster()?,
        false => args.cluster.cluster_to_change().await?,
    };
    let name = args.pool.name(&cluster.names(false).await?)?;
    let pool = cluster
        .pools(&name, false)
        .await?
        .live()
        .pop()
        .unwrap_or_default()
        .in_force;
    let class = match args.remove {
        true => "",
        false => super::class_of(&pool, &args.class)?,
    };
    let mut rows = file.rows(&pool, args.region.as_deref());
    let before = respell(&cluster, &name, &mut rows).await?;
    let edits = rows.iter().flatten().map(|it| match args.remove {
        true => Ok(lessons::removal(&it.region, &it.booking.name)),
        false => Ok(lessons::setting(
            &it.region,
            &lessons::of_booking(it.booking.clone(), class, Some(lessons::new_code()?)),
            true,
        )),
    });
    // The cluster judges the readable rows in any case, so that one run names all wrong ones.
    let is_dry = args.dry_run || rows.iter().any(Result::is_err);
    let edits = edits.collect::<Result<_, Failure>>()?;
    let mut results = cluster.set_lessons(&name, edits, is_dry).await?.into_iter();
    let judged = rows.into_iter().map(|row| {
        let (row, result) = (row?, results.next().unwrap_or_default());
        match result.outcome() {
            Outcome::Refused => Err(result.problem),
            _ => Ok((row, result)),
        }
    });
    let judged = all_or_none(args, &file, judged.collect())?;
    let lessons = Vec::from_iter(
        judged
            .iter()
            .enumerate()
            .map(|(nth, it)| Lesson::new(args, (&file, nth), it)),
    );
    let changed = lessons
        .iter()
        .any(|it| !matches!(it.result, "unchanged" | "over"));
    let imported = Imported {
        dry_run: args.dry_run,
        changed,
        lessons,
    };
    let summary = imported.text(&pool, &judged, &before);
    if args.dry_run || args.remove || output == Output::Json && args.codes.is_none() {
        return output.show(&imported, |_| summary.clone());
    }
    write_codes(args, &file, &imported)?;
    match args.codes {
        Some(_) => output.show(&imported, |_| summary.clone()),
        None => {
            eprintln!("{summary}");
            Ok(())
        }
    }
}

/// Gives rows the spelling that the cluster has for their lesson, so that a correction makes no second one.
/// Returns those lessons as they are now.
async fn respell(
    cluster: &Cluster,
    pool: &str,
    rows: &mut [Result<Row, String>],
) -> Result<Known, Failure> {
    let regions = BTreeSet::from_iter(rows.iter().flatten().map(|it| it.region.clone()));
    let filter = v1::ListLessonsRequest {
        pool: pool.into(),
        regions: Vec::from_iter(regions),
        ..Default::default()
    };
    let listed = cluster.lessons(&filter).await?;
    let known = listed.iter().flat_map(|own| {
        own.lessons
            .iter()
            .map(|it| ((&*own.region, name::key(&it.name)), it))
    });
    let known = BTreeMap::from_iter(known);
    let mut before = Known::new();
    for row in rows.iter_mut().flatten() {
        if let Some(&it) = known.get(&(&*row.region, name::key(&row.booking.name))) {
            row.booking.name = it.name.to_string();
            before.insert((row.region.clone(), row.booking.name.clone()), it.clone());
        }
    }
    Ok(before)
}

fn all_or_none<T>(
    args: &Args,
    file: &Timetable,
    rows: Vec<Result<T, String>>,
) -> Result<Vec<T>, Failure> {
    let wrong = rows
        .iter()
        .enumerate()
        .filter_map(|(nth, it)| Some((file.line(nth), it.as_ref().err()?)));
    let wrong =
        Vec::from_iter(wrong.map(|(line, why)| format!("{}: line {line}: {why}", args.file)));
    if wrong.is_empty() {
        return Ok(rows.into_iter().flatten().collect());
    }
    let (count, all) = (
        thousands(wrong.len() as u64),
        counted(rows.len() as u64, "row"),
    );
    let failure = Failure::usage(format!("{count} of {all} refused, so nothing has changed"));
    Err(failure.with_lines(&wrong))
}

fn write_codes(args: &Args, file: &Timetable, imported: &Imported) -> Result<(), Failure> {
    let codes = imported
        .lessons
        .iter()
        .map(|it| [&it.code, &it.link].map(|it| it.clone().unwrap_or_default()));
    let csv = file
        .with_codes(codes)
        .map_err(|why| Failure::operation(why.to_string()))?;
    // Without this mark, Excel doesn't read UTF-8.
    let marked = ["\u{feff}".as_bytes(), &csv].concat();
    let written = match &args.codes {
        Some(path) if !stdout::is_at(path) => text_file::replace(path, &marked, Readers::Owner),
        None if std::io::stdout().is_terminal() => std::io::stdout().write_all(
            input::echo::message(&String::from_utf8_lossy(&csv).replace('\r', "")).as_bytes(),
        ),
        _ => std::io::stdout().write_all(&marked),
    };
    written.map_err(|why| Failure::operation(format!("the lessons are made, but their codes can't be written: {why}; import the file again to get them")))?;
    if imported
        .lessons
        .iter()
        .filter_map(|it| it.link.as_ref())
        .any(|it| it.starts_with('/'))
    {
        note("the links lack the portal's address; import the file again with --portal");
    }
    Ok(())
}

impl Lesson {
    fn new(
        args: &Args,
        (file, nth): (&Timetable, usize),
        (row, result): &(Row, v1::LessonResult),
    ) -> Self {
        let code = Some(result.code.clone()).filter(|it| !it.is_empty() && !args.dry_run);
        let portal = file
            .portal(nth)
            .or(args.portal.as_deref())
            .unwrap_or_default();
        Self {
            line: file.line(nth),
            region: row.region.clone(),
            name: row.booking.name.clone(),
            seats: row.booking.slots.unwrap_or(0),
            result: match result.outcome() {
                Outcome::Added => "added",
                Outcome::Changed => "changed",
                Outcome::Removed => "removed",
                Outcome::Over => "over",
                _ => "unchanged",
            },
            link: code.as_ref().map(|it| lessons::link(portal, it)),
            code,
        }
    }
}

impl Imported {
    fn text(&self, pool: &PoolBudget, rows: &[(Row, v1::LessonResult)], before: &Known) -> String {
        let (mut lines, mut counts) = (Vec::new(), Vec::new());
        for result in ["added", "changed", "removed", "over", "unchanged"] {
            let own = Vec::from_iter(
                self.lessons
                    .iter()
                    .zip(rows)
                    .filter(|it| it.0.result == result),
            );
            let is_shown =
                result == "changed" || result == "over" || self.dry_run && result != "unchanged";
            for (it, (row, _)) in own.iter().take(if is_shown { SHOWN } else { 0 }) {
                let zone = pool.region(&row.region).map_or("", |it| &it.zone);
                let was = before.get(&(it.region.clone(), it.name.clone()));
                let was = was.filter(|_| result == "changed").map(lessons::as_booking);
                let was = was.map_or(String::new(), |it| {
                    format!("; it had {}", booking::text(&it, zone))
                });
                lines.push(format!(
                    "line {}: {result}: {:?} in {}: {}{was}",
                    it.line,
                    it.name,
                    it.region,
                    booking::text(&row.booking, zone)
                ));
            }
            let what = if result == "over" {
                "over and left out"
            } else {
                result
            };
            counts.extend(
                (!own.is_empty()).then(|| format!("{} {what}", thousands(own.len() as u64))),
            );
        }
        let end = if self.dry_run {
            "; this is a dry run, so nothing has changed"
        } else {
            ""
        };
        let all = counted(self.lessons.len() as u64, "lesson");
        lines.push(format!(
            "{all}{}{}{end}",
            if counts.is_empty() { "" } else { ": " },
            counts.join(", ")
        ));
        lines.join("\n")
    }
}
