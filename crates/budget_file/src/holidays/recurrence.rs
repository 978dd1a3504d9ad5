//! The days on which an event that repeats begins (RFC 5545, 3.3.10).

use calendar::days::today;
use calendar::{date_of, day_of};
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use rrule::{Frequency, RRuleSet};

use super::components::time;

/// Years before and after this one in which events repeat.
const YEARS: (i16, i16) = (1, 2);
/// Most rules of one event. The standard advises one.
const MAX_RULES: usize = 4;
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
pub fn occurrences(start: &Start, rules: &[&str], counts_start: bool) -> Option<Vec<DateTime>> {
    let mut all = Vec::new();
    for rule in &rules[rules.len().saturating_sub(MAX_RULES)..] {
        all.extend(by_rule(start, rule, counts_start)?);
    }
    Some(all)
}

fn by_rule(start: &Start, rule: &str, counts_start: bool) -> Option<Vec<DateTime>> {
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
    let first = late_equivalent(start.at.date(), until.year())?;
    let shift = i64::from(day_of(first) - day_of(start.at.date()));
    let first = first.strftime("%Y%m%dT000000Z");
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
        .map(|it| it.timestamp() / SECONDS_PER_DAY - shift);
    let dates = days.map_while(|day| date_of(day.try_into().ok()?));
    let times = dates.map(|it| it.to_datetime(start.at.time()));
    let found = times
        .filter(|it| !counts_start || *it != start.at)
        .take(count.saturating_sub(counts_start.into()))
        .take_while(|it| *it <= until)
        .filter(|it| it.year() >= year - YEARS.0);
    Some(found.collect())
}

/// Returns the latest date from which the calendar runs as it does from `first` to `last_year`.
///
/// The library looks for a rule's next day until the year 10000, whatever its `UNTIL`. From this
/// date, a search in vain ends after decades.
fn late_equivalent(first: Date, last_year: i16) -> Option<Date> {
    // Numbered weeks reach into the years around. Two New Year's Days tell a year's length.
    let years = first.year() - 1..=last_year + 2;
    let new_year = |year| Date::new(year, 1, 1).map(Date::weekday).ok();
    let fits = |shift: &i16| years.clone().all(|it| new_year(it) == new_year(it + shift));
    let shift = (0..=Date::MAX.year() - years.end()).rfind(fits)?;
    first.with().year(first.year() + shift).build().ok()
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    #[test]
    fn search_runs_on_the_same_calendar_and_ends_within_decades() {
        let months = |from: Date| {
            let firsts = from.series(jiff::Span::new().months(1));
            firsts.map(|it| (it.month(), it.weekday(), it.days_in_month()))
        };
        for (year, span) in (1970..2200).flat_map(|it| [(it, 0), (it, 3), (it, 60)]) {
            let first = date(year, 1, 1);
            let late = late_equivalent(first, year + span).unwrap();
            let count = 12 * usize::try_from(span + 2).unwrap();
            assert!(
                months(first).take(count).eq(months(late).take(count)),
                "{year} + {span}"
            );
            // Only a few centuries are like the one around 2100, which has no leap day.
            let beyond = if year + span < 2098 { 30 } else { 400 };
            assert!(
                late.year() + span + beyond >= 9999,
                "{year} + {span}: {late}"
            );
        }
    }
}
