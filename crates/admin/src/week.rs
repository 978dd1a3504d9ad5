//! The changes of a pool's calendar in each region during seven days, in local time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use calendar::{DEFAULT_ZONE, Rule, hides, zone};
use jiff::civil::Date;
use jiff::{Timestamp, ToSpan};
use quota::{Action, Booking, CalendarEntry};
use serde::Serialize;

use crate::output::thousands;

const WHOLE_DAY: &str = "00:00-24:00";

/// The week of a pool.
#[derive(Debug, Clone, Serialize)]
pub struct Week {
    pub pool: String,
    pub weeks: Vec<RegionsWeek>,
}

/// The week that some regions have in common.
#[derive(Debug, Clone, Serialize)]
pub struct RegionsWeek {
    pub regions: Vec<String>,
    pub zone: String,
    pub days: Vec<Day>,
}

/// One local day.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Day {
    /// Local date, as in `2027-04-06`.
    pub date: String,
    #[serde(skip)]
    weekday: String,
    pub changes: Vec<Change>,
    /// The hours in which the regions have their whole nominal at once, as in `08:45-17:00`.
    #[serde(skip_serializing_if = "Option::is_none")]
    at_once: Option<Vec<String>>,
}

/// One occurrence of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Change {
    pub unix_s: i64,
    /// Local time, as in `08:45`.
    pub time: String,
    /// The name that it has in a budget file, `booking`, or the end of a period: `booking_ends`,
    /// `closure_ends`, `opening_ends`, `pause_ends` or `capacity_ends`.
    pub action: &'static str,
    /// Null for all users.
    pub class: Option<String>,
    pub capacity: Option<u64>,
    /// Set if it is an entry of the regions' host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl Week {
    /// Lists the local day of `from_s` and the six next ones. Each region comes with its time zone
    /// and its bookings. The calendar comes with the name of each region's host.
    pub fn new<'a>(
        pool: &str,
        regions: impl Iterator<Item = (&'a str, &'a str, &'a [Booking])>,
        calendar: (
            impl IntoIterator<Item = &'a CalendarEntry>,
            impl Fn(&str) -> Option<String>,
        ),
        from_s: i64,
    ) -> Self {
        let regions = regions.map(|(name, zone, bookings)| (name, zone, bookings, None));
        Self::with_guarantees(pool, regions, calendar, from_s)
    }

    /// The same, with the hours in which a region has its guarantee at once. Each region also comes
    /// with the slots that it has to book for that: its nominal, or 0 if it lends none.
    pub fn with_guarantees<'a>(
        pool: &str,
        regions: impl Iterator<Item = (&'a str, &'a str, &'a [Booking], Option<u64>)>,
        (calendar, host_of): (
            impl IntoIterator<Item = &'a CalendarEntry>,
            impl Fn(&str) -> Option<String>,
        ),
        from_s: i64,
    ) -> Self {
        let entries = Vec::from_iter(calendar.into_iter().cloned());
        let mut weeks: Vec<RegionsWeek> = Vec::new();
        let mut known = BTreeMap::new();
        for (region, zone, bookings, to_book) in regions {
            let zone = if zone.is_empty() { DEFAULT_ZONE } else { zone };
            // A pool can have thousands of regions without entries of their own.
            let own = entries
                .iter()
                .find_map(|it| it.region.as_deref().filter(|it| *it == region));

            let host = host_of(region).map(|it| quota::Place::of_host(&it));
            let days = known.entry((
                host.clone(),
                own.or(bookings.first().map(|_| region)),
                zone,
                to_book.map(|it| it > 0),
            ));
            let days = days.or_insert_with(|| {
                let mut days =
                    days_of(&entries, bookings, (region, host.as_deref()), zone, from_s)?;
                for day in &mut days {
                    day.at_once =
                        to_book.and_then(|slots| hours_at_once(day, bookings, zone, slots));
                }
                Some(days)
            });
            let days = days.clone().unwrap_or_default();
            match weeks
                .iter_mut()
                .find(|it| it.zone == zone && it.days == days)
            {
                Some(same) => same.regions.push(region.into()),
                None => weeks.push(RegionsWeek {
                    regions: vec![region.into()],
                    zone: zone.into(),
                    days,
                }),
            }
        }
        Self {
            pool: pool.into(),
            weeks,
        }
    }

    /// Formats the week for people.
    pub fn text(&self) -> String {
        let week = |week: &RegionsWeek| {
            let mut text = format!("{} ({})", week.regions.join(", "), week.zone);
            for day in &week.days {
                let changes: Vec<String> = day.changes.iter().map(Change::text).collect();
                let changes = if changes.is_empty() {
                    "-".into()
                } else {
                    changes.join(", ")
                };
                text += &format!("\n  {} {}  {changes}", day.weekday, day.date);
            }
            text + &week.at_once_text().unwrap_or_default()
        };
        self.weeks.iter().map(week).collect::<Vec<_>>().join("\n\n")
    }
}

