//! The dates of a weekly calendar entry in a budget file.

use crate::toml_file::TomlTable;

use calendar::days::{day_text, today};
use calendar::{date_of, day_of};
use input::date;
use jiff::tz::TimeZone;
use quota::limits::MAX_EXCEPTIONS;
use quota::{Dates, Day};

use super::school::{Schools, coverage};
use crate::budget_file::holidays::DaysOff;
use crate::budget_file::holidays::periods::{self, Period};

const DATE_EXPECTED: &str = "a date, such as \"2027-04-06\" or \"06/04/2027\"";
const EXCEPT_EXPECTED: &str =
    "dates and periods, as in [\"2027-05-07\", \"2027-06-14..2027-06-18\"]";

/// The fields that limit an entry to some dates.
#[derive(Debug)]
pub struct Limits {
    pub school_days: bool,
    own: Dates,
}

impl Limits {
    /// Takes the fields from an entry's table. `None` if it has none.
    pub fn take(table: &mut TomlTable<'_>) -> Result<Option<Self>, String> {
        let school_days = table.flag("school_days")?;
        let from = take_day(table, "from")?;
        let until = take_day(table, "until")?;
        if let Some((from, until)) = from.zip(until).filter(|(from, until)| until < from) {
            let expected = format!("{} or later", day_text(from));
            return Err(table.invalid("until", &day_text(until), &expected));
        }
        let read = |text: &str| Some((parse_period(text)?, text.to_owned()));
        let except = table.parsed_each("except", EXCEPT_EXPECTED, read)?;
        let except = periods::merged(except.into_iter().map(|(period, text)| {
            note_reading(table, "except", &text, period);
            period
        }));
        let own = Dates {
            from,
            until,
            except,
            known_until: take_day(table, "known_until")?,
        };
        Ok((school_days || own != Dates::default()).then_some(Self { school_days, own }))
    }

    /// Returns the dates of an entry for these regions. `any` says whether school in any of them
    /// makes a school day; otherwise they must agree.
    pub fn dates(
        &self,
        table: &TomlTable<'_>,
        schools: &Schools,
        regions: &[&str],
        any: bool,
    ) -> Result<Dates, String> {
        let mut dates = self.own.clone();
        if self.school_days {
            let off = days_off(schools, regions, any);
            let off = off.map_err(|why| format!("{}: {why}", table.path("school_days")))?;
            let ends_before = dates.until.is_some_and(|until| until <= off.known_until);
            if let Some(warning) = coverage(&off).filter(|_| !ends_before) {
                table.note_on_file(format!("school_calendar: {warning}"));
            }
            dates.known_until = (!ends_before).then_some(off.known_until);
            let all = periods::merged(off.periods.into_iter().chain(dates.except));
            let period = (dates.from.unwrap_or(0), dates.until.unwrap_or(Day::MAX));
            dates.except = periods::common(&[period], &all);
        }
        if dates.except.len() > MAX_EXCEPTIONS {
            let given = format!("{} periods off", dates.except.len());
            let expected = format!("at most {MAX_EXCEPTIONS}: set from and until");
            return Err(table.invalid("except", &given, &expected));
        }
        Ok(dates)
    }

    /// Drops the holidays of past years, and those after the end of the school calendar.
    pub fn drop_distant_holidays(&self, dates: &mut Dates) {
        // In steps of a year, so that `apply` doesn't find a change after each holiday.
        let first = (today() - 31) / 365 * 365;
        let near = (first, dates.known_until.unwrap_or(Day::MAX));
        dates.except.retain(|off| {
            let mut kept = [&near].into_iter().chain(&self.own.except);
            kept.any(|&(first, last)| off.0 <= last && first <= off.1)
        });
    }
}

fn days_off(schools: &Schools, regions: &[&str], any: bool) -> Result<DaysOff, String> {
    let (first, others) = regions.split_first().ok_or("the pool has no region")?;
    let mut all = schools.of(first)?.clone();
    for other in others {
        let off = schools.of(other)?;
        if !any && off.periods != all.periods {
            return Err(format!(
                "regions {first:?} and {other:?} have different holidays; \
                 add for_each_region = true"
            ));
        }
        all.periods = periods::common(&all.periods, &off.periods);
        all.known_until = all.known_until.min(off.known_until);
    }
    Ok(all)
}

fn take_day(table: &mut TomlTable<'_>, field: &'static str) -> Result<Option<Day>, String> {
    let read = |text: &str| Some((parse_day(text)?, text.to_owned()));
    Ok(table
        .parsed(field, DATE_EXPECTED, read)?
        .map(|(day, text)| {
            note_reading(table, field, &text, (day, day));
            day
        }))
}

/// Notes dates such as `3/2/2027` in words, because some people write the month first.
fn note_reading(table: &TomlTable<'_>, field: &str, text: &str, (first, last): Period) {
    if [first, last]
        .iter()
        .any(|&day| !text.contains(&day_text(day)))
    {
        let dates = [first, last].into_iter().filter_map(date_of);
        let mut words = Vec::from_iter(dates.map(|it| it.strftime("%A %-d %B %Y").to_string()));
        words.dedup();
        table.note(field, &format!("{text:?} is {}", words.join(" to ")));
    }
}

/// Parses a date without a time.
pub(super) fn parse_day(text: &str) -> Option<Day> {
    let at = TimeZone::UTC.to_datetime(date::moment(text, &TimeZone::UTC).ok()?);
    (at == at.start_of_day() && at.year() >= 1970).then(|| day_of(at.date()))
}

/// Parses a date, or two: `2027-06-14..2027-06-18`, `du 14/06/2027 au 18/06/2027`.
fn parse_period(text: &str) -> Option<Period> {
    let text = text.trim();
    let text = ["du ", "from "]
        .iter()
        .find_map(|it| text.strip_prefix(it))
        .unwrap_or(text);
    let mut ends = ["..", " au ", " to ", " - "]
        .iter()
        .filter_map(|it| text.split_once(it));
    let (first, last) = ends.next().unwrap_or((text, text));
    Some((parse_day(first)?, parse_day(last)?)).filter(|(first, last)| first <= last)
}
