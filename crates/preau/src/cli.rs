//! The command line: every command, and the flags that all of them share.
//!
//! A command's own flags and help text are in the command's file.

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
    /// Reads the process's arguments.
    pub fn read() -> Result<Self, clap::Error> {
        let mut command = help::grouped(Self::command(), &GROUPS);
        let matches = command.try_get_matches_from_mut(std::env::args_os())?;
        blank::refuse(&command, &matches)?;
        Self::from_arg_matches(&matches)
    }

    /// Runs the command.
    pub fn run(&self) -> Result<(), Failure> {
        let output = self.output;
        if self.command.is_confidential() {
            admin::output::private::stdout()?;
        }
        match &self.command {
            Command::Dev(args) => block_on(dev::run(args, output)),
            Command::Run(args) => block_on(run::run(args, output)),
            Command::Serve(args) => block_on(serve::run(args)),
            Command::Gate(args) => block_on(gate::run(args, output)),
            Command::Config(args) => config_check::run(args, output),
            Command::Init(args) => block_on(init::run(args, output)),
            Command::Member(args) => block_on(member::run(args, output)),
            Command::Leader(args) => block_on(leader::run(args, output)),
            Command::Status(args) => block_on(status::run(args, output)),
            Command::Doctor(args) => block_on(doctor::run(args, output)),
            Command::Watch(args) => block_on(watch::run(args, output)),
            Command::Console(args) => block_on(console::run(args, output)),
            Command::Apply(args) => block_on(apply::run(args, output)),
            Command::Budget(args) => block_on(budget::run(args, output)),
            Command::Export(args) => block_on(export::run(args, output)),
            Command::Backup(args) => block_on(backup::run(args, output)),
            Command::Restore(args) => block_on(restore::run(args, output)),
            Command::Recover(args) => block_on(recover::run(args, output)),
            Command::Migrate(args) => block_on(migrate::run(args, output)),
            Command::Pool(args) => block_on(pool::run(args, output)),
            Command::Region(args) => block_on(region::run(args, output)),
            Command::Host(args) => block_on(host::run(args, output)),
            Command::Booking(args) => block_on(booking::run(args, output)),
            Command::Plan(args) => block_on(plan::run(args, output)),
            Command::Holder(args) => block_on(holder::run(args, output)),
            Command::Lease(args) => block_on(lease::run(args, output)),
            Command::Cert(args) => block_on(cert::run(args, output)),
            Command::Access(args) => block_on(access::run(args, output)),
            Command::Pass(args) => block_on(pass::run(args, output)),
            Command::Audit(args) => block_on(audit::run(args, output)),
            Command::Key(args) => key::run(args, output),
            Command::Ticket(args) => block_on(ticket::run(args, output)),
            Command::Report(args) => block_on(report::run(args, output)),
            Command::Replay(args) => replay::run(args, output),
            Command::Bench(args) => block_on(bench::run(args, output)),
            Command::Completion(args) => completion::run(args, &mut Self::command()),
            Command::Manual(args) => manual::run(args, Self::command()),
        }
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

fn block_on(command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    // Boxed, so that all commands share one copy of the runtime's code.
    block_on_boxed(Box::pin(command))
}

fn block_on_boxed(command: LocalBoxFuture<'_, Result<(), Failure>>) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|e| Failure::operation(format!("can't start the async runtime: {e}")))?;
    let result = runtime.block_on(command);
    // A server that stops because a thread hangs would otherwise wait for that thread.
    runtime.shutdown_timeout(std::time::Duration::from_secs(5));
    result
}
