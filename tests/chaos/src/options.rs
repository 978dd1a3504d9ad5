//! The command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand, ValueEnum};

use crate::nemesis::Fault;

/// Breaks a real cluster of Préau while front-ends use it, and checks every answer.
#[derive(Debug, Parser)]
#[command(name = "preau-chaos", version)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start a cluster, inject faults under load, and report whether it kept its guarantees.
    Run(Options),
    /// Check that your own front-end keeps the protocol's five rules, the rate and the session
    /// limits.
    FrontEnd(FrontEndOptions),
}

/// Options of `front-end`.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
The command finds a local cluster in PREAU_NODES, PREAU_TLS_CA, PREAU_TLS_CERT, PREAU_TLS_KEY,
PREAU_POOL and PREAU_REGION. It leases as one holder for users of its own: at least 20 arrive each
second, and each stays for 2 to 8 s. Whenever one enters or leaves, it prints and flushes a line
such as `users 12`. SIGTERM asks it to stop. The check needs no root, and at most five minutes.

Exit status: 0 if the front-end passed, 1 if it failed, 2 if the check could not run.

Example:
  preau-chaos front-end -- python3 front_end.py")]
pub struct FrontEndOptions {
    /// Format of the printed result.
    #[arg(long, value_enum, default_value_t = Output::Text)]
    pub output: Output,
    /// The front-end's program and its arguments.
    #[arg(last = true, required = true)]
    pub command: Vec<std::ffi::OsString>,
}

/// Options of `run`.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
Needs Linux. As root, every node gets its own network and its own disk. A user who may create namespaces gets
the networks, but not the disks. Otherwise all nodes share the loopback network, behind proxies. The run prints
which faults this machine can't make, and leaves them out.

Exit status: 0 if all checks passed, 1 if one failed or was undecided, 2 if the run could not finish.

Examples:
  preau-chaos run --minutes 10 --nodes 5 --seed 7
  preau-chaos run --minutes 2 --faults kill,isolate-leader,clock --report chaos.html")]
pub struct Options {
    /// How long to inject faults, in minutes (0.1 to 10,000).
    #[arg(long, default_value_t = 2.0, value_parser = minutes)]
    pub minutes: f64,
    /// Rounds of faults to inject, however long they take. Replaces --minutes.
    #[arg(long, conflicts_with = "minutes", value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: Option<u32>,
    /// Seed that selects the faults, their targets and their durations.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Nodes in the cluster: 3 or 5.
    #[arg(long, default_value_t = 3, value_parser = nodes)]
    pub nodes: u64,
    /// Faults to inject, separated by commas. Default: every fault that works on this machine.
    #[arg(long, value_delimiter = ',')]
    pub faults: Vec<Fault>,
    /// Duration of each fault in seconds [default: 4 to 9]. From 15 on, `preau doctor` must name
    /// it.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub fault_seconds: Option<u64>,
    /// Front-ends that hold leases (4 to 1,000).
    #[arg(long, default_value_t = 24, value_parser = clap::value_parser!(u64).range(4..=1_000))]
    pub holders: u64,
    /// Report to write. The history and the nodes' logs go to a directory beside it.
    #[arg(long, value_name = "FILE.html", default_value = "chaos.html")]
    pub report: PathBuf,
    /// The `preau` binary to test. Default: the one beside this program.
    #[arg(long)]
    pub preau: Option<PathBuf>,
    /// Older `preau` binary to start the cluster with. It must support TLS. The `upgrade` fault replaces it node by node.
    #[arg(long, value_name = "PREAU")]
    pub upgrade_from: Option<PathBuf>,
    /// Run all nodes on loopback, behind proxies, even if namespaces are available.
    #[arg(long)]
    pub loopback: bool,
    /// Format of the printed result.
    #[arg(long, value_enum, default_value_t = Output::Text)]
    pub output: Output,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// A table for people.
    Text,
    /// JSON for programs.
    Json,
}

impl Options {
    /// Returns the path of the `preau` binary under test.
    pub fn binary(&self) -> Result<PathBuf, String> {
        let beside = || Some(std::env::current_exe().ok()?.with_file_name("preau"));
        let path = self.preau.clone().or_else(beside);
        let path = path.filter(|path| path.is_file());
        let path = path.ok_or("no preau binary found: build it with `cargo build -p preau`")?;
        path.canonicalize().map_err(|e| e.to_string())
    }
}

fn minutes(text: &str) -> Result<f64, String> {
    let expected = || format!("{text:?} given, expected minutes from 0.1 to 10000");
    let minutes: f64 = text.parse().map_err(|_| expected())?;
    let allowed = (0.1..=10_000.0).contains(&minutes);
    allowed.then_some(minutes).ok_or_else(expected)
}

fn nodes(text: &str) -> Result<u64, String> {
    match text {
        "3" => Ok(3),
        "5" => Ok(5),
        _ => Err(format!("{text:?} given, expected 3 or 5")),
    }
}
