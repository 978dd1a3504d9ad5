//! Finds the entry that ends each closure and pause, and refuses a file that leaves a doubt.

use std::collections::{BTreeMap, BTreeSet};

use calendar::Rule;
use quota::{Action, CalendarEntry, Dates, Place, RegionBudget, When};

use super::times::DAY_MINUTES;
use crate::terminal::calendar::local_time;

/// A closing before this minute may end the day before.
const DAWN: u16 = 6 * 60;

/// An entry without `ends`.
struct Timed<'a> {
    entry: &'a CalendarEntry,
    rule: Rule,
    zone: &'a str,
}

impl Timed<'_> {
    fn date(&self) -> Option<i64> {
        match self.rule {
            Rule::At(at_s) => Some(at_s),
            _ => None,
        }
    }

    fn stops(&self) -> bool {
        matches!(
            self.entry.action,
            Action::Close { .. } | Action::Pause { .. }
        )
    }

    fn ends(&self, stop: &Self) -> bool {
        matches!(
            (&stop.entry.action, &self.entry.action),
            (Action::Close { .. }, Action::Open) | (Action::Pause { .. }, Action::Resume)
        )
    }
}

fn by_place<'a>(
    entries: &'a [CalendarEntry],
    regions: &'a [RegionBudget],
) -> impl Iterator<Item = Vec<Timed<'a>>> {
    let zones = BTreeMap::from_iter(regions.iter().map(|it| (&it.name, &*it.zone)));
    let mut places = BTreeMap::<Place, Vec<_>>::new();
    for entry in entries {
        let zone = entry
            .region
            .as_ref()
            .and_then(|it| zones.get(it))
            .copied()
            .unwrap_or_default();
        let when = Some(&entry.when).filter(|it| !it.is_period());
        let rule = when.and_then(|it| Rule::of(it, Some(zone).filter(|it| !it.is_empty())));
        let own = places.entry(entry.place()).or_default();
        own.extend(rule.map(|rule| Timed { entry, rule, zone }));
    }
    places.into_values()
}

/// Whether any entry ends a closure or pause that begins at a time.
fn has_end(all: &[Timed<'_>], stop: &Timed<'_>, from_s: i64) -> bool {
    let mut later = all.iter().filter(|it| it.ends(stop));
    // A closure replaces a pause, so the opening after it ends both.
    let closes = |it: &Timed<'_>| matches!(it.entry.action, Action::Close { .. });
    let closures = all.iter().filter(|it| closes(it) && !closes(stop));
    let closures = closures.filter_map(|it| Some((it.rule.next(from_s)?, it)));
    let first = || closures.min_by_key(|it| it.0);
    later.any(|it| it.rule.next(from_s).is_some())
        || first().is_some_and(|(at_s, it)| has_end(all, it, at_s))
}

/// Returns the names of the closures and pauses for one date that last for good.
pub(super) fn unended<'a>(
    entries: &'a [CalendarEntry],
    regions: &'a [RegionBudget],
) -> BTreeSet<&'a str> {
    let mut names = BTreeSet::new();
    for all in by_place(entries, regions) {
        let lasts = |it: &&Timed<'_>| it.date().is_some_and(|at_s| !has_end(&all, it, at_s));
        let stops = all.iter().filter(|it| it.stops());
        names.extend(stops.filter(lasts).map(|it| &*it.entry.name));
    }
    names
}

/// Refuses a closure or pause for one date that has no end, or could have either of two.
pub(super) fn check(
    entries: &[CalendarEntry],
    regions: &[RegionBudget],
    is_meant_to_last: impl Fn(&str) -> bool,
) -> Result<(), String> {
    check_weekly_periods(entries)?;
    let mut lasting = unended(entries, regions).into_iter();
    if let Some(name) = lasting.find(|it| !is_meant_to_last(it)) {
        return Err(format!(
            "no later entry ends {name:?}, so it would last for good. Give it its end, as in \
             ends = \"2027-04-06 14:00\", or write ends = \"never\""
        ));
    }
    let doubt = |all: Vec<Timed<'_>>| all.iter().find_map(|it| two_ends(&all, it));
    by_place(entries, regions)
        .find_map(doubt)
        .map_or(Ok(()), Err)
}

/// Returns the entry that keeps a place closed outside the hours of a weekly opening.
pub(super) fn closing(opening: &CalendarEntry, reason: &str) -> Option<CalendarEntry> {
    let When::WeeklyPeriod {
        minute,
        zone,
        dates,
        minutes,
        ..
    } = &opening.when
    else {
        return None;
    };
    let (days, minute, zone) = (127, (minute + minutes) % DAY_MINUTES, zone.clone());
    let dates = Dates {
        from: dates.from,
        ..Dates::default()
    };
    Some(CalendarEntry {
        name: format!("{}/closed", opening.name),
        when: match dates.from {
            Some(_) => When::Dated {
                days,
                minute,
                zone,
                dates,
            },
            None => When::Weekly { days, minute, zone },
        },
        action: Action::Close {
            reason: reason.into(),
        },
        ..opening.clone()
    })
}

