//! A pool's calendar in a budget file.

use std::collections::BTreeSet;

use api::v1;
use api::v1::calendar_entry::{Action, When};
use calendar::{DEFAULT_ZONE, zone};
use input::date;
use prost::Message as _;
use quota::limits::{MAX_CALENDAR, MAX_CALENDAR_ENTRIES, MAX_REASON_BYTES, MAX_SLOTS};
use terminal::toml_file::TomlTable;

use super::dates::Limits;
use super::region::{Region, ZONE_EXPECTED, zone_name};
use super::school::Schools;
use super::time_zones;

const AT_EXPECTED: &str = "a date and time, such as \"2027-04-06 08:45\"";
const DAYS_EXPECTED: &str = "days such as \"mon-fri\" or \"wed,sat,sun\"";
const TIME_EXPECTED: &str = "a time of day, 00:00 to 23:59";
const MONDAY_TO_FRIDAY: u32 = 0b1_1111;
const ACTIONS: [&str; 5] = ["open", "close", "pause", "resume", "capacity"];
/// Size of the largest calendar. A request has 2 MiB, and also carries the regions.
const MAX_BYTES: usize = 2_000_000;

/// The entries that one table makes, and its dates.
type Group = (Vec<v1::CalendarEntry>, Option<Limits>);

/// When an entry takes effect, in a time zone that depends on the region.
enum LocalTime {
    /// Once, at this date and time.
    Once(String),
    /// Every week on these days, at this minute of the day.
    Weekly { days: u32, minute: u32 },
}

/// Takes the calendar of a pool. An entry `for_each_region` becomes one entry for each.
pub(super) fn take(
    table: &mut TomlTable<'_>,
    regions: &[Region],
    rules: &v1::Rules,
    schools: &Schools,
) -> Result<Vec<v1::CalendarEntry>, String> {
    let (mut groups, mut names) = (Vec::new(), BTreeSet::new());
    for mut table in table.tables("calendar", MAX_CALENDAR_ENTRIES)? {
        let (entries, limits) = take_entry(&mut table, regions, rules, schools)?;
        if let Some(twice) = entries.iter().find(|it| !names.insert(it.name.clone())) {
            return Err(table.duplicate(&twice.name, "entry of a calendar"));
        }
        if names.len() > MAX_CALENDAR_ENTRIES {
            let given = format!("{} entries", names.len());
            let most = MAX_CALENDAR_ENTRIES;
            let expected = format!("at most {most} in a calendar, counting one for each region");
            return Err(table.invalid("name", &given, &expected));
        }
        table.finish()?;
        groups.push((entries, limits));
    }
    if names.len() > MAX_CALENDAR {
        fit(table, &mut groups)?;
    }
    let mut entries = Vec::from_iter(groups.into_iter().flat_map(|(entries, _)| entries));
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    if let Some(close) = never_opened(&entries) {
        let name = &close.name;
        table.note(
            "calendar",
            &format!("no entry opens every day what {name:?} closes"),
        );
    }
    Ok(entries)
}

/// Makes a long calendar fit into one request. Each entry has a copy of its holidays, and the
/// published files span decades.
fn fit(table: &TomlTable<'_>, groups: &mut [Group]) -> Result<(), String> {
    let mut bytes = 0;
    for (entries, limits) in groups {
        for entry in entries {
            if let (Some(limits), Some(When::Dated(dated))) = (&limits, &mut entry.when) {
                limits.drop_distant_holidays(dated);
            }
            bytes += entry.encoded_len();
        }
    }
    if bytes > MAX_BYTES {
        let expected = format!("at most {MAX_BYTES}: use fewer entries or shorter reasons");
        return Err(table.invalid("calendar", &format!("{bytes} bytes"), &expected));
    }
    Ok(())
}

/// Finds an entry that closes every week, while no entry of its place opens as often.
fn never_opened(all: &[v1::CalendarEntry]) -> Option<&v1::CalendarEntry> {
    let is_dated = |it: &v1::CalendarEntry| matches!(it.when, Some(When::Dated(_)));
    let openings = all
        .iter()
        .filter(|it| matches!(it.action, Some(Action::Open(_))));
    let openings = BTreeSet::from_iter(openings.map(|it| (&it.region, &it.class, is_dated(it))));
    all.iter().find(|close| {
        let opens = |is_dated| openings.contains(&(&close.region, &close.class, is_dated));
        matches!(close.action, Some(Action::Close(_)))
            && !matches!(close.when, Some(When::AtUnixS(_)))
            && !opens(false)
            && !opens(is_dated(close))
    })
}

