//! Input as people type it, in French and English: one parser for each kind of value.
//!
//! Files and flags share [`number`], [`time`], [`date`], [`days`] and [`name`]. [`toml`] parses a
//! file and explains what is wrong with it. [`echo`] makes input safe to repeat in a message.

pub mod date;
pub mod days;
pub mod echo;
pub mod name;
pub mod near_day;
pub mod number;
pub mod time;
pub mod toml;
