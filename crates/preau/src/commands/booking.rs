//! `preau booking`: times at which a region's slots must be free for it.

use admin::budget_file::{booking, warnings};
use admin::cluster::{self, Cluster, Live};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::{Output, note, table, thousands, warn};
use admin::zone::now_s;
use api::status::Reason;

use calendar::{DEFAULT_ZONE, plan};
use clap::Subcommand;
use input::time::{duration_s, of_day};
use input::{date, name, near_day};
use jiff::{SignedDuration, Timestamp};
use quota::limits::{MAX_BOOKINGS, MAX_SLOTS};
use quota::{
    BookedClass, Booking, Edit, EditRegion, PoolBudget, RegionBudget, RegionSetting,
    RegionSettings, When,
};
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
  clearing  they are no longer lent or given to other classes, so that they are free when it begins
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

/// Book slots for a region or for one of its classes, or replace its booking of that name.
///
/// With --class, up to --slots users of that class enter at once between the two times. Each uses
/// up one slot, and the unused ones idle until --ends. A region's own operator may book them,
/// within the region's guarantee. `preau pass add` gives a group that class.
///
/// Times are in the region's time zone. A later `preau apply` keeps a booking with --class, and
/// removes any other that its file lacks. Only a file can limit one to school days.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau booking set ent corse morning --days mon-fri --time 08:00 --ends 09:30
  preau booking set ent normandie bac --at \"2027-06-15 08:00\" --ends 12:00 --slots 200000
  preau booking set ent corse latin --class lessons --slots 30 --at \"mardi 8h\" --ends 8h15")]
struct Set {
    #[command(flatten)]
    of: Name,
    /// Start for one date, such as "2027-06-15 08:00", "tomorrow 8:00", "mardi 8h" or now.
    #[arg(long, value_name = "TIME", required_unless_present = "days")]
    #[arg(conflicts_with_all = ["days", "time"])]
    at: Option<String>,
    /// Days of each week, such as mon-fri.
    #[arg(long, value_name = "DAYS", requires = "time")]
    days: Option<String>,
    /// Time at which it begins on those days.
    #[arg(long, value_name = "HH:MM")]
    time: Option<String>,
    /// Time of day at which it ends; with --at, also a day and time, or a duration such as 15m.
    #[arg(long, value_name = "TIME")]
    ends: String,
    /// Slots that the region needs then, its nominal included [default: its nominal]. With --class,
    /// the users of that class.
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(1..=MAX_SLOTS))]
    slots: Option<u64>,
    /// Keep the slots for the users of this class.
    #[arg(long, value_name = "CLASS", requires = "slots")]
    class: Option<String>,
    /// Add the class's slots to the region's nominal and its other bookings [default: they are a
    /// part of those].
    #[arg(long, requires = "class")]
    on_top: bool,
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
    /// Null if it is for all users.
    class: Option<String>,
    on_top: bool,
    /// Users of the class who have entered on it, while it lasts.
    used: Option<u64>,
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
fn return_s(pool: &PoolBudget) -> u64 {
    (pool.rules.reclaim_after_ms() + pool.ttl_ms).div_ceil(1_000)
}

impl Listed {
    fn new(pool: &PoolBudget, region: &RegionBudget, it: &Booking) -> Self {
        let now_s = now_s();
        let begins_unix_s = plan::begins(region, it, now_s);
        Self {
            pool: pool.name.clone(),
            region: region.name.clone(),
            name: it.name.clone(),
            slots: it.slots.unwrap_or(region.nominal),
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
            class: it.class.as_ref().map(|it| it.name.clone()),
            on_top: it.class.as_ref().is_some_and(|it| it.is_on_top),
            used: None,
        }
    }

