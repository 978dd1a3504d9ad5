//! Settings of operators: pools, regions, rules, calendars, passes and access.

pub(crate) mod access;
pub(crate) mod budget;
pub(crate) mod calendar;
pub(crate) mod change;
pub(crate) mod class_booking;
pub(crate) mod dates;
pub(crate) mod edit;
pub(crate) mod host;
mod hosting;
pub(crate) mod layers;
pub(crate) mod option;
pub(crate) mod pass;
pub(crate) mod place;
pub(crate) mod portal;
pub(crate) mod region;
pub(crate) mod rules;
pub(crate) mod seated;
pub(crate) mod set;
pub(crate) mod setting;
pub(crate) mod value;
