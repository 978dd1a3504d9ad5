//! `preau member`: the nodes of a cluster.

mod address;
mod history;
mod relocate;

use std::time::Duration;

use admin::cluster::{self, Cluster};
use admin::diagnosis::NO_CLUSTER;
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::{Output, counted, table, thousands, warn};
use api::status::Reason;
use api::v1;
use clap::Subcommand;
use serde::Serialize;
use tokio::time::sleep;

pub use address::Member;

/// Pause before asking again whether a new node has caught up.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// Silence after which a member counts as down, in milliseconds: five round trips overseas.
const SILENT_MS: u64 = 3_000;

/// List, add, promote, replace, move and remove the nodes of a cluster.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Add(Add),
    Promote(Promote),
    Replace(Replace),
    Move(relocate::Args),
    Remove(Remove),
}

/// List the nodes of the cluster, as the leader sees them.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Columns:
  BEHIND     log entries that the leader has and the node may lack
  LAST SEEN  time since the node last answered the leader

Examples:
  preau member list
  preau member list --output json")]
struct List {
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Add a node that runs and belongs to no cluster yet.
///
/// The node starts as a learner: it receives the log but has no vote. Promote it once it has caught up.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau member add 4=10.0.0.4:4501
  preau member list          # repeat until BEHIND is close to 0
  preau member promote 4")]
struct Add {
    /// The node's id, and the address that other nodes and front-ends connect to.
    #[arg(value_name = "ID=HOST:PORT")]
    member: Member,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Give a vote to a node that has caught up.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau member promote 4")]
struct Promote {
    /// Id of the node.
    #[arg(value_name = "ID", value_parser = whole::<u64>(1..))]
    node_id: u64,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Replace a node, for example because its disk is lost.
///
/// The new node must run, have an id that was never used, and belong to no cluster. It receives the data first, and then
/// takes over the old node's vote in one step. If the command is interrupted, run it again.
///
/// The command also waits until the new node has copied the history for reports.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau member replace 3 13=10.0.0.3:4501")]
struct Replace {
    /// Id of the node that leaves.
    #[arg(value_name = "OLD", value_parser = whole::<u64>(1..))]
    old: u64,
    /// The new node's id, and the address that other nodes and front-ends connect to. It may be the old node's address.
    #[arg(value_name = "NEW=HOST:PORT")]
    new: Member,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a node from the cluster for good. Its id can't be used again.
///
/// If only this node has some history for reports, the command waits until another has a copy.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau member remove 1")]
struct Remove {
    /// Id of the node.
    #[arg(value_name = "ID", value_parser = whole::<u64>(1..))]
    node_id: u64,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Done {
    node_id: u64,
    /// The change, such as `removed`.
    done: &'static str,
}

#[derive(Debug, Serialize)]
struct Replaced {
    old: u64,
    new: u64,
}

#[derive(Debug, Serialize)]
struct Members {
    cluster_id: String,
    leader_id: Option<u64>,
    members: Vec<Listed>,
}

/// A node as the leader sees it.
#[derive(Debug, Serialize)]
struct Listed {
    node_id: u64,
    address: String,
    voter: bool,
    leader: bool,
    /// Log entries that the leader has and this node may lack; null if the leader did not answer.
    behind: Option<u64>,
    /// Milliseconds since the node answered the leader; null if the leader did not answer.
    last_seen_ms: Option<u64>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::List(args) => list(args, output).await,
        Command::Add(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            add(&cluster, &args.member).await?;
            done(args.member.node_id, "added as a learner", output)
        }
        Command::Promote(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            promote(&cluster, args.node_id, 0).await?;
            done(args.node_id, "promoted to a voter", output)
        }
        Command::Replace(args) => replace(args, output).await,
        Command::Move(args) => relocate::run(args, output).await,
        Command::Remove(args) => {
            let request = v1::RemoveMemberRequest {
                node_id: args.node_id,
            };
            let cluster = args.cluster.cluster_to_change().await?;
            let before = cluster.leader_status().await.unwrap_or_default().members;
            let loss = history::hand_over(&cluster, args.node_id, |_| true).await;
            cluster.ask(&request).await?;
            loss.inspect(|it| warn(it));
            warn_of_weakness(&before, args.node_id, None);
            done(args.node_id, "removed", output)
        }
    }
}

async fn add(cluster: &Cluster, member: &Member) -> Result<(), Failure> {
    let request = v1::AddMemberRequest {
        member: Some(member.into()),
    };
    let added = cluster.ask(&request);
    added.await.map(drop)
}

/// Gives a node a vote, in place of the member `replaces` if it isn't 0.
async fn promote(cluster: &Cluster, node_id: u64, replaces: u64) -> Result<(), Failure> {
    let request = v1::PromoteMemberRequest { node_id, replaces };
    let promoted = cluster.ask(&request);
    promoted.await.map(drop)
}

async fn replace(args: &Replace, output: Output) -> Result<(), Failure> {
    let (old, new) = (args.old, args.new.node_id);
    let cluster = args.cluster.cluster_to_change().await?;
    let members = cluster.leader_status().await?.members;
    let is_member = |id| members.iter().any(|member| member.node_id == id);
    if !is_member(old) && !is_member(new) {
        return Err(Failure::operation(format!("node {old} is not a member"))
            .hint("List the members: preau member list"));
    }
    add(&cluster, &args.new).await?;
    let loss = history::hand_over(&cluster, old, |id| id == new).await;
    // A leader that had just been elected has heard of the others by now.
    let members = cluster
        .leader_status()
        .await
        .map_or(members, |it| it.members);
    let mut reported = String::new();
    while let Err(failure) = promote(&cluster, new, old).await {
        // It still has to catch up.
        if !failure.is(Reason::MembershipRefused) {
            return Err(failure);
        }
        let why = match cluster.leader_status().await {
            Ok(status) => progress(&status, new),
            Err(_) => "the leader does not answer".into(),
        };
        if why != reported {
            eprintln!("waiting: {why}");
            reported = why;
        }
        sleep(RETRY_AFTER).await;
    }
    // The next replacement may follow at once.
    let loss = match loss {
        None => history::fill(&cluster, new).await,
        loss => loss,
    };
    loss.inspect(|it| warn(it));
    warn_of_weakness(&members, old, Some(new));
    output.show(&Replaced { old, new }, |it| {
        format!("node {} replaced by node {}", it.old, it.new)
    })
}

/// Warns if the voters that a change leaves suggest a mistyped id.
fn warn_of_weakness(before: &[v1::Member], removed: u64, added: Option<u64>) {
    let stays = |it: &&v1::Member| it.voter && it.node_id != removed && Some(it.node_id) != added;
    let is_silent = |it: &&&v1::Member| it.last_seen_ms.is_none_or(|ms| ms > SILENT_MS);
    let others = Vec::from_iter(before.iter().filter(stays));
    for it in others.iter().filter(is_silent) {
        warn(&format!(
            "node {} at {} is still a voter, and doesn't answer; start or replace it",
            it.node_id, it.address
        ));
    }
    let voters = others.len() + usize::from(added.is_some());
    if voters < 3 && voters < before.iter().filter(|it| it.voter).count() {
        let voters = counted(voters as u64, "voter");
        warn(&format!(
            "with {voters}, the cluster stops if one fails; run three"
        ));
    }
}

/// Says how far a new member is from its vote.
fn progress(status: &v1::StatusResponse, node_id: u64) -> String {
    let member = status.members.iter().find(|it| it.node_id == node_id);
    match member.and_then(|it| behind(status, it)) {
        None => format!("node {node_id} has not answered yet"),
        Some(0) => format!("node {node_id} has the log, but can't be promoted yet"),
        Some(lag) => format!("node {node_id} lacks {lag} log entries"),
    }
}

/// Returns the log entries that a member lacks, if the leader knows.
fn behind(status: &v1::StatusResponse, member: &v1::Member) -> Option<u64> {
    match member.node_id == status.leader_id {
        true => Some(0),
        false => Some(status.last_log_index.saturating_sub(member.matched_index?)),
    }
}

fn done(node_id: u64, done: &'static str, output: Output) -> Result<(), Failure> {
    output.show(&Done { node_id, done }, |d| {
        format!("node {} {}", d.node_id, d.done)
    })
}

async fn list(args: &List, output: Output) -> Result<(), Failure> {
    let status = args.cluster.cluster()?.leader_status().await?;
    let listed = |m: &v1::Member| {
        let leader = m.node_id == status.leader_id;
        Listed {
            node_id: m.node_id,
            address: m.address.clone(),
            voter: m.voter,
            leader,
            behind: behind(&status, m),
            last_seen_ms: m.last_seen_ms,
        }
    };
    let members = Members {
        leader_id: (status.leader_id != 0).then_some(status.leader_id),
        members: status.members.iter().map(listed).collect(),
        cluster_id: status.cluster_id,
    };
    output.show(&members, |members| {
        if members.members.is_empty() {
            return NO_CLUSTER.to_owned();
        }
        let mut rows = table(&[">NODE", "ADDRESS", "ROLE", ">BEHIND", ">LAST SEEN"]);
        for m in &members.members {
            let role = match (m.leader, m.voter) {
                (true, _) => "leader",
                (false, true) => "voter",
                (false, false) => "learner",
            };
            let last_seen = m.last_seen_ms.map(|ms| format!("{} ms ago", thousands(ms)));
            rows.add_row([
                m.node_id.to_string(),
                m.address.clone(),
                role.to_owned(),
                m.behind.map_or("-".into(), thousands),
                last_seen.unwrap_or("-".into()),
            ]);
        }
        rows.trim_fmt()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_an_id_and_an_address() {
        let member: Member = "4=node-4.example:4501".parse().unwrap();
        assert_eq!(
            (member.node_id, member.address.as_str()),
            (4, "node-4.example:4501")
        );
        assert!("4=[::1]:4501".parse::<Member>().is_ok());
        for bad in [
            "",
            "4",
            "0=a:1",
            "x=a:1",
            "4=a",
            "4=:1",
            "4=a:0",
            "4=a:99999",
            "4=http://a:1",
        ] {
            assert!(bad.parse::<Member>().is_err(), "{bad}");
        }
    }
}
