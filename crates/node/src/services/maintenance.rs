//! `MaintenanceService`: checks and repairs, for operators.

use std::cmp::Reverse;
use std::sync::Arc;

use api::v1;
use api::v1::maintenance_service_server::MaintenanceService;
use quota::{CertificateSet, Command, LeaseId, MemberChange, RegionHealth, Return, Revoke, Role};
use tonic::{Request, Response, Status};

use super::context::{Context, refuse};
use crate::config::MAX_MEMBERS;
use crate::connections::Places;
use crate::diagnosis::{below_guarantee, silent_holders};
use crate::raft::MemberError;

/// An entry that is younger than this proves that the cluster commits, in milliseconds. It also
/// limits how fast viewers can make the log grow.
const FRESH_MS: u64 = 1_000;
/// Oldest answer of a member that works, in milliseconds: a heartbeat and two slow round trips.
const HEARD_MS: u64 = 1_500;
/// Longest list in an answer.
const MAX_LISTED: usize = 2_000;

/// The service.
pub(crate) struct Maintenance(pub Context, pub Arc<Places>);

#[tonic::async_trait]
impl MaintenanceService for Maintenance {
    async fn probe(
        &self,
        request: Request<v1::ProbeRequest>,
    ) -> Result<Response<v1::ProbeResponse>, Status> {
        let here = |context: Context, caller, _| async move {
            context.barrier().await?;
            context.read(&caller, |_| Ok(()))?;
            commit(&context).await?;
            Ok(answer(
                context
                    .replica
                    .with_state(|state| state.health(state.now_ms())),
            ))
        };
        self.0.at_leader(request, here).await
    }

    async fn diagnose(
        &self,
        request: Request<v1::DiagnoseRequest>,
    ) -> Result<Response<v1::DiagnoseResponse>, Status> {
        let here = |context: Context, caller, _| async move {
            context.barrier().await?;
            let health = context.read(&caller, |state| Ok(state.health(state.now_ms())))?;
            let mut response = v1::DiagnoseResponse::default();
            let (replica, holders) = (&context.replica, &context.diagnosis.holders);
            response.findings = context.diagnosis.findings();
            replica.with_state(|state| {
                response.caller = context.limited_role(state, &caller).map(Into::into);
                for pool in state.pools() {
                    let regions = state.region_details(&pool.name);
                    let below = regions
                        .iter()
                        .filter_map(|it| below_guarantee(&pool.name, it));
                    response.findings.splice(..0, below);
                }
                let silent = health.iter().flat_map(|it| silent_holders(state, it));
                response.findings.extend(holders.findings(state));
                response.findings.extend(silent.take(MAX_LISTED));
            });
            response.findings.sort_by_key(|it| !it.urgent);
            response.unheard_gates = context.diagnosis.unheard(health);
            response.oldest_answer_ms = holders.oldest_answer().map(|it| it.as_millis() as u64);
            let members = replica.status().members.into_iter();
            let heard = members.filter(|it| it.last_seen_ms.is_some_and(|ms| ms < HEARD_MS));
            response.heard_nodes = heard.map(|it| it.node_id).collect();
            response.findings.truncate(MAX_LISTED);
            response.observers = context.diagnosis.observers();
            response.observers.truncate(MAX_LISTED);
            response.releases = context.diagnosis.releases();
            response.releases.truncate(MAX_LISTED);
            Ok(response)
        };
        // Only this node knows the account, and the leader may be another.
        let is_viewer = crate::access::only_looks(&request);
        let mut response = self.0.at_leader(request, here).await?;
        if is_viewer {
            let caller = response.get_mut().caller.insert(Default::default());
            caller.set_role(v1::Role::Viewer);
        }
        Ok(response)
    }

