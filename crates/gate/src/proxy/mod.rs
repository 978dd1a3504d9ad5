//! The portal behind the gate: passes requests on to it as a reverse proxy, and watches how fast it answers.

mod activity;
mod answer_body;
mod cache_control;
mod connection;
pub mod connector;
mod downstream;
mod forwarded_headers;
mod health_address;
mod hop_headers;
mod login;
mod pool;
mod probe;
pub mod script;
#[cfg(test)]
mod tests;
mod tunnel;
mod upload;
mod upstream;
mod upstream_timeout;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use axum::body::Body;
use axum::http::header::{CONNECTION, EXPECT, HeaderValue, LOCATION};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, Version};
use axum::response::{IntoResponse as _, Response};
use client::tokens::unverified_id;
use tokio::time;
use tokio_util::sync::CancellationToken;

use crate::admission::Basis;
use crate::config::Config;
use crate::page::Unanswered;
use crate::request::{PortalRequest, RequestKind};
use crate::responses::{no_store, see_other};
use crate::server::{HangUp, ObservedBody};
use crate::waiting_room::WaitingRoom;
use activity::InProgress;
use login::{Sender, asks_for_login};
use script::Purpose;
use upstream::{Answer, Failure};
use upstream_timeout::UpstreamTimer;

pub use activity::Admitted;
pub use cache_control::make_private;
pub use downstream::Downstream;
pub use health_address::HealthAddress;
pub use probe::{Probe, watch as watch_portal};
pub use upstream::Upstream;

/// Most answers begin within this time, and need only one timer.
const BRIEF: Duration = Duration::from_secs(1);

/// Passes the requests of users who are in on to the portal.
pub struct Proxy {
    room: Arc<WaitingRoom>,
    upstream: ArcSwap<Upstream>,
    /// Whether the answers to users show how fast the portal is.
    watches: bool,
    started: Instant,
    /// Seconds after that from which the next failure is logged.
    logs_from_s: AtomicU64,
    /// Ends the wait for the portal, because the gate stops.
    pub give_up: CancellationToken,
}

impl Proxy {
    /// If it `watches`, the coordinator learns how fast the portal answers.
    pub fn new(room: &Arc<WaitingRoom>, upstream: Upstream, watches: bool) -> Self {
        Self {
            room: Arc::clone(room),
            upstream: ArcSwap::from_pointee(upstream),
            watches,
            started: Instant::now(),
            logs_from_s: 0.into(),
            give_up: CancellationToken::new(),
        }
    }

    /// Applies the settings that need no restart.
    pub fn apply(&self, config: &Config) {
        self.upstream
            .store(self.upstream.load().with(config).into());
    }

    /// Returns the portal's answer to a request, or the gate's if the portal has none.
    pub async fn send(
        &self,
        admitted: Admitted,
        (mut parts, body): (Parts, Body),
        downstream: &Downstream,
    ) -> Response {
        let (admission, kind) = (&self.room.admission, admitted.wanted.kind);
        let id = admitted
            .user
            .tokens
            .first()
            .and_then(|it| unverified_id(it));
        let (device, is_browser) = (admitted.user.device, admitted.wanted.is_browser);
        let session = id.filter(|_| matches!(admitted.basis, Basis::Session));
        // Images and scripts would hide that pages are slow, because they often come from a cache.
        // Forms don't count, because an upload also fails if its user gives up.
        let is_trial = admitted.user.is_trial;
        let is_watched = self.watches && kind == RequestKind::Page && !is_trial;
        let slow_after = is_watched.then(|| admission.slow_after()).flatten();
        // A page that needs no slot, such as a public one, has no session to speak of.
        let is_free = matches!(admitted.basis, Basis::Bypass);
        let hides_page = is_free && admitted.wanted.hides_page;
        let is_call = kind == RequestKind::Other && admitted.wanted.is_submission;
        // The computer's next user may log in on the page that a logout shows.
        let is_of_user = !is_free || admitted.wanted.is_logout_page;
        let purpose = match self.room.adds_script && is_of_user {
            true => Purpose::prepare(&mut parts),
            false => Purpose::Other,
        };
        let (sent, is_login) = (admitted.wanted.sent, admitted.wanted.is_login);
        let turn = downstream.turn(&parts, kind).await;
        let upstream = self.upstream.load();
        let (timer, timeout) = (UpstreamTimer::start(), upstream.timeout);
        let mut in_progress = InProgress::new(admitted);

        let answer = {
            let login = (&downstream.login, Sender { device, id });
            let mut sent = pin!(upstream.send((&mut parts, body), login, &timer));
            let limit = slow_after.map_or(timeout, |limit| limit.min(timeout));
            let mut answer = time::timeout(BRIEF.min(limit), &mut sent).await.ok();
            // A long poll must not keep its turn.
            drop(turn);
            if answer.is_none() {
                in_progress.go_on();
                answer = self.unless_stopped(timer.within(limit, &mut sent)).await;
            }
            if slow_after.is_some() {
                let status =
                    |it: &Result<_, _>| it.as_ref().map_or_else(Failure::status, Answer::status);
                admission.count_page(session, answer.as_ref().map(status).is_none_or(is_overload));
            }
            if answer.is_none() && limit < timeout {
                answer = self.unless_stopped(timer.within(timeout, sent)).await;
            }
            answer.unwrap_or(Err(Failure::Timeout))
        };

        let fault = match &answer {
            Ok(it) if it.status().is_server_error() => Some(format!("it answers {}", it.status())),
            Ok(_) | Err(Failure::Refused(_)) => None,
            Err(failure) => Some(failure.explain()),
        };
        if !is_trial {
            admission.problems.count_portal(fault);
        }
        if let Some(sent) = sent.filter(|_| session.is_some())
            && answer.as_ref().is_ok_and(|it| it.status().is_success())
        {
            admission.note_sent(sent);
        }
        match answer {
            Ok(answer) if hides_page => without_page(&answer, is_call),
            Ok(Answer::Plain(mut answer)) => {
                // Browsers make such a login only over HTTP/1.1 (RFC 9113, section 7).
                if parts.version == Version::HTTP_2
                    && answer.status() == StatusCode::UNAUTHORIZED
                    && asks_for_login(answer.headers())
                    && is_browser
                {
                    answer.extensions_mut().insert(HangUp::NeedsHttp1);
                }
                let answer = answer.map(|body| Body::new(ObservedBody::new(body, in_progress)));
                purpose.finish(answer, &self.give_up).await
            }
            Ok(Answer::WebSocket(answer, tunnel)) => {
                if let Some((close, guard)) = in_progress.into_tunnel() {
                    tunnel.spawn(close, guard);
                }
                answer.map(|()| Body::empty())
            }
            Err(failure) => self.explain(&failure, &parts, is_login),
        }
    }

