//! Times that depend on today: `tomorrow 8:00`, `hier à 9h` and `mardi 8h`.
//!
//! Only commands take them. A file would mean another time on each day.

use jiff::civil::Time;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};

use crate::name::plain;
use crate::{days, time};

/// Reads such a time. A day of the week means the next one on which that time is yet to come.
pub fn next(text: &str, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    read(text, now, zone, 1)
}

/// Reads such a time. A day of the week means the last one on which that time has come.
pub fn last(text: &str, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    read(text, now, zone, -1)
}

/// Without a time, a day that has begun means its start.
fn read(text: &str, now: Timestamp, zone: &TimeZone, direction: i64) -> Option<Timestamp> {
    let plain = plain(text).replace(',', " ");
    let words = plain
        .split_whitespace()
        .filter(|it| !["a", "at", "le", "on"].contains(it));
    let other_week: &[_] = if direction > 0 {
        &["next", "prochain"]
    } else {
        &["last", "dernier"]
    };
    let (not_today, words): (Vec<_>, Vec<_>) = words.partition(|it| other_week.contains(it));
    let (day, time) = words.split_first()?;
    let (today, time) = (zone.to_datetime(now).date(), time.join(" "));
    let at = |days: i64| {
        let time = match &*time {
            "" if days <= 0 && (direction < 0 || days::day(day).is_none()) => Time::midnight(),
            time => time::of_day(time)?,
        };
        let day = today.checked_add(days.days()).ok()?;
        zone.to_timestamp(day.to_datetime(time)).ok()
    };
    match &*day.replace(|it: char| !it.is_alphabetic(), "") {
        "now" | "maintenant" if time.is_empty() => Some(now),
        "avanthier" => at(-2),
        "yesterday" | "hier" => at(-1),
        "today" | "aujourdhui" => at(0),
        "tomorrow" | "demain" => at(1),
        "apresdemain" => at(2),
        _ => {
            let ahead = days::day(day)? as i64 - i64::from(today.weekday().to_monday_zero_offset());
            let days = (ahead * direction).rem_euclid(7) * direction;
            let is_meant = |it: &Timestamp| not_today.is_empty() && (*it > now) == (direction > 0);
            match days {
                0 => at(0).filter(is_meant).or_else(|| at(7 * direction)),
                _ => at(days),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_of_the_week_is_the_nearest_one_in_the_direction_that_is_asked() {
        let paris = TimeZone::get("Europe/Paris").unwrap();
        // A Tuesday at 10:00, five days before the clocks go forward.
        let now = "2027-03-23T09:00:00Z".parse().unwrap();
        let local = |at: Timestamp| paris.to_datetime(at).strftime("%d %H:%M").to_string();
        for (text, coming, past) in [
            ("mardi 8h", Some("30 08:00"), Some("23 08:00")),
            ("Mardi à 14 h 30", Some("23 14:30"), Some("16 14:30")),
            ("mardi prochain 14h", Some("30 14:00"), None),
            ("last Tuesday at 8:00", None, Some("16 08:00")),
            ("mon 8 am", Some("29 08:00"), Some("22 08:00")),
            ("tomorrow 8:00", Some("24 08:00"), Some("24 08:00")),
            ("après-demain 8h", Some("25 08:00"), Some("25 08:00")),
            ("maintenant", Some("23 10:00"), Some("23 10:00")),
            ("mardi", None, Some("23 00:00")),
            ("jeudi", None, Some("18 00:00")),
            ("demain", None, None),
            ("mardi 25h", None, None),
            ("mardi 6 avril 2027 8h", None, None),
            ("", None, None),
        ] {
            let found = [next, last].map(|read| read(text, now, &paris).map(local));
            assert_eq!(
                found.each_ref().map(Option::as_deref),
                [coming, past],
                "{text}"
            );
        }
    }
}
