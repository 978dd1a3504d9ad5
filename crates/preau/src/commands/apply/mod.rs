//! `preau apply`: change pools, regions and roles to match a file.

pub(super) mod overrides;
mod preview;
mod recovery;
mod update;
mod warnings;

use admin::failure::Failure;
use admin::output::{Output, note};
use admin::{budget_file, cluster};

use crate::known_clusters::KnownClusters;
use recovery::NewPools;

pub use recovery::refusal as lost_pool_refusal;
pub use update::{RECOVERS, Update, fitted};
pub use warnings::warn_of_removal;

/// Change pools, regions and roles to match a file.
///
/// Prints the difference, then makes all changes or none. If someone else changes the budget at the same time, nothing is
/// changed.
///
/// The calendar is in force at once, as `preau plan --at` shows it.
///
/// A pool or region in the file gets exactly the fields that the file sets, and defaults for the
/// rest. Pools and regions that are not in the file stay, unless you pass --prune. The limits of
/// an emergency stay too: of such a limit and the file's value, the lower one counts.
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

  [pool.session]            # optional, in seconds; also when_waiting_s, warning_s
  max_s = 7_200             # longest session (default: no limit)
  idle_s = 1_200            # longest time without a request (default: 1,200)

  [[pool.class]]            # default: one class, \"everyone\"
  name = \"teachers\"
  weight = 1                # part of the freed slots (default: 1)
  priority = \"first\"        # or \"last\": after all other classes (default: \"normal\", by weight)

  [[pool.calendar]]         # optional
  name = \"opening\"
  days = \"mon-fri\"          # with time; for a single date: at = \"2027-04-06 08:45\"
  time = \"08:45\"
  # ends = \"2027-04-07 14:00\", with at: goes before the weekly entries until then; or \"never\"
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
  zone = \"Europe/Paris\"     # time zone for the calendar (default: by its name if overseas, or Paris)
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
  ends = \"17:00\"
  slots = 200_000           # or percent, of its nominal (default: its nominal)
  class = \"teachers\"        # only users of this class get the slots (default: all users)
  on_top = true             # with class: beyond its nominal and other bookings (default: false)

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
    /// Print the difference and the cluster's verdict without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Leave the limits of an emergency and the operators' bookings as they are. With =false, the
    /// file ends those limits and a capacity by hand, and --prune removes those bookings.
    #[arg(long, value_name = "BOOL", action = clap::ArgAction::Set, require_equals = true)]
    #[arg(num_args = 0..=1, default_value_t = true, default_missing_value = "true")]
    keep_overrides: bool,
    /// Remove pools and regions that are not in the file. If it has [[access]] tables, remove all
    /// other roles too.
    #[arg(long)]
    prune: bool,
    /// Let --prune remove every pool if the file has none.
    #[arg(long, requires = "prune")]
    allow_empty: bool,
    /// Say that this cluster replaces one whose data is lost. Front-ends keep their slots, and the others are free after a
    /// lease lifetime (`ttl_ms`). This is the default for a new pool that your account has seen in a cluster that doesn't answer.
    #[arg(long)]
    recover: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let mut budget = budget_file::read_to_apply(&args.file)?;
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
    let live = cluster.live("").await?;
    if removes_all && !live.pools.is_empty() {
        return refuse("has no pool");
    }
    if live.pools.is_empty() && !args.dry_run {
        cluster.wait_for_front_ends().await?;
    }
    budget_file::respell(&mut budget, &live.names())
        .iter()
        .for_each(|text| note(text));
    let known = KnownClusters::ask(&args.cluster, &cluster).await?;
    known.remember(&Vec::from_iter(live.pools.iter().map(|it| it.name())));
    let new = NewPools::find((&budget, &live), &known, args.recover).await?;
    let update = Update {
        dry_run: args.dry_run,
        prune: args.prune,
        recovers: &new.recovering,
        ends_overrides: !args.keep_overrides,
        ends_bookings: args.prune && !args.keep_overrides,
        undone: &[],
    };
    update.run(&cluster, &live, &budget, Some(output)).await?;
    if !args.dry_run {
        known.remember_new(&new.all, &new.lost);
    }
    Ok(())
}
