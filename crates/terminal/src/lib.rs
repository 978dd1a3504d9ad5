//! Input and output of commands, with or without a cluster. `admin` re-exports all of it.

#![allow(missing_docs, reason = "only the `preau` command uses this crate")]

pub mod calendar;
pub mod failure;
pub mod modes;
mod notes;
mod numbers;
pub mod toml_file;

pub use notes::{note, warn};
pub use numbers::{bytes, counted, thousands};
