//! `GateService`: renewals of gates, which learn of each other from the answers.

use api::v1;
use api::v1::gate_service_client::GateServiceClient as Client;
use api::v1::gate_service_server::GateService;
use api::v1::lease_service_server::LeaseService as _;
use quota::{Fence, GateReport, LeaseId, State};
use tonic::{Request, Response, Status};

use super::context::Context;
use super::lease::Leases;
use crate::access::Caller;

/// First cluster version that knows gates.
const GATES_VERSION: u8 = 2;
/// First cluster version that knows their fences.
const FENCES_VERSION: u8 = 3;

/// The service.
pub(crate) struct Gates(pub Context);

#[tonic::async_trait]
impl GateService for Gates {
    async fn renew_gate(
        &self,
        request: Request<v1::RenewGateRequest>,
    ) -> Result<Response<v1::RenewGateResponse>, Status> {
        // The leader may be of an older release, which lacks this service.
        if !self.0.knows_gates(request.get_ref()) {
            let plain = request.map(|message| message.renew.unwrap_or_default());
            let renewed = Leases(self.0.clone()).renew(plain).await?;
            return Ok(renewed.map(|renew| v1::RenewGateResponse {
                renew: Some(renew),
                directory: None,
            }));
        }
        let here = |context: Context, caller, message| async move {
            let renewed = context.renew_gate(&caller, message, None).await?;
            Ok(renewed.renewal.unwrap_or_default())
        };
        let there = |channel, request| async { Client::new(channel).renew_gate(request).await };
        self.0.at_leader(request, here, there).await
    }

    async fn renew_fenced(
        &self,
        request: Request<v1::RenewFencedRequest>,
    ) -> Result<Response<v1::RenewFencedResponse>, Status> {
        if !self.0.knows_fences(request.get_ref()) {
            let plain = request.map(|message| message.renewal.unwrap_or_default());
            return Ok(self.renew_gate(plain).await?.map(without_fences));
        }
        let here = |context: Context, caller, message: v1::RenewFencedRequest| async move {
            let fence = Some(message.fence.unwrap_or_default().into());
            let renewal = message.renewal.unwrap_or_default();
            context.renew_gate(&caller, renewal, fence).await
        };
        let there = |channel, request| async { Client::new(channel).renew_fenced(request).await };
        self.0.at_leader(request, here, there).await
    }
}

impl Context {
    /// A gate that inherits has seen the version, even if this node lags behind.
    fn knows_gates(&self, message: &v1::RenewGateRequest) -> bool {
        self.replica.with_state(State::version) >= GATES_VERSION || !message.inherit.is_empty()
    }

    /// A gate that has witnesses has seen the version, even if this node lags behind.
    fn knows_fences(&self, message: &v1::RenewFencedRequest) -> bool {
        let has_witnesses = message.fence.iter().any(|it| !it.witnesses.is_empty());
        has_witnesses || self.replica.with_state(State::version) >= FENCES_VERSION
    }

    async fn renew_gate(
        &self,
        caller: &Caller,
        message: v1::RenewGateRequest,
        fence: Option<Fence>,
    ) -> Result<v1::RenewFencedResponse, Status> {
        let renew = message.renew.unwrap_or_default();
        let lease = LeaseId(renew.lease_id);
        let gate = GateReport {
            address: message.address,
            readers: message.readers,
            inherit: message.inherit.into_iter().map(LeaseId).collect(),
        };
        let renewed = self.renew(caller, renew, Some((gate, fence))).await?;
        let listed = |state: &State| (state.directory(lease), state.fences(lease));
        let (directory, fences) = self.replica.with_state(listed);
        let mut response = without_fences(v1::RenewGateResponse {
            renew: Some(renewed),
            directory: directory.map(Into::into),
        });
        response.fences = fences.into_iter().map(Into::into).collect();
        Ok(response)
    }
}

fn without_fences(renewal: v1::RenewGateResponse) -> v1::RenewFencedResponse {
    let mut response = v1::RenewFencedResponse::default();
    response.renewal = Some(renewal);
    response
}
