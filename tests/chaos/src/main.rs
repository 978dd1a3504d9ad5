//! `preau-chaos`: breaks a real cluster of Préau while front-ends use it, and checks every answer.
//!
//! - **Running**: three or five `preau serve` processes, each with its own network and disk where the machine
//!   allows it (`environment`, `cluster`). Simulated front-ends lease slots, and an operator
//!   changes the budget (`load`).
//! - **Broken on purpose**: the nemesis kills and pauses nodes, cuts and slows their network, fills and freezes
//!   their disks, damages their files, moves their wall clocks and replaces members (`nemesis`).
//! - **Checked**: the history of all requests and answers goes to the checkers in `tests/check`. No pool may be
//!   over budget, no acknowledged change may be lost, and a retry may have only one effect. After every round of
//!   faults the cluster must recover within 15 s. At the end all nodes must hold the same state, and all slots
//!   must come free (`run`, `report`).
//!
//! `front_end` turns the tables: it trusts the cluster, and checks an integrator's front-end.

mod cluster;
mod environment;
mod front_end;
mod load;
mod nemesis;
mod options;
mod recorder;
mod report;
mod run;

use std::process::ExitCode;

use clap::Parser as _;

use crate::environment::sandbox;
use crate::options::{Cli, Command};

fn main() -> ExitCode {
    let code = match Cli::parse().command {
        Command::Run(options) => sandbox::enter(options.loopback)
            .and_then(|sandbox| run::run(&options, sandbox))
            .map(|verdict| verdict.exit_code()),
        Command::FrontEnd(options) => front_end::check(&options),
    };
    match code {
        Ok(code) => ExitCode::from(code),
        Err(why) => {
            eprintln!("preau-chaos: {why}");
            ExitCode::from(2)
        }
    }
}
