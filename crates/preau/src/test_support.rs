//! Parts of this crate that tests use.
//!
//! `tests/bench` uses leaders, tables and signals. `tests/cluster` uses the load of `preau dev`.
//! `tests/simulation` reads and reloads gates' files. Another test writes the commands and
//! settings into the book.

use clap::CommandFactory as _;

pub use crate::bench::calls::{Answer, Request, call};
pub use crate::bench::holder::Holder;
pub use crate::dev::simulate;
pub use crate::gate::{read_config as read_gate_config, reload as reload_gate};
pub use crate::local::leader::{Leader, Leaders};
pub use crate::open_files::make_room;
pub use crate::serve::settings::{DEFAULT_LISTEN, SETTINGS, Setting, Value};
pub use crate::signals::Signals;
pub use admin::failure::Failure;
pub use admin::output::{print_line, table, thousands};

/// Returns the description of the command line.
pub fn command_line() -> clap::Command {
    crate::cli::Cli::command()
}