fn take_entry(
    table: &mut TomlTable<'_>,
    regions: &[Region],
    rules: &v1::Rules,
    schools: &Schools,
) -> Result<Group, String> {
    let name = table.required_name()?;
    let names: Vec<&str> = regions.iter().map(|it| it.name.as_str()).collect();
    let region = table.one_of("region", "a region of this pool in the file", &names)?;
    let region = region.map(|at| &regions[at]);
    let names: Vec<&str> = rules.classes.iter().map(|it| it.name.as_str()).collect();
    let class = table.one_of("class", "a class of this pool in the file", &names)?;
    let class = class.map(|at| &rules.classes[at]);
    let for_each = table.flag("for_each_region")?;
    if for_each && region.is_some() {
        return Err(table.invalid("for_each_region", "true", "either this or region, not both"));
    }
    let is_for_pool = !for_each && region.is_none() && class.is_none();
    let action = take_action(table, is_for_pool)?;
    let zone = table
        .parsed("zone", ZONE_EXPECTED, zone_name)?
        .unwrap_or_default();
    let limits = Limits::take(table)?;
    let time = take_time(table, limits.as_ref())?;
    let sets_capacity = matches!(action, Action::SetCapacity(_));
    if zone.is_empty() && !sets_capacity {
        let warnings = match (region, for_each) {
            (Some(region), _) => Vec::from_iter(time_zones::missing(region)),
            (None, true) => regions.iter().filter_map(time_zones::missing).collect(),
            (None, false) => Vec::from_iter(time_zones::ignored(&name, regions)),
        };
        warnings.into_iter().for_each(|it| table.note_on_file(it));
    }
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
                When::AtUnixS(read_date(table, at, zone.unwrap_or(DEFAULT_ZONE))?)
            }
            LocalTime::Weekly { days, minute } => {
                let weekly = v1::Weekly {
                    days: *days,
                    minute: *minute,
                    zone: zone.clone(),
                };
                let within = region.map_or(regions, std::slice::from_ref);
                let names: Vec<&str> = within.iter().map(|it| it.name.as_str()).collect();
                match &limits {
                    None => When::Weekly(weekly),
                    Some(limits) => {
                        let dates = limits.dates(table, schools, &names, sets_capacity)?;
                        When::Dated(v1::Dated::new(weekly, &dates))
                    }
                }
            }
        };
        Ok(v1::CalendarEntry {
            name,
            region: region.map(|region| region.name.clone()).unwrap_or_default(),
            class: class.map(|class| class.name.clone()).unwrap_or_default(),
            when: Some(when),
            action: Some(action.clone()),
        })
    };
    let entries: Result<_, String> = targets.into_iter().map(entry).collect();
    Ok((entries?, limits))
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
    let days = table.parsed_list("days", DAYS_EXPECTED, input::days::parse)?;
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

fn take_action(table: &mut TomlTable<'_>, is_for_pool: bool) -> Result<Action, String> {
    let expected = format!("one of {}", ACTIONS.join(", "));
    let action = table.one_of("action", &expected, &ACTIONS)?;
    let action = action.ok_or_else(|| table.missing("action", &expected))?;
    let mut reason = || {
        let reason = table.text("reason", MAX_REASON_BYTES)?;
        reason
            .filter(|reason| !reason.is_empty())
            .ok_or_else(|| table.missing("reason", "a message that tells users why"))
    };
    Ok(match ACTIONS[action] {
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

/// Parses a time such as `08:45` or `8h45` into a minute of the day.
pub fn parse_minute(text: &str) -> Option<u32> {
    let time = input::time::of_day(text).filter(|time| time.second() == 0)?;
    u32::try_from(i32::from(time.hour()) * 60 + i32::from(time.minute())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use terminal::calendar::{days_text, local_time};

    #[test]
    fn days_and_dates_are_parsed_as_they_are_printed() {
        for days in 1..128 {
            assert_eq!(input::days::parse(&days_text(days)), Some(days));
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
