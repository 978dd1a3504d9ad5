//! The calendar: changes of capacity and mode at set times.

mod legacy;
mod overrides;
mod task;
mod trial;

pub use calendar::{CATCH_UP_S, DEFAULT_ZONE, Rule, date_of, day_of, planned_entries, zone};

pub(crate) use task::{Keeper, apply_calendars};
pub(crate) use trial::{check_fit, new_bookings, shortfalls};
