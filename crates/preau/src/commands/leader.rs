//! `preau leader`: which node leads.

use admin::cluster;
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::Output;
use api::v1;
use clap::Subcommand;
use serde::Serialize;

/// Move leadership to another node.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Transfer(Transfer),
}

/// Move leadership to another node, for example before you stop the leader.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau leader transfer           # to the most up-to-date voter
  preau leader transfer --to 2")]
struct Transfer {
    /// Id of the new leader, which must be a voter [default: the most up-to-date voter].
    #[arg(long, value_name = "ID", value_parser = whole::<u64>(1..))]
    to: Option<u64>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Transferred {
    leader_id: u64,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let Command::Transfer(args) = &args.command;
    let request = v1::TransferLeaderRequest {
        node_id: args.to.unwrap_or(0),
    };
    let cluster = args.cluster.cluster_to_change().await?;
    let answer = cluster.ask(&request).await?;
    let transferred = Transferred {
        leader_id: answer.leader_id,
    };
    output.show(&transferred, |transferred| {
        format!("node {} is the leader now", transferred.leader_id)
    })
}
