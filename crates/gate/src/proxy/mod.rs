//! The portal behind the gate: passes requests on to it as a reverse proxy, and watches how fast it answers.

mod cache_control;
mod forwarded_headers;
mod health_address;
mod http_client;
mod upstream;
mod upstream_timeout;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::http::header::{CONNECTION, EXPECT, HeaderValue, SET_COOKIE};
use axum::response::Response;
use axum_reverse_proxy::{TunnelCancellation, TunnelGuard};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::admission::{Basis, Question, Reply};
use crate::metrics::EntryPoint;
use crate::request::{PortalRequest, RequestKind, Target, User, host, peer};
use crate::server::discard_body;
use crate::waiting_room::WaitingRoom;
use cache_control::make_private;

pub use health_address::HealthAddress;
pub use upstream::Upstream;

/// Interval at which a request in progress, such as a download or a WebSocket, counts as activity of its user.
const ACTIVITY_EVERY: Duration = Duration::from_secs(15);

#[derive(Clone)]
struct Proxy {
    room: Arc<WaitingRoom>,
    upstream: Upstream,
    /// Whether the answers to users show how fast the portal is.
    watches: bool,
}

/// Returns a router that passes every request on to the portal if its user is in. If `watches`, the coordinator learns how
/// fast the portal answers.
pub fn router(room: &Arc<WaitingRoom>, upstream: Upstream, watches: bool) -> Router {
    let room = Arc::clone(room);
    Router::new().fallback(pass).with_state(Proxy {
        room,
        upstream,
        watches,
    })
}

async fn pass(State(proxy): State<Proxy>, request: Request<Body>) -> Response {
    let (mut parts, body) = request.into_parts();
    let room = &proxy.room;
    let uri = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let target = Target {
        method: parts.method.clone(),
        host: host(&parts.headers),
        uri: uri.as_bytes(),
    };
    let (mut user, wanted) =
        room.requests
            .portal_request(peer(&parts), Some(&target), &parts.headers);
    let reply = room.decide(EntryPoint::Proxy, &mut user, &wanted).await;
    if !reply.answer.is_in() {
        discard_body(&parts.headers, body).await;
        let mut response =
            room.turn_away(EntryPoint::Proxy, &reply, &user, &wanted, &parts.headers);
        // RFC 9110, section 10.1.1. Without this, Apache waits for the body and answers 500.
        if parts.headers.contains_key(EXPECT) {
            let close = HeaderValue::from_static("close");
            response.headers_mut().insert(CONNECTION, close);
        }
        return response;
    }
    let Reply { answer, basis, .. } = reply;
    if let (Basis::Session, Some(token)) = (&basis, answer.new_token()) {
        user.set_token(token.clone());
    }
    let kind = wanted.kind;
    let tunnel = CancellationToken::new();
    let guard = keep_active(
        Arc::clone(room),
        user.clone(),
        wanted,
        basis,
        tunnel.clone(),
    );
    parts.extensions.insert(TunnelGuard::new(guard));
    parts.extensions.insert(TunnelCancellation(tunnel));
    // Images and scripts would hide that pages are slow, because they often come from a cache. Forms don't count, because
    // an upload also fails if its user gives up.
    let is_page = kind == RequestKind::Page;
    let slow_after = room
        .admission
        .slow_after()
        .filter(|_| proxy.watches && is_page);
    let request = Request::from_parts(parts, body);
    let mut response = match slow_after {
        Some(slow_after) => {
            let count = |is_slow| room.admission.count_page(&user, is_slow);
            let answer = proxy.upstream.send_and_watch(request, slow_after, count);
            answer.await
        }
        None => proxy.upstream.send(request).await,
    };
    if let Some(cookie) = room.cookie(&answer, &user) {
        make_private(response.headers_mut());
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    response
}

/// Keeps the slot of a request until the guard is dropped. If the slot ends before and there is no
/// room, it closes the tunnel, which is a connection that has switched to another protocol.
fn keep_active(
    room: Arc<WaitingRoom>,
    mut user: User,
    mut wanted: PortalRequest,
    mut basis: Basis,
    tunnel: CancellationToken,
) -> DropGuard {
    let done = CancellationToken::new();
    let guard = done.clone().drop_guard();
    // The request is at the portal already. It needs no place in the queue, and no late loan.
    (wanted.kind, wanted.is_submission) = (RequestKind::Other, false);
    tokio::spawn(async move {
        let pause = || done.run_until_cancelled(sleep(ACTIVITY_EVERY));
        while pause().await.is_some() {
            let others_wait = room
                .status_cache
                .get()
                .is_some_and(|now| now.queue.waiting > 0);
            let goes_on = match &mut basis {
                Basis::Bypass => true,
                // A forgotten tab must not keep a borrowed slot from users.
                Basis::Loan(slot) => !(others_wait && wanted.action.is_some()) && slot.renew(),
                Basis::Session | Basis::SameDevice | Basis::DetachedLoan => false,
            };
            if goes_on {
                continue;
            }
            let (wanted, explains) = (Cow::Borrowed(&wanted), false);
            let question = Question::Decide { wanted, explains };
            let decision = Box::pin(room.region.ask(&mut user, question)).await;
            if !decision.answer.is_in() {
                return tunnel.cancel();
            }
            if let Some(token) = decision.answer.new_token() {
                user.set_token(token.clone());
            }
            basis = decision.basis;
        }
    });
    guard
}
