//! `preau apply`: change pools, regions and roles to match a file.

use admin::cluster::{self, Changed, Cluster, Names};
use admin::failure::Failure;
use admin::output::pool_tables::over_capacity_text;
use admin::output::pools::OverCapacity;
use admin::output::{Output, note, print_line, thousands, warn};
use budget_file::diff::Diff;
use budget_file::settings::Settings;
use budget_file::{Budget, CatchUp, Pool};
use quota::limits::MAX_SLOTS;
use serde::Serialize;

/// Change pools, regions and roles to match a file.
///
/// Prints the difference, then makes all changes or none. If someone else changes the budget at the same time, nothing is
/// changed.
///
/// New weekly hours are in force at once.
///
/// A pool or region in the file gets exactly the fields that the file sets, and defaults for the rest. Pools and regions
/// that are not in the file stay as they are, unless you pass --prune.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Budget file:
  [[pool]]
  name = \"ent\"
  capacity = 4_000_000      # slots
  ttl_ms = 1_500_000        # lifetime of a lease without renewal (default: 25 minutes)
  drift_ppm = 10_000        # largest difference between the rates of two clocks (default: 10,000)
  priority_after_s = 600    # after this wait, a user goes before all later arrivals (default: 600)
  reclaim = \"wait\"         # or \"shorten\": see preau pool set --help (default: \"wait\")
  reclaim_after_s = 7_200   # front-ends lose slots that others have needed for so long (default: session.max_s, or 3,600)
  proof_of_work = false     # newcomers' browsers compute for a moment, against bots (default: false)
  school_calendar = [\"calendrier.csv\", \"jours_feries.csv\"]  # or iCalendar; for school_days

  [pool.session]            # optional, in seconds; also idle_s, when_waiting_s, warning_s, min_s
  max_s = 7_200

  [[pool.class]]            # default: one class, \"everyone\"
  name = \"teachers\"
  weight = 1                # part of the freed slots (default: 1)
  priority = \"first\"        # or \"last\": after all other classes (default: \"normal\", by weight)

  [[pool.calendar]]         # optional
  name = \"opening\"
  days = \"mon-fri\"          # with time; for a single date: at = \"2027-04-06 08:45\"
  time = \"08:45\"
  school_days = true        # not during the holidays; also from, until and except, with dates
  action = \"open\"           # open, resume, close or pause (with reason), capacity (with capacity)
  for_each_region = true    # or region = \"...\"; default: the pool itself
  class = \"parents\"         # for the users of one class; default: for all
  zone = \"Europe/Paris\"     # default: the region's zone, or Europe/Paris

  [[pool.region]]
  name = \"normandie\"
  nominal = 146_854         # slots guaranteed
  ceiling = 300_000         # most slots it may hold (default: no ceiling)
  lending_limit = 100_000   # most of its nominal that others may borrow (default: all)
  new_users_per_minute = 30_000  # at all its front-ends together (default: no limit)
  weight = 3_346            # part in the slots that are lent (default: 1)
  zone = \"Europe/Paris\"     # time zone for the calendar
  school_zone = \"B\"         # zone or académie in the school calendar (default: its name)
  reserve = 1_468           # slots set aside for front-ends that are cut off (default: 0)

  [[pool.region.holder]]    # optional: a reserve for one front-end
  name = \"portal-7\"
  reserve = 100

  [[pool.booking]]          # optional: slots that are free for a region at once
  name = \"morning\"
  region = \"normandie\"      # or for_each_region = true
  days = \"mon-fri\"          # the start, as in [[pool.calendar]]
  time = \"08:45\"
  ends = \"09:30\"
  slots = 200_000           # default: its nominal

  [[access]]                # optional: who may do what; see preau access --help
  name = \"gate.normandie\"  # as in the certificate
  role = \"front-end\"       # viewer, front-end, operator or admin
  pools = [\"ent\"]          # default: all
  regions = [\"normandie\"]  # default: all

Examples:
  preau apply -f deploy/france.toml --dry-run
  preau apply -f deploy/france.toml
  preau apply -f deploy/france.toml --prune
  preau apply -f deploy/france.toml --recover")]
pub struct Args {
    /// Budget file (TOML); - reads stdin.
    #[arg(short, long, value_name = "FILE")]
    file: String,
    /// Print the difference without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Remove pools and regions that are not in the file. If it has [[access]] tables, remove all other roles too.
    #[arg(long)]
    prune: bool,
    /// Let --prune remove every pool if the file has none.
    #[arg(long, requires = "prune")]
    allow_empty: bool,
    /// Say that this cluster replaces one whose data is lost. Front-ends keep the slots that they have from there. The other
    /// slots are free once the leases of the lost cluster have expired (`ttl_ms`).
    #[arg(long)]
    recover: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Advice after a cluster has taken over from one whose data is lost.
pub const RECOVERS: &str = "
Front-ends keep the slots that they use. The others belong to the holder lost-cluster until its leases expire.
Once every front-end is back or has stopped, you can free them: preau holder remove lost-cluster --stopped";

#[derive(Debug, Serialize)]
struct Applied<'a> {
    applied: bool,
    /// The budget's revision now.
    revision: u64,
    #[serde(flatten)]
    diff: &'a Diff,
    over_capacity: Vec<OverCapacity>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let mut budget = Budget::read(&args.file)?;
    budget
        .check_bookings()
        .map_err(|why| Failure::usage(format!("{}: {why}", args.file)))?;
    let removes_all = args.prune && !args.allow_empty && budget.pools.is_empty();
    let refuse = |content: &str| {
        let why = format!(
            "{}: the file {content}, so --prune would remove every pool",
            args.file
        );
        Err(Failure::usage(why).hint("If you mean that, pass --allow-empty too."))
    };
    if budget.pools.is_empty() && budget.access.is_empty() {
        if removes_all {
            return refuse("is empty");
        }
        if !args.allow_empty {
            note(&format!("{}: the file is empty", args.file));
        }
    }
    let cluster = match args.dry_run {
        true => args.cluster.cluster()?,
        false => args.cluster.cluster_to_change().await?,
    };
    let now = cluster.pools("", false).await?;
    if removes_all && !now.pools.is_empty() {
        return refuse("has no pool");
    }
    let names = Names(now.pools);
    budget.respell(&names).iter().for_each(|text| note(text));
    let access = match budget.access.is_empty() {
        true => Vec::new(),
        false => cluster.access().await?,
    };
    let mut diff = Diff::between(&names.0, &access, &budget, args.prune)?;
    diff.add_settings(
        &Settings::of_cluster(&cluster.regions("", false).await?),
        &budget,
    );
    if args.recover {
        diff.recover()?;
    }
    for late in CatchUp::all(&names.0, &budget) {
        diff.catch_up(late);
    }
    for pool in &budget.pools {
        let before = names
            .0
            .iter()
            .map(Pool::from)
            .find(|it| it.name == pool.name);
        if pool.capacity == MAX_SLOTS && before.as_ref().is_some_and(|it| it.capacity < MAX_SLOTS) {
            warn(&format!(
                "pool {:?} has no limit with this file, and `preau pool reset` won't bring one \
                 back. Was it exported during --everyone?",
                pool.name
            ));
        }
        if before.is_some_and(|it| sessions_end(&it)) && !sessions_end(pool) {
            warn(&format!(
                "the sessions of pool {:?} no longer end with this file, so silent users \
                 can hold all slots. Set idle_s under [pool.session]; `preau export` writes a file \
                 that keeps all settings.",
                pool.name
            ));
        }
    }
    let text = diff.text();
    if output == Output::Table && !text.is_empty() {
        print_line(&text)?;
    }
    let mut applied = Applied {
        applied: false,
        revision: now.revision,
        diff: &diff,
        over_capacity: Vec::new(),
    };
    if !args.dry_run && !diff.is_empty() {
        let changed = configure(&cluster, &diff, now.revision).await?;
        applied.applied = true;
        applied.revision = changed.revision;
        applied.over_capacity = changed.over_capacity;
    }
    output.show(&applied, |applied| {
        let revision = thousands(applied.revision);
        let result = match (applied.applied, diff.is_empty()) {
            (true, _) => "applied",
            (false, true) => "nothing to change",
            (false, false) => "dry run, nothing was changed",
        };
        let over_capacity = over_capacity_text(&applied.over_capacity);
        let recovers = match args.recover && applied.applied {
            true => RECOVERS,
            false => "",
        };
        format!("{result}; the budget is at revision {revision}{over_capacity}{recovers}")
    })
}

fn sessions_end(pool: &Pool) -> bool {
    let session = pool.rules.session.unwrap_or_default();
    session
        .idle_s
        .or(session.max_s)
        .or(session.when_waiting_s)
        .is_some()
}

/// Makes the changes. During an upgrade, the cluster can't yet catch up with a calendar.
async fn configure(cluster: &Cluster, diff: &Diff, revision: u64) -> Result<Changed, Failure> {
    let all = [diff.changes(), diff.late.clone()].concat();
    match cluster.edit(all, &diff.edits, revision).await {
        Err(failure)
            if !diff.late.is_empty()
                && diff.edits.is_empty()
                && failure.to_string().contains("cluster_version") =>
        {
            note("until all nodes are upgraded, calendar entries begin with their next occurrence");
            cluster.configure(diff.changes(), revision).await
        }
        changed => changed,
    }
}
