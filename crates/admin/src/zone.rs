//! The time zone in which operators type and read times.

use std::sync::{LazyLock, Once};

use jiff::tz::TimeZone;

use crate::output::warn;

/// Names the operators' time zone on a machine that keeps UTC. The Debian package writes it.
const FILE: &str = "/etc/preau/timezone";

/// Returns the zone of `TZ`, or else the machine's. `/etc/preau/timezone` replaces a machine's UTC.
#[allow(clippy::disallowed_methods, reason = "the one place that asks")]
pub fn local() -> TimeZone {
    static INSTEAD_OF_UTC: LazyLock<Option<TimeZone>> = LazyLock::new(read_file);
    static WARNING: Once = Once::new();

    let system = TimeZone::system();
    match std::env::var_os("TZ") {
        Some(name) if system.is_unknown() => {
            WARNING.call_once(|| warn_of("TZ", &name.to_string_lossy()));
            system
        }
        None if is_utc(&system) => INSTEAD_OF_UTC.clone().unwrap_or(system),
        _ => system,
    }
}

fn read_file() -> Option<TimeZone> {
    let text = std::fs::read_to_string(FILE).ok()?;
    let mut lines = text.lines().map(str::trim);
    let name = lines.find(|line| !line.is_empty() && !line.starts_with('#'))?;
    calendar::zone(name).or_else(|| {
        warn_of(FILE, name);
        None
    })
}

/// Judges by the abbreviation, because UTC has many names and London has its offset in winter.
fn is_utc(zone: &TimeZone) -> bool {
    zone.to_offset_info(jiff::Timestamp::now()).abbreviation() == "UTC"
}

fn warn_of(source: &str, name: &str) {
    warn(&format!(
        "{source}: {name:?} given, expected a time zone such as Europe/Paris; times are in UTC"
    ));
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
