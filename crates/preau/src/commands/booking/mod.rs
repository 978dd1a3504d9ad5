//! `preau booking`: times at which a region's slots must be free for it.

mod import;
pub mod lesson;
mod list;

use admin::budget_file::{booking, warnings};
use admin::cluster::{self, Cluster, Live};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::lessons::{self, DEFAULT_CLASS};
use admin::output::{Output, note, thousands, warn};
use admin::zone::now_s;
use api::status::Reason;

use calendar::{DEFAULT_ZONE, plan};
use clap::Subcommand;
use input::time::{duration_s, of_day};
use input::{date, name, near_day};
use jiff::{SignedDuration, Timestamp};
use quota::limits::{MAX_BOOKINGS, MAX_SLOTS};
use quota::{
    BookedClass, Booking, Edit, EditRegion, Lesson, LessonCode, PoolBudget, RegionBudget,
    RegionSetting, RegionSettings, When,
};

use list::{Listed, State, return_s};

/// List, set, import and remove bookings: times at which a region's slots are free for it at once.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(list::Args),
    Set(Set),
    Import(import::Args),
    Remove(Remove),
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
/// With --pass, it is a lesson: the command prints a code, and only its users get the slots. A
/// lesson that exists keeps its code.
///
/// With --class alone, up to --slots users of that class enter at once between the two times. Each uses
/// up one slot, and the unused ones idle until --ends. A region's own operator may book them,
/// within the region's guarantee.
///
/// Times are in the region's time zone. A later `preau apply` keeps a booking with --class, and
/// removes any other that its file lacks. Only a file can limit one to school days.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau booking set ent corse morning --days mon-fri --time 08:00 --ends 09:30
  preau booking set ent normandie bac --at \"2027-06-15 08:00\" --ends 12:00 --slots 200000
  preau booking set ent corse latin --pass --slots 30 --at \"mardi 8h\" --ends 8h15")]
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
    /// Make a lesson, and print its code and its link. Its class is `lessons`, unless --class names another.
    #[arg(long, requires = "slots", conflicts_with = "on_top")]
    pass: bool,
    /// Address of the portal, for the link.
    #[arg(
        long,
        value_name = "URL",
        default_value = "",
        hide_default_value = true
    )]
    portal: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a booking or a lesson.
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

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::List(args) => list::run(args, output).await,
        Command::Import(args) => import::run(args, output).await,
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

    /// Returns the lesson that the command means: with --pass, or if the region has a lesson or a
    /// pass of that name.
    async fn lesson(
        &self,
        cluster: &Cluster,
        (pool, region): (&PoolBudget, &RegionBudget),
        mut booking: Booking,
    ) -> Result<Option<Lesson>, Failure> {
        let known = cluster
            .lessons_named(&pool.name, vec![region.name.clone()], &booking.name)
            .await?
            .pop()
            .map(|it| it.1);
        let read = cluster
            .pools(&pool.name, false)
            .await?
            .pools
            .pop()
            .unwrap_or_default();
        let given = booking.class.as_ref().map(|it| it.name.clone());
        let pass = read.passes.into_iter().filter_map(|it| it.pass).find(|it| {
            let is_named =
                it.region == region.name && name::key(&it.name) == name::key(&booking.name);
            is_named
                && now_s() < it.until_unix_s
                && given.as_ref().map_or(self.pass, |class| *class == it.class)
        });
        let completes_pass = pass.is_some() && !self.on_top;
        if !(self.pass || completes_pass || known.is_some()) {
            return Ok(None);
        }
        let plain = region
            .settings
            .booking(&booking.name)
            .filter(|it| !it.is_regional())
            .cloned();
        let other = known
            .as_ref()
            .filter(|_| self.on_top || self.slots.is_none())
            .map(lessons::as_booking);
        if let Some(other) = plain.or(other) {
            return Err(exists(&other, region));
        }
        let names = known
            .iter()
            .map(|it| (&*it.name, &*it.class))
            .chain(pass.iter().map(|it| (&*it.name, &*it.class)))
            .next();
        let (name, class) = names.unwrap_or((&booking.name, DEFAULT_CLASS));
        let class = class_of(pool, given.as_deref().unwrap_or(class))?;
        booking.name = name.to_owned();
        let code = match pass {
            Some(it) => Some(LessonCode {
                hash: it.code_hash,
                text: "".into(),
            }),
            None => self.pass.then(lessons::new_code).transpose()?,
        };
        Ok(Some(lessons::of_booking(booking, class, code)))
    }
}

/// Returns a class's name as the pool spells it.
fn class_of<'a>(pool: &'a PoolBudget, given: &str) -> Result<&'a str, Failure> {
    let names = Vec::from_iter(pool.rules.classes.iter().map(|it| it.name.as_str()));
    name::find(given, names.iter().copied()).ok_or_else(|| {
        Failure::usage(format!(
            "--class: {given:?} given, expected one of {names:?}"
        ))
        .hint("An operator of all regions adds a class with [[pool.class]] in the budget file.")
    })
}

fn exists(other: &Booking, region: &RegionBudget) -> Failure {
    Failure::operation(format!(
        "booking {:?} exists already: {}",
        other.name,
        booking::text(other, &region.zone)
    ))
    .hint("Choose another name. `preau booking list` shows those that are taken.")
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
    let class = args
        .class
        .as_ref()
        .map(|it| class_of(&pool, it))
        .transpose()?;
    (booking.slots, booking.class) = (
        args.slots,
        class.map(|it| BookedClass::new(it, args.on_top)),
    );
    notes.iter().for_each(|it| note(it));
    if let Some(lesson) = args
        .lesson(&cluster, (&pool, &region), booking.clone())
        .await?
    {
        let made = lesson::make(&cluster, (&pool.name, &region), &lesson, &args.portal).await?;
        return output.show(&made, lesson::Made::text);
    }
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
            return Err(exists(other, &region));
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
             --on-top. She can't change a booking of the budget file or of an operator of all \
             regions, or take its name.",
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
    let lessons = cluster
        .lessons_named(&pool.name, vec![region.name.clone()], &args.of.name)
        .await?;
    if let Some((_, it)) = lessons.first() {
        cluster
            .set_lesson(&pool.name, lessons::removal(&region.name, &it.name))
            .await?;
        let changed = cluster::Changed {
            changed: true,
            ..cluster.edit_live(&pool.name, |_| Ok(Vec::new())).await?
        };
        return output.show(&changed, |_| {
            format!("lesson {:?} of region {:?} removed", it.name, region.name)
        });
    }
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
