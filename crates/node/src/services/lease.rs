//! `LeaseService`: leases, for front-ends.

use std::sync::Arc;

use api::v1::lease_service_client::LeaseServiceClient as Client;
use api::v1::lease_service_server::LeaseService;
use api::{status, v1};
use quota::{
    Command, Fence, GateReport, LeaseId, Operation, QueueGrant, Refusal, RegionForecast,
    RenewFenced, RenewGate, Reply, Rules, State,
};
use tonic::{Request, Response, Status};

use super::context::{ANSWER_BYTES, Context, regions};
use crate::access::Caller;
use crate::forecasts::Forecasts;

/// The service.
pub(crate) struct Leases(pub Context);

#[tonic::async_trait]
impl LeaseService for Leases {
    async fn lease(
        &self,
        request: Request<v1::LeaseRequest>,
    ) -> Result<Response<v1::LeaseResponse>, Status> {
        let answered = self
            .0
            .at_leader(
                request,
                |context, caller, message| async move {
                    let reply = context
                        .propose(&caller, Command::Take(message.into()))
                        .await?;
                    let grant = Some(api::grant(reply)?);
                    Ok(v1::LeaseResponse { grant })
                },
                |channel, request| async { Client::new(channel).lease(request).await },
            )
            .await?;
        has_grant(answered.get_ref().grant.as_ref())?;
        Ok(answered)
    }

    async fn renew(
        &self,
        request: Request<v1::RenewRequest>,
    ) -> Result<Response<v1::RenewResponse>, Status> {
        let answered =
            self.0
                .at_leader(
                    request,
                    |context, caller, message| async move {
                        context.renew(&caller, message, None).await
                    },
                    |channel, request| async { Client::new(channel).renew(request).await },
                )
                .await?;
        has_grant(answered.get_ref().grant.as_ref())?;
        Ok(answered)
    }

    async fn r#return(
        &self,
        request: Request<v1::ReturnRequest>,
    ) -> Result<Response<v1::ReturnResponse>, Status> {
        self.0
            .at_leader(
                request,
                |context, caller, message| async move {
                    api::returned(
                        context
                            .propose(&caller, Command::Return(message.into()))
                            .await?,
                    )
                },
                |channel, request| async { Client::new(channel).r#return(request).await },
            )
            .await
    }

    async fn inspect(
        &self,
        request: Request<v1::InspectRequest>,
    ) -> Result<Response<v1::InspectResponse>, Status> {
        let stale = request.get_ref().stale;
        self.0
            .answer_read(
                request,
                stale,
                |context, state, _, message| {
                    let replica = &context.replica;
                    inspect(state, replica.forecasts(), replica.time_ms(state), message)
                },
                |channel, request| async {
                    let client = Client::new(channel);
                    let mut client = client.max_decoding_message_size(ANSWER_BYTES);
                    client.inspect(request).await
                },
            )
            .await
    }
}

/// A gate's addition to a renewal.
type GatePart = (GateReport, Option<Fence>);

impl Context {
    pub(super) async fn renew(
        &self,
        caller: &Caller,
        message: v1::RenewRequest,
        gate: Option<GatePart>,
    ) -> Result<v1::RenewResponse, Status> {
        let renewed = match &message.queue {
            Some(queue) => {
                let known = queue.rules_revision;
                self.renew_with_queue(caller, message, gate, known).await?
            }
            None => {
                let renew = read(message, gate, &Rules::default())?;
                let grant = api::grant(self.propose(caller, renew).await?)?;
                v1::RenewResponse {
                    grant: Some(grant),
                    ..v1::RenewResponse::default()
                }
            }
        };
        Ok(v1::RenewResponse {
            nodes: self.replica.members().voter_addresses(),
            ..renewed
        })
    }

    /// Renews a lease whose front-end has the rules and passes of revision `known`. Messages name a class, and the log has its
    /// position in the rules, which stays the same while any front-end reports a queue.
    async fn renew_with_queue(
        &self,
        caller: &Caller,
        mut message: v1::RenewRequest,
        gate: Option<GatePart>,
        known: u64,
    ) -> Result<v1::RenewResponse, Status> {
        let lease = LeaseId(message.lease_id);
        let mut rules = self.rules_of(lease);
        if rules.is_none() {
            // A new leader may have the lease in its log without having applied it.
            self.barrier().await?;
            rules = self.rules_of(lease);
        }
        let forecast_s = message.queue.as_ref().map_or(0, |queue| queue.forecast_s);
        let rules = match rules {
            Some((rules, _)) => rules,
            None => {
                // The state machine refuses an unknown lease. Its classes have no rules to go by.
                if let Some(queue) = &mut message.queue {
                    queue.waiting.clear();
                    queue.counts.clear();
                }
                Arc::default()
            }
        };
        match self.propose(caller, read(message, gate, &rules)?).await? {
            Reply::QueueGrant(granted) => {
                let now = self.rules_of(lease);
                let (rules, revision) = now.unwrap_or((rules, granted.rules_revision));
                let passes = (revision != known)
                    .then(|| self.replica.with_state(|state| state.lease_passes(lease)));
                let forecast = self.forecast(lease, forecast_s);
                let granted = QueueGrant {
                    forecast,
                    ..*granted
                };
                Ok(api::queue_grant(
                    granted,
                    &rules,
                    revision,
                    passes.as_deref(),
                ))
            }
            _ => Err(api::seq_reused()),
        }
    }

    /// Returns the newest forecast of the waits in a lease's region, unless its front-end knows it.
    fn forecast(&self, lease: LeaseId, known_s: u32) -> Option<Arc<RegionForecast>> {
        self.replica.with_state(|state| {
            let (pool, region) = state.lease_place(lease)?;
            let forecast = self.replica.forecasts().of(pool);
            // If the pool has forgotten how long sessions last, an empty forecast replaces the old.
            let waits = forecast.region(region).cloned().unwrap_or_default();
            (waits.made_s != known_s).then_some(waits)
        })
    }

    fn rules_of(&self, lease: LeaseId) -> Option<(Arc<Rules>, u64)> {
        self.replica.with_state(|state| {
            let (rules, revision) = state.lease_rules(lease)?;
            Some((Arc::clone(rules), revision))
        })
    }
}

fn read(
    message: v1::RenewRequest,
    gate: Option<GatePart>,
    rules: &Rules,
) -> Result<Operation, Status> {
    let renew = api::renew(message, rules).map_err(|refusal| status::refused(&refusal))?;
    let Some((gate, fence)) = gate else {
        return Ok(Command::Renew(renew).into());
    };
    let renewal = RenewGate { renew, gate };
    Ok(match fence {
        Some(fence) => Operation::RenewFenced(Box::new(RenewFenced::new(renewal, fence))),
        None => Command::RenewGate(Box::new(renewal)).into(),
    })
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
