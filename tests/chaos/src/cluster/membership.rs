//! Membership changes as an operator makes them, repeated until the leader shows the result.

use std::future::Future;
use std::time::Duration;

use api::connect::Connection;
use api::v1;
use api::v1::cluster_service_client::ClusterServiceClient;
use testkit::within;
use tonic::Status;

use super::nodes::Cluster;

/// Time for a membership change, or for the cluster to become healthy.
const TIMEOUT: Duration = Duration::from_secs(45);
const CALL_TIMEOUT: Duration = Duration::from_secs(8);
/// Log entries by which a healthy follower may lag: under load it never has all of them.
const MAX_LAG: u64 = 1_000;

/// Starts a new node and makes it a voter.
pub async fn add_voter(cluster: &mut Cluster) -> Result<(), String> {
    let id = cluster.add()?;
    cluster.wait_until_up(id).await?;
    let address = cluster.address(id)?;
    change(
        cluster,
        &format!("add node {id} as a learner"),
        |members| members.iter().any(|member| member.node_id == id),
        |channel| {
            let member = v1::MemberAddress {
                node_id: id,
                address: address.clone(),
            };
            let message = v1::AddMemberRequest {
                member: Some(member),
            };
            async move {
                let mut service = ClusterServiceClient::new(channel);
                service.add_member(message).await.map(drop)
            }
        },
    )
    .await?;
    change(
        cluster,
        &format!("promote node {id}"),
        |members| members.iter().any(|m| m.node_id == id && m.voter),
        |channel| async move {
            let mut service = ClusterServiceClient::new(channel);
            let message = v1::PromoteMemberRequest {
                node_id: id,
                replaces: 0,
            };
            service.promote_member(message).await.map(drop)
        },
    )
    .await
}

/// Removes a member, kills it and deletes its data.
pub async fn remove(cluster: &mut Cluster, id: u64) -> Result<(), String> {
    change(
        cluster,
        &format!("remove node {id}"),
        |members| members.iter().all(|member| member.node_id != id),
        |channel| async move {
            let mut service = ClusterServiceClient::new(channel);
            let message = v1::RemoveMemberRequest { node_id: id };
            service.remove_member(message).await.map(drop)
        },
    )
    .await?;
    cluster.remove(id)
}

/// Asks the leader to hand over to another node.
pub async fn transfer_leader(cluster: &Cluster, to: u64) -> Result<(), Status> {
    let nodes = cluster.client().map_err(Status::internal)?;
    nodes
        .call(CALL_TIMEOUT, |channel| async move {
            let mut service = ClusterServiceClient::new(channel);
            let message = v1::TransferLeaderRequest { node_id: to };
            service.transfer_leader(message).await.map(drop)
        })
        .await
}

/// Repeats a call until the leader's list of members satisfies `is_done`.
async fn change<F, Fut>(
    cluster: &Cluster,
    what: &str,
    is_done: impl Fn(&[v1::Member]) -> bool,
    call: F,
) -> Result<(), String>
where
    F: Fn(Connection) -> Fut,
    Fut: Future<Output = Result<(), Status>>,
{
    let nodes = cluster.client()?;
    within(TIMEOUT, what, async || {
        if let Some(leader) = leader(cluster).await
            && is_done(&leader.members)
        {
            return Ok(());
        }
        let answer = nodes.call(CALL_TIMEOUT, &call).await;
        Err(format!("the last answer was {answer:?}"))
    })
    .await
}

/// Status of the leader. If two nodes believe that they lead, the higher term counts.
async fn leader(cluster: &Cluster) -> Option<v1::StatusResponse> {
    let mut leader: Option<v1::StatusResponse> = None;
    for id in cluster.ids() {
        let Ok(status) = cluster.connections.status(id).await else {
            continue;
        };
        let leads = status.role() == v1::NodeRole::Leader;
        if leads && leader.as_ref().is_none_or(|other| other.term < status.term) {
            leader = Some(status);
        }
    }
    leader
}

/// Waits until every node follows the same leader and has caught up with it.
pub async fn wait_until_healthy(cluster: &Cluster) -> Result<(), String> {
    within(TIMEOUT, "a healthy cluster", async || {
        let leader = leader(cluster).await.ok_or("no leader")?;
        let mut behind = Vec::new();
        for id in cluster.ids() {
            let status = cluster.connections.status(id).await;
            let follows = status.is_ok_and(|status| {
                status.leader_id == leader.node_id
                    && status.applied_index + MAX_LAG >= leader.committed_index
            });
            if !follows {
                behind.push(id);
            }
        }
        if behind.is_empty() {
            return Ok(());
        }
        Err(format!(
            "nodes {behind:?} don't follow node {}",
            leader.node_id
        ))
    })
    .await
}
