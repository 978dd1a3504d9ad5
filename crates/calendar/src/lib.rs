//! When calendar entries are due. `quota` keeps them, but knows no time zones and no wall clock.
//!
//! Nodes, budget files and the console share this, so a plan agrees with what the cluster does.

pub mod bookings;
pub mod days;
mod entries;
mod recurrence;

pub use entries::{
    due_entries, next_capacities, next_modes, next_time, planned_entries, zone_name,
};
pub use recurrence::{CATCH_UP_S, DEFAULT_ZONE, Rule, date_of, day_of, zone};
