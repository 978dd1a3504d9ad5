//! The calendar: changes of capacity and mode at set times.

mod entries;
mod overrides;
mod recurrence;
mod rewind;
mod task;

pub use entries::planned_entries;
pub use recurrence::{CATCH_UP_S, DEFAULT_ZONE, Rule, date_of, day_of, zone};

pub(crate) use entries::{entry_status, next_capacities, next_modes};
pub(crate) use task::apply_calendars;
