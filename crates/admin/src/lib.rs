//! The operator's side of a cluster, which the commands and the console share.
//!
//! [`cluster`] makes the calls, and [`output`] turns answers into tables and JSON. [`diagnosis`]
//! finds what is wrong, and [`week`] what the calendar will do. [`flag_values`] and [`toml_file`]
//! read what operators type. Every error is a [`failure::Failure`].

#![allow(missing_docs, reason = "only the `preau` command uses this crate")]

pub mod budget_file;

pub mod cluster;
pub mod diagnosis;

pub mod failure;
pub mod flag_values;
pub mod lessons;
pub mod output;
mod sheet;
mod terminal;
pub mod toml_file;
pub mod week;
pub mod zone;
