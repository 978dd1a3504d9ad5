//! Everything that commands print: tables for people, JSON for programs.

pub mod binding;
pub mod cell;
pub mod hosts;
pub mod layers;
pub mod limits;
pub mod overrides;
pub mod pool_tables;
pub mod pools;
pub mod private;
pub mod screen;
pub mod stdout;
mod table;
pub mod time;

use std::io::Write;

use clap::ValueEnum;
use serde::Serialize;

use crate::failure::Failure;

pub use crate::terminal::{bytes, calendar, counted, modes, note, thousands, warn};
pub use table::{colours_allowed, row, table};

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Output {
    #[default]
    Table,
    // One document, or one a line from commands that keep printing.
    Json,
}

impl Output {
    /// Prints `data` as JSON, or as the text that `text` makes of it.
    pub fn show<T: Serialize>(
        self,
        data: &T,
        text: impl FnOnce(&T) -> String,
    ) -> Result<(), Failure> {
        match self {
            Self::Json => print_line(&json(data)?),
            Self::Table => print_line(&text(data)),
        }
    }
}

/// Returns `data` as one line of JSON.
pub fn json<T: Serialize>(data: &T) -> Result<String, Failure> {
    serde_json::to_string(data).map_err(|e| Failure::operation(format!("can't write JSON: {e}")))
}

/// Prints text to stdout, with one line break at its end. If [a file](stdout::make_way_for) has
/// stdout, the text goes to stderr.
pub fn print_line(text: &str) -> Result<(), Failure> {
    let mut out: Box<dyn Write> = match stdout::has_file() {
        true if stdout::has_stderr() => return Ok(()),
        true => Box::new(std::io::stderr().lock()),
        false => Box::new(std::io::stdout().lock()),
    };
    writeln!(out, "{}", input::echo::in_order(text.trim_end()))
        .and_then(|()| out.flush())
        .map_err(|e| Failure::stdout(&e))
}