    /// Adds what the cluster says of a booking for a class.
    fn with_use(self, settings: &RegionSettings) -> Self {
        let claimed = settings.class_slots.get(&self.name);
        let is_early = self.class.is_some() && !self.on_top && claimed.is_none();
        Self {
            used: claimed.filter(|it| it.has_begun).map(|it| it.used),
            state: match self.state {
                State::Clearing if is_early => State::Coming,
                state => state,
            },
            ..self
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
    let budget = cluster.live(pool).await.unwrap_or_default().budget();
    for why in plan::short_bookings(&budget, now_s()) {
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
    let mut bookings = Vec::new();
    for pool in cluster
        .pools(&name, false)
        .await?
        .live()
        .iter()
        .map(|it| &it.in_force)
    {
        for region in &pool.regions {
            let listed = region
                .settings
                .bookings
                .iter()
                .map(|it| Listed::new(pool, region, it));
            bookings.extend(listed.map(|it| it.with_use(&region.settings)));
        }
    }
    warn_of_misfit(&cluster, &name).await;
    output.show(&Bookings { bookings }, |all| {
        let headings = [
            "POOL", "REGION", "NAME", ">SLOTS", "BEGINS", "ENDS", "STATE", "CLASS", ">USED",
        ];
        let has_classes = all.bookings.iter().any(|it| it.class.is_some());
        let columns = headings.len() - if has_classes { 0 } else { 2 };
        let mut rows = table(&headings[..columns]);
        for it in &all.bookings {
            let (slots, state) = (
                thousands(it.slots),
                format!("{:?}", it.state).to_lowercase(),
            );
            let on_top = if it.on_top { ", on top" } else { "" };
            let class = format!("{}{on_top}", it.class.as_deref().unwrap_or("-"));
            let used = it.used.map_or("-".into(), thousands);
            let row = [
                &it.pool, &it.region, &it.name, &slots, &it.begins, &it.ends, &state, &class, &used,
            ];
            rows.add_row(row.into_iter().take(columns).cloned());
        }
        rows.trim_fmt()
    })
}

impl Name {
    /// Returns the pool, the region, and the booking's name as the cluster spells it.
    async fn find(
        &self,
        cluster: &Cluster,
    ) -> Result<(PoolBudget, RegionBudget, Option<String>), Failure> {
        let (pool, name) = cluster
            .region_name((&self.pool, &self.region), false)
            .await?;
        let found = cluster
            .pools(&pool, false)
            .await?
            .live()
            .pop()
            .unwrap_or_default()
            .in_force;
        let region = found.region(&name).cloned().ok_or_else(|| {
            Failure::operation(format!("region {name:?} does not exist in pool {pool:?}"))
                .hint("List the regions with: preau region list")
        })?;
        let names = region.settings.bookings.iter().map(|it| &*it.name);
        let known = name::find(&self.name, names).map(Into::into);
        Ok((found, region, known))
    }
}

impl Set {
    /// Returns --at and --ends as a file would have them: without a word that depends on today.
    fn dated(&self, region: &RegionBudget) -> (Option<String>, String) {
        let zone = calendar::zone(region.own_zone().unwrap_or(DEFAULT_ZONE));
        let Some((at, zone)) = self.at.as_deref().zip(zone) else {
            return (self.at.clone(), self.ends.clone());
        };
        let now = Timestamp::now();
        let today = || near_day::next(&format!("today {at}"), now, &zone);
        let near = near_day::next(at, now, &zone).or_else(|| of_day(at).and_then(|_| today()));
        let begins = near.or_else(|| date::moment(at, &zone).ok());
        let ends = begins
            .filter(|_| of_day(&self.ends).is_none())
            .and_then(|begins| {
                let after =
                    |from| near_day::next(&self.ends, from, &zone).filter(|it| *it > begins);
                match duration_s(&self.ends) {
                    Some(seconds) => begins.checked_add(SignedDuration::from_secs(seconds)).ok(),
                    None => after(now).or_else(|| after(begins)),
                }
            });
        let text = |at: Timestamp| at.strftime("%FT%TZ").to_string();
        (
            near.map(text).or(self.at.clone()),
            ends.map_or(self.ends.clone(), text),
        )
    }

    fn class(&self, pool: &PoolBudget) -> Result<Option<BookedClass>, Failure> {
        let Some(given) = &self.class else {
            return Ok(None);
        };
        let names = Vec::from_iter(pool.rules.classes.iter().map(|it| it.name.as_str()));
        let found = name::find(given, names.iter().copied()).ok_or_else(|| {
            Failure::usage(format!(
                "--class: {given:?} given, expected one of {names:?}"
            ))
            .hint("An operator of all regions adds a class with [[pool.class]] in the budget file.")
        })?;
        Ok(Some(BookedClass::new(found, self.on_top)))
    }
}

async fn set(args: &Set, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (pool, region, known) = args.of.find(&cluster).await?;
    let (at, ends) = args.dated(&region);
    let mut fields = vec![
        ("name", known.as_deref().unwrap_or(&args.of.name)),
        ("ends", &ends),
    ];
    let times = [("at", &at), ("days", &args.days), ("time", &args.time)];
    fields.extend(
        times
            .into_iter()
            .filter_map(|(key, it)| Some((key, it.as_deref()?))),
    );
    let (mut booking, notes) = booking::of_fields(&fields, &region).map_err(Failure::usage)?;
    (booking.slots, booking.class) = (args.slots, args.class(&pool)?);
    notes.iter().for_each(|it| note(it));
    let listed = Listed::new(&pool, &region, &booking);

    let done = format!(
        "region {:?} has booked {}",
        region.name,
        booking::text(&booking, &region.zone)
    );
    let (mut removed, mut replaced) = (None, None);
    let decide = |live: &Live| {
        let own = live.pool(&pool.name)?.budget.region(&region.name);
        let own = &own.unwrap_or(&region).settings;
        if own.booking(&booking.name) == Some(&booking) {
            return Ok(Vec::new());
        }
        replaced = own.booking(&booking.name).cloned();
        replaced.take_if(|it| Listed::new(&pool, &region, it).state == State::Over);
        if let Some(other) = replaced.as_ref().filter(|it| is_unrelated(it, &booking)) {
            return Err(Failure::operation(format!(
                "booking {:?} exists already: {}",
                other.name,
                booking::text(other, &region.zone)
            ))
            .hint("Choose another name. `preau booking list` shows those that are taken."));
        }
        removed = makes_room(&pool, &region, own).filter(|_| known.is_none());
        let removal = removed.clone().map(RegionSetting::NoBooking);
        let settings = removal
            .into_iter()
            .chain([RegionSetting::Booking(booking.clone())]);
        let edits = settings.map(|it| EditRegion::new(&pool.name, &region.name, it));
        Ok(edits.map(Edit::Region).collect())
    };
    let changed = cluster.edit_live(&pool.name, decide).await;
    let changed = changed.map_err(say_what_operators_may)?;
    // Operators book for classes, and may not know the names that others have taken.
    if let Some(it) = replaced.filter(|it| it.class.is_some() || booking.class.is_some()) {
        let before = booking::text(&it, &region.zone);
        warn(&format!(
            "this replaces booking {:?}: {before}. To have both, set that one again under another \
             name",
            it.name
        ));
    }
    if let Some(name) = removed {
        note(&format!(
            "booking {name:?} is over, and was removed: a region has at most {MAX_BOOKINGS}"
        ));
    }
    if listed.state == State::Over {
        let name = format!("{:?} of region {:?}", booking.name, region.name);
        warn(&warnings::past(&pool.name, &name));
    } else if changed.changed && listed.state != State::Coming {
        warn_of_short_notice(&cluster, &pool, &listed).await;
    }
    warn_of_misfit(&cluster, &pool.name).await;
    output.show(&changed, |it| it.text(&done))
}

/// Whether a new booking has only its name in common with a known one for a class.
fn is_unrelated(known: &Booking, new: &Booking) -> bool {
    let is_once = |it: &Booking| matches!(it.when, When::At { .. });
    known.class.as_ref().is_some_and(|class| {
        new.class.as_ref().is_none_or(|it| it.name != class.name) || is_once(known) != is_once(new)
    })
}

fn say_what_operators_may(failure: Failure) -> Failure {
    match failure.is(Reason::NotAllowed) {
        true => failure.hint(
            "The operator of a region may set and remove its bookings that have --class, and no \
             --on-top. She can't change a booking of the budget file, or take its name.",
        ),
        false => failure,
    }
}

/// Returns a past booking for a class if the region has no room for another. Lessons add up.
fn makes_room(pool: &PoolBudget, region: &RegionBudget, own: &RegionSettings) -> Option<String> {
    let is_over = |it: &&Booking| Listed::new(pool, region, it).state == State::Over;
    let mut over = own.bookings.iter().filter(is_over);
    let found = over.find(|it| it.is_within_guarantee());
    found
        .filter(|_| own.bookings.len() >= MAX_BOOKINGS)
        .map(|it| it.name.clone())
}

async fn warn_of_short_notice(cluster: &Cluster, pool: &PoolBudget, it: &Listed) {
    if it.class.is_none() || it.on_top {
        let minutes = return_s(pool).div_ceil(60);
        return warn(&format!(
            "this is short notice: lent slots can take {minutes} min to come back"
        ));
    }
    let read = cluster.pools(&pool.name, false).await.unwrap_or_default();
    if let Some(own) = read.regions.iter().find(|own| own.name == it.region) {
        let settings = own.known_settings();
        let lacking = settings
            .unused_class_slots()
            .saturating_sub(own.for_classes);
        if lacking > 0 && settings.class_slots.contains_key(&it.name) {
            note(&format!(
                "the region's classes still lack {} of their booked slots, and get them as \
                 sessions end; `preau status` shows how far that is",
                thousands(lacking)
            ));
        }
    }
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
    let changed = cluster.send([edit], 0).await;
    output.show(&changed.map_err(say_what_operators_may)?, |it| {
        it.text(&done)
    })
}
