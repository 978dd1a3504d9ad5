//! `preau booking list`.

use std::collections::BTreeMap;

use admin::budget_file::booking;
use admin::cluster;
use admin::failure::Failure;
use admin::lessons;
use admin::output::{Output, table, thousands};
use admin::zone::now_s;
use api::v1;
use calendar::plan;
use input::{date, name, near_day};
use jiff::Timestamp;
use quota::{Booking, PoolBudget, RegionBudget, RegionSettings};
use serde::Serialize;

use super::warn_of_misfit;

/// List the bookings and the coming lessons of one pool, or of all pools.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
States:
  coming    its slots are still lent; a lesson has this state until it begins
  clearing  they are no longer lent or given to other classes, so that they are free when it begins
  begun     its time has come
  over      it won't begin again

Examples:
  preau booking list ent
  preau booking list --region normandie --day mardi --name latin")]
pub struct Args {
    /// Name of the pool [default: all pools].
    pool: Option<String>,
    /// Only those of this region.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Only those whose name contains this text.
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    name: String,
    /// Only those of this day, such as today, mardi or 09/03/2027.
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    day: Option<(i64, i64)>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Bookings {
    bookings: Vec<Listed>,
}

#[derive(Serialize)]
pub struct Listed {
    pool: String,
    pub region: String,
    pub name: String,
    slots: u64,
    begins: String,
    ends: String,
    /// Start of the present or next occurrence; null after the last.
    begins_unix_s: Option<i64>,
    duration_s: u32,
    pub state: State,
    /// Null if it is for all users.
    pub class: Option<String>,
    pub on_top: bool,
    /// Users of the class who have entered on it, while it lasts.
    used: Option<u64>,
    /// Whether its slots are only for the users of its own code.
    lesson: bool,
    /// False for a lesson whose code was removed. It sets no slots aside.
    has_code: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Coming,
    Clearing,
    Begun,
    Over,
}

/// Longest time that a lent slot takes to come back, in seconds.
pub fn return_s(pool: &PoolBudget) -> u64 {
    (pool.rules.reclaim_after_ms() + pool.ttl_ms).div_ceil(1_000)
}

impl Listed {
    pub fn new(pool: &PoolBudget, region: &RegionBudget, it: &Booking) -> Self {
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
            lesson: false,
            has_code: false,
        }
    }

    /// Returns a region's lessons, by their next start.
    fn of_lessons(pool: &PoolBudget, region: &RegionBudget, all: &lessons::Listed) -> Vec<Self> {
        let came = BTreeMap::from_iter(
            all.turnouts
                .iter()
                .map(|it| ((&*it.name, Some(it.begins_unix_s)), it.came)),
        );
        let mut listed = Vec::from_iter(all.lessons.iter().map(|lesson| {
            let it = Self::new(pool, region, &lessons::as_booking(lesson));
            let used = came
                .get(&(&*lesson.name, it.begins_unix_s))
                .map(|it| u64::from(*it));
            Self {
                used: used.or((it.state == State::Begun).then_some(0)),
                state: if it.state == State::Clearing {
                    State::Coming
                } else {
                    it.state
                },
                lesson: true,
                has_code: lesson.code.is_some(),
                ..it
            }
        }));
        listed.sort_by_key(|it| it.begins_unix_s);
        listed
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
    let cluster = args.cluster.cluster()?;
    let name = cluster
        .pool_name(args.pool.as_deref().unwrap_or_default(), false)
        .await?;
    let (mut bookings, key) = (Vec::new(), name::key(&args.name));
    let pools = cluster.pools(&name, false).await?.live();
    let regions = pools
        .iter()
        .flat_map(|it| &it.in_force.regions)
        .map(|it| &*it.name);
    let only = args
        .region
        .as_deref()
        .map(|given| {
            name::find(given, regions.clone()).ok_or_else(|| {
                Failure::usage(format!(
                    "--region: {given:?} given, expected a region of the pool{}",
                    name::suggestion(given, regions.clone())
                ))
            })
        })
        .transpose()?;
    for pool in pools.iter().map(|it| &it.in_force) {
        let filter = v1::ListLessonsRequest {
            pool: pool.name.clone(),
            regions: Vec::from_iter(only.map(Into::into)),
            name: args.name.clone(),
            from_unix_s: Some(args.day.map_or_else(now_s, |it| it.0)),
            until_unix_s: args.day.map(|it| it.1),
        };
        let lessons = BTreeMap::from_iter(
            cluster
                .lessons(&filter)
                .await?
                .into_iter()
                .map(|it| (it.region.clone(), it)),
        );
        for region in pool
            .regions
            .iter()
            .filter(|it| only.is_none_or(|only| only == it.name))
        {
            let is_on_day = |it: &Booking| {
                args.day.is_none_or(|(from_s, until_s)| {
                    plan::begins(region, it, from_s).is_some_and(|it| it < until_s)
                })
            };
            let own = region
                .settings
                .bookings
                .iter()
                .filter(|it| name::key(&it.name).contains(&key) && is_on_day(it));
            bookings.extend(own.map(|it| Listed::new(pool, region, it).with_use(&region.settings)));
            bookings.extend(
                lessons
                    .get(&region.name)
                    .into_iter()
                    .flat_map(|it| Listed::of_lessons(pool, region, it)),
            );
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
            let on_top = match (it.on_top, it.lesson) {
                (true, _) => ", on top",
                (_, true) if it.has_code => ", by code",
                (_, true) => ", without a code",
                _ => "",
            };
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

/// Returns the start and the end of a day.
fn parse_day(text: &str) -> Result<(i64, i64), String> {
    let zone = admin::zone::local();
    let near = near_day::next(&format!("{text} 23:59:59"), Timestamp::now(), &zone);
    let day = near
        .or_else(|| date::moment(text, &zone).ok())
        .map(|it| zone.to_datetime(it).date());
    let start = |day: jiff::civil::Date| Some(zone.to_timestamp(day.into()).ok()?.as_second());
    let both = day.and_then(|it| start(it).zip(start(it.tomorrow().ok()?)));
    both.ok_or_else(|| "expected a day such as today, mardi or 09/03/2027".into())
}
