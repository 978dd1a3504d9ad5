//! The times of a calendar entry or a booking in a budget file.

use crate::toml_file::TomlTable;

use calendar::{DEFAULT_ZONE, zone};
use input::date;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use quota::{Dates, RegionBudget, When};

use super::dates::{Limits, parse_day};
use super::school::Schools;
use super::time_zones::{ZONE_EXPECTED, zone_name};

const AT_EXPECTED: &str = "a date and time, such as \"2027-04-06 08:45\"";
const DAYS_EXPECTED: &str = "days such as \"mon-fri\" or \"wed,sat,sun\"";
const TIME_EXPECTED: &str = "a time of day, 00:00 to 23:59";
const ENDS_EXPECTED: &str = "a later date and time, a time of day such as \"14:00\", or \"never\"";
pub(super) const DAY_MINUTES: u16 = 24 * 60;
const MONDAY_TO_FRIDAY: u8 = 0b1_1111;

/// When an entry takes effect, in a time zone that depends on the region.
enum LocalTime {
    /// Once, at this date and time.
    Once(String),
    /// Every week on these days, at this minute of the day.
    Weekly { days: u8, minute: u16 },
}

/// The fields that say when something happens.
pub struct Times {
    /// Empty for that of the region.
    pub zone: String,
    pub limits: Option<Limits>,
    time: LocalTime,
}

impl Times {
    pub fn take(table: &mut TomlTable<'_>) -> Result<Self, String> {
        let zone = table
            .parsed("zone", ZONE_EXPECTED, zone_name)?
            .unwrap_or_default();
        let limits = Limits::take(table)?;
        let time = take_time(table, limits.as_ref())?;
        Ok(Self { zone, limits, time })
    }

    pub fn is_weekly(&self) -> bool {
        matches!(self.time, LocalTime::Weekly { .. })
    }

    /// Returns the name of the time zone that counts in a region.
    pub fn zone_in<'a>(&'a self, region: Option<&'a RegionBudget>) -> &'a str {
        let zones = [&*self.zone, region.map_or("", |region| &region.zone)];
        zones
            .into_iter()
            .find(|zone| !zone.is_empty())
            .unwrap_or(DEFAULT_ZONE)
    }

    /// Returns the times in a region. For `any`, see [`Limits::dates`].
    pub fn when(
        &self,
        table: &TomlTable<'_>,
        region: Option<&RegionBudget>,
        (schools, within): (&Schools, &[RegionBudget]),
        any: bool,
    ) -> Result<When, String> {
        let (days, minute) = match self.time {
            LocalTime::Once(ref at) => {
                let unix_s = read_date(table, at, self.zone_in(region))?;
                return Ok(When::At { unix_s });
            }
            LocalTime::Weekly { days, minute } => (days, minute),
        };
        let zone = self.own_zone();
        let Some(limits) = &self.limits else {
            return Ok(When::Weekly { days, minute, zone });
        };
        let names = Vec::from_iter(within.iter().map(|it| it.name.as_str()));
        let dates = limits.dates(table, schools, &names, any)?;
        Ok(When::Dated {
            days,
            minute,
            zone,
            dates,
        })
    }

    fn own_zone(&self) -> Option<String> {
        Some(self.zone.clone()).filter(|it| !it.is_empty())
    }

    /// Returns the period that begins at `starts`, for a calendar entry that has `ends`.
    pub fn period(
        &self,
        table: &TomlTable<'_>,
        region: Option<&RegionBudget>,
        starts: When,
        ends: &str,
    ) -> Result<When, String> {
        let refuse = |expected| table.invalid("ends", &format!("{ends:?}"), expected);
        if let When::At { unix_s: from_s } = starts {
            let zone = zone(self.zone_in(region));
            let until_s = zone.as_ref().and_then(|it| end_after(from_s, ends, it));
            let until_s = until_s.ok_or_else(|| refuse(ENDS_EXPECTED))?;
            let is_next_day = |hour: &u8| {
                let start = Timestamp::from_second(from_s).ok().zip(zone);
                start.is_some_and(|(at, zone)| zone.to_datetime(at).hour().cast_unsigned() >= *hour)
            };
            let hour = ends
                .trim()
                .strip_suffix(['h', 'H'])
                .and_then(|it| it.trim().parse().ok());
            if let Some(hour) = hour.filter(is_next_day) {
                let expected =
                    format!("{hour:02}:00 for that time on the next day, or a date and a time");
                return Err(table.invalid("ends", &format!("{ends:?}"), &expected));
            }
            return Ok(When::Period { from_s, until_s });
        }
        let (days, minute) = starts.weekly().unwrap_or_default();
        let until = parse_minute(ends).ok_or_else(|| refuse(TIME_EXPECTED))?;
        Ok(When::WeeklyPeriod {
            days,
            minute,
            zone: self.own_zone(),
            dates: starts.dates().map_or_else(Dates::default, Dates::clone),
            minutes: (until + DAY_MINUTES - minute - 1) % DAY_MINUTES + 1,
        })
    }
}