impl RegionsWeek {
    /// Returns a line such as `guarantee at once: Mon, Tue 08:45-17:00; Wed 08:45-12:00`.
    fn at_once_text(&self) -> Option<String> {
        let mut days: Vec<(Vec<&str>, String)> = Vec::new();
        for day in &self.days {
            let hours = day.at_once.as_ref()?.join(" and ");
            match days.iter_mut().find(|it| it.1 == hours) {
                Some(same) => same.0.push(&day.weekday),
                None if hours.is_empty() => {}
                None => days.push((vec![&day.weekday], hours)),
            }
        }
        let text = match &days[..] {
            [] => "at no hour; lent slots come back as sessions end".into(),
            [(all, hours)] if all.len() == self.days.len() && hours == WHOLE_DAY => "always".into(),
            _ => Vec::from_iter(
                days.iter()
                    .map(|it| format!("{} {}", it.0.join(", "), it.1)),
            )
            .join("; "),
        };
        Some(format!("\n  guarantee at once: {text}"))
    }
}

/// Returns the hours of a day in which bookings of at least these slots have begun.
fn hours_at_once(
    day: &Day,
    bookings: &[Booking],
    zone_name: &str,
    slots: u64,
) -> Option<Vec<String>> {
    if slots == 0 {
        return Some(vec![WHOLE_DAY.into()]);
    }
    let (zone, date) = (zone(zone_name)?, day.date.parse::<Date>().ok()?);
    let start_s = |date: Date| Some(zone.to_timestamp(date.into()).ok()?.as_second());
    let (from_s, until_s) = (start_s(date)?, start_s(date.tomorrow().ok()?)?);
    let covers = |it: &&Booking| match &it.class {
        None => it.slots.is_none_or(|booked| booked >= slots),
        Some(class) => class.is_on_top,
    };
    let mut periods = Vec::new();
    for it in bookings.iter().filter(covers) {
        let rule = Rule::of(&it.when, Some(zone_name))?;
        let all = rule
            .periods(from_s, it.duration_s)
            .take_while(|it| it.0 < until_s);
        periods.extend(all.map(|it| (it.0.max(from_s), it.1.min(until_s))));
    }
    periods.sort_unstable();
    periods.dedup_by(|next, last| {
        let is_joined = next.0 <= last.1;
        last.1 = if is_joined {
            last.1.max(next.1)
        } else {
            last.1
        };
        is_joined
    });
    let time = |at_s| match at_s == until_s {
        true => Some("24:00".into()),
        false => Some(
            zone.to_datetime(Timestamp::from_second(at_s).ok()?)
                .strftime("%H:%M")
                .to_string(),
        ),
    };
    periods
        .into_iter()
        .map(|it| Some(format!("{}-{}", time(it.0)?, time(it.1)?)))
        .collect()
}

