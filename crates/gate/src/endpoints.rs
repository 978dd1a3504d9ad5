//! The way of a request at the gate's `listen` address, from top to bottom.
//!
//! A seated user's request skips the router, and stays on the thread of its connection. The gate
//! reads its cookie, finds the seat in a table, and answers nginx or asks the portal.
//! Polls skip the router too, because its layers allocate for each request.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, HttpBody as _, to_bytes};
use axum::extract::{ConnectInfo, State};
use axum::http::header::SET_COOKIE;
use axum::http::{Method, Request, StatusCode};
use axum::response::{IntoResponse as _, Response};
use tower::ServiceExt as _;

use crate::admission::{Basis, Reply};
use crate::metrics::EntryPoint;
use crate::problems::Level::Urgent;
use crate::proxy::{Admitted, Downstream, Proxy, close_if_offered, make_private};
use crate::request::{
    Content, MAX_SHORT_BYTES, RequestKind, Target, host, is_from_balancer, is_speculation, peer,
};
use crate::routes::{self, auth, browser};
use crate::server::{Handler, discard_body};
use crate::trials::TRIAL;
use crate::waiting_room::{POLL_PATH, WaitingRoom, WatchedForm};

/// Everything that a gate serves at its `listen` address.
pub struct Endpoints {
    room: Arc<WaitingRoom>,
    router: Router,
    proxy: Option<Arc<Proxy>>,
}

impl Endpoints {
    pub fn new(room: &Arc<WaitingRoom>, proxy: Option<Arc<Proxy>>) -> Self {
        let (mut router, room) = (routes::router(room), Arc::clone(room));
        if let Some(proxy) = proxy.clone() {
            let room = Arc::clone(&room);
            let rest = async move |it| pass_on(&room, &proxy, it, &Downstream::default()).await;
            router = router.merge(Router::new().fallback(rest));
        }
        Self {
            room,
            router,
            proxy,
        }
    }
}

impl Handler for Endpoints {
    type State = Downstream;

    async fn answer(&self, request: Request<Body>, downstream: &Downstream) -> Response {
        let (room, path) = (&self.room, request.uri().path());
        let mut stamp = None;
        if let Some(secret) = room.trials.of(request.headers()) {
            // The next question on this connection is then taken for the body.
            let has_body = path == auth::PATH && !request.body().is_end_stream();
            let fault = "the proxy announces a body when it asks the gate; clear Content-Length";
            room.trials
                .keep_fault(secret, has_body.then(|| fault.into()));
            let peer = request.extensions().get::<ConnectInfo<SocketAddr>>();
            let (peer, question) = (peer.map(|it| it.0), auth::question_at(path));
            stamp = Box::pin(room.stamp_trial(peer, request.headers(), question)).await;
        }
        let mut response = match &self.proxy {
            _ if path == auth::PATH && request.method() == Method::GET => {
                let parts = request.into_parts().0;
                let response = auth::check(room, &parts).await;
                let is_refused = !response.status().is_success();
                room.unless_cut(response, is_refused && is_from_balancer(&parts.headers))
            }
            Some(proxy) if !path.starts_with("/preau/") => {
                Box::pin(pass_on(room, proxy, request, downstream)).await
            }
            _ => {
                let may_retry = is_from_balancer(request.headers());
                let is_poll = path == POLL_PATH && request.method() == Method::GET;
                let response = if is_poll && !is_speculation(request.headers()) {
                    let parts = request.into_parts().0;
                    Box::pin(browser::poll(State(Arc::clone(room)), parts)).await
                } else {
                    self.router.answer(request, &()).await
                };
                room.unless_cut(response, may_retry)
            }
        };
        if let Some(stamp) = stamp {
            response.headers_mut().insert(TRIAL, stamp);
        }
        response
    }

    fn give_up(&self) {
        self.proxy.iter().for_each(|it| it.give_up.cancel());
    }

    fn note_refused(&self) {
        let text = "the gate refuses connections; raise `limits.connections` and its open files";
        self.room
            .admission
            .problems
            .note(Urgent, "connections", text);
    }
}

/// Returns the portal's answer to a request, or the gate's if its user isn't in.
async fn pass_on(
    room: &Arc<WaitingRoom>,
    proxy: &Proxy,
    request: Request<Body>,
    downstream: &Downstream,
) -> Response {
    let (parts, mut body) = request.into_parts();
    let headers = &parts.headers;
    let incomplete = || (StatusCode::BAD_REQUEST, "The form is incomplete.").into_response();
    let short;
    let content = match Content::unread(&parts.method, headers, &body) {
        Some(content) => content,
        None => {
            let Ok(read) = Box::pin(to_bytes(body, MAX_SHORT_BYTES)).await else {
                return incomplete();
            };
            (body, short) = (read.clone().into(), read);
            Content::new(headers, &short)
        }
    };
    let target = Target {
        method: parts.method.clone(),
        host: host(headers),
        uri: parts
            .uri
            .path_and_query()
            .map_or("/", |it| it.as_str())
            .as_bytes(),
        content,
    };
    let seen = crate::request::with_hidden_proxy(&parts);
    let (mut user, wanted) =
        room.portal_request(EntryPoint::Proxy, peer(&parts), Some(&target), &seen);
    if wanted.kind == RequestKind::Page {
        room.watch_balancer(peer(&parts), headers);
    }
    let is_unknown = user.tokens.is_empty() && user.credential.is_none();
    let (reader, _memory);
    if is_unknown && room.requests.load().credentials.may_be_in(headers, &body) {
        reader = room.requests.load_full();
        let Some(read) = Box::pin(reader.credentials.in_form(body)).await else {
            return incomplete();
        };
        (body, user.credential, _memory) = read;
    }

    let reply = room.decide(EntryPoint::Proxy, &mut user, &wanted).await;
    if !reply.answer.is_in() {
        Box::pin(discard_body(headers, body)).await;
        if let Some(redirect) = Box::pin(room.send_back(&user, &wanted, &parts)).await {
            return redirect;
        }
        let mut response = room.turn_away(EntryPoint::Proxy, &reply, &user, &wanted, headers);
        close_if_offered(headers, &mut response);
        return room.unless_cut(response, is_from_balancer(headers));
    }
    let Reply { answer, basis, .. } = reply;
    if let (Basis::Session, Some(token)) = (&basis, answer.new_token()) {
        user.set_token(token.clone());
    }
    let form = WatchedForm::new((&mut user, &wanted), &basis, headers);
    let cookie = room.cookie(&answer, &user);

    let admitted = Admitted {
        room: Arc::clone(room),
        user,
        wanted,
        basis,
    };
    let mut response = proxy.send(admitted, (parts, body), downstream).await;
    if let Some(form) = form {
        response = form.answer(room, response);
        make_private(response.headers_mut());
    }
    if let Some(cookie) = cookie {
        make_private(response.headers_mut());
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    response
}

impl Handler for Router {
    type State = ();

    async fn answer(&self, request: Request<Body>, (): &()) -> Response {
        let Ok(response) = Box::pin(self.clone().oneshot(request)).await;
        response
    }
}
