//! The command line: every command, and the flags that all of them share.
//!
//! A command's own flags and help text are in the command's file.

use std::ffi::OsString;

use admin::failure::Failure;
use admin::output::Output;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use futures_util::future::LocalBoxFuture;

use crate::commands::{
    access, apply, audit, backup, booking, budget, cert, console, doctor, export, holder, host,
    init, key, leader, lease, member, pass, pool, region, report, restore, status, ticket, watch,
};
use crate::migrate;
use crate::serve::{config_check, recover};
use crate::{bench, blank, completion, dev, gate, help, manual, plan, replay, run, serve};

/// Share a budget of user sessions fairly between regions.
#[derive(Debug, Parser)]
#[command(
    name = "preau",
    version = env!("PREAU_VERSION"),
    max_term_width = 100,
    subcommand_required = true,
    arg_required_else_help = true,
    after_help = "\
New here? `preau dev` starts a cluster on this machine and shows it at work.
`preau run` protects one portal.

Exit codes:
  0  success
  1  the operation failed
  2  a flag, a file or a value is wrong; nothing was tried
  3  no node could be reached, or none could serve the call

Data goes to stdout; errors, logs and progress go to stderr. NO_COLOR=1 turns colours off."
)]
pub struct Cli {
    /// Print tables for people, or JSON for programs.
    #[arg(
        long,
        global = true,
        help_heading = "Output",
        value_enum,
        default_value_t,
        env = "PREAU_OUTPUT",
        value_name = "FORMAT"
    )]
    output: Output,

    #[command(subcommand)]
    command: Command,
}

/// The headings of `preau --help`, each with the first command below it.
const GROUPS: [(&str, &str); 6] = [
    ("Share the budget, and lease slots", "pool"),
    ("See what happens", "status"),
    ("Run a cluster", "serve"),
    ("Back up and recover", "backup"),
    ("Put a waiting room before a portal", "run"),
    ("Try, measure and learn", "dev"),
];

// In the order of the help.
#[derive(Debug, Subcommand)]
enum Command {
    Pool(pool::Args),
    Region(region::Args),
    Host(host::Args),
    Lease(lease::Args),
    Holder(holder::Args),
    Booking(booking::Args),
    Apply(apply::Args),
    Export(export::Args),
    Plan(plan::Args),
    Budget(budget::Args),
    Status(status::Args),
    Doctor(doctor::Args),
    Watch(watch::Args),
    Console(console::Args),
    Report(report::Args),
    Audit(audit::Args),
    Serve(serve::Args),
    Init(init::Args),
    Member(member::Args),
    Leader(leader::Args),
    Config(config_check::Args),
    Cert(cert::Args),
    Access(access::Args),
    Backup(backup::Args),
    Restore(restore::Args),
    Recover(recover::Args),
    Migrate(migrate::Args),
    Run(run::Args),
    Gate(Box<gate::Args>),
    Key(key::Args),
    Pass(pass::Args),
    Ticket(ticket::Args),
    Dev(dev::Args),
    Replay(replay::Args),
    Bench(bench::Args),
    Completion(completion::Args),
    Manual(manual::Args),
}

impl Cli {
    /// Reads a command line, which begins with the program's name.
    pub fn read(line: Vec<OsString>) -> Result<Self, clap::Error> {
        let mut command = help::grouped(Self::command(), &GROUPS);
        let matches = command.try_get_matches_from_mut(line)?;
        blank::refuse(&command, &matches)?;
        Self::from_arg_matches(&matches)
    }

    /// Runs the command.
    pub async fn run(&self) -> Result<(), Failure> {
        let output = self.output;
        if self.command.is_confidential() {
            admin::output::private::stdout()?;
        }
        // Boxed, or this future would be as large as the largest command's.
        let command: LocalBoxFuture<'_, _> = match &self.command {
            Command::Dev(args) => Box::pin(dev::run(args, output)),
            Command::Run(args) => Box::pin(run::run(args, output)),
            Command::Serve(args) => Box::pin(serve::run(args)),
            Command::Gate(args) => Box::pin(gate::run(args, output)),
            Command::Config(args) => return config_check::run(args, output),
            Command::Init(args) => Box::pin(init::run(args, output)),
            Command::Member(args) => Box::pin(member::run(args, output)),
            Command::Leader(args) => Box::pin(leader::run(args, output)),
            Command::Status(args) => Box::pin(status::run(args, output)),
            Command::Doctor(args) => Box::pin(doctor::run(args, output)),
            Command::Watch(args) => Box::pin(watch::run(args, output)),
            Command::Console(args) => Box::pin(console::run(args, output)),
            Command::Apply(args) => Box::pin(apply::run(args, output)),
            Command::Budget(args) => Box::pin(budget::run(args, output)),
            Command::Export(args) => Box::pin(export::run(args, output)),
            Command::Backup(args) => Box::pin(backup::run(args, output)),
            Command::Restore(args) => Box::pin(restore::run(args, output)),
            Command::Recover(args) => Box::pin(recover::run(args, output)),
            Command::Migrate(args) => Box::pin(migrate::run(args, output)),
            Command::Pool(args) => Box::pin(pool::run(args, output)),
            Command::Region(args) => Box::pin(region::run(args, output)),
            Command::Host(args) => Box::pin(host::run(args, output)),
            Command::Booking(args) => Box::pin(booking::run(args, output)),
            Command::Plan(args) => Box::pin(plan::run(args, output)),
            Command::Holder(args) => Box::pin(holder::run(args, output)),
            Command::Lease(args) => Box::pin(lease::run(args, output)),
            Command::Cert(args) => Box::pin(cert::run(args, output)),
            Command::Access(args) => Box::pin(access::run(args, output)),
            Command::Pass(args) => Box::pin(pass::run(args, output)),
            Command::Audit(args) => Box::pin(audit::run(args, output)),
            Command::Key(args) => return key::run(args, output),
            Command::Ticket(args) => Box::pin(ticket::run(args, output)),
            Command::Report(args) => Box::pin(report::run(args, output)),
            Command::Replay(args) => return replay::run(args, output),
            Command::Bench(args) => Box::pin(bench::run(args, output)),
            Command::Completion(args) => return completion::run(args, &mut Self::command()),
            Command::Manual(args) => return manual::run(args, Self::command()),
        };
        command.await
    }
}

impl Command {
    /// Whether it prints codes, keys, a console's address, or the names of people. `backup`,
    /// `doctor`, `export` and `run` do so only in some cases, and see to that themselves.
    const fn is_confidential(&self) -> bool {
        matches!(
            self,
            Self::Access(_)
                | Self::Audit(_)
                | Self::Booking(_)
                | Self::Budget(_)
                | Self::Console(_)
                | Self::Dev(_)
                | Self::Key(_)
                | Self::Pass(_)
                | Self::Ticket(_)
        )
    }
}
