//! Sends the keeper's requests as gRPC calls and converts the answers.

use std::time::Duration;

use api::connect::Connection;
use api::v1;
use api::v1::gate_service_client::GateServiceClient;
use api::v1::lease_service_client::LeaseServiceClient;
use api::v1::restart_service_client::RestartServiceClient;
use quota::{Directory, GateReport, Grant, LeaseId};
use tonic::{Code, Status};

use super::known::Known;
use super::queue_reports;
use crate::nodes::{self, Nodes};
use crate::shared_queue::KnownRules;
use front_end::lease::{Answer, Refused, Request};

/// Names that identify a holder.
#[derive(Debug, Clone)]
pub struct Names {
    pub pool: String,
    pub region: String,
    pub holder: String,
}

/// Outcome of a request.
pub enum Outcome {
    /// The cluster carried it out. The pool's rules come with it if they have changed.
    Answered(Answer, Option<KnownRules>),
    /// The cluster refused it. Repeating it would not help.
    Refused(Refused, Status),
    /// No answer came, so the cluster may have carried it out or not.
    Failed(Status),
}

/// Sends a request, on one node after another, until the cluster answers or `within` has passed.
pub async fn send(
    nodes: &Nodes,
    within: Duration,
    names: &Names,
    known: &Known,
    request: &Request,
) -> Outcome {
    match nodes
        .call(within, |channel| {
            one_try(channel, nodes, names, known, request)
        })
        .await
    {
        Ok((answer, rules)) => Outcome::Answered(answer, rules),
        Err(status) if is_unanswered(&status) => Outcome::Failed(status),
        Err(status) => Outcome::Refused(refused(&status), status),
    }
}

/// Whether the cluster may have carried out a failed call.
pub fn is_unanswered(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Unknown
            | Code::Internal
    )
}

async fn one_try(
    channel: Connection,
    nodes: &Nodes,
    names: &Names,
    known: &Known,
    request: &Request,
) -> Result<(Answer, Option<KnownRules>), Status> {
    let answer = match *request {
        Request::Take {
            epoch,
            seq,
            wanted,
            kept,
        } => {
            let request = v1::LeaseRequest {
                pool: names.pool.clone(),
                region: names.region.clone(),
                holder: names.holder.clone(),
                epoch,
                seq,
                wanted,
                kept,
            };
            Answer::Grant(granted(take(channel, request, known.takes_over).await?)?)
        }
        Request::Renew {
            lease,
            seq,
            kept,
            wanted,
            ref queue,
            ref gate,
        } => {
            let request = v1::RenewRequest {
                lease_id: lease.0,
                seq,
                kept,
                wanted,
                queue: queue
                    .as_ref()
                    .map(|queue| queue_reports::request(queue, known)),
            };
            let (response, directory) = renew(channel, request, gate.as_deref()).await?;
            nodes.follow(&response.nodes);
            let grant = granted(response.grant)?;
            match response.queue {
                Some(queue) => {
                    let (grant, changed) = queue_reports::response(grant, queue, &known.rules);
                    let answer = match gate {
                        Some(_) => Answer::GateGrant(Box::new(grant), directory),
                        None => Answer::QueueGrant(Box::new(grant)),
                    };
                    return Ok((answer, changed));
                }
                None => Answer::Grant(grant),
            }
        }
        Request::Return { lease, seq } => {
            let request = v1::ReturnRequest {
                lease_id: lease.0,
                seq,
            };
            LeaseServiceClient::new(channel).r#return(request).await?;
            Answer::Returned
        }
    };
    Ok((answer, None))
}

/// Takes a lease, with the slots of earlier runs if these have stopped and the node can tell.
async fn take(
    channel: Connection,
    request: v1::LeaseRequest,
    takes_over: bool,
) -> Result<Option<v1::Grant>, Status> {
    if takes_over {
        let lease = Some(request.clone());
        let mut client = RestartServiceClient::new(channel.clone());
        match client.take_over(v1::TakeOverRequest { lease }).await {
            Err(status) if status.code() == Code::Unimplemented => {}
            answer => return Ok(answer?.into_inner().grant),
        }
    }
    let response = LeaseServiceClient::new(channel).lease(request).await?;
    Ok(response.into_inner().grant)
}

/// Renews a lease, as a gate if the front-end is one and the node knows of gates.
async fn renew(
    channel: Connection,
    request: v1::RenewRequest,
    gate: Option<&GateReport>,
) -> Result<(v1::RenewResponse, Option<Directory>), Status> {
    if let Some(gate) = gate {
        let request = v1::RenewGateRequest {
            renew: Some(request.clone()),
            address: gate.address.clone(),
            readers: gate.readers.clone(),
            inherit: gate.inherit.iter().map(|lease| lease.0).collect(),
        };
        match GateServiceClient::new(channel.clone())
            .renew_gate(request)
            .await
        {
            Err(status) if status.code() == Code::Unimplemented => {}
            answer => {
                let v1::RenewGateResponse { renew, directory } = answer?.into_inner();
                return Ok((renew.unwrap_or_default(), directory.map(Into::into)));
            }
        }
    }
    let response = LeaseServiceClient::new(channel).renew(request).await?;
    Ok((response.into_inner(), None))
}

/// Converts the grant of an answer.
pub fn granted(grant: Option<v1::Grant>) -> Result<Grant, Status> {
    let grant = grant.ok_or_else(|| Status::internal("the node's answer has no grant"))?;
    Ok(Grant {
        lease: LeaseId(grant.lease_id),
        slots: grant.slots,
        target: grant.target,
        ttl_ms: grant.ttl_ms,
        drift_ppm: grant.drift_ppm,
    })
}

/// Converts the status of a refused request.
pub fn refused(status: &Status) -> Refused {
    match nodes::reason(status).as_deref() {
        // A lease of another caller: this process has a new name since it took the lease.
        Some("LEASE_ENDED" | "NOT_OWNER") => Refused::Ended,
        Some("NO_SUCH_LEASE") => Refused::Unknown,
        Some("LEASE_CLOSING") => Refused::Closing,
        Some("STALE_EPOCH") => Refused::StaleEpoch {
            current: nodes::current_epoch(status),
        },
        Some("STALE_SEQ") => Refused::StaleSeq,
        Some("INVALID_FIELD") => Refused::Invalid,
        _ => Refused::Other,
    }
}
