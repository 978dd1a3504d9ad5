//! `RestartService`: first leases of front-ends whose earlier runs have stopped.

use api::v1;
use api::v1::lease_service_server::LeaseService as _;
use api::v1::restart_service_server::RestartService;
use quota::{Command, State};
use tonic::{Request, Response, Status};

use super::context::Context;
use super::lease::Leases;
use crate::access::Caller;

/// First cluster version that knows take-overs.
const TAKE_OVER_VERSION: u8 = 2;

/// The service.
pub(crate) struct Restarts(pub Context);

#[tonic::async_trait]
impl RestartService for Restarts {
    async fn take_over(
        &self,
        request: Request<v1::TakeOverRequest>,
    ) -> Result<Response<v1::TakeOverResponse>, Status> {
        // The leader may be of an older release, which lacks this service.
        if self.0.replica.with_state(State::version) < TAKE_OVER_VERSION {
            let plain = request.map(|message| message.lease.unwrap_or_default());
            let taken = Leases(self.0.clone()).lease(plain).await?;
            return Ok(taken.map(|taken| v1::TakeOverResponse { grant: taken.grant }));
        }
        let here = |context: Context, caller: Caller, message: v1::TakeOverRequest| async move {
            let take = Command::TakeOver(message.lease.unwrap_or_default().into());
            let grant = Some(api::grant(context.propose(&caller, take).await?)?);
            Ok(v1::TakeOverResponse { grant })
        };
        self.0.at_leader(request, here).await
    }
}
