//! A step of the forecast, and the units that it counts in.

use crate::forecast::life_table::LifeTable;

/// Time over which the forecast gives the rate of admissions, in seconds.
pub(super) const RATE_S: u32 = 60;

/// The forecast counts parts of a user and of a slot, so that rounding does not matter in small regions.
pub(super) const PARTS: u64 = 1_000;

/// Converts a number of users or slots to [`PARTS`].
pub(super) fn parts(number: f64) -> u64 {
    // No sum of these overflows.
    ((number * PARTS as f64) as u64).min(1 << 52)
}

/// Converts [`PARTS`] to a number of users or slots.
pub(super) fn whole(parts: u64) -> f64 {
    parts as f64 / PARTS as f64
}

/// What happens within a step, by class.
#[derive(Debug, Clone)]
pub(super) struct Chances {
    pub sessions: Vec<LifeTable>,
    /// The part of the waiting users who give up.
    pub gives_up: Vec<f64>,
}

/// A period of the forecast.
#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    pub now_s: u32,
    /// When it begins and ends, in seconds from now.
    pub from_s: u32,
    pub until_s: u32,
}
