//! `ClusterService`: the members, the leader and the status of the cluster, for operators.

use std::time::UNIX_EPOCH;

use api::status::{self, Reason};
use api::v1;
use api::v1::cluster_service_server::ClusterService;
use quota::{MemberChange, State};
use tonic::{Request, Response, Status};

use super::context::{Context, refuse};
use crate::raft::{MemberError, Role};
use crate::wall_clock::unix_time_ms;

/// The service.
pub(crate) struct Cluster(pub Context);

#[tonic::async_trait]
impl ClusterService for Cluster {
    async fn init(
        &self,
        request: Request<v1::InitRequest>,
    ) -> Result<Response<v1::InitResponse>, Status> {
        let call = self.0.start_call(&request)?;
        let caller = self.0.caller(&request)?;
        // A node without a cluster has an empty access list, which only the first admin may fill.
        self.0.check_admin(&caller, "found a cluster")?;
        let v1::InitRequest { members, name } = request.into_inner();
        let members = members
            .into_iter()
            .map(|member| (member.node_id, member.address))
            .collect();
        // In a task of its own, which goes on if the caller gives up: an unfinished cluster would block a retry on
        // another node.
        let replica = self.0.replica.clone();
        let founding = tokio::spawn(async move { replica.members().found(name, members).await });
        let founded = async {
            let founded = founding.await;
            founded
                .map_err(|e| Status::from(Reason::Internal.error(format!("init: {e}"))))?
                .map_err(|e| self.0.member_failed(e))
        };
        call.run(founded).await?;
        Ok(Response::new(v1::InitResponse {}))
    }

    async fn status(
        &self,
        request: Request<v1::StatusRequest>,
    ) -> Result<Response<v1::StatusResponse>, Status> {
        let _call = self.0.start_call(&request)?;
        let caller = self.0.caller(&request)?;
        self.0.read(&caller, |_| Ok(()))?;
        Ok(Response::new(self.0.status()))
    }

    async fn add_member(
        &self,
        request: Request<v1::AddMemberRequest>,
    ) -> Result<Response<v1::AddMemberResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                let is_given = message.member.is_some();
                let v1::MemberAddress { node_id, address } = message.member.unwrap_or_default();
                let change = MemberChange::Add {
                    node_id,
                    address: address.clone(),
                };
                // Before the request is checked, because its errors tell about the members.
                let record = context.authorize_members(&caller, change).await?;
                if !is_given {
                    return Err(refuse("member", "nothing", "a node's id and address"));
                }
                let release = context.gossip.check_release(node_id, &address);
                let record = async {
                    release.await?;
                    record.await
                };
                let members = context.replica.members();
                let added = members.add_learner(node_id, address.clone(), record).await;
                added.map_err(|e| context.member_failed(in_field("member", e)))?;
                Ok(v1::AddMemberResponse {})
            })
            .await
    }

    async fn promote_member(
        &self,
        request: Request<v1::PromoteMemberRequest>,
    ) -> Result<Response<v1::PromoteMemberResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                let v1::PromoteMemberRequest { node_id, replaces } = message;
                let promote = MemberChange::Promote { node_id };
                let promote = context.authorize_members(&caller, promote).await?;
                let remove = MemberChange::Remove { node_id: replaces };
                let remove = match replaces {
                    0 => None,
                    _ => Some(context.authorize_members(&caller, remove).await?),
                };
                let record = async {
                    promote.await?;
                    match remove {
                        Some(remove) => remove.await,
                        None => Ok(()),
                    }
                };
                let members = context.replica.members();
                let promoted = members.promote(node_id, replaces, record);
                promoted.await.map_err(|e| context.member_failed(e))?;
                Ok(v1::PromoteMemberResponse {})
            })
            .await
    }

    async fn remove_member(
        &self,
        request: Request<v1::RemoveMemberRequest>,
    ) -> Result<Response<v1::RemoveMemberResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                let node_id = message.node_id;
                let change = MemberChange::Remove { node_id };
                let record = context.authorize_members(&caller, change).await?;
                let removed = context.replica.members().remove(node_id, record);
                removed.await.map_err(|e| context.member_failed(e))?;
                Ok(v1::RemoveMemberResponse {})
            })
            .await
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::TransferLeaderRequest>,
    ) -> Result<Response<v1::TransferLeaderResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                let to = message.node_id;
                let change = MemberChange::TransferLeadership {
                    node_id: Some(to).filter(|&id| id != 0),
                };
                let record = context.authorize_members(&caller, change).await?;
                let members = context.replica.members();
                let leader = members.transfer_leadership(to, record).await;
                let leader_id = leader.map_err(|e| context.member_failed(e))?;
                Ok(v1::TransferLeaderResponse { leader_id })
            })
            .await
    }
}

