//! `GateService`: renewals of gates, which learn of each other from the answers.

use api::v1;
use api::v1::gate_service_client::GateServiceClient as Client;
use api::v1::gate_service_server::GateService;
use api::v1::lease_service_server::LeaseService as _;
use quota::{GateReport, LeaseId, State};
use tonic::{Request, Response, Status};

use super::context::Context;
use super::lease::Leases;
use crate::access::Caller;

/// First cluster version that knows gates.
const GATES_VERSION: u8 = 2;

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
            context.renew_gate(&caller, message).await
        };
        let there = |channel, request| async { Client::new(channel).renew_gate(request).await };
        self.0.at_leader(request, here, there).await
    }
}

impl Context {
    /// A gate that inherits has seen the version, even if this node lags behind.
    fn knows_gates(&self, message: &v1::RenewGateRequest) -> bool {
        self.replica.with_state(State::version) >= GATES_VERSION || !message.inherit.is_empty()
    }

    async fn renew_gate(
        &self,
        caller: &Caller,
        message: v1::RenewGateRequest,
    ) -> Result<v1::RenewGateResponse, Status> {
        let renew = message.renew.unwrap_or_default();
        let lease = LeaseId(renew.lease_id);
        let gate = GateReport {
            address: message.address,
            readers: message.readers,
            inherit: message.inherit.into_iter().map(LeaseId).collect(),
        };
        let renewed = self.renew(caller, renew, Some(gate)).await?;
        let directory = self.replica.with_state(|state| state.directory(lease));
        Ok(v1::RenewGateResponse {
            renew: Some(renewed),
            directory: directory.map(Into::into),
        })
    }
}
