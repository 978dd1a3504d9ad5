//! Sends the keeper's requests as gRPC calls and converts the answers.

use std::time::Duration;

use api::connect::Connection;
use api::{unary, v1};
use quota::{Fence, GateReport, Grant, LeaseId, Terms};
use tonic::{Code, Status};

use super::known::Known;
use super::queue_reports;
use crate::clock;
use crate::nodes::{self, Nodes};
use crate::shared_queue::KnownRules;
use api::health::ANSWER_AGE;
use front_end::lease::{Answer, Names, Refused, Request};

/// Outcome of a request.
pub enum Outcome {
    /// The cluster carried it out.
    Answered(Answer, Option<QueueTerms>),
    /// The cluster refused it. Repeating it would not help.
    Refused(Refused, Status),
    /// No answer came, so the cluster may have carried it out or not.
    Failed(Status),
}

/// The terms in the answer to a queue's report.
pub struct QueueTerms {
    /// The pool's rules, if they have changed.
    pub rules: Option<KnownRules>,
    pub pace: Option<Duration>,
}

/// Sends a request, on one node after another, until the cluster answers or the time is up.
pub async fn send(
    nodes: &Nodes,
    (within, longest): (Duration, Duration),
    names: &Names,
    known: &Known,
    request: &Request,
) -> Outcome {
    match nodes
        .call_patiently(within, longest, |channel| {
            one_try(channel, nodes, names, known, request)
        })
        .await
    {
        Ok((answer, terms)) => Outcome::Answered(answer, terms),
        Err(status) if is_unanswered(&status) => Outcome::Failed(status),
        Err(status) => Outcome::Refused(refused(&status), status),
    }
}

/// Reads the terms of a lease.
pub async fn terms(
    nodes: &Nodes,
    (within, longest): (Duration, Duration),
    lease: LeaseId,
) -> Result<Terms, Status> {
    let request = v1::GetTermsRequest { lease_id: lease.0 };
    Ok(nodes.ask((within, longest), &request).await?.into())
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
) -> Result<(Answer, Option<QueueTerms>), Status> {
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
            let (renewed, fences) = renew(channel, request, gate.as_deref(), known).await?;
            let (response, directory) = (renewed.renew.unwrap_or_default(), renewed.directory);
            let fences = fences.into_iter().map(Into::into).collect();
            nodes.follow(&response.nodes);
            let grant = granted(response.grant)?;
            match response.queue {
                Some(queue) => {
                    let (grant, rules) = queue_reports::response(grant, queue, &known.rules);
                    let answer = match gate {
                        Some(_) => {
                            Answer::GateGrant(grant.into(), directory.map(Into::into), fences)
                        }
                        None => Answer::QueueGrant(Box::new(grant)),
                    };
                    let pace = response.pace_us.map(Duration::from_micros);
                    return Ok((answer, Some(QueueTerms { rules, pace })));
                }
                None => Answer::Grant(grant),
            }
        }
        Request::Return { lease, seq } => {
            let request = v1::ReturnRequest {
                lease_id: lease.0,
                seq,
            };
            unary::call(channel, tonic::Request::new(request)).await?;
            Answer::Returned
        }
    };
    Ok((answer, None))
}

/// Takes a lease, with the slots of earlier runs if these have stopped.
async fn take(
    channel: Connection,
    request: v1::LeaseRequest,
    takes_over: bool,
) -> Result<Option<v1::Grant>, Status> {
    if takes_over {
        let lease = Some(request);
        let request = tonic::Request::new(v1::TakeOverRequest { lease });
        return Ok(unary::call(channel, request).await?.into_inner().grant);
    }
    let response = unary::call(channel, tonic::Request::new(request)).await?;
    Ok(response.into_inner().grant)
}

/// Renews a lease by the call that the front-end needs.
async fn renew(
    channel: Connection,
    request: v1::RenewRequest,
    gate: Option<&(GateReport, Option<Fence>)>,
    known: &Known,
) -> Result<(v1::RenewGateResponse, Vec<v1::ListedFence>), Status> {
    if let Some((gate, fence)) = gate {
        let renewal = v1::RenewGateRequest {
            renew: Some(request),
            address: gate.address.clone(),
            readers: gate.readers.clone(),
            inherit: gate.inherit.iter().map(|lease| lease.0).collect(),
        };
        let Some(fence) = fence else {
            let answer = unary::call(channel, with_age(renewal, known)).await?;
            return Ok((answer.into_inner(), Vec::new()));
        };
        let request = v1::RenewFencedRequest {
            renewal: Some(renewal),
            fence: Some(fence.clone().into()),
        };
        let answer = unary::call(channel, with_age(request, known)).await?;
        let answer = answer.into_inner();
        return Ok((answer.renewal.unwrap_or_default(), answer.fences));
    }
    let response = unary::call(channel, with_age(request, known)).await?;
    let renewed = v1::RenewGateResponse {
        renew: Some(response.into_inner()),
        directory: None,
    };
    Ok((renewed, Vec::new()))
}

/// Adds the age of the last answer, because the cluster can't tell whether its answers arrive.
fn with_age<T>(message: T, known: &Known) -> tonic::Request<T> {
    let age_ms = clock::now().saturating_sub(known.answered).as_millis();
    let age_ms = u32::try_from(age_ms).unwrap_or(u32::MAX);
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert(ANSWER_AGE, age_ms.into());
    request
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
