//! Calendar entries in words.

use calendar::days::day_text;
use calendar::{DEFAULT_ZONE, zone};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use quota::{Action, CalendarEntry, Dates, When};

use super::numbers::{counted, thousands};

/// Days of the week, as budget files write them.
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// Returns when an entry takes effect: `mon-fri 08:45 local`.
pub(crate) fn when_text(entry: &CalendarEntry) -> String {
    times_text(
        &entry.when,
        entry.region.is_some() && entry.place().host_name().is_none(),
    )
}

/// Returns times in words. Without a zone of their own, they are local if they are for a region.
pub(crate) fn times_text(when: &When, is_local: bool) -> String {
    let (days, minute) = match *when {
        When::At { unix_s } => return local_time(unix_s, ""),
        When::Period {
            from_s,
            until_s: quota::NEVER,
        } => return format!("{}, for good", local_time(from_s, "")),
        When::Period { from_s, until_s } => {
            return format!("{} to {}", local_time(from_s, ""), local_time(until_s, ""));
        }
        _ => when.weekly().unwrap_or_default(),
    };
    let zone = when
        .zone()
        .unwrap_or(if is_local { "local" } else { DEFAULT_ZONE });
    let mut text = format!("{} {} {zone}", days_text(days), minute_text(minute.into()));
    if let When::WeeklyPeriod { minutes, .. } = *when {
        text += &format!(
            ", ends {}",
            minute_text(u32::from(minute) + u32::from(minutes))
        );
    }
    text + &when.dates().map(dates_text).unwrap_or_default()
}

/// Formats a minute of this day or the next: `08:45`.
pub(crate) fn minute_text(minute: u32) -> String {
    format!("{:02}:{:02}", minute / 60 % 24, minute % 60)
}

fn dates_text(dates: &Dates) -> String {
    let limits = [
        (" from", dates.from),
        (" until", dates.until),
        (", school days known until", dates.known_until),
    ];
    let limits = limits.map(|(words, day)| day.map(|it| format!("{words} {}", day_text(it))));
    let text = String::from_iter(limits.into_iter().flatten());
    let lengths = dates.except.iter().map(|it| it.1.abs_diff(it.0));
    match lengths.map(|days| u64::from(days) + 1).sum() {
        0 => text,
        days => format!("{text}, {} off", counted(days, "day")),
    }
}

/// Returns what an entry does: `open (region "normandie", class "parents")`.
pub(crate) fn action_text(entry: &CalendarEntry) -> String {
    let action = match &entry.action {
        Action::SetCapacity(slots) => format!("capacity {}", thousands(*slots)),
        Action::Open => "open".into(),
        Action::Close { reason } => format!("close, {reason:?}"),
        Action::Pause { reason } => format!("pause, {reason:?}"),
        Action::Resume => "resume".into(),
    };
    let class = entry.class.iter().map(|it| format!("class {it:?}"));
    let of = Vec::from_iter(
        entry
            .region
            .as_deref()
            .map(super::modes::part_text)
            .into_iter()
            .chain(class),
    );
    match of.is_empty() {
        true => action,
        false => format!("{action} ({})", of.join(", ")),
    }
}

/// Formats a Unix time in a time zone: `Tue 2027-04-06 08:45:00 Europe/Paris`. An empty name means the default zone.
pub fn local_time(unix_s: i64, zone_name: &str) -> String {
    let name = match zone_name {
        "" => DEFAULT_ZONE,
        name => name,
    };
    let (name, zone) = match zone(name) {
        Some(zone) => (name, zone),
        None => ("UTC", TimeZone::UTC),
    };
    match Timestamp::from_second(unix_s) {
        Ok(at) => {
            let at = zone.to_datetime(at).strftime("%a %Y-%m-%d %H:%M:%S");
            format!("{at} {name}")
        }
        Err(_) => format!("{unix_s} s since 1970"),
    }
}

/// Formats days of the week, one bit each from Monday: `mon-fri` or `wed,sat,sun`.
pub fn days_text(days: u8) -> String {
    let on: Vec<usize> = (0..7).filter(|day| days >> day & 1 == 1).collect();
    match on.as_slice() {
        [first, .., last] if on.len() > 2 && last - first + 1 == on.len() => {
            format!("{}-{}", DAYS[*first], DAYS[*last])
        }
        _ => on
            .iter()
            .map(|&day| DAYS[day])
            .collect::<Vec<_>>()
            .join(","),
    }
}
