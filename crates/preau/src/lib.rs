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

use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::ExitCode;
use std::time::Duration;

use admin::failure::Failure;
use clap::error::ErrorKind;

use cli::Cli;

/// Runs the command that the process was started with.
pub fn main() -> ExitCode {
    let cli = match Cli::read(std::env::args_os().collect()) {
        Ok(cli) => cli,
        Err(error) => return refuse(&error).into(),
    };
    // A panic must not take the end of the log with it.
    match catch_unwind(AssertUnwindSafe(|| block_on(&cli))) {
        Ok(result) => finish(result).into(),
        Err(panic) => {
            log::finish("");
            resume_unwind(panic)
        }
    }
}

/// Like [`main`], on the caller's runtime. The line begins with the program's name.
pub async fn execute(line: Vec<OsString>) -> u8 {
    match Cli::read(line) {
        Ok(cli) => finish(cli.run().await),
        Err(error) => refuse(&error),
    }
}

fn block_on(cli: &Cli) -> Result<(), Failure> {
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|e| Failure::operation(format!("can't start the async runtime: {e}")))?;
    let result = runtime.block_on(cli.run());
    // A server that stops because a thread hangs would otherwise wait for that thread.
    runtime.shutdown_timeout(Duration::from_secs(5));
    result
}

/// Prints the end of the log, and a failure. Returns the exit code.
fn finish(result: Result<(), Failure>) -> u8 {
    if let Err(failure) = result {
        return failure.report_with(log::finish);
    }
    log::finish("");
    0
}

/// Prints the help, or an error in the flags. Clap itself would repeat a value as it is.
fn refuse(error: &clap::Error) -> u8 {
    if !error.use_stderr() || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        // A closed stream is no reason to fail.
        let _ = error.print();
    } else {
        log::finish(&input::echo::message(&error.to_string()));
    }
    if error.use_stderr() { 2 } else { 0 }
}