fn days_of(
    entries: &[CalendarEntry],
    bookings: &[Booking],
    (region, host): (&str, Option<&str>),
    zone_name: &str,
    from_s: i64,
) -> Option<Vec<Day>> {
    let zone = zone(zone_name)?;
    let local = |unix_s| Some(zone.to_datetime(Timestamp::from_second(unix_s).ok()?));
    let first = local(from_s)?.start_of_day();
    let start_s = zone
        .to_ambiguous_timestamp(first)
        .compatible()
        .ok()?
        .as_second();
    let dates = first.date().series(1.day()).take(7);
    let day = |date: Date| Day {
        date: date.to_string(),
        weekday: date.strftime("%a").to_string(),
        changes: Vec::new(),
        at_once: None,
    };
    let mut days: Vec<Day> = dates.map(day).collect();
    // An hour more, because the clocks may go back.
    let (mut changes, end_s) = (Vec::new(), start_s + (7 * 24 + 1) * 3_600);
    let own = entries.iter().filter(|it| {
        it.region
            .as_deref()
            .is_none_or(|it| it == region || Some(it) == host)
    });
    let own = own.filter_map(|it| {
        Some((
            it,
            Rule::of(
                &it.when,
                it.region
                    .as_ref()
                    .filter(|it| *it == region)
                    .map(|_| zone_name),
            )?,
        ))
    });
    let own = Vec::from_iter(own);
    let periods = Vec::from_iter(own.iter().filter(|it| it.0.when.is_period()));
    for (entry, rule) in &own {
        let times = rule.after(start_s - 1).take_while(|it| *it < end_s);
        let times = times.filter(|&at_s| {
            periods
                .iter()
                .all(|it| hides((it.0, &it.1), entry, at_s).is_none())
        });
        changes.extend(times.map(|at_s| (at_s, Change::of(entry, rule, at_s))));
    }
    for it in bookings {
        let Some(rule) = Rule::of(&it.when, Some(zone_name)) else {
            continue;
        };
        // Its slots differ from region to region, so that no two would share a week.
        let class = it.class.as_ref().map(|it| it.name.clone());
        let slots = it.slots.filter(|_| class.is_none());
        let all = rule.periods(start_s - 1, it.duration_s);
        for (from_s, until_s) in all.take_while(|it| it.0 < end_s) {
            changes.push((from_s, Change::new("booking", class.clone(), slots)));
            changes.push((until_s, Change::new("booking_ends", class.clone(), None)));
        }
    }
    for (unix_s, change) in changes {
        let at = local(unix_s)?;
        let (date, time) = (at.date().to_string(), at.strftime("%H:%M").to_string());
        if let Some(day) = days.iter_mut().find(|day| day.date == date) {
            day.changes.push(Change {
                unix_s,
                time,
                ..change
            });
        }
    }
    days.iter_mut()
        .for_each(|day| day.changes.sort_by_key(Change::order));
    Some(days)
}

impl Change {
    fn of(entry: &CalendarEntry, rule: &Rule, at_s: i64) -> Self {
        let ends = entry.when.is_period() && rule.lasting(at_s).is_none();
        let (action, capacity) = match entry.action {
            Action::SetCapacity(_) if ends => ("capacity_ends", None),
            Action::Open if ends => ("opening_ends", None),
            Action::Close { .. } if ends => ("closure_ends", None),
            Action::Pause { .. } if ends => ("pause_ends", None),
            Action::SetCapacity(slots) => ("capacity", Some(slots)),
            Action::Open => ("open", None),
            Action::Close { .. } => ("close", None),
            Action::Pause { .. } => ("pause", None),
            Action::Resume => ("resume", None),
        };
        Self {
            host: entry.place().host_name().map(Into::into),
            ..Self::new(action, entry.class.clone(), capacity)
        }
    }

    fn new(action: &'static str, class: Option<String>, capacity: Option<u64>) -> Self {
        Self {
            unix_s: 0,
            time: String::new(),
            action,
            class,
            capacity,
            host: None,
        }
    }

    /// Of the entries for one time, the last is the one that wins.
    fn order(&self) -> (i64, usize, Reverse<Option<u64>>) {
        let actions = ["open", "resume", "pause", "close", "capacity"];
        let rank = actions.iter().position(|it| *it == self.action);
        (
            self.unix_s,
            rank.unwrap_or(actions.len()),
            Reverse(self.capacity.filter(|_| rank.is_some())),
        )
    }

    fn text(&self) -> String {
        let object = self.class.clone().or(self.capacity.map(thousands));
        let object = object.map_or(String::new(), |it| format!(" {it}"));
        let host = String::from_iter(self.host.iter().map(|it| format!(" (host {it})")));
        format!(
            "{} {}{object}{host}",
            self.time,
            self.action.replace('_', " ")
        )
    }
}
