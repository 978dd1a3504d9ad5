//! The calendar: changes of capacity and mode at set times.

mod lessons;
mod missed;
mod overrides;
mod task;
mod trial;

pub(crate) use calendar::zone;

pub(crate) use lessons::Planner;
pub(crate) use task::{Keeper, apply_calendars};
pub(crate) use trial::{booked_pools, check_fit, new_bookings, shortfalls};
