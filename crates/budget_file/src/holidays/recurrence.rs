//! The days on which an event that repeats begins.

use calendar::date_of;
use calendar::days::today;
use jiff::civil::{Date, DateTime};
use rrule::{Frequency, RRuleSet};

/// Years before and after this one in which events repeat.
const YEARS: (i16, i16) = (1, 2);
const SECONDS_PER_DAY: i64 = 86_400;

/// Returns the beginnings of an event by its `RRULE`, or `None` if that is invalid.
pub fn beginnings(start: DateTime, rule: &str) -> Option<Vec<DateTime>> {
    let year = date_of(today())?.year();
    let mut until = Date::new(year + YEARS.1, 12, 31).ok()?;
    let mut parts = Vec::new();
    for part in rule
        .to_ascii_uppercase()
        .split(';')
        .filter(|it| !it.is_empty())
    {
        match part.split_once('=')? {
            // The library would read a plain date in this machine's time zone.
            ("UNTIL", date) => until = until.min(date.get(..8)?.parse().ok()?),
            ("BYHOUR" | "BYMINUTE" | "BYSECOND", _) => {}
            _ => parts.push(part.to_owned()),
        }
    }
    if until <= start.date() || until.year() < year - YEARS.0 {
        return Some(vec![start]);
    }
    let [first, last] = [start.date(), until].map(|it| it.strftime("%Y%m%dT000000Z"));
    let text = format!("DTSTART:{first}\nRRULE:{};UNTIL={last}", parts.join(";"));
    let set = text.is_ascii().then(|| text.parse::<RRuleSet>().ok())??;
    set.get_rrule()
        .iter()
        .all(|it| it.get_freq() <= Frequency::Daily)
        .then_some(())?;
    let days = set
        .all(u16::MAX)
        .dates
        .into_iter()
        .map(|it| it.timestamp() / SECONDS_PER_DAY);
    let dates = days.filter_map(|day| date_of(day.try_into().ok()?));
    let dates = dates.filter(|it| it.year() >= year - YEARS.0 && *it != start.date());
    Some(
        dates
            .map(|it| it.to_datetime(start.time()))
            .chain([start])
            .collect(),
    )
}