/// A time of day is the first one after the start.
fn end_after(from_s: i64, ends: &str, zone: &TimeZone) -> Option<i64> {
    if input::name::key(ends) == "never" {
        return Some(quota::NEVER);
    }
    let Some(time) = input::time::of_day(ends) else {
        // A date alone could mean its start or its end.
        let is_date = parse_day(ends).is_some() && !ends.contains([':', 'h', 'H']);
        let end = date::moment(ends, zone).ok().filter(|_| !is_date)?;
        return Some(end.as_second()).filter(|it| *it > from_s);
    };
    let first = zone
        .to_datetime(Timestamp::from_second(from_s).ok()?)
        .date();
    let days = [first, first.tomorrow().ok()?].into_iter();
    let times = days.filter_map(|it| zone.to_timestamp(it.to_datetime(time)).ok());
    times.map(Timestamp::as_second).find(|it| *it > from_s)
}

/// Parses `at` into Unix time. Notes a date such as `06/04/2027` in words.
fn read_date(table: &TomlTable<'_>, at: &str, zone_name: &str) -> Result<i64, String> {
    let refuse = |cure| table.invalid("at", &format!("{at:?}"), &format!("{AT_EXPECTED}{cure}"));
    let zone = zone(zone_name).ok_or_else(|| refuse(date::Cure::default()))?;
    let time = date::moment(at, &zone).map_err(refuse)?;
    if !date::is_iso(at) {
        table.note("at", &format!("{at:?} is {}", date::in_words(time, &zone)));
    }
    Ok(time.as_second())
}

fn take_time(table: &mut TomlTable<'_>, limits: Option<&Limits>) -> Result<LocalTime, String> {
    let at = table.text("at", 64)?;
    let days = table.parsed_list("days", DAYS_EXPECTED, |it| {
        input::days::parse(it)?.try_into().ok()
    })?;
    let minute = table.parsed("time", TIME_EXPECTED, parse_minute)?;
    let school_days = limits.is_some_and(|limits| limits.school_days);
    match (at, days.or(school_days.then_some(MONDAY_TO_FRIDAY)), minute) {
        (Some(at), ..) if limits.is_some() => {
            let expected = "days and time instead, to go with school_days, from, until or except";
            Err(table.invalid("at", &format!("{at:?}"), expected))
        }
        (Some(at), None, None) => Ok(LocalTime::Once(at)),
        (None, Some(days), Some(minute)) => Ok(LocalTime::Weekly { days, minute }),
        (None, Some(_), None) => Err(table.missing("time", TIME_EXPECTED)),
        (None, None, Some(_)) => Err(table.missing("days", DAYS_EXPECTED)),
        (None, None, None) => {
            let expected = format!("{AT_EXPECTED}; or days and time, for every week");
            Err(table.missing("at", &expected))
        }
        (Some(at), ..) => {
            let expected = "either at, or days and time, not both";
            Err(table.invalid("at", &format!("{at:?}"), expected))
        }
    }
}

/// Parses a time such as `08:45` or `8h45` into a minute of the day.
pub fn parse_minute(text: &str) -> Option<u16> {
    let time = input::time::of_day(text).filter(|time| time.second() == 0)?;
    u16::try_from(i32::from(time.hour()) * 60 + i32::from(time.minute())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::terminal::calendar::{days_text, local_time};

    #[test]
    fn days_and_dates_are_parsed_as_they_are_printed() {
        for days in 1..128 {
            assert_eq!(input::days::parse(&days_text(days)), Some(days.into()));
        }
        let table = TomlTable::parse("").unwrap();
        let paris = read_date(&table, "2027-04-06 08:45", "Europe/Paris").unwrap();
        let text = local_time(paris, "Indian/Reunion");
        assert_eq!(text, "Tue 2027-04-06 10:45:00 Indian/Reunion");
        for same in [&text, "2027-04-06T06:45:00Z", "2027-04-06T06:45"] {
            assert_eq!(read_date(&table, same, "UTC"), Ok(paris));
        }
    }

    #[test]
    fn a_weekly_time_has_whole_minutes() {
        assert_eq!(parse_minute("23:59"), Some(1_439));
        assert_eq!(parse_minute("8:45:00"), Some(525));
        assert_eq!(parse_minute("8:45:30"), None);
    }
}
