//! The time that one row of a report's CSV file covers.

use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::tz::TimeZone;

/// A whole number of minutes that divides an hour, or of hours that divides a day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Step {
    minutes: i64,
}

impl Step {
    /// The steps that a warning suggests, the finest first.
    pub(super) const SUGGESTED: [Self; 4] =
        [Self::of(5), Self::of(15), Self::of(60), Self::of(1_440)];

    const fn of(minutes: i64) -> Self {
        Self { minutes }
    }

    /// Returns the start of the step that has this time. Steps follow the local clock.
    pub(super) fn start(self, time: Timestamp, zone: &TimeZone) -> Timestamp {
        let local = zone.to_datetime(time);
        let start = match i8::try_from(self.minutes / 60).unwrap_or(24) {
            // By the time that has passed, so that a repeated hour has its own steps.
            0 | 1 => {
                let past_s = i64::from(local.minute()) % self.minutes * 60;
                Timestamp::from_second(time.as_second() - past_s)
            }
            hours => zone.to_timestamp(local.date().at(local.hour() / hours * hours, 0, 0, 0)),
        };
        start.unwrap_or(time)
    }
}

impl Default for Step {
    fn default() -> Self {
        Self::of(1)
    }
}

impl FromStr for Step {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let seconds = input::time::duration_s(text).filter(|it| *it > 0 && it % 60 == 0);
        let fits = |it: &i64| 60 % it == 0 || it % 60 == 0 && 1_440 % it == 0;
        seconds.map(|it| it / 60).filter(fits).map(Self::of).ok_or(
            "expected minutes that divide an hour or hours that divide a day, such as 5m, 15m, 1h \
             or 1d",
        )
    }
}

impl fmt::Display for Step {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.minutes {
            1_440 => write!(to, "1d"),
            minutes @ 60.. => write!(to, "{}h", minutes / 60),
            minutes => write!(to, "{minutes}m"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_divide_an_hour_or_a_day() {
        for (given, read) in [
            ("60s", "1m"),
            ("15 min", "15m"),
            ("60m", "1h"),
            ("24h", "1d"),
        ] {
            assert_eq!(given.parse::<Step>().unwrap().to_string(), read);
        }
        for given in ["", "5", "0m", "30s", "7m", "90m", "5h", "2d", "-5m"] {
            assert!(given.parse::<Step>().is_err(), "{given}");
        }
    }
}