    async fn unless_stopped<T>(&self, wait: impl Future<Output = Option<T>>) -> Option<T> {
        Box::pin(self.give_up.run_until_cancelled(wait)).await?
    }

    /// Returns the gate's answer to a request that the portal hasn't answered.
    fn explain(&self, failure: &Failure, request: &Parts, is_login: bool) -> Response {
        let (status, headers) = (failure.status(), &request.headers);
        let is_portals_fault = !matches!(failure, Failure::Refused(_));
        let now_s = self.started.elapsed().as_secs();
        if is_portals_fault && self.logs_from_s.fetch_max(now_s + 1, Ordering::Relaxed) <= now_s {
            tracing::warn!(
                why = failure.explain(),
                "a request got no answer from `upstream`"
            );
        }
        let path = request.uri.path_and_query().map_or("/", |it| it.as_str());
        let wanted = PortalRequest::new(&request.method, path.as_bytes(), headers);
        let unanswered = match (wanted.kind, failure) {
            (RequestKind::Other, _) | (_, Failure::Refused(_)) => None,
            (RequestKind::Page, _) => Some(Unanswered::Page(&wanted.path)),
            (RequestKind::Form, Failure::Unreachable(_)) => Some(Unanswered::UnsentForm),
            (RequestKind::Form, _) => Some(Unanswered::SentForm),
        };
        let reason = status.canonical_reason().unwrap_or_default();
        let mut response = match unanswered {
            // The page would keep the password in its tab.
            Some(_) if is_login && wanted.kind == RequestKind::Form => {
                see_other(wanted.login_page())
            }
            Some(unanswered) => self.room.outage(status, unanswered, headers),
            None => no_store((status, reason).into_response()),
        };
        close_if_offered(headers, &mut response);
        response
    }
}

/// Keeps of an answer only what a logout needs. The front page tells the user how they stand. A
/// script's call gets the portal's status instead.
fn without_page(answer: &Answer, is_call: bool) -> Response {
    let Answer::Plain(answer) = answer else {
        return see_other("/");
    };
    let headers = answer.headers();
    let next = headers.get(LOCATION).and_then(|it| it.to_str().ok());
    let mut response = match next {
        None if is_call => no_store(answer.status().into_response()),
        _ => see_other(next.unwrap_or("/")),
    };
    for name in ["set-cookie", "clear-site-data"] {
        for value in headers.get_all(name) {
            response.headers_mut().append(name, value.clone());
        }
    }
    response
}

/// Whether the portal failed under its load. A page with an error of its own answers 500, however
/// few users there are.
fn is_overload(status: StatusCode) -> bool {
    matches!(status.as_u16(), 502..=504)
}

/// RFC 9110, section 10.1.1. Without this, Apache waits for the body and answers 500.
pub fn close_if_offered(request: &HeaderMap, response: &mut Response) {
    if request.contains_key(EXPECT) {
        let close = HeaderValue::from_static("close");
        response.headers_mut().insert(CONNECTION, close);
    }
}
