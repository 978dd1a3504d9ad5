//! The `preau` command line.
//!
//! `cli.rs` lists the commands. The code of each is here:
//!
//! - `run`, `serve`, `gate`, `dev`, `bench`, `plan`, `migrate` and `replay` have a folder of that
//!   name; `config check` is in `serve/`.
//! - `completion` and `manual` have a file of that name.
//! - Every other command is in `commands/`.
//!
//! `local/` starts clusters on this machine. The crates `admin` and `preau_console`
//! have the rest of what commands share.

mod bench;
mod blank;
mod cli;
mod commands;
mod completion;
pub mod crowd;
mod data_dirs;
mod dev;
pub mod fuzzing;
mod gate;
mod help;
mod jar;
mod known_clusters;
mod local;
mod log;
mod manual;
mod migrate;
mod open_files;
mod plan;
mod replay;
mod run;
mod serve;
mod server;
mod service;
mod signals;
mod state_dir;
pub mod test_support;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::ExitCode;

use clap::error::ErrorKind;

/// Runs the command that the process was started with.
pub fn main() -> ExitCode {
    let cli = match cli::Cli::read() {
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
