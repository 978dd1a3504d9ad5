//! `preau booking`: times at which a region's slots must be free for it.

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::{Output, note, table, thousands, warn};
use budget_file::settings::Settings;
use budget_file::{Budget, Pool, Region, booking};
use calendar::Rule;
use clap::Subcommand;
use jiff::Timestamp;
use quota::limits::{DEFAULT_RECLAIM_AFTER_S, MAX_SLOTS};
use quota::{Booking, EditRegion, RegionSetting};
use serde::Serialize;

/// List, set and remove bookings: times at which a region's slots are free for it at once.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Set(Set),
    Remove(Remove),
}

/// List the bookings of one pool, or of all pools.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
States:
  coming    its slots are still lent
  clearing  they are no longer lent, so that they are free when it begins
  begun     its time has come
  over      it won't begin again

Example:
  preau booking list ent")]
struct List {
    /// Name of the pool [default: all pools].
    pool: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, clap::Args)]
struct Name {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    /// Name of the booking.
    name: String,
}

/// Book slots for a region, or replace its booking of that name.
///
/// Times are in the region's time zone. A later `preau apply` removes a booking that its file
/// lacks. Only a file can limit one to school days.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau booking set ent corse morning --days mon-fri --time 08:00 --ends 09:30
  preau booking set ent normandie bac --at \"2027-06-15 08:00\" --ends 12:00 --slots 200000")]
struct Set {
    #[command(flatten)]
    of: Name,
    /// Date and time at which it begins, if it is for one date.
    #[arg(long, value_name = "TIME", required_unless_present = "days")]
    #[arg(conflicts_with_all = ["days", "time"])]
    at: Option<String>,
    /// Days of each week, such as mon-fri.
    #[arg(long, value_name = "DAYS", requires = "time")]
    days: Option<String>,
    /// Time at which it begins on those days.
    #[arg(long, value_name = "HH:MM")]
    time: Option<String>,
    /// Time of day at which it ends; with --at, also a date and time.
    #[arg(long, value_name = "TIME")]
    ends: String,
    /// Slots that the region needs then, its nominal included [default: its nominal].
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(1..=MAX_SLOTS))]
    slots: Option<u64>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a booking.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau booking remove ent normandie bac")]
