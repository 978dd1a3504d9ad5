//! Endpoints of the gate, by who asks: browsers, apps, proxies, Envoy, other gates and operators.

pub mod admin;
pub mod api;
pub mod auth;
pub mod browser;
pub mod ext_authz;
pub mod link;
mod openapi;
mod parameters;
mod peer;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::StatusCode;
use axum::middleware::map_request_with_state;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;

use crate::responses::no_store;
use crate::server::with_total_timeout;
use crate::waiting_room::WaitingRoom;

/// Timeout for a request's whole body. Without it, a client could keep a request open by sending a byte now and then.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a router for all paths below `/preau`.
pub fn router(room: &Arc<WaitingRoom>) -> Router {
    let router = Router::new()
        .merge(browser::router())
        .merge(api::router())
        .merge(peer::router())
        .route("/preau/ready", get(ready));
    router
        .layer(map_request_with_state(Arc::clone(room), limit_body))
        // HAProxy sends the whole upload of a user who has to wait.
        .merge(auth::router())
        .with_state(Arc::clone(room))
}

/// Returns a router for the paths that a portal's library relays: those of browsers.
pub fn for_portals(room: &Arc<WaitingRoom>) -> Router {
    let limit = map_request_with_state(Arc::clone(room), limit_body);
    browser::router().layer(limit).with_state(Arc::clone(room))
}

async fn limit_body(State(room): State<Arc<WaitingRoom>>, mut request: Request) -> Request {
    DefaultBodyLimit::max(room.requests.load().body_bytes).apply(&mut request);
    request.map(|body| with_total_timeout(body, BODY_TIMEOUT))
}

/// The health check for load balancers. Users can reach it, so only `/readyz` gives the reason.
async fn ready(State(room): State<Arc<WaitingRoom>>) -> Response {
    let status = match room.ready().await {
        Ok(()) => StatusCode::OK,
        Err(_) => StatusCode::SERVICE_UNAVAILABLE,
    };
    no_store(status.into_response())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::extract::connect_info::ConnectInfo;
    use std::net::SocketAddr;
    use tokio::time::Instant;
    use tower::ServiceExt as _;

    use crate::config::Config;
    use crate::server::slow_body::slow_body;

    /// Sends a body without end. Returns the status of the answer, and after how many seconds it comes.
    async fn send_endless_body(path: &str, peer: &str) -> (u16, u64) {
        let room = WaitingRoom::for_test(&Config::new("ent", "normandie", Vec::new()));
        let peer: SocketAddr = peer.parse().unwrap();
        let request = Request::post(path)
            .header("content-type", "application/x-www-form-urlencoded")
            .header("x-original-uri", "/page")
            .extension(ConnectInfo(peer));
        let request = request.body(slow_body(usize::MAX, Duration::from_secs(1)));
        let began = Instant::now();
        let router: Router = router(&room);
        let answer = router.oneshot(request.unwrap()).await.unwrap();
        (answer.status().as_u16(), began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn bodies_have_a_timeout_and_those_without_a_proxys_header_are_not_read() {
        assert_eq!(
            send_endless_body("/preau/again", "192.0.2.7:4711").await,
            (400, 10)
        );
        assert_eq!(
            send_endless_body("/preau/wait", "127.0.0.1:4711").await,
            (429, 600)
        );
        assert_eq!(
            send_endless_body("/preau/wait", "192.0.2.7:4711").await,
            (400, 0)
        );
    }

    #[tokio::test]
    async fn requests_need_no_body() {
        let room = WaitingRoom::for_test(&Config::new("ent", "normandie", Vec::new()));
        let request = Request::post("/preau/leave").body(Body::empty()).unwrap();
        let answer = router(&room).oneshot(request).await.unwrap();
        assert_eq!(answer.status(), 303);
    }
}
