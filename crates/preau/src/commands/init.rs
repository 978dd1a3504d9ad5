//! `preau init`: create a cluster.

use admin::cluster::{self, host_port};
use admin::failure::Failure;
use admin::output::Output;
use api::v1;
use serde::Serialize;

use super::member::Member;

/// Create a cluster from nodes that run and belong to none yet.
///
/// Name the nodes by --nodes, or by --member if other nodes reach them at another address than you do. Run this once for a
/// cluster; `preau member add` adds further nodes. Nodes that list each other in `new_cluster.nodes` don't need it.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau init --name production --nodes 10.0.0.1:4501,10.0.0.2:4501,10.0.0.3:4501
  preau init --member 1=10.0.0.1:4501 --member 2=10.0.0.2:4501 --member 3=10.0.0.3:4501")]
pub struct Args {
    /// A node of the new cluster: its id, and the address that other nodes and front-ends connect to. Repeat for each node
    /// [default: the nodes of --nodes].
    #[arg(long = "member", value_name = "ID=HOST:PORT")]
    members: Vec<Member>,
    /// Name of the cluster: letters, digits and hyphens. Operators and front-ends can say it, so that they never change
    /// another cluster by mistake.
    /// [default: the name in --cluster, or `preau`]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Created {
    cluster_id: String,
    members: Vec<Member>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let mut cluster = args.cluster.cluster()?;
    let members = if args.members.is_empty() {
        let mut members = Vec::new();
        for address in cluster.addresses() {
            let status = cluster.with_nodes([&address])?.status().await;
            let status = status.map_err(|failure| name_silent_node(failure, &address))?;
            members.push(Member {
                node_id: status.node_id,
                address: host_port(&address).to_owned(),
            });
        }
        members
    } else {
        // One of the members has to carry out the call, and --nodes may name others.
        cluster = cluster.with_nodes(args.members.iter().map(|m| &m.address))?;
        args.members.clone()
    };
    let request = v1::InitRequest {
        members: members.iter().map(Into::into).collect(),
        name: args
            .name
            .clone()
            .or(args.cluster.cluster_name.clone())
            .unwrap_or_default(),
    };
    cluster.init(request).await?;
    let created = Created {
        cluster_id: cluster.status().await?.cluster_id,
        members,
    };
    output.show(&created, |created| {
        let nodes = created.members.iter();
        let nodes: Vec<_> = nodes
            .map(|m| format!("\n  node {} at {}", m.node_id, m.address))
            .collect();
        format!("cluster {} created:{}", created.cluster_id, nodes.concat())
    })
}

/// Replaces the usual hint, by which most nodes would be enough.
fn name_silent_node(failure: Failure, address: &str) -> Failure {
    if !failure.is_unreachable() {
        return failure;
    }
    Failure::unreachable(failure.problem_and_hint().0).hint(&format!(
        "Check that {} runs, and that --tls-ca is set if it uses TLS. Each node of a new cluster \
         must answer.",
        host_port(address)
    ))
}