    async fn ask_gates(
        &self,
        request: Request<v1::AskGatesRequest>,
    ) -> Result<Response<v1::AskGatesResponse>, Status> {
        let here = |context: Context, caller, message: v1::AskGatesRequest| async move {
            context.barrier().await?;
            let gates = context.read(&caller, |state| {
                let entry = context.operator(state, &caller, "ask the gates")?;
                let mut regions = state.health(state.now_ms());
                regions.retain(|it| entry.is_none_or(|own| own.has(&it.pool, Some(&it.region))));
                Ok(regions.iter().flat_map(to_ask).collect())
            })?;
            let question = message.question.filter(|it| it.kind.is_some());
            let question =
                question.ok_or_else(|| refuse("question", "none", "a trial or a reference"))?;
            let mut gates = context.diagnosis.questions.ask(question, gates).await;
            gates.truncate(MAX_LISTED);
            Ok(v1::AskGatesResponse { gates })
        };
        self.0.at_leader(request, here).await
    }

    async fn check_certificates(
        &self,
        request: Request<v1::CheckCertificatesRequest>,
    ) -> Result<Response<v1::CheckCertificatesResponse>, Status> {
        let Self(context, places) = self;
        let _call = context.start_call(&request)?;
        let caller = context.caller(&request)?;
        let is_admin = context.read(&caller, |state| Ok(context.is_admin(state, &caller)))?;
        let mut response = v1::CheckCertificatesResponse::default();
        let credentials = context.tls.as_ref().map(api::tls::Client::credentials);
        let problem = credentials.and_then(|it| it.problem().or_else(|| it.revoked().problem()));
        response.revoked = credentials.map(|it| it.revoked().count());
        (response.problem, response.callers) = (problem.unwrap_or_default(), places.callers());
        context.replica.with_state(|state| {
            response.callers.retain(|it| {
                let entry = state.caller(&it.name).and_then(|id| state.entry_of(id));
                caller.name.as_deref() == Some(&it.name)
                    || entry.is_some_and(|entry| is_admin || entry.role == Role::FrontEnd)
            });
        });
        Ok(Response::new(response))
    }

    async fn revoke_certificates(
        &self,
        request: Request<v1::RevokeCertificatesRequest>,
    ) -> Result<Response<v1::RevokeCertificatesResponse>, Status> {
        let here = |context: Context, caller, message: v1::RevokeCertificatesRequest| async move {
            let certificates = CertificateSet::from(&message.certificates.unwrap_or_default());
            let revoke = Revoke {
                name: Some(message.name),
                certificates: certificates.clone(),
            };
            let proposal = context.prepare(&caller, revoke.into()).await?;
            let checked = context.gossip.check_revocation(&certificates).await;
            checked.map_err(|error| context.member_failed(error))?;
            context.submit(&caller, proposal).await?;
            Ok(v1::RevokeCertificatesResponse {})
        };
        self.0.at_leader(request, here).await
    }

    async fn describe_history(
        &self,
        request: Request<v1::DescribeHistoryRequest>,
    ) -> Result<Response<v1::DescribeHistoryResponse>, Status> {
        let context = &self.0;
        let call = context.start_call(&request)?;
        context.read(&context.caller(&request)?, |_| Ok(()))?;
        let describe = async {
            let mut response = context.history_losses().await;
            let v1::DescribeHistoryRequest {
                pool, since_unix_s, ..
            } = request.get_ref();
            if !pool.is_empty() {
                let starts = context
                    .replica
                    .with_state(|it| it.starts(pool, *since_unix_s));
                (response.created_unix_s, response.elected_unix_s) =
                    (starts.created_s, starts.elected_s);
            }
            if request.get_ref().with_days {
                response.days = context.history_days().await?;
            }
            Ok(response)
        };
        Ok(Response::new(call.run(describe).await?))
    }

    async fn list_owned_leases(
        &self,
        request: Request<v1::ListOwnedLeasesRequest>,
    ) -> Result<Response<v1::ListOwnedLeasesResponse>, Status> {
        self.0
            .answer_read(request, false, |context, state, caller, message| {
                context.require_admin(state, caller, "list a caller's leases")?;
                let leases = state.leases_owned_by(&message.name).take(MAX_LISTED);
                let leases = leases.map(|lease| api::lease(lease, None)).collect();
                Ok(v1::ListOwnedLeasesResponse { leases })
            })
            .await
    }

