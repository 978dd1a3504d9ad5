//! `preau plan`: how a budget file shares the slots.

pub mod demands;
mod guarantees;
mod recorded;
mod suggestion;

use std::collections::{BTreeMap, BTreeSet};

use admin::budget_file::{self, warnings};
use admin::cluster;
use admin::failure::Failure;
use admin::flag_values::{TypedTime, parse_moment, parse_time};
use admin::output::time::zoned_text;
use admin::output::{Output, counted, note, table, thousands, warn};
use admin::toml_file;
use admin::week::Week;
use calendar::{Calendar, plan};
use input::{name, number};
use jiff::Timestamp;
use quota::HostView;
use quota::limits::MAX_SLOTS;
use quota::{Budget, Mode, PoolBudget, PoolView, RegionView, State};
use serde::Serialize;

use demands::{Demands, HEADINGS};
use guarantees::Guarantee;

/// How far `--at` may be in the future, in seconds.
const FURTHEST_S: i64 = 366 * DAY_S;
const DAY_S: i64 = 24 * 60 * 60;
/// Entries for each region can make thousands of the same tie.
const MAX_TIES: usize = 20;

/// Compute how a budget file shares the slots between regions.
///
/// Without --demand, every region asks for all the slots that it can get. The result is what each region gets once every front-end has confirmed
/// its target, and the sessions of closed classes have ended.
///
/// Only --from needs a cluster.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Times are in the zone of TZ, or else this machine's. On a machine in UTC, they are in Paris time.

Columns:
  DEMAND    slots that the region asks for; max: all that it can get
  GRANTED   slots that the region gets
  BORROWED  the part of them above its nominal
  SHORT     slots that it asks for and does not get
  CLOSED    classes that the calendar keeps out at that time

  GUARANTEE     its nominal, or what it has booked for the time of --at
  AT ONCE       the part of it that no other region can have borrowed
  LONGEST WAIT  for the rest: the pool's reclaim time and a lease lifetime

With --from, `A -> B` is the figure of the cluster's budget, then that of the file:
  MINUTES SHORT  minutes in which the region would get less than its demand
  MOST SHORT     the most slots that it would lack
  UNPROTECTED    minutes in which it waited for its guarantee, and could again

A plan file has the demands itself, and no pool or calendar:
  capacity = 120
  [[region]]
  name = \"normandie\"
  demand = 1000        # slots that the region asks for
  closed = 300         # the part of them for closed classes (default: 0)
  held = 0             # slots that it holds now (optional)
  nominal = 0          # and ceiling and weight, as in a budget file (all optional)

Examples:
  preau plan -f budget.toml
  preau plan -f budget.toml --week
  preau plan -f budget.toml --from 7d
  preau plan -f budget.toml --demand corse=40,bretagne=700
  preau plan -f budget.toml --at \"2027-04-06 09:00\" --demand normandie=1000,normandie/parents=300")]
