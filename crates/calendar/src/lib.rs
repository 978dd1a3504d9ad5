//! The effect of a pool's calendar at a given time. `quota` keeps the entries, but knows no time
//! zones and no wall clock.
//!
//! Nodes, budget files and the console share this, so a plan agrees with what the cluster does.

pub mod bookings;
mod clashes;
pub mod days;
mod difference;
mod effect;
mod fit;
pub mod lessons;
pub mod plan;
mod recurrence;
mod upcoming;

pub use difference::{follow, next_change, requests};
pub use effect::{Calendar, hides};
pub use recurrence::{CATCH_UP_S, DEFAULT_ZONE, Rule, date_of, day_of, zone};
pub use upcoming::{Coming, coming, last_time, next_capacities, next_modes, zone_name};
