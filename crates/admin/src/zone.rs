//! The time zone in which operators type and read times.

use std::sync::{LazyLock, Once};

use calendar::DEFAULT_ZONE;
use jiff::tz::TimeZone;

use crate::output::warn;

/// Returns this machine's time, in seconds since 1970.
pub fn now_s() -> i64 {
    jiff::Timestamp::now().as_second()
}

/// Names the operators' time zone on a machine that keeps UTC.
const FILE: &str = "/etc/preau/timezone";

/// The operator's own zone, or why its name is wrong.
static OWN: LazyLock<Result<Option<TimeZone>, String>> = LazyLock::new(read);

/// Returns the operator's own zone, or else that of Paris, which the calendar has too.
pub fn local() -> TimeZone {
    in_region("")
}

/// Returns the operator's own zone, or else a region's. `zone` is empty if that has none.
pub fn in_region(zone: &str) -> TimeZone {
    static WARNING: Once = Once::new();

    let own = OWN.clone().unwrap_or_else(|why| {
        WARNING.call_once(|| warn(&format!("{why}; times are in {DEFAULT_ZONE}")));
        None
    });
    own.unwrap_or_else(|| of_region(zone))
}

/// Returns the zone of a region's calendar. `zone` is empty if the region has none.
pub fn of_region(zone: &str) -> TimeZone {
    let found = calendar::zone(zone).or_else(|| calendar::zone(DEFAULT_ZONE));
    found.unwrap_or(TimeZone::UTC)
}

/// Fails if the operator has named a zone that does not exist, so that a typed time has no meaning.
pub(crate) fn check() -> Result<(), String> {
    OWN.clone().map(drop)
}

/// Returns the zone of `TZ`, or else the machine's. A server keeps UTC wherever its operators are,
/// so that counts only if `TZ` or the file names it.
#[allow(clippy::disallowed_methods, reason = "the one place that asks")]
fn read() -> Result<Option<TimeZone>, String> {
    let system = TimeZone::system();
    let name = std::env::var_os("TZ").unwrap_or_default();
    let name = name.to_string_lossy();
    let is_named = !matches!(name.trim().trim_start_matches(':'), "" | "/etc/localtime");
    match is_named {
        true if system.is_unknown() => Err(unknown("TZ", &name)),
        false if is_utc(&system) => read_file(),
        _ => Ok(Some(system)),
    }
}

fn read_file() -> Result<Option<TimeZone>, String> {
    let text = std::fs::read_to_string(FILE).unwrap_or_default();
    let mut lines = text.lines().map(str::trim);
    let name = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
    let zone = name.map(|name| calendar::zone(name).ok_or_else(|| unknown(FILE, name)));
    zone.transpose()
}

/// Judges by the abbreviation, because UTC has many names and London has its offset in winter.
fn is_utc(zone: &TimeZone) -> bool {
    zone.to_offset_info(jiff::Timestamp::now()).abbreviation() == "UTC"
}

fn unknown(source: &str, name: &str) -> String {
    format!("{source}: {name:?} given, expected a time zone such as {DEFAULT_ZONE}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_utc_and_a_missing_zone_can_be_replaced() {
        let named = |name| is_utc(&TimeZone::get(name).unwrap());
        assert!(named("UTC") && named("Etc/UTC") && named("Etc/Universal"));
        assert!(is_utc(&TimeZone::unknown()));
        assert!(!named("Europe/London") && !named("Africa/Dakar") && !named("Indian/Reunion"));
    }
}
