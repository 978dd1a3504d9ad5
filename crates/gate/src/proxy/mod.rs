//! The portal behind the gate: passes requests on to it as a reverse proxy, and watches how fast it answers.

mod activity;
mod cache_control;
mod forwarded_headers;
mod health_address;
mod http_client;
mod upstream;
mod upstream_timeout;

use std::pin::pin;
use std::sync::Arc;

use axum::body::Body;
use axum::http::Request;
use axum::http::header::{CONNECTION, EXPECT, HeaderValue, SET_COOKIE, UPGRADE};
use axum::http::request::Parts;
use axum::response::Response;
use axum_reverse_proxy::{TunnelCancellation, TunnelGuard};
use client::tokens::unverified_id;
use tokio_util::sync::CancellationToken;

use crate::admission::{Basis, Reply};
use crate::metrics::EntryPoint;
use crate::request::{RequestKind, Target, host, is_from_balancer, peer};
use crate::server::{ObservedBody, discard_body};
use crate::waiting_room::WaitingRoom;
use activity::{Admitted, InProgress, keep_active};
use cache_control::make_private;

pub use health_address::HealthAddress;
pub use upstream::Upstream;

/// Passes requests on to the portal if their users are in.
pub struct Proxy {
    room: Arc<WaitingRoom>,
    upstream: Upstream,
    /// Whether the answers to users show how fast the portal is.
    watches: bool,
}

impl Proxy {
    /// If it `watches`, the coordinator learns how fast the portal answers.
    pub fn new(room: &Arc<WaitingRoom>, upstream: Upstream, watches: bool) -> Self {
        Self {
            room: Arc::clone(room),
            upstream,
            watches,
        }
    }

    /// Returns the portal's answer to a request, or the gate's if its user isn't in.
    pub async fn pass(&self, request: Request<Body>) -> Response {
        let (parts, body) = request.into_parts();
        let (room, headers) = (&self.room, &parts.headers);
        let uri = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        let target = Target {
            method: parts.method.clone(),
            host: host(headers),
            uri: uri.as_bytes(),
        };
        let (mut user, wanted) = room
            .requests
            .portal_request(peer(&parts), Some(&target), headers);
        let reply = room.decide(EntryPoint::Proxy, &mut user, &wanted).await;
        if !reply.answer.is_in() {
            discard_body(headers, body).await;
            let mut response = room.turn_away(EntryPoint::Proxy, &reply, &user, &wanted, headers);
            // RFC 9110, section 10.1.1. Without this, Apache waits for the body and answers 500.
            if headers.contains_key(EXPECT) {
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(CONNECTION, close);
            }
            return room.unless_cut(response, is_from_balancer(headers));
        }
        let Reply { answer, basis, .. } = reply;
        if let (Basis::Session, Some(token)) = (&basis, answer.new_token()) {
            user.set_token(token.clone());
        }
        let cookie = room.cookie(&answer, &user);
        let admitted = Admitted {
            room: Arc::clone(room),
            user,
            wanted,
            basis,
        };
        let mut response = self.send(admitted, parts, body).await;
        if let Some(cookie) = cookie {
            make_private(response.headers_mut());
            response.headers_mut().append(SET_COOKIE, cookie);
        }
        response
    }

    async fn send(&self, admitted: Admitted, mut parts: Parts, body: Body) -> Response {
        let admission = &self.room.admission;
        // Images and scripts would hide that pages are slow, because they often come from a cache.
        // Forms don't count, because an upload also fails if its user gives up.
        let is_watched = self.watches && admitted.wanted.kind == RequestKind::Page;
        let slow_after = is_watched.then(|| admission.slow_after()).flatten();
        let seat = admitted.user.tokens.first();
        let seat = seat.filter(|_| is_watched && matches!(admitted.basis, Basis::Session));
        let id = seat.and_then(|seat| unverified_id(seat));
        let in_progress = if parts.headers.contains_key(UPGRADE) {
            let tunnel = CancellationToken::new();
            let guard = TunnelGuard::new(keep_active(admitted, tunnel.clone()));
            parts.extensions.insert(guard);
            parts.extensions.insert(TunnelCancellation(tunnel));
            None
        } else {
            Some(InProgress::new(admitted))
        };
        let count = |is_slow| {
            if slow_after.is_some() {
                admission.count_page(id, is_slow);
            }
        };
        let request = Request::from_parts(parts, body);
        let head = pin!(self.upstream.send(request, slow_after, count));
        let Some(mut in_progress) = in_progress else {
            return head.await;
        };
        let response = in_progress.until(head).await;
        response.map(|body| Body::new(ObservedBody::new(body, in_progress)))
    }
}
