//! Budget files: pools, regions and roles as a TOML file describes them.
//!
//! `preau apply` compares a file with the cluster (`diff.rs`); `preau pool set` and `preau region set` change the same
//! fields by flags.

pub mod access;
mod budget;
pub mod calendar;
mod catch_up;
mod dates;
pub mod diff;
mod planned;
mod pool;
pub mod portal;
mod region;
pub mod rules;
mod school;
mod spelling;
mod time_zones;
pub mod values;

#[cfg(test)]
mod tests;

pub use budget::Budget;
pub use catch_up::CatchUp;
pub use pool::Pool;
pub use region::{Region, Terms, option_values, zone_name};
