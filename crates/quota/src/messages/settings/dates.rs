//! The dates on which a weekly calendar entry takes effect.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::limits::MAX_EXCEPTIONS;
use crate::messages::check::{self, invalid};
use crate::messages::refusal::Refusal;

/// A local date, in days since 1 January 1970.
pub type Day = i32;

/// The years 1970 to 9999.
const DAYS: RangeInclusive<Day> = 0..=2_932_896;

/// A period with exceptions, such as the days of a school year.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dates {
    /// The first day.
    pub from: Option<Day>,
    /// The last day.
    pub until: Option<Day>,
    /// The first and last days of at most [`MAX_EXCEPTIONS`] periods that are left out. They are
    /// sorted, and don't overlap.
    pub except: Vec<(Day, Day)>,
    /// If the exceptions are holidays: the last day of the school calendar. The entry goes on
    /// after it, because a portal that stays closed on a school day is the greater harm.
    pub known_until: Option<Day>,
}

impl Dates {
    /// Returns the first of these dates, from `day` on, that is one of the `weekdays`.
    pub fn first_from(&self, day: Day, weekdays: u8) -> Option<Day> {
        let mut day = day.max(self.from.unwrap_or(*DAYS.start()));
        while weekdays & 127 != 0 && day <= self.until.unwrap_or(*DAYS.end()) {
            day = match self.exception(day) {
                None if is_one_of(day, weekdays) => return Some(day),
                None => day.checked_add(1)?,
                Some((_, last)) => last.checked_add(1)?,
            };
        }
        None
    }

    /// Returns the last of these dates, up to `day`, that is one of the `weekdays`.
    pub fn last_until(&self, day: Day, weekdays: u8) -> Option<Day> {
        let mut day = day.min(self.until.unwrap_or(*DAYS.end()));
        while weekdays & 127 != 0 && day >= self.from.unwrap_or(*DAYS.start()) {
            day = match self.exception(day) {
                None if is_one_of(day, weekdays) => return Some(day),
                None => day.checked_sub(1)?,
                Some((first, _)) => first.checked_sub(1)?,
            };
        }
        None
    }

    fn exception(&self, day: Day) -> Option<(Day, Day)> {
        let at = self.except.partition_point(|&(_, last)| last < day);
        let found = self.except.get(at).copied();
        found.filter(|&(first, last)| (first..=last).contains(&day))
    }

    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        let (first, end) = (*DAYS.start(), *DAYS.end());
        let from = self.from.unwrap_or(first);
        check::number(&field("from_day"), from, &DAYS)?;
        check::number(
            &field("until_day"),
            self.until.unwrap_or(end),
            &(from..=end),
        )?;
        check::number(
            &field("known_until_day"),
            self.known_until.unwrap_or(end),
            &DAYS,
        )?;
        if self.except.len() > MAX_EXCEPTIONS {
            let given = format!("{} periods", self.except.len());
            return Err(invalid(
                &field("except"),
                given,
                format!("at most {MAX_EXCEPTIONS}"),
            ));
        }
        let mut free = first;
        for (i, &(first, last)) in self.except.iter().enumerate() {
            check::number(
                &field(&format!("except[{i}].first_day")),
                first,
                &(free..=end),
            )?;
            check::number(
                &field(&format!("except[{i}].last_day")),
                last,
                &(first..=end),
            )?;
            free = last + 1;
        }
        Ok(())
    }
}

/// The lowest bit of `weekdays` is Monday. 1 January 1970 was a Thursday.
fn is_one_of(day: Day, weekdays: u8) -> bool {
    weekdays >> ((day.rem_euclid(7) + 3) % 7) & 1 == 1
}
