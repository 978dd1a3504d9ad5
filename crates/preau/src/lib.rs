//! The `preau` command line.
//!
//! `cli.rs` lists the commands. The code of each is here:
//!
//! - `run`, `serve`, `gate`, `console`, `dev`, `bench`, `migrate` and `replay` have a folder of
//!   that name; `config check` is in `serve/`.
//! - `plan` and `completion` have a file of that name.
//! - Every other command is in `commands/`.
//!
//! The commands share `cluster/` (calls to a cluster), `budget_file/` (files of pools and regions), `output/` (tables
//! and JSON) and `local/` (clusters on this machine). `diagnosis/` finds what is wrong with a
//! cluster. `flag_values/` and `toml_file.rs` read what operators type. `words/` has the French and
//! English that the console and the report share.

mod bench;
mod budget_file;
mod cli;
mod cluster;
mod commands;
mod completion;
mod console;
mod dev;
mod diagnosis;
mod failure;
mod flag_values;
#[doc(hidden)]
pub mod fuzzing;
mod gate;
mod holidays;
mod local;
mod log;
mod migrate;
mod open_files;
mod output;
mod plan;
mod replay;
mod report;
mod run;
mod serve;
mod server;
mod signals;
#[doc(hidden)]
pub mod test_support;
mod toml_file;
mod week;
mod words;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::ExitCode;

use clap::Parser as _;
use clap::error::ErrorKind;

/// Runs the command that the process was started with.
pub fn main() -> ExitCode {
    let cli = match cli::Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => return refuse(&error),
    };
    // A panic must not take the end of the log with it.
    match catch_unwind(AssertUnwindSafe(|| cli.run())) {
        Ok(Ok(())) => {
            log::finish("");
            ExitCode::SUCCESS
        }
        Ok(Err(failure)) => failure.report_with(log::finish),
        Err(panic) => {
            log::finish("");
            resume_unwind(panic)
        }
    }
}

/// Prints the help, or an error in the flags. Clap itself would repeat a value as it is.
fn refuse(error: &clap::Error) -> ExitCode {
    if !error.use_stderr() || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        error.exit();
    }
    log::finish(&input::echo::message(&error.to_string()));
    ExitCode::from(2)
}
