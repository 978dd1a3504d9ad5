//! Dates with a time: `2027-04-06 08:45`, `06/04/2027 8h45` and `mardi 6 avril 2027 à 8 h 45`.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;

use crate::name::plain;
use crate::{days, time};

const MONTHS: [[&str; 2]; 12] = [
    ["january", "janvier"],
    ["february", "fevrier"],
    ["march", "mars"],
    ["april", "avril"],
    ["may", "mai"],
    ["june", "juin"],
    ["july", "juillet"],
    ["august", "aout"],
    ["september", "septembre"],
    ["october", "octobre"],
    ["november", "novembre"],
    ["december", "decembre"],
];

/// Reason why a text is no date. It prints as `; …` with the cure, or as nothing if there is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Cure(&'static str);

impl std::fmt::Display for Cure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            "" => Ok(()),
            cure => write!(f, "; {cure}"),
        }
    }
}

/// Parses a date and time of `zone`, unless the text ends with an offset or a zone of its own.
///
/// In `06/04/2027` the day comes first, in every language. A date alone means its midnight.
///
/// # Errors
/// If the text is no date, or could be two.
pub fn moment(text: &str, zone: &TimeZone) -> Result<Timestamp, Cure> {
    let text = text.trim();
    if let Ok(absolute) = text.parse() {
        return Ok(absolute);
    }
    let within = |text: &str, zone: &TimeZone| {
        let at = zone.to_ambiguous_timestamp(local(text)?);
        at.compatible().map_err(|_| Cure::default())
    };
    let (before, last) = text.rsplit_once(' ').unwrap_or_default();
    // The abbreviation tells apart the two times that the clocks show twice in autumn.
    if let Ok(at) = local(before).map(|at| zone.to_ambiguous_timestamp(at)) {
        let mut both = [at.earlier(), at.later()].into_iter().flatten();
        if let Some(at) = both.find(|at| zone.to_offset_info(*at).abbreviation() == last) {
            return Ok(at);
        }
    }
    match jiff::tz::db().get(last) {
        Ok(own) if last.contains('/') || last == "UTC" => within(before, &own),
        _ => within(text, zone),
    }
}

/// Whether the text has the year first, so that no reader takes it for another day.
pub fn is_iso(text: &str) -> bool {
    text.parse::<DateTime>().is_ok() || text.parse::<Timestamp>().is_ok()
}

/// Formats a time so that no reader mistakes it: `Tuesday 6 April 2027 at 09:00 CEST`.
pub fn in_words(at: Timestamp, zone: &TimeZone) -> String {
    let local = zone.to_datetime(at).strftime("%A %-d %B %Y at %H:%M");
    format!("{local} {}", zone.to_offset_info(at).abbreviation())
}

fn local(text: &str) -> Result<DateTime, Cure> {
    if let Ok(iso) = text.parse() {
        return Ok(iso);
    }
    let text = plain(text);
    let words = text.split([' ', ',']);
    let words = words.filter(|word| !matches!(*word, "" | "le" | "a" | "at" | "-"));
    let words: Vec<&str> = words.collect();
    let read = |words: &[&str]| {
        let (date, rest) = date(words)?;
        let time = match rest {
            [] => Some(Time::midnight()),
            rest => time::of_day(&rest.join(" ")),
        };
        Ok(date.to_datetime(time.ok_or(Cure("write the time as 8:45 or 8h45"))?))
    };
    let Some(weekday) = words.first().and_then(|word| days::day(word)) else {
        return read(&words);
    };
    match read(&words[1..]) {
        Ok(at) if usize::try_from(at.weekday().to_monday_zero_offset()) == Ok(weekday) => Ok(at),
        Ok(_) => Err(Cure("that date is another day of the week")),
        // `mar` is a Tuesday and a month.
        Err(cure) => read(&words).map_err(|_| cure),
    }
}

