//! `preau member move`: tells a cluster the new addresses of its nodes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::output::Output;
use api::status::Reason;
use api::v1;
use serde::Serialize;
use tokio::time::sleep;

use super::address::Member;

/// Time for the nodes to find each other, and to elect a leader.
const STORED_WITHIN: Duration = Duration::from_secs(20);
const RETRY_AFTER: Duration = Duration::from_millis(500);
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// Tell the cluster that nodes have new addresses.
///
/// Start the nodes at their new addresses first, with their data. The command calls them there, and
/// needs no leader: it also works if all nodes have moved.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau member move 2=10.0.1.2:4501
  preau member move 1=10.0.1.1:4501 2=10.0.1.2:4501 3=10.0.1.3:4501")]
pub struct Args {
    /// Id and new address of each node that has moved.
    #[arg(value_name = "ID=HOST:PORT", required = true)]
    members: Vec<Member>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Moved<'a> {
    moved: &'a [Member],
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?.with_usual_timeout(NODE_TIMEOUT);
    let nodes = all_nodes(&cluster, &args.members).await?;
    let request = v1::MoveMembersRequest {
        members: args.members.iter().map(Into::into).collect(),
    };
    let end = Instant::now() + STORED_WITHIN;
    while !tell(&nodes, &request, Instant::now() >= end).await? {
        sleep(RETRY_AFTER).await;
    }
    output.show(
        &Moved {
            moved: &args.members,
        },
        |moved| {
            let line = |one: &Member| format!("node {} is at {} now", one.node_id, one.address);
            moved.moved.iter().map(line).collect::<Vec<_>>().join("\n")
        },
    )
}

/// Returns a connection to each member, at its new address if it has one.
async fn all_nodes(cluster: &Cluster, moved: &[Member]) -> Result<Vec<Cluster>, Failure> {
    let (mut addresses, mut has_log) = (BTreeMap::new(), false);
    for Member { node_id, address } in moved {
        let status = cluster.with_nodes([address])?.status().await;
        let status = status.map_err(|why| match why.is(Reason::NoAccess) {
            true => why.hint(&format!(
                "A node without data knows no roles. {}",
                cure(*node_id, address)
            )),
            false => why,
        })?;
        if status.node_id != *node_id {
            let found = status.node_id;
            let why = format!("the node at {address} is node {found}, not node {node_id}");
            return Err(Failure::usage(why));
        }
        has_log |= !status.members.is_empty();
        for member in status.members {
            addresses.entry(member.node_id).or_insert(member.address);
        }
        addresses.insert(*node_id, address.clone());
    }
    if let Some(Member { node_id, address }) = moved.first().filter(|_| !has_log) {
        let why = format!("node {node_id} at {address} has an empty log");
        return Err(Failure::operation(why).hint(&cure(*node_id, address)));
    }
    addresses
        .values()
        .map(|address| cluster.with_nodes([address]))
        .collect()
}

/// Says what to do with a node that has moved without its data.
fn cure(node_id: u64, address: &str) -> String {
    format!(
        "Start it with its data directory. If that is lost, give it an unused node_id and a new \
         directory, and run `preau member replace {node_id} NEW_ID={address}`."
    )
}

/// Tells every node, and returns whether the leader has stored the addresses. Some nodes may be
/// down, so an error only counts at the last attempt, or if no node accepts the request.
async fn tell(
    nodes: &[Cluster],
    request: &v1::MoveMembersRequest,
    is_last: bool,
) -> Result<bool, Failure> {
    let (mut is_stored, mut failures) = (false, Vec::new());
    for node in nodes {
        match node.ask(request).await {
            Ok(answer) => is_stored |= answer.stored,
            Err(failure) => failures.push(failure),
        }
    }
    if is_stored || !is_last && failures.len() < nodes.len() {
        return Ok(is_stored);
    }
    let failure = failures.pop();
    Err(failure
        .unwrap_or_else(|| Failure::operation("the nodes have elected no leader"))
        .hint("Start a majority of the nodes, and name all that have moved."))
}
