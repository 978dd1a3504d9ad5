//! `preau config check`: check a node's configuration without starting the node.

use admin::failure::Failure;
use admin::output::{Output, warn};
use clap::Subcommand;
use serde::Serialize;

use super::config::ConfigArgs;
use crate::service;

/// Check a node's configuration.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Check(Check),
}

/// Check the configuration that `preau serve` would use, and its certificates, without starting the node.
///
/// It reads the file, the environment and the flags as `preau serve` does.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau config check --config /etc/preau/node.toml
  PREAU_NODE_ID=2 preau config check --config node.toml --raft-heartbeat-ms 100")]
struct Check {
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Serialize)]
struct Checked {
    ok: bool,
    node_id: u64,
    data_dir: String,
    listen: String,
    advertise: Option<String>,
    tls: bool,
    /// Faults in spite of which the node starts.
    warnings: Vec<String>,
}

pub fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let Command::Check(check) = &args.command;
    let config = check.config.read_node()?;
    node::check(&config).map_err(|error| Failure::usage(error.to_string()))?;
    service::NODE.check(check.config.config.as_deref())?;
    let warnings = Vec::from_iter(node::warning(&config));
    warnings.iter().for_each(|it| warn(it));
    let checked = Checked {
        warnings,
        ok: true,
        node_id: config.node_id,
        data_dir: config.data_dir.display().to_string(),
        listen: config.listen.to_string(),
        advertise: config.advertise,
        tls: config.tls.is_some(),
    };
    output.show(&checked, |c| {
        format!(
            "the configuration is valid\n  node id    {}\n  data       {}\n  listen     {}\n  advertise  {}\n  TLS        {}",
            c.node_id,
            c.data_dir,
            c.listen,
            c.advertise.as_deref().unwrap_or(&c.listen),
            if c.tls { "on" } else { "off" }
        )
    })
}