impl Context {
    fn status(&self) -> v1::StatusResponse {
        let status = self.replica.status();
        let role = match status.role {
            Role::Leader => v1::NodeRole::Leader,
            Role::Follower => v1::NodeRole::Follower,
            Role::Candidate => v1::NodeRole::Candidate,
            Role::Learner => v1::NodeRole::Learner,
            Role::Uninitialized => v1::NodeRole::Uninitialized,
        };
        let members = status.members.into_iter().map(|member| v1::Member {
            node_id: member.node_id,
            address: member.address,
            voter: member.voter,
            matched_index: member.matched_index,
            last_seen_ms: member.last_seen_ms,
            state_differs: self.gossip.differs(member.node_id),
        });
        v1::StatusResponse {
            node_id: status.node_id,
            cluster_id: status.cluster_id.unwrap_or_default(),
            version: env!("CARGO_PKG_VERSION").into(),
            role: role.into(),
            term: status.term,
            leader_id: status.leader_id.unwrap_or(0),
            last_log_index: status.last_log_index,
            committed_index: status.committed_index,
            applied_index: status.applied_index,
            snapshot_index: status.snapshot_index,
            purged_index: status.purged_index,
            disk_bytes: status.disk_bytes,
            cluster_time_ms: status.cluster_time_ms,
            members: members.collect(),
            refused_calls: self.permissions.refused(),
            certificate_expires_unix_s: self.certificate_expires_s(),
            unix_ms: unix_time_ms(),
            cluster_version: self.replica.with_state(State::version).into(),
            allowed_cluster_version: self.gossip.allowed_version().into(),
            moved_to: self.gossip.moved_to().unwrap_or_default().into(),
            claimed_by: self.replica.members().claimed_by().unwrap_or_default(),
            stalled: self.replica.is_stalled(),
            applied_ago_ms: (self.replica.last_batch_age())
                .and_then(|it| it.as_millis().try_into().ok()),
            lost_entries: self.replica.lost_entries(),
            disk_sync_ms: self
                .replica
                .sync_time()
                .as_millis()
                .try_into()
                .unwrap_or(u64::MAX),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
        }
    }

    pub fn certificate_expires_s(&self) -> Option<i64> {
        let expires = self.tls.as_ref()?.certificate_expires()?;
        let since = expires.duration_since(UNIX_EPOCH).ok()?;
        i64::try_from(since.as_secs()).ok()
    }

    pub(super) fn member_failed(&self, error: MemberError) -> Status {
        match error {
            MemberError::Request(error) => self.request_failed(error),
            MemberError::Invalid(error) => refuse(&error.field, error.value, error.expected),
            MemberError::NoSuchMember(node_id) => Reason::NoSuchMember
                .error(error.to_string())
                .with("node_id", node_id)
                .into(),
            MemberError::Refused(why) => Reason::MembershipRefused.error(why).into(),
            MemberError::NotRecorded(refusal) => status::refused(&refusal),
            MemberError::Unreachable(why) => Reason::MemberUnreachable.error(why).into(),
        }
    }
}

/// Puts the name of the enclosing message in front of the field that an error names.
fn in_field(parent: &str, error: MemberError) -> MemberError {
    match error {
        MemberError::Invalid(mut error) => {
            error.field = format!("{parent}.{}", error.field);
            MemberError::Invalid(error)
        }
        error => error,
    }
}
