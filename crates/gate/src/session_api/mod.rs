//! The session API: portals ask who may enter, one user at a time, by gRPC or JSON.

mod calls;
mod check;
pub mod json;
mod local;
mod portals;
mod proof;
mod relay;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::ConnectInfo;
use axum::http::Request;
use axum::http::header::CONTENT_TYPE;
use axum::response::Response;
use serde::{Deserialize, Deserializer};
use tower::ServiceExt as _;

use crate::config::SessionApi;
use crate::problems::Level::Urgent;
use crate::request::bearer;
use crate::server::{Handler, with_total_timeout};
use crate::waiting_room::WaitingRoom;
use calls::Calls;
use v1::session_service_server::SessionServiceServer;

pub use local::LocalPortals;
pub use portals::Portals;

/// Messages and server of `proto/preau/v1/session.proto`.
pub mod v1 {
    #![allow(missing_docs, clippy::all, clippy::unwrap_used)]
    tonic::include_proto!("preau.v1");
}

/// Largest request, in bytes. It has room for the most users with the longest keys.
const MAX_REQUEST_BYTES: usize = 512 << 10;
/// Timeout for a request's whole body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Everything that a gate serves at `session_api.listen`.
pub struct Server {
    portals: Arc<Portals>,
    calls: Arc<Calls>,
    grpc: SessionServiceServer<Calls>,
}

impl Server {
    /// Creates the server for a gate's users.
    pub fn new(
        room: &Arc<WaitingRoom>,
        config: &SessionApi,
        portals: Arc<Portals>,
        local: Option<Arc<LocalPortals>>,
    ) -> Self {
        let calls = Arc::new(Calls::new(Arc::clone(room), config, local));
        let grpc = SessionServiceServer::from_arc(Arc::clone(&calls));
        Self {
            portals,
            calls,
            grpc: grpc.max_decoding_message_size(MAX_REQUEST_BYTES),
        }
    }
}

impl Server {
    /// A portal with a wrong secret gets no user in, or with an older library lets all in.
    fn note_stranger(&self, request: &Request<Body>) {
        let peer = request.extensions().get::<ConnectInfo<SocketAddr>>();
        if let Some(peer) = peer.filter(|_| bearer(request.headers()).is_some()) {
            let text = format!(
                "a portal at {} calls the session API with an unknown secret, so its users aren't \
                 counted; give it the secret of one of `session_api.portals`",
                peer.ip()
            );
            self.calls
                .room
                .admission
                .problems
                .note(Urgent, "unknown_secret", text);
        }
    }
}

impl Handler for Server {
    const SPEAKS_GRPC: bool = true;

    type State = ();

    async fn answer(&self, request: Request<Body>, (): &()) -> Response {
        let kind = request.headers().get(CONTENT_TYPE);
        let is_grpc = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
        let portal = match self.portals.caller(request.headers()) {
            Ok(portal) => portal,
            Err(status) => {
                self.note_stranger(&request);
                if is_grpc {
                    return status.into_http();
                }
                // A client that is still sending would see a broken connection, and so an outage.
                let body = with_total_timeout(request.into_body(), BODY_TIMEOUT);
                let _ = to_bytes(body, MAX_REQUEST_BYTES).await;
                return json::error(&status);
            }
        };
        if let Some(local) = &self.calls.local {
            local.note_call(request.headers());
        }
        let mut request = request.map(|body| with_total_timeout(body, BODY_TIMEOUT));
        if !is_grpc {
            let answer = json::answer(&self.calls, &portal, request).await;
            return answer.unwrap_or_else(|status| json::error(&status));
        }
        request.extensions_mut().insert(portal);
        let Ok(response) = self.grpc.clone().oneshot(request).await;
        response.map(Body::new)
    }
}

/// Reads a field of a request, as the JSON mapping of Protobuf does.
fn empty_if_null<'de, T, D>(json: D) -> Result<T, D::Error>
where
    T: Deserialize<'de> + Default,
    D: Deserializer<'de>,
{
    Option::deserialize(json).map(Option::unwrap_or_default)
}