/// Reads the date at the beginning of plain words, and returns the other words.
fn date<'a, 'w>(words: &'a [&'w str]) -> Result<(Date, &'a [&'w str]), Cure> {
    let in_one: Vec<&str> = words
        .first()
        .unwrap_or(&"")
        .split(['/', '-', '.'])
        .collect();
    let month_named =
        |word| days::by_prefix(word, &MONTHS).and_then(|at| i8::try_from(at + 1).ok());
    let (day, month, year, rest) = match (in_one.as_slice(), words) {
        (&[year, month, day], [_, rest @ ..]) if year.len() == 4 => (day, month, year, rest),
        (&[day, month, year], [_, rest @ ..]) => (day, month, year, rest),
        (_, [day, month, year, rest @ ..]) if month_named(month).is_some() => {
            (*day, *month, *year, rest)
        }
        (_, [month, day, year, rest @ ..]) if month_named(month).is_some() => {
            (*day, *month, *year, rest)
        }
        _ => return Err(Cure::default()),
    };
    if year.len() != 4 {
        return Err(Cure("write the year with four digits"));
    }
    let ordinal = ["er", "st", "nd", "rd", "th"].map(|ending| day.strip_suffix(ending));
    let day = ordinal.into_iter().flatten().next().unwrap_or(day);
    let month = month_named(month).or(month.parse().ok());
    let (Ok(year @ 1_000..), Some(month), Ok(day)) = (year.parse(), month, day.parse()) else {
        return Err(Cure::default());
    };
    match Date::new(year, month, day) {
        Ok(date) => Ok((date, rest)),
        Err(_) if month > 12 => Err(Cure("write the day before the month, as in 25/12/2027")),
        Err(_) => Err(Cure("the calendar has no such day")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_paris(text: &str) -> Result<String, String> {
        let at = moment(text, &TimeZone::get("Europe/Paris").unwrap());
        at.map(|at| at.to_string()).map_err(|cure| cure.to_string())
    }

    #[test]
    fn dates_are_read_day_first_in_french_and_english() {
        for text in [
            "2027-04-06 09:00",
            " 2027-04-06  9h ",
            "2027/4/6 9:00",
            "06/04/2027 09:00",
            "6.4.2027 à 9h00",
            "06-04-2027, 9 am",
            "le mardi 6 avril 2027 à 9\u{a0}h",
            "mar. 6 avr. 2027 9h",
            "April 6th, 2027 at 9:00",
            "6-Apr-2027 09:00",
            "2027-04-06T07:00:00Z",
            "2027-04-06 07:00 UTC",
            "2027-04-06 09:00 CEST",
            "Tue 2027-04-06 11:00:00 Indian/Reunion",
        ] {
            assert_eq!(
                in_paris(text).as_deref(),
                Ok("2027-04-06T07:00:00Z"),
                "{text}"
            );
        }
        assert_eq!(in_paris("Mar 1, 2027"), in_paris("1er mars 2027 0h"));
    }

    #[test]
    fn a_time_in_words_is_read_back_even_in_the_hour_that_comes_twice() {
        let paris = TimeZone::get("Europe/Paris").unwrap();
        for (at, words) in [
            (
                "2026-10-25T00:30:00Z",
                "Sunday 25 October 2026 at 02:30 CEST",
            ),
            (
                "2026-10-25T01:30:00Z",
                "Sunday 25 October 2026 at 02:30 CET",
            ),
        ] {
            assert_eq!(in_words(at.parse().unwrap(), &paris), words);
            assert_eq!(in_paris(words).as_deref(), Ok(at));
        }
    }

    #[test]
    fn an_ambiguous_or_impossible_date_names_its_cure() {
        for (text, cure) in [
            ("06/04/27 9:00", "four digits"),
            ("12/25/2027", "the day before the month"),
            ("29/02/2027", "no such day"),
            ("lundi 6 avril 2027", "another day of the week"),
            ("06/04/2027 25h", "write the time as"),
        ] {
            assert!(in_paris(text).unwrap_err().contains(cure), "{text}");
        }
        for text in ["", "tomorrow", "6 jui 2027", "06/04", "lundi"] {
            assert_eq!(in_paris(text), Err(String::new()), "{text}");
        }
    }
}
