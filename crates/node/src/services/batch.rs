//! Carries out many requests at once, for `LeaseBatch` and `Hold`. Each takes the steps of its
//! single call.

use api::status::Reason;
use api::v1::hold_request::Request;
use api::v1::hold_response::Response;
use api::v1::{HoldRequest, HoldResponse, LeaseBatchRequest};
use quota::{Command, Proposal, Reply};
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::context::{Context, refuse};
use super::renewal::Known;
use crate::access::Caller;

/// Most requests of one call.
const MAX_REQUESTS: usize = 1_024;

/// The kind of answer that a request gets.
enum Expected {
    Grant,
    Renewed(Known),
    Returned,
}

impl Context {
    /// Returns one answer for each request, in order.
    pub(super) async fn batch(
        &self,
        caller: Caller,
        metadata: &MetadataMap,
        requests: Vec<HoldRequest>,
    ) -> Result<Vec<HoldResponse>, Status> {
        let (count, most) = (
            requests.len(),
            MAX_REQUESTS.min(self.limiter.largest_batch()),
        );
        if count > most {
            return Err(refuse(
                "requests",
                count,
                format!("at most {most} in one batch"),
            ));
        }
        for it in &requests {
            match &it.request {
                Some(Request::Lease(it)) => self.lost_cluster.hear(it.kept),
                Some(Request::Renew(it)) => self.lost_cluster.hear(it.kept),
                _ => {}
            }
        }
        let _turn = self.turns.take(caller.name.as_deref(), count).await;
        let call = self
            .limiter
            .start_batch(metadata, caller.name.as_ref(), count)?;
        let here = |context: Self, caller, batch: LeaseBatchRequest| async move {
            Ok(context.batch_here(&caller, batch.requests).await?.into())
        };
        // A frozen leader would hold up a whole stream until the deadline.
        let give_up = self.until_next_leader();
        let answer = self.carry_out((call, caller), requests.into(), here, give_up);
        let responses = answer.await?.responses;
        (responses.len() == count)
            .then_some(responses)
            .ok_or_else(miscounted)
    }

    async fn until_next_leader(&self) -> Status {
        let (mut leaders, first) = (self.replica.watch_leader(), self.replica.leader());
        let is_same = || self.replica.leader().is_none_or(|it| Some(it) == first);
        while leaders.changed().await.is_ok() && is_same() {}
        let what = "the leader changed before it answered; send the request again";
        Reason::OutcomeUnknown.error(what).into()
    }

    async fn batch_here(
        &self,
        caller: &Caller,
        requests: Vec<HoldRequest>,
    ) -> Result<Vec<HoldResponse>, Status> {
        self.catch_up().await?;
        self.require_front_end(caller)
            .map_err(|why| self.refused(caller, &why))?;
        let mut proposals = Vec::with_capacity(requests.len());
        let mut expected = Vec::with_capacity(requests.len());
        for HoldRequest { tag, request, .. } in requests {
            let read = self.read_request(caller, request).await;
            let kind = read.map(|(proposal, kind)| {
                proposals.push(proposal);
                kind
            });
            expected.push((tag, kind));
        }
        let outcomes = self.replica.propose_all(proposals).await;
        let mut outcomes = outcomes.map_err(|it| self.request_failed(it))?.into_iter();
        let responses = expected.into_iter().map(|(tag, kind)| {
            let response = kind.and_then(|kind| {
                let outcome = outcomes.next().ok_or_else(miscounted)?;
                self.respond(kind, outcome.map_err(|why| self.refused(caller, &why))?)
            });
            HoldResponse::new(
                tag,
                response.unwrap_or_else(|it| Response::Failure((&it).into())),
            )
        });
        Ok(responses.collect())
    }

    async fn read_request(
        &self,
        caller: &Caller,
        request: Option<Request>,
    ) -> Result<(Proposal, Expected), Status> {
        let (operation, kind) = match request {
            Some(Request::Lease(it)) => (Command::Take(it.into()), Expected::Grant),
            Some(Request::Return(it)) => (Command::Return(it.into()), Expected::Returned),
            Some(Request::Renew(renewal)) => {
                let (operation, known) = self.read_renewal(renewal, None).await?;
                (operation, known.map_or(Expected::Grant, Expected::Renewed))
            }
            None => return Err(refuse("request", "none", "lease, renew or return")),
        };
        Ok((self.prepare(caller, operation).await?, kind))
    }

    fn respond(&self, kind: Expected, reply: Reply) -> Result<Response, Status> {
        Ok(match kind {
            Expected::Grant => {
                let grant = api::grant(reply)?;
                self.diagnosis.holders.note(&grant, false, None);
                Response::Grant(grant)
            }
            Expected::Returned => Response::Returned(api::returned(reply)?),
            Expected::Renewed(it) => {
                Response::Renewed(self.answer_renewal(Some(it), reply)?.into())
            }
        })
    }
}

fn miscounted() -> Status {
    let what = "the number of answers is not that of the requests";
    Reason::Internal.error(what).into()
}