/// Refuses a weekly opening of a place that is always open, and a dated opening or closure that a
/// weekly period would undo.
fn check_weekly_periods(entries: &[CalendarEntry]) -> Result<(), String> {
    let mut places = BTreeMap::<Place, Vec<_>>::new();
    for entry in entries {
        if matches!(entry.action, Action::Open | Action::Close { .. }) {
            places.entry(entry.place()).or_default().push(entry);
        }
    }
    for all in places.values() {
        let Some(weekly) = all
            .iter()
            .find(|it| matches!(it.when, When::WeeklyPeriod { .. }))
        else {
            continue;
        };
        let name = &weekly.name;
        if all.iter().all(|it| matches!(it.action, Action::Open)) {
            return Err(format!(
                "{name:?} opens what no entry closes. To close it outside these hours, give {name:?} \
                 a reason that tells users why"
            ));
        }
        if let Some(dated) = all.iter().find(|it| matches!(it.when, When::At { .. })) {
            return Err(format!(
                "the weekly period {name:?} would go before {:?}. Give that one its end, as in \
                 ends = \"2027-04-06 14:00\"",
                dated.name
            ));
        }
    }
    Ok(())
}

/// Describes a stop for one date that a weekly entry ends before its own dated end has come.
fn two_ends(all: &[Timed<'_>], stop: &Timed<'_>) -> Option<String> {
    let from_s = stop.date().filter(|_| stop.stops())?;
    let next = |is_dated: bool| {
        let ending = all.iter().filter(|it| it.ends(stop));
        let ending = ending.filter(|it| it.date().is_some() == is_dated);
        let times = ending.filter_map(|it| Some((it.rule.next(from_s)?, it)));
        times.min_by_key(|it| it.0)
    };
    let (dated_s, dated) = next(true)?;
    let (weekly_s, weekly) = next(false).filter(|it| it.0 < dated_s)?;
    // The dated entry may belong to a later stop.
    let is_between = |at_s| from_s < at_s && at_s < dated_s;
    let mut later = all.iter().filter(|it| dated.ends(it));
    if later.any(|it| it.date().is_some_and(is_between)) {
        return None;
    }
    let [early, late] = [weekly_s, dated_s].map(|it| local_time(it, stop.zone));
    let [name, weekly, dated] = [stop, weekly, dated].map(|it| &it.entry.name);
    Some(format!(
        "the weekly entry {weekly:?} would end {name:?} before entry {dated:?} does. Give {name:?} \
         its end: ends = {late:?} to last until {dated:?}, or ends = {early:?}"
    ))
}

/// Lets a closing at midnight end the school day before it, also on the eve of the holidays.
/// `school` has the names of the entries with `school_days`.
pub(super) fn end_school_days<'a>(
    entries: impl Iterator<Item = &'a mut CalendarEntry>,
    school: &BTreeSet<String>,
) -> Result<(), String> {
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for entry in entries {
        let weekly = entry.when.weekly().filter(|_| !entry.when.is_period());
        let is_door = matches!(entry.action, Action::Open | Action::Close { .. });
        if let Some((days, minute)) = weekly.filter(|_| is_door) {
            let own = places.entry(entry.place());
            own.or_default().push((minute, days, entry));
        }
    }
    let closes = |it: &CalendarEntry| matches!(it.action, Action::Close { .. });
    for day in places.values_mut() {
        day.sort_by_key(|it| (it.0, closes(it.2)));
        let [(minute, _, closing), .., (opens_at, days, opening)] = &mut day[..] else {
            continue;
        };
        let is_night = *minute < DAWN && closes(closing) && !closes(opening);
        if !(is_night && school.contains(&closing.name) && school.contains(&opening.name)) {
            continue;
        }
        if *minute > 0 || *opens_at < DAWN {
            let (closing, opening) = (&closing.name, &opening.name);
            return Err(format!(
                "{closing:?} may end the school day before it, or begin a closure that {opening:?} \
                 ends. To stay closed in the holidays, take school_days out of {closing:?}; to \
                 stay open, take it out of {opening:?}"
            ));
        }
        if let When::Dated {
            days: own, dates, ..
        } = &mut closing.when
        {
            add_next_days((own, dates), *days);
        }
    }
    Ok(())
}

/// Lets an entry also run on the day after each of these weekdays, unless that one was left out.
fn add_next_days((own, dates): (&mut u8, &mut Dates), days: u8) {
    *own |= (days << 1 | days >> 6) & 127;
    dates.until = dates.until.map(|it| it + 1);
    dates.except.retain_mut(|(first, last)| {
        *first += 1;
        first <= last
    });
}
