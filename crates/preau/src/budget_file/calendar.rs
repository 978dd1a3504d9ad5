//! A pool's calendar in a budget file.

use api::v1;
use api::v1::calendar_entry::{Action, When};
use jiff::Timestamp;
use jiff::civil::DateTime;
use node::calendar::{DEFAULT_ZONE, zone};
use quota::limits::{MAX_CALENDAR, MAX_REASON_BYTES, MAX_SLOTS};

use super::region::{Region, ZONE_EXPECTED, zone_name};
use crate::output::calendar::DAYS;
use crate::toml_file::TomlTable;

const AT_EXPECTED: &str = "a date and time, such as \"2027-04-06 08:45\"";
const DAYS_EXPECTED: &str = "days such as \"mon-fri\" or \"wed,sat,sun\"";
const TIME_EXPECTED: &str = "a time of day, 00:00 to 23:59";
const ACTIONS: [&str; 5] = ["open", "close", "pause", "resume", "capacity"];

/// When an entry takes effect, in a time zone that depends on the region.
enum LocalTime {
    /// Once, at this date and time.
    Once(String),
    /// Every week on these days, at this minute of the day.
    Weekly { days: u32, minute: u32 },
}

/// Takes the calendar of a pool with these regions and rules. An entry `for_each_region` becomes one entry for each.
pub fn take(
    table: &mut TomlTable<'_>,
    regions: &[Region],
    rules: &v1::Rules,
) -> Result<Vec<v1::CalendarEntry>, String> {
    let mut entries: Vec<v1::CalendarEntry> = Vec::new();
    for mut table in table.tables("calendar", MAX_CALENDAR)? {
        for entry in take_entry(&mut table, regions, rules)? {
            if entries.iter().any(|known| known.name == entry.name) {
                return Err(table.duplicate(&entry.name, "entry of a calendar"));
            }
            entries.push(entry);
        }
        if entries.len() > MAX_CALENDAR {
            let given = format!("{} entries", entries.len());
            let expected =
                format!("at most {MAX_CALENDAR} in a calendar, counting one for each region");
            return Err(table.invalid("name", &given, &expected));
        }
        table.finish()?;
    }
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

fn take_entry(
    table: &mut TomlTable<'_>,
    regions: &[Region],
    rules: &v1::Rules,
) -> Result<Vec<v1::CalendarEntry>, String> {
    let name = table.required_name()?;
    let region = table.parsed("region", "a region of this pool in the file", |name| {
        regions.iter().find(|region| region.name == name)
    })?;
    let class = table.parsed("class", "a class of this pool in the file", |name| {
        let mut classes = rules.classes.iter();
        classes.find(|class| class.name == name)
    })?;
    let for_each = table.flag("for_each_region")?;
    if for_each && region.is_some() {
        return Err(table.invalid("for_each_region", "true", "either this or region, not both"));
    }
    let is_for_pool = !for_each && region.is_none() && class.is_none();
    let action = take_action(table, is_for_pool)?;
    let zone = table
        .parsed("zone", ZONE_EXPECTED, zone_name)?
        .unwrap_or_default();
    let time = take_time(table)?;
    let targets: Vec<(String, Option<&Region>)> = if for_each {
        let regions = regions.iter();
        regions
            .map(|region| (format!("{name}/{}", region.name), Some(region)))
            .collect()
    } else {
        vec![(name, region)]
    };
    let entry = |(name, region): (String, Option<&Region>)| {
        let when = match &time {
            LocalTime::Once(at) => {
                let region_zone = region.map_or("", |region| &region.zone);
                let zone = [zone.as_str(), region_zone]
                    .into_iter()
                    .find(|zone| !zone.is_empty());
                let unix_s = unix_time(at, zone.unwrap_or(DEFAULT_ZONE));
                When::AtUnixS(
                    unix_s.ok_or_else(|| table.invalid("at", &format!("{at:?}"), AT_EXPECTED))?,
                )
            }
            LocalTime::Weekly { days, minute } => When::Weekly(v1::Weekly {
                days: *days,
                minute: *minute,
                zone: zone.clone(),
            }),
        };
        Ok(v1::CalendarEntry {
            name,
            region: region.map(|region| region.name.clone()).unwrap_or_default(),
            class: class.map(|class| class.name.clone()).unwrap_or_default(),
            when: Some(when),
            action: Some(action.clone()),
        })
    };
    targets.into_iter().map(entry).collect()
}

fn take_time(table: &mut TomlTable<'_>) -> Result<LocalTime, String> {
    let at = table.text("at", 64)?;
    let days = table.parsed("days", DAYS_EXPECTED, parse_days)?;
    let minute = table.parsed("time", TIME_EXPECTED, parse_minute)?;
    match (at, days, minute) {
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

fn take_action(table: &mut TomlTable<'_>, is_for_pool: bool) -> Result<Action, String> {
    let expected = format!("one of {}", ACTIONS.join(", "));
    let action = table.parsed("action", &expected, |name| {
        ACTIONS.into_iter().find(|known| *known == name)
    })?;
    let action = action.ok_or_else(|| table.missing("action", &expected))?;
    let mut reason = || {
        let reason = table.text("reason", MAX_REASON_BYTES)?;
        reason
            .filter(|reason| !reason.is_empty())
            .ok_or_else(|| table.missing("reason", "a message that tells users why"))
    };
    Ok(match action {
        "close" => Action::Close(v1::CloseAction { reason: reason()? }),
        "pause" => Action::Pause(v1::PauseAction { reason: reason()? }),
        "resume" => Action::Resume(v1::ResumeAction {}),
        "capacity" if !is_for_pool => {
            let expected = "another action: only the pool has a capacity, not a region or class";
            return Err(table.invalid("action", "\"capacity\"", expected));
        }
        "capacity" => Action::SetCapacity(table.required_number("capacity", 0..=MAX_SLOTS)?),
        _ => Action::Open(v1::OpenAction {}),
    })
}

/// Parses days such as `mon-fri` into one bit each, from Monday.
pub fn parse_days(text: &str) -> Option<u32> {
    let day = |name: &str| DAYS.iter().position(|known| *known == name);
    let mut days = 0;
    for part in text.split(',').map(str::trim) {
        match part.split_once('-') {
            Some((from, to)) => {
                let (from, to) = (day(from)?, day(to)?);
                for day in (from <= to).then_some(from..=to)? {
                    days |= 1 << day;
                }
            }
            None => days |= 1 << day(part)?,
        }
    }
    Some(days)
}

/// Parses a time such as `08:45` into a minute of the day.
pub fn parse_minute(text: &str) -> Option<u32> {
    let (hour, minute) = text.split_once(':')?;
    let number = |text: &str, most: u32| {
        let digits = text.len() == 2 && text.bytes().all(|b| b.is_ascii_digit());
        text.parse().ok().filter(|&n: &u32| digits && n <= most)
    };
    Some(number(hour, 23)? * 60 + number(minute, 59)?)
}

/// Parses a date and time of a zone into Unix time. A text with its own offset ignores the zone.
pub fn unix_time(text: &str, zone_name: &str) -> Option<i64> {
    if let Ok(absolute) = text.parse::<Timestamp>() {
        return Some(absolute.as_second());
    }
    let at: DateTime = text.parse().ok()?;
    let at = zone(zone_name)?
        .to_ambiguous_timestamp(at)
        .compatible()
        .ok()?;
    Some(at.as_second())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::calendar::{days_text, local_time};

    #[test]
    fn days_and_times_are_printed_as_they_are_parsed() {
        for (text, expected) in [
            ("mon-fri", Some(0b001_1111)),
            ("mon-sun", Some(0b111_1111)),
            ("wed,sat,sun", Some(0b110_0100)),
            ("mon", Some(1)),
            ("mon,tue", Some(3)),
            ("", None),
            ("fri-mon", None),
            ("Mon", None),
            ("mon-", None),
        ] {
            assert_eq!(parse_days(text), expected, "{text}");
            if let Some(days) = expected {
                assert_eq!(days_text(days), text);
            }
        }
        for (text, expected) in [
            ("08:45", Some(525)),
            ("00:00", Some(0)),
            ("23:59", Some(1_439)),
            ("24:00", None),
            ("8:45", None),
            ("08:60", None),
            ("+8:45", None),
            ("0845", None),
        ] {
            assert_eq!(parse_minute(text), expected, "{text}");
        }
    }

    #[test]
    fn a_date_and_time_is_local_to_its_zone() {
        let paris = unix_time("2027-04-06 08:45", "Europe/Paris");
        assert_eq!(paris, unix_time("2027-04-06T06:45:00Z", "Indian/Reunion"));
        assert_eq!(
            unix_time("2027-04-06T08:45:10", "UTC"),
            unix_time("2027-04-06T10:45:10", "Europe/Paris")
        );
        for wrong in ["", "tomorrow", "2027-13-01 08:45"] {
            assert_eq!(unix_time(wrong, "Europe/Paris"), None, "{wrong}");
        }
        let text = local_time(paris.unwrap_or_default(), "Indian/Reunion");
        assert_eq!(text, "Tue 2027-04-06 10:45:00 Indian/Reunion");
    }
}