pub struct Args {
    /// Budget file (TOML), as for `preau apply`, or a plan file, which has only a capacity and
    /// regions with their demands (--help shows one); - reads stdin.
    #[arg(short, long, value_name = "FILE")]
    file: String,
    /// The pool. Needed only if there are several.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// Follow the file's calendar up to this time, such as 9:00 or "2027-04-06 09:00" [default: ignore the calendar].
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    at: Option<TypedTime>,
    /// Slots that a region asks for. REGION/CLASS says how many of them are for one class: they don't count while it is closed.
    #[arg(long, value_name = "REGION[/CLASS]=SLOTS", value_parser = parse_demands)]
    demand: Vec<DemandList>,
    /// Show each region's calendar, its bookings and the hours in which it has its guarantee at
    /// once instead, for seven days from today or from --at.
    #[arg(long, conflicts_with = "demand")]
    week: bool,
    /// Take the demands that the cluster has recorded since this time, such as 7d or "hier 7h".
    /// Compare the file with the cluster's budget, and suggest nominals and bookings.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    #[arg(conflicts_with_all = ["at", "demand", "week"])]
    from: Option<TypedTime>,
    /// End of the recorded time [default: now].
    #[arg(long, value_name = "TIME", value_parser = parse_time, requires = "from")]
    to: Option<TypedTime>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Slots by `REGION` or `REGION/CLASS`, from one flag.
type DemandList = Vec<(String, u64)>;

/// Result of the sharing rules.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Plan {
    pool: String,
    /// Null if the calendar was ignored.
    at_unix_s: Option<i64>,
    capacity: u64,
    /// Slots that reserves take off the capacity.
    reserved: u64,
    granted: u64,
    regions: Vec<Granted>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Granted {
    name: String,
    nominal: u64,
    /// Without the users of closed classes. `None`: all slots that the region can get.
    demand: Option<u64>,
    /// Classes that are closed or paused.
    closed: Vec<String>,
    granted: u64,
    /// The part of `granted` above the nominal.
    borrowed: u64,
    #[serde(flatten)]
    guarantee: Guarantee,
}

enum File {
    /// With the notes on how it was read.
    Budget((Budget, Vec<String>)),
    Plan(Demands),
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let parse = |text: &str| match Demands::parse(text)? {
        Some(demands) => Ok(File::Plan(demands)),
        None => budget_file::parse_in(text, Some(toml_file::folder(&args.file))).map(File::Budget),
    };
    let has_flags = args.pool.is_some() || args.at.is_some() || !args.demand.is_empty();
    match toml_file::load(Some(&args.file), parse)? {
        File::Budget((budget, notes)) => plan_budget((&budget, &notes), args, output).await,
        File::Plan(_) if args.from.is_some() => Err(Failure::usage(
            "--from: a plan file given, expected a budget file",
        )),
        File::Plan(_) if args.week => Err(Failure::usage(
            "--week: a plan file given, expected a budget file",
        )),
        File::Plan(_) if has_flags => Err(Failure::usage(
            "--pool, --at and --demand: a plan file given, expected a budget file",
        )),
        File::Plan(demands) => output.show(&demands.plan(), |plan| demands.table(plan)),
    }
}

async fn plan_budget(
    (budget, notes): (&Budget, &[String]),
    args: &Args,
    output: Output,
) -> Result<(), Failure> {
    let at_s = args.at.as_ref().map(TypedTime::unix_s);
    let state = configured(budget, at_s).map_err(Failure::usage)?;
    let pool = find_pool(&state, args.pool.as_deref()).map_err(Failure::usage)?;
    if let Some(from) = &args.from {
        notes.iter().for_each(|it| note(it));
        let period = (from, args.to.as_ref());
        return recorded::run(&args.cluster.cluster()?, budget, &pool.name, period, output).await;
    }
    let regions = state.regions(&pool.name);
    let demands = demands_by_name(&args.demand.concat(), &pool, &regions)?;
    let plan = Plan::new(&state, &pool, &regions, demands, at_s).map_err(Failure::usage)?;
    notes.iter().for_each(|it| note(it));
    if let Some(at) = &args.at {
        at.print_reading("--at");
    }
    warnings::of(budget).iter().for_each(|it| warn(it));
    for why in plan::short_bookings(budget, admin::zone::now_s()) {
        warn(&format!("a booking won't get all its slots: {why}"));
    }
    if args.week {
        note_ties(&state, &pool.name, at_s);
    }
    match budget
        .pools
        .iter()
        .find(|it| args.week && it.name == pool.name)
    {
        Some(pool) => show_week(pool, &state, at_s, output),
        None => output.show(&plan, Plan::table),
    }
}

fn parse_demands(text: &str) -> Result<DemandList, String> {
    let parse = |demand: &str| {
        let (of, slots) = demand.rsplit_once('=').unwrap_or((demand, ""));
        match number::whole(slots).filter(|slots| *slots <= MAX_SLOTS) {
            Some(slots) => Ok((of.to_owned(), slots)),
            None => Err(format!(
                "expected REGION=SLOTS or REGION/CLASS=SLOTS, with 0 to {MAX_SLOTS} slots{}",
                number::cure(slots)
            )),
        }
    };
    number::split_list(text).into_iter().map(parse).collect()
}

/// Returns the demands under the names that the file has.
fn demands_by_name(
    given: &[(String, u64)],
    pool: &PoolView,
    regions: &[RegionView],
) -> Result<BTreeMap<String, u64>, Failure> {
    let mut known = Vec::new();
    for region in regions {
        known.push(region.name.clone());
        let classes = pool.rules.classes.iter();
        known.extend(classes.map(|class| format!("{}/{}", region.name, class.name)));
    }
    let known = known.iter().map(String::as_str);
    let mut demands = BTreeMap::new();
    for (of, slots) in given {
        let why = match name::find(of, known.clone()) {
            Some(meant) if demands.insert(meant.to_owned(), *slots).is_none() => continue,
            Some(_) => " twice, expected one number for each".into(),
            None => {
                let near = name::suggestion(of, known);
                format!(", expected a region of the pool, or REGION/CLASS{near}")
            }
        };
        return Err(Failure::usage(format!("--demand: {of:?} given{why}")));
    }
    Ok(demands)
}

/// Returns the state of a new cluster with this budget, after the calendar entries until `at_s`.
fn configured(budget: &Budget, at_s: Option<i64>) -> Result<State, String> {
    if budget.pools.is_empty() {
        return Err("the file has no pool, expected at least one".into());
    }
    if let Some(at_s) = at_s.filter(|at_s| *at_s > Timestamp::now().as_second() + FURTHEST_S) {
        let given = zoned_text(at_s);
        return Err(format!(
            "--at: {given} given, expected at most a year from now"
        ));
    }
    plan::state_at(&budget.pools, at_s).map_err(|it| it.to_string())
}

/// Notes the entries of the week that share a place and a time with another.
fn note_ties(state: &State, pool: &str, at_s: Option<i64>) {
    let timetable = state.timetable(pool).unwrap_or_default();
    // The week begins with the start of a local day.
    let from_s = at_s.unwrap_or_else(|| Timestamp::now().as_second());
    let ties = Calendar::of(&timetable).ties(from_s - DAY_S, from_s + 7 * DAY_S);
    let pairs = BTreeSet::from_iter(ties.iter().map(|(_, it)| it.map(|it| &it.name)));
    for [winner, loser] in pairs.into_iter().take(MAX_TIES) {
        note(&format!(
            "entries {winner:?} and {loser:?} fall on the same time: {winner:?} wins"
        ));
    }
}

/// Shows the seven days from `--at` or from now.
fn show_week(
    pool: &PoolBudget,
    state: &State,
    at_s: Option<i64>,
    output: Output,
) -> Result<(), Failure> {
    let views = state.regions(&pool.name);
    let unbooked = state.at_once(&pool.name, &vec![0; views.len()]);
    let unbooked = BTreeMap::from_iter(views.iter().map(|it| &it.name).zip(unbooked));
    let regions = pool.regions.iter().map(|it| {
        let is_lent = unbooked.get(&it.name) < Some(&it.nominal);
        let to_book = if is_lent { it.nominal } else { 0 };
        // A lone region lends to no other.
        (
            &*it.name,
            &*it.zone,
            &*it.settings.bookings,
            (views.len() > 1).then_some(to_book),
        )
    });
    let from_s = at_s.unwrap_or_else(|| Timestamp::now().as_second());
    output.show(
        &Week::with_guarantees(
            &pool.name,
            regions,
            (&pool.calendar, |it: &str| {
                Some(pool.host_of(it)?.name.clone())
            }),
            from_s,
        ),
        Week::text,
    )
}

fn find_pool(state: &State, name: Option<&str>) -> Result<PoolView, String> {
    let mut pools: Vec<PoolView> = state.pools().collect();
    let names: Vec<&str> = pools.iter().map(|pool| pool.name.as_str()).collect();
    let expected = format!("expected a pool of the file: {}", names.join(", "));
    let found = match name {
        Some(given) => {
            let meant = name::find(given, names.iter().copied());
            names.iter().position(|known| Some(*known) == meant)
        }
        None if pools.len() == 1 => Some(0),
        None => None,
    };
    match found {
        Some(found) => Ok(pools.swap_remove(found)),
        None => {
            let given = name.map_or("nothing".into(), |name| format!("{name:?}"));
            Err(format!("--pool: {given} given, {expected}"))
        }
    }
}

impl Plan {
    /// Applies the sharing rules. A region that `demands` leaves out asks for all the slots that it can get.
    fn new(
        state: &State,
        pool: &PoolView,
        regions: &[RegionView],
        mut demands: BTreeMap<String, u64>,
        at_unix_s: Option<i64>,
    ) -> Result<Self, String> {
        // First, because a region's name can have a slash.
        let totals: Vec<Option<u64>> = regions
            .iter()
            .map(|region| demands.remove(&region.name))
            .collect();
        let (mut asked, hosts) = (Vec::new(), state.hosts(&pool.name));
        for (region, total) in regions.iter().zip(totals) {
            let (mut all, mut kept_out) = (0, 0);
            let closed = closed_classes(
                pool,
                hosts.iter().find(|it| it.regions.contains(&region.name)),
                region,
            );
            for class in &pool.rules.classes {
                let part = demands.remove(&format!("{}/{}", region.name, class.name));
                all += part.unwrap_or(0);
                if closed.contains(&class.name) {
                    kept_out += part.unwrap_or(0);
                }
            }
            if all > total.unwrap_or(0) {
                let name = &region.name;
                let expected = match total {
                    Some(total) => format!("at most {total}, the region's number"),
                    None => format!("{name}=SLOTS too, for all classes together"),
                };
                return Err(format!(
                    "--demand: {} for classes of {name:?} given, expected {expected}",
                    counted(all, "slot")
                ));
            }
            let demand = match closed.len() == pool.rules.classes.len() {
                true => Some(0),
                false => total.map(|total| total - kept_out),
            };
            asked.push((demand, closed));
        }
        let demands = Vec::from_iter(asked.iter().map(|it| it.0.unwrap_or(MAX_SLOTS)));
        let shares = state.granted_for(&pool.name, &demands);
        let guarantees = Guarantee::all(state, pool, at_unix_s);
        let granted = regions.iter().zip(asked).zip(shares.iter().zip(guarantees));
        let granted = granted.map(
            |((region, (demand, closed)), (&granted, guarantee))| Granted {
                guarantee,
                name: region.name.clone(),
                nominal: region.nominal,
                demand,
                closed,
                granted,
                borrowed: granted.saturating_sub(region.nominal),
            },
        );
        Ok(Self {
            pool: pool.name.clone(),
            at_unix_s,
            capacity: pool.capacity,
            reserved: pool.reserved,
            granted: shares.iter().sum(),
            regions: granted.collect(),
        })
    }

