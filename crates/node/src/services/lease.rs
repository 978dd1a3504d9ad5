//! `LeaseService`: leases, for front-ends.

use api::v1::lease_service_server::LeaseService;
use api::{status, v1};
use quota::{Command, LeaseId, Refusal, State};
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use super::context::{Context, regions};
use super::hold;
use crate::forecasts::Forecasts;

/// The service.
pub(crate) struct Leases(pub Context);

#[tonic::async_trait]
impl LeaseService for Leases {
    async fn lease(
        &self,
        request: Request<v1::LeaseRequest>,
    ) -> Result<Response<v1::LeaseResponse>, Status> {
        self.0.lost_cluster.hear(request.get_ref().kept);
        let answered = self
            .0
            .at_leader(request, |context, caller, message| async move {
                let reply = context
                    .propose(&caller, Command::Take(message.into()))
                    .await?;
                let grant = Some(api::grant(reply)?);
                Ok(v1::LeaseResponse { grant })
            })
            .await?;
        has_grant(answered.get_ref().grant.as_ref())?;
        Ok(answered)
    }

    async fn renew(
        &self,
        request: Request<v1::RenewRequest>,
    ) -> Result<Response<v1::RenewResponse>, Status> {
        self.0.lost_cluster.hear(request.get_ref().kept);
        let answered = self
            .0
            .at_leader(request, |context, caller, message| async move {
                context.renew(&caller, message, None).await
            })
            .await?;
        has_grant(answered.get_ref().grant.as_ref())?;
        Ok(answered)
    }

    async fn r#return(
        &self,
        request: Request<v1::ReturnRequest>,
    ) -> Result<Response<v1::ReturnResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                api::returned(
                    context
                        .propose(&caller, Command::Return(message.into()))
                        .await?,
                )
            })
            .await
    }

    async fn lease_batch(
        &self,
        request: Request<v1::LeaseBatchRequest>,
    ) -> Result<Response<v1::LeaseBatchResponse>, Status> {
        let caller = self.0.caller(&request)?;
        let (metadata, _, batch) = request.into_parts();
        let responses = self.0.batch(caller, &metadata, batch.requests).await?;
        self.0.calls.count_each(&responses);
        let mut answer = v1::LeaseBatchResponse::from(responses);
        answer.nodes = self.0.replica.members().voter_addresses();
        Ok(Response::new(answer))
    }

    type HoldStream = BoxStream<v1::HoldResponse>;

    async fn hold(
        &self,
        request: Request<Streaming<v1::HoldRequest>>,
    ) -> Result<Response<Self::HoldStream>, Status> {
        let caller = self.0.caller(&request)?;
        let answers = hold::open(self.0.clone(), caller, request.into_inner());
        answers.await.map(Response::new)
    }

    async fn get_terms(
        &self,
        request: Request<v1::GetTermsRequest>,
    ) -> Result<Response<v1::GetTermsResponse>, Status> {
        let answer = self
            .0
            .answer_read(request, false, |context, state, _, message| {
                let now_ms = context.replica.time_ms(state);
                Ok(state.terms(LeaseId(message.lease_id), now_ms)?.into())
            });
        answer.await
    }

    async fn inspect(
        &self,
        request: Request<v1::InspectRequest>,
    ) -> Result<Response<v1::InspectResponse>, Status> {
        let stale = request.get_ref().stale;
        self.0
            .answer_read(request, stale, |context, state, _, message| {
                let replica = &context.replica;
                inspect(state, replica.forecasts(), replica.time_ms(state), message)
            })
            .await
    }
}

/// Checks that the leader's answer to a forwarded call has a grant.
fn has_grant(grant: Option<&v1::Grant>) -> Result<(), Status> {
    let what = "the leader answered without a grant";
    grant
        .map(|_| ())
        .ok_or_else(|| status::Reason::Internal.error(what).into())
}

fn inspect(
    state: &State,
    forecasts: &Forecasts,
    now_ms: u64,
    request: &v1::InspectRequest,
) -> Result<v1::InspectResponse, Refusal> {
    let (pool, region) = (&request.pool, &request.region);
    let status = state
        .pool(pool)
        .ok_or_else(|| Refusal::NoSuchPool { pool: pool.clone() })?;
    let mut regions = regions(state, forecasts, pool);
    if !region.is_empty() {
        regions.retain(|known| known.name == *region);
        if regions.is_empty() {
            return Err(Refusal::NoSuchRegion {
                pool: pool.clone(),
                region: region.clone(),
            });
        }
    }
    Ok(v1::InspectResponse {
        pool: Some(status.into()),
        regions,
        cluster_time_ms: now_ms,
    })
}
