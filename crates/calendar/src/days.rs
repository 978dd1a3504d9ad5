//! Days of the school calendar, as operators read them.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use quota::Day;

use crate::recurrence::{date_of, day_of};

/// Operators are warned this many days before the known holidays end.
pub const WARNING_DAYS: Day = 30;

/// Returns the date in UTC, which is good enough for warnings weeks ahead.
pub fn today() -> Day {
    day_of(TimeZone::UTC.to_datetime(Timestamp::now()).date())
}

/// Formats a day: `2027-04-06`.
pub fn day_text(day: Day) -> String {
    date_of(day).map_or_else(|| format!("day {day}"), |date| date.to_string())
}