    /// Formats a plan for people.
    fn table(&self) -> String {
        let any_closed = self.regions.iter().any(|region| !region.closed.is_empty());
        let mut headings = HEADINGS.to_vec();
        if any_closed {
            headings.push("CLOSED");
        }
        let mut rows = table(&headings);
        for region in &self.regions {
            let short = region.demand.map(|demand| demand - region.granted);
            let mut row = vec![
                region.name.clone(),
                region.demand.map_or("max".into(), thousands),
                thousands(region.nominal),
                thousands(region.granted),
                thousands(region.borrowed),
                short.map_or(String::new(), thousands),
            ];
            if any_closed {
                row.push(region.closed.join(", "));
            }
            rows.add_row(row);
        }
        let usable = self.capacity.saturating_sub(self.reserved);
        let mut text = format!(
            "{}\n\n{} of {} granted",
            rows.trim_fmt(),
            thousands(self.granted),
            counted(usable, "slot")
        );
        if self.reserved > 0 {
            text += &format!(", {} more are reserved", thousands(self.reserved));
        }
        let idle: u64 = self
            .regions
            .iter()
            .map(|it| it.guarantee.unlent.saturating_sub(it.granted))
            .sum();
        if idle > 0 {
            text += &format!(", {} booked or not lent", thousands(idle));
        }
        if let Some(at) = self.at_unix_s {
            text += &format!(", at {}", zoned_text(at));
        }
        if self.regions.len() > 1 {
            text += &guarantees::text(self.regions.iter().map(|it| (&*it.name, &it.guarantee)));
        }
        text
    }
}

/// The classes that can't enter the region.
fn closed_classes(pool: &PoolView, host: Option<&HostView>, region: &RegionView) -> Vec<String> {
    let is_open = [
        pool.mode,
        host.map_or(Mode::Open, |it| it.mode),
        region.mode,
    ] == [Mode::Open; 3];
    let of_host = host.map_or(&[][..], |it| &it.class_modes);
    let shut = || {
        pool.class_modes
            .iter()
            .chain(of_host)
            .chain(&region.class_modes)
    };
    let classes = (0..).zip(&pool.rules.classes);
    let closed = classes.filter(|&(at, _)| !is_open || shut().any(|mode| mode.class == at));
    closed.map(|(_, class)| class.name.clone()).collect()
}