struct Remove {
    #[command(flatten)]
    of: Name,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Bookings {
    bookings: Vec<Listed>,
}

#[derive(Serialize)]
struct Listed {
    pool: String,
    region: String,
    name: String,
    slots: u64,
    begins: String,
    ends: String,
    /// Start of the present or next occurrence; null after the last.
    begins_unix_s: Option<i64>,
    duration_s: u32,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum State {
    Coming,
    Clearing,
    Begun,
    Over,
}

/// Longest time that a lent slot takes to come back, in seconds.
fn return_s(pool: &Pool) -> u64 {
    let reclaim_s = pool
        .rules
        .reclaim_after_s
        .or(pool.rules.session.and_then(|it| it.max_s));
    u64::from(reclaim_s.unwrap_or(DEFAULT_RECLAIM_AFTER_S)) + pool.ttl_ms.div_ceil(1_000)
}

impl Listed {
    fn new(pool: &Pool, region: &Region, it: &Booking) -> Self {
        let now_s = Timestamp::now().as_second();
        let rule = Rule::of(&it.when, Some(&*region.zone).filter(|it| !it.is_empty()));
        let begins_unix_s = rule.and_then(|rule| rule.next(now_s - i64::from(it.duration_s)));
        Self {
            pool: pool.name.clone(),
            region: region.name.clone(),
            name: it.name.clone(),
            slots: it.slots.unwrap_or(region.terms.nominal),
            begins: booking::begins_text(it, &region.zone),
            ends: booking::ends_text(it, &region.zone),
            begins_unix_s,
            duration_s: it.duration_s,
            state: match begins_unix_s {
                None => State::Over,
                Some(at_s) if at_s <= now_s => State::Begun,
                Some(at_s) if at_s.abs_diff(now_s) <= return_s(pool) => State::Clearing,
                Some(_) => State::Coming,
            },
        }
    }
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::List(args) => list(args, output).await,
        Command::Set(args) => set(args, output).await,
        Command::Remove(args) => remove(args, output).await,
    }
}

/// Warns if the nominals, a ceiling or the capacity of its hours leave too few slots for a booking.
pub async fn warn_of_misfit(cluster: &Cluster, pool: &str) {
    let budget = cluster.usual_budget(pool).await;
    for why in budget.iter().flat_map(Budget::shortfalls) {
        warn(&format!(
            "a booking doesn't fit, or no longer fits, and gets fewer slots: {why}"
        ));
    }
}

async fn list(args: &List, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let name = cluster
        .pool_name(args.pool.as_deref().unwrap_or_default(), false)
        .await?;
    let settings = Settings::of_cluster(&cluster.regions(&name, false).await?);
    let mut bookings = Vec::new();
    for found in cluster.pools(&name, false).await?.pools {
        let pool = Pool::from(&found);
        for region in found.regions.iter().map(Region::from) {
            let own = settings.of(&pool.name, &region.name).bookings;
            bookings.extend(own.iter().map(|it| Listed::new(&pool, &region, it)));
        }
    }
    warn_of_misfit(&cluster, &name).await;
    output.show(&Bookings { bookings }, |all| {
        let mut rows = table(&[
            "POOL", "REGION", "NAME", ">SLOTS", "BEGINS", "ENDS", "STATE",
        ]);
        for it in &all.bookings {
            let (slots, state) = (
                thousands(it.slots),
                format!("{:?}", it.state).to_lowercase(),
            );
            rows.add_row(
                [
                    &it.pool, &it.region, &it.name, &slots, &it.begins, &it.ends, &state,
                ]
                .map(String::clone),
            );
        }
        rows.trim_fmt()
    })
}

impl Name {
    /// Returns the pool, the region, and the booking's name as the cluster spells it.
    async fn find(&self, cluster: &Cluster) -> Result<(Pool, Region, Option<String>), Failure> {
        let (pool, name) = cluster
            .region_name((&self.pool, &self.region), false)
            .await?;
        let found = cluster
            .pools(&pool, false)
            .await?
            .pools
            .pop()
            .unwrap_or_default();
        let region = found
            .regions
            .iter()
            .find(|it| it.name == name)
            .ok_or_else(|| {
                Failure::operation(format!("region {name:?} does not exist in pool {pool:?}"))
                    .hint("List the regions with: preau region list")
            })?;
        let own = Settings::of_cluster(&cluster.regions(&pool, false).await?).of(&pool, &name);
        let known = input::name::find(&self.name, own.bookings.iter().map(|it| &*it.name));
        Ok((Pool::from(&found), region.into(), known.map(Into::into)))
    }
}

async fn set(args: &Set, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (pool, region, known) = args.of.find(&cluster).await?;
    let mut fields = vec![
        ("name", known.as_deref().unwrap_or(&args.of.name)),
        ("ends", &args.ends),
    ];
    let times = [("at", &args.at), ("days", &args.days), ("time", &args.time)];
    fields.extend(
        times
            .into_iter()
            .filter_map(|(key, it)| Some((key, it.as_deref()?))),
    );
    let (mut booking, notes) = booking::of_fields(&fields, &region).map_err(Failure::usage)?;
    booking.slots = args.slots;
    notes.iter().for_each(|it| note(it));
    let listed = Listed::new(&pool, &region, &booking);
    if listed.state == State::Over {
        return Err(Failure::usage(format!(
            "--ends: {} given, expected a time to come",
            listed.ends
        )));
    }
    let done = format!(
        "region {:?} has booked {}",
        region.name,
        booking::text(&booking, &region.zone)
    );
    let edit = EditRegion::new(&pool.name, &region.name, RegionSetting::Booking(booking));
    let changed = cluster
        .edit_pool(&pool.name, |_, _| Ok((Vec::new(), vec![edit.clone()])))
        .await?;
    if changed.changed && listed.state != State::Coming {
        let minutes = return_s(&pool).div_ceil(60);
        warn(&format!(
            "this is short notice: lent slots can take {minutes} min to come back"
        ));
    }
    warn_of_misfit(&cluster, &pool.name).await;
    output.show(&changed, |it| it.text(&done))
}

async fn remove(args: &Remove, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (pool, region, known) = args.of.find(&cluster).await?;
    let name = known.ok_or_else(|| {
        Failure::operation(format!(
            "region {:?} has no booking {:?}",
            region.name, args.of.name
        ))
        .hint("List the bookings with: preau booking list")
    })?;
    let done = format!("booking {name:?} of region {:?} removed", region.name);
    let edit = EditRegion::new(&pool.name, &region.name, RegionSetting::NoBooking(name));
    output.show(&cluster.edit(Vec::new(), &[edit], 0).await?, |it| {
        it.text(&done)
    })
}
