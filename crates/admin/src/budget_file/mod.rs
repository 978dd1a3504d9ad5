//! Reads and writes a [`quota::Budget`] as a TOML file, and puts its changes into words.
//!
//! Each key follows from the declaration of its [`quota::Setting`].

pub mod access;
pub mod audit_event;
pub mod booking;
mod budget;
pub mod calendar;
pub mod class_options;
mod dates;
pub mod diff;
mod ends;
pub mod export;
pub mod holidays;
mod host;
pub mod keys;
mod names;
mod pool;
mod region;
mod school;
mod spelling;
mod time_zones;
mod times;
pub mod values;
pub mod warnings;

#[cfg(test)]
mod tests;

pub use budget::{parse, parse_in, read, read_to_apply};
pub use names::Names;
pub use region::new_region;
pub use spelling::respell;
pub use time_zones::zone_name;