    async fn move_members(
        &self,
        request: Request<v1::MoveMembersRequest>,
    ) -> Result<Response<v1::MoveMembersResponse>, Status> {
        let context = &self.0;
        let call = context.start_call(&request)?;
        let caller = context.caller(&request)?;
        context.check_admin(&caller, "change the cluster's members")?;
        let members = request.into_inner().members.into_iter();
        let moves: Vec<_> = members.map(|one| (one.node_id, one.address)).collect();
        if !(1..=MAX_MEMBERS).contains(&moves.len()) {
            return Err(refuse(
                "members",
                moves.len(),
                format!("1 to {MAX_MEMBERS}"),
            ));
        }
        let relocate = async {
            // Only the leader gets here, and only it can authorize a command.
            let record = async {
                for (node_id, address) in moves.iter().cloned() {
                    let change = MemberChange::Add { node_id, address };
                    let record = context.authorize_members(&caller, change).await;
                    record
                        .map_err(|why| MemberError::Refused(why.message().into()))?
                        .await?;
                }
                Ok(())
            };
            let stored = context.replica.members().relocate(&moves, record).await;
            stored.map_err(|error| context.member_failed(error))
        };
        let stored = call.run(relocate).await?;
        Ok(Response::new(v1::MoveMembersResponse { stored }))
    }
}

fn to_ask(health: &RegionHealth) -> impl Iterator<Item = v1::AskedGate> {
    health.gates.iter().map(|gate| v1::AskedGate {
        pool: health.pool.clone(),
        region: health.region.clone(),
        gate: gate.holder.clone(),
        answer: None,
    })
}

/// Sends a command through the log, unless one has just gone that way.
async fn commit(context: &Context) -> Result<(), Status> {
    let replica = &context.replica;
    if replica
        .last_batch_age()
        .is_some_and(|age| age.as_millis() < FRESH_MS.into())
    {
        return Ok(());
    }
    // No lease has this id, so the command changes nothing, in any cluster version.
    let (lease, seq) = (LeaseId(0), 1);
    let outcome = replica
        .propose(Command::Return(Return { lease, seq }))
        .await;
    outcome
        .map(drop)
        .map_err(|error| context.request_failed(error))
}

fn answer(regions: Vec<RegionHealth>) -> v1::ProbeResponse {
    let mut all = v1::ProbeResponse::default();
    for health in regions {
        let (pool, region) = (&health.pool, &health.region);
        let reporting = health.gates.iter().filter(|gate| !gate.is_silent).count();
        let reporting = u32::try_from(reporting).unwrap_or(u32::MAX);
        if reporting < health.expected_gates {
            all.missing.push(v1::MissingGates {
                pool: pool.clone(),
                region: region.clone(),
                reporting,
                expected: health.expected_gates,
            });
        }
        all.gates
            .extend(health.gates.into_iter().map(|gate| v1::GateStatus {
                pool: pool.clone(),
                region: region.clone(),
                holder: gate.holder,
                reported_ago_ms: gate.reported_ago_ms,
                silent: gate.is_silent,
                slots: gate.slots,
                in_use: gate.in_use,
                waiting: gate.waiting,
            }));
        all.stuck
            .extend(health.stuck.into_iter().map(|lease| v1::StuckLease {
                pool: pool.clone(),
                region: region.clone(),
                holder: lease.holder,
                slots: lease.slots,
                free_in_ms: lease.free_in_ms,
                restarted: lease.has_restarted,
            }));
    }
    all.gates.sort_by_key(|gate| !gate.silent);
    all.stuck.sort_by_key(|lease| Reverse(lease.slots));
    all.gates.truncate(MAX_LISTED);
    all.missing.truncate(MAX_LISTED);
    all.stuck.truncate(MAX_LISTED);
    all
}
