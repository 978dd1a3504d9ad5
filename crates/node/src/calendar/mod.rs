//! The calendar: changes of capacity and mode at set times.

mod bookings;
mod overrides;
mod rewind;
mod task;

pub use calendar::{CATCH_UP_S, DEFAULT_ZONE, Rule, date_of, day_of, planned_entries, zone};

pub(crate) use bookings::{check_fit, new_bookings};
pub(crate) use task::apply_calendars;
