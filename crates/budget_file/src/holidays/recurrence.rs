//! The days on which an event that repeats begins (RFC 5545, 3.3.10).

use calendar::date_of;
use calendar::days::today;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use rrule::{Frequency, RRuleSet};

use super::components::time;

/// Years before and after this one in which events repeat.
const YEARS: (i16, i16) = (1, 2);
/// The library looks for a rule's next day however far off it is. A search is costly if that lies
/// more years ahead, or after this many occurrences.
const COSTLY: (i16, usize) = (2, 1_000);
/// Most rules of one event. The standard advises one.
const MAX_RULES: usize = 4;
/// The library searches until the year 10000. The calendar repeats every 400 years, so the search
/// begins this many years and days later, and one in vain ends twenty times sooner.
const SHIFT: (i16, i64) = (19 * 400, 19 * 146_097);
const SECONDS_PER_DAY: i64 = 86_400;

/// The beginning of an event's first occurrence.
pub struct Start {
    pub at: DateTime,
    pub zone: TimeZone,
    /// Whether the event names that zone, which is a guess otherwise.
    pub has_zone: bool,
}

impl Start {
    /// Returns the local time of a rule's `UNTIL`.
    fn until(&self, text: &str) -> Option<DateTime> {
        let end_of_day = text.get(..8)?.parse::<Date>().ok()?.to_datetime(Time::MAX);
        let Some(at) = time(text).filter(|_| text.contains('T')) else {
            return Some(end_of_day);
        };
        let utc = TimeZone::UTC
            .to_timestamp(at)
            .ok()
            .filter(|_| text.ends_with('Z'));
        let local = utc.map_or(at, |it| self.zone.to_datetime(it));
        // The standard wants a date here. Outlook writes local midnight, and others the day's end.
        let is_exact = self.has_zone || utc.is_none() || local.time() == Time::midnight();
        Some(if is_exact { local } else { end_of_day })
    }
}

/// Returns the beginnings that rules give, or `None` if one is invalid. `counts_start` says that
/// the start is the first occurrence, whether a rule gives it or not.
pub fn occurrences(
    start: &Start,
    rules: &[&str],
    counts_start: bool,
    is_costly: &mut bool,
) -> Option<Vec<DateTime>> {
    let mut all = Vec::new();
    for rule in &rules[rules.len().saturating_sub(MAX_RULES)..] {
        all.extend(by_rule(start, rule, counts_start, is_costly)?);
    }
    Some(all)
}

fn by_rule(
    start: &Start,
    rule: &str,
    counts_start: bool,
    is_costly: &mut bool,
) -> Option<Vec<DateTime>> {
    let (year, rule) = (date_of(today())?.year(), rule.to_ascii_uppercase());
    let mut until = Date::new(year + YEARS.1, 12, 31)
        .ok()?
        .to_datetime(Time::MAX);
    let (mut parts, mut count) = (Vec::new(), usize::MAX);
    for part in rule.split(';').filter(|it| !it.is_empty()) {
        match part.split_once('=')? {
            // The library would read a plain date in this machine's time zone.
            ("UNTIL", text) => until = until.min(start.until(text)?),
            ("COUNT", text) => count = text.parse().ok()?,
            ("BYHOUR" | "BYMINUTE" | "BYSECOND", _) => {}
            _ => parts.push(part),
        }
    }
    if until.date() <= start.at.date() || until.year() < year - YEARS.0 {
        return Some(Vec::new());
    }
    let first = start.at.with().year(start.at.year() + SHIFT.0).build();
    let first = first.ok()?.strftime("%Y%m%dT000000Z");
    let text = format!("DTSTART:{first}\nRRULE:{}", parts.join(";"));
    let set = text
        .is_ascii()
        .then(|| text.parse::<RRuleSet>().ok())??
        .limit();
    let is_of_days = set
        .get_rrule()
        .iter()
        .all(|it| it.get_freq() <= Frequency::Daily);
    is_of_days.then_some(())?;
    let days = (&set)
        .into_iter()
        .map(|it| it.timestamp() / SECONDS_PER_DAY - SHIFT.1);
    let dates = days.map_while(|day| date_of(day.try_into().ok()?));
    let times = dates.map(|it| it.to_datetime(start.at.time()));
    let mut times = times.filter(|it| !counts_start || *it != start.at);
    let (mut found, mut last_year) = (Vec::new(), start.at.year());
    for nth in usize::from(counts_start)..count {
        let next = times.next();
        *is_costly |= next.is_none_or(|it| it.year() > last_year + COSTLY.0) || nth > COSTLY.1;
        let Some(next) = next.filter(|it| *it <= until) else {
            break;
        };
        found.extend((next.year() >= year - YEARS.0).then_some(next));
        last_year = next.year();
    }
    Some(found)
}
