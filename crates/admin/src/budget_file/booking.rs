//! Bookings in a budget file, and in words.

use std::collections::BTreeMap;

use crate::terminal::calendar::{local_time, minute_text, times_text};
use crate::terminal::{counted, thousands};
use crate::toml_file::TomlTable;

use calendar::zone;
use input::date;
use jiff::Timestamp;
use quota::limits::{BOOKING_S, MAX_BOOKINGS, MAX_CALENDAR_ENTRIES, MAX_SLOTS};
use quota::{BookedClass, Booking, ClassSlots, PoolBudget, RegionBudget, RegionSetting, When};

use super::region::Regions;
use super::school::Schools;

use super::times::{Times, parse_minute};

const DAY_MINUTES: i64 = 24 * 60;
const MAX_PERCENT: u64 = 1_000;
const ENDS_EXPECTED: &str =
    "a later time of day, such as \"12:00\"; with at, also a date and time within seven days";

/// Takes the bookings of a pool, and adds them to the settings of their regions.
pub(super) fn take_all(
    table: &mut TomlTable<'_>,
    pool: &mut PoolBudget,
    schools: &Schools,
) -> Result<(), String> {
    let (regions, rules, mut all) = (&pool.regions[..], &pool.rules, BTreeMap::new());
    let by_name = Regions::new(regions);
    let classes = Vec::from_iter(rules.classes.iter().map(|it| it.name.as_str()));
    for mut table in table.tables("booking", MAX_CALENDAR_ENTRIES)? {
        let regions = match (by_name.take(&mut table)?, table.flag("for_each_region")?) {
            (Some(region), false) => std::slice::from_ref(region),
            (None, true) => regions,
            (None, false) => {
                return Err(table.missing("region", "a region, or for_each_region = true"));
            }
            (Some(_), true) => {
                return Err(table.invalid("for_each_region", "true", "either this or region"));
            }
        };
        let (class, percent) = (take_class(&mut table, &classes)?, take_percent(&mut table)?);
        for (region, mut booking) in regions.iter().zip(take(&mut table, regions, schools)?) {
            let of_nominal = |percent: u64| (region.nominal * percent / 100).clamp(1, MAX_SLOTS);
            booking.slots = booking.slots.or(percent.map(of_nominal));
            booking.class.clone_from(&class);
            let own = all
                .entry(&region.name)
                .or_insert_with(|| region.settings.clone());
            if let RegionSetting::Booking(twice) = own.set(RegionSetting::Booking(booking)) {
                return Err(table.duplicate(&twice.name, "booking of a region"));
            }
            if own.bookings.len() > MAX_BOOKINGS {
                let given = format!("{} bookings of {:?}", own.bookings.len(), region.name);
                return Err(table.invalid("name", &given, &format!("at most {MAX_BOOKINGS}")));
            }
        }
        table.finish()?;
    }
    let booked = Vec::from_iter(regions.iter().map(|it| all.remove(&it.name)));
    for (region, booked) in pool.regions.iter_mut().zip(booked) {
        if let Some(booked) = booked {
            region.settings = booked;
        }
    }
    Ok(())
}

fn take_class(table: &mut TomlTable<'_>, classes: &[&str]) -> Result<Option<BookedClass>, String> {
    let class = table.one_of("class", "a class of this pool in the file", classes)?;
    let stays = table.former_flag("stays")?;
    match (class, table.flag("on_top")?) {
        (None, _) if stays => Err(table.missing("class", "a class, to go with stays")),
        (None, false) => Ok(None),
        (None, true) => Err(table.missing("class", "a class, to go with on_top")),
        (Some(_), _) if !table.has("slots") && !table.has("percent") => Err(table.missing(
            "slots",
            "the users of the class who enter at once, or percent",
        )),
        (Some(at), is_on_top) => {
            let mut class = BookedClass::new(classes[at], is_on_top);
            class.is_from_file = !stays;
            Ok(Some(class))
        }
    }
}

fn take_percent(table: &mut TomlTable<'_>) -> Result<Option<u64>, String> {
    match table.number("percent", 1..=MAX_PERCENT)? {
        Some(percent) if table.has("slots") => {
            Err(table.invalid("percent", &percent.to_string(), "either this or slots"))
        }
        percent => Ok(percent),
    }
}

/// Reads a region's booking from the keys of a file's table, as flags give them. Returns it with
/// notes on how they were read.
pub fn of_fields(
    fields: &[(&str, &str)],
    region: &RegionBudget,
) -> Result<(Booking, Vec<String>), String> {
    let text =
        toml::Table::from_iter(fields.iter().map(|&(key, it)| (key.into(), it.into()))).to_string();
    let mut table = TomlTable::parse(&text)?;
    let booking = take(
        &mut table,
        std::slice::from_ref(region),
        &Schools::default(),
    )?
    .remove(0);
    Ok((booking, table.take_notes()))
}

