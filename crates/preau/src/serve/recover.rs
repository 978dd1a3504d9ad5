//! `preau recover`: let the last node of a cluster go on alone, because the disks of all others are lost.

use std::collections::BTreeSet;

use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::time::local_text;
use admin::output::{Output, thousands};
use serde::Serialize;

use super::config::ConfigArgs;
use crate::commands::apply::RECOVERS;

/// Bring a cluster back from its last node, because the disks of a majority are lost for good.
///
/// Run it on the last node's machine while the node is stopped, as the node's own user and with its settings. If several nodes are left, take the
/// one with the highest LAST ENTRY in `preau status`, and give the others up. The node becomes the only member of its cluster, so
/// that it can lead again.
///
/// The node may lack the last changes of operators: the command prints from when on. Users stay in and keep their places.
/// Never use it while a lost node may still run, because two clusters would then share out the same budget. It changes
/// nothing unless you name exactly the other members, and none of them answers.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau recover --config /etc/preau/node.toml --lost 2,3")]
pub struct Args {
    /// Ids of all other members.
    #[arg(long, value_name = "ID,…", value_delimiter = ',', value_parser = whole::<u64>(1..))]
    lost: Vec<u64>,
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Serialize)]
struct Recovered {
    node_id: u64,
    cluster_id: String,
    last_log_index: u64,
    /// Later changes are lost, in milliseconds since 1970.
    last_change_ms: u64,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let config = args.config.read_node()?;
    let lost: BTreeSet<u64> = args.lost.iter().copied().collect();
    let continued = node::continue_alone(&config, &lost)
        .await
        .map_err(|error| {
            let why = format!("node {} can't go on alone: {error}", config.node_id);
            Failure::operation(why)
        })?;
    let recovered = Recovered {
        node_id: config.node_id,
        cluster_id: continued.cluster_id,
        last_log_index: continued.last_index,
        last_change_ms: continued.last_time_ms,
    };
    output.show(&recovered, |it| {
        format!(
            "Node {} is the only member of cluster {} now. Start it, then add new nodes.
Operators' changes after {} may be missing (log entry {}). Look for them: preau audit{RECOVERS}",
            it.node_id,
            it.cluster_id,
            local_text(it.last_change_ms),
            thousands(it.last_log_index),
        )
    })
}