/// Returns a table's booking for each of these regions.
fn take(
    table: &mut TomlTable<'_>,
    regions: &[RegionBudget],
    schools: &Schools,
) -> Result<Vec<Booking>, String> {
    let (name, slots) = (
        table.required_name()?,
        table.number("slots", 1..=MAX_SLOTS)?,
    );
    let times = Times::take(table)?;
    let ends = table
        .text("ends", 64)?
        .ok_or_else(|| table.missing("ends", ENDS_EXPECTED))?;
    // Most regions share their zone and their times, and reading a date takes microseconds.
    let mut last: Option<(&str, When, u32)> = None;
    let bookings = regions.iter().map(|region| {
        let (zone, within) = (times.zone_in(Some(region)), std::slice::from_ref(region));
        let known = last.as_ref().filter(|it| it.0 == zone);
        let when = match known {
            Some((_, once @ When::At { .. }, _)) => once.clone(),
            _ => times.when(table, Some(region), (schools, within), false)?,
        };
        let known_s = known.filter(|it| it.1 == when).map(|it| it.2);
        let duration_s = known_s
            .or_else(|| duration_s(&when, &ends, zone)?.try_into().ok())
            .filter(|it| BOOKING_S.contains(it))
            .ok_or_else(|| table.invalid("ends", &format!("{ends:?}"), ENDS_EXPECTED))?;
        last = Some((zone, when.clone(), duration_s));
        Ok(Booking::new(name.clone(), when, duration_s, slots))
    });
    bookings.collect()
}

/// An end at 00:00 is that of the day.
fn duration_s(when: &When, ends: &str, zone_name: &str) -> Option<i64> {
    match *when {
        When::Weekly { minute, .. }
        | When::Dated { minute, .. }
        | When::WeeklyPeriod { minute, .. } => {
            let ends = Some(parse_minute(ends)?)
                .filter(|&it| it > 0)
                .map_or(DAY_MINUTES, i64::from);
            Some((ends - i64::from(minute)) * 60)
        }
        When::At { unix_s } | When::Period { from_s: unix_s, .. } => {
            let zone = zone(zone_name)?;
            let day = zone
                .to_datetime(Timestamp::from_second(unix_s).ok()?)
                .date();
            let end = match input::time::of_day(ends) {
                Some(_) if parse_minute(ends) == Some(0) => {
                    zone.to_timestamp(day.tomorrow().ok()?.into()).ok()?
                }
                Some(time) => zone.to_timestamp(day.to_datetime(time)).ok()?,
                None => date::moment(ends, &zone).ok()?,
            };
            Some(end.as_second() - unix_s)
        }
    }
}

/// Returns the value of `ends`. A single date is in this time zone.
pub fn ends_text(booking: &Booking, zone: &str) -> String {
    let duration_s = i64::from(booking.duration_s);
    match booking.when {
        When::At { unix_s } | When::Period { from_s: unix_s, .. } => {
            local_time(unix_s.saturating_add(duration_s), zone)
        }
        When::Weekly { minute, .. }
        | When::Dated { minute, .. }
        | When::WeeklyPeriod { minute, .. } => {
            minute_text(u32::from(minute) + booking.duration_s / 60)
        }
    }
}

/// Returns when a booking begins. A single date is in this time zone.
pub fn begins_text(booking: &Booking, zone: &str) -> String {
    match &booking.when {
        When::At { unix_s } => local_time(*unix_s, zone),
        when => times_text(when, true),
    }
}

/// Returns a booking in words: `its nominal, mon-fri 08:45 local, ends 09:30`.
pub fn text(booking: &Booking, zone: &str) -> String {
    let slots = booking
        .slots
        .map_or("its nominal".into(), |it| counted(it, "slot"));
    let class = booking.class.as_ref().map_or(String::new(), |it| {
        let on_top = if it.is_on_top { " on top" } else { "" };
        format!("{on_top} for class {:?}", it.name)
    });
    format!(
        "{slots}{class}, {}, ends {}",
        begins_text(booking, zone),
        ends_text(booking, zone)
    )
}

/// Says how far a class is with its booked slots: `28 of 30 used by class "exams"`.
pub(crate) fn use_text(it: &ClassSlots) -> String {
    let (slots, used, class) = (thousands(it.slots), thousands(it.used), &it.class);
    match it.has_begun {
        true => format!("{used} of {slots} used by class {class:?}"),
        false => format!("{slots} kept for class {class:?}"),
    }
}
