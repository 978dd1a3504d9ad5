//! Endpoints for proxies that ask the gate whether to let a request through.
//!
//! A hook such as nginx's `auth_request` reads only the status of `/preau/auth`. If it isn't 2xx, the proxy passes on
//! the answer of `/preau/wait`. One such as Caddy's `forward_auth` asks `/preau/forward`, and passes on its answer if
//! it isn't 2xx. The files in `deploy` use neither: they pass every request through the gate.

use std::sync::Arc;

use axum::Router;
use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::header::HOST;
use axum::http::{HeaderName, StatusCode, request};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{any, get};

use crate::admission::Answer;
use crate::metrics::EntryPoint;
use crate::request::{
    Content, MAX_SHORT_BYTES, PortalRequest, Target, TargetHeaders, User, X_FORWARDED_HOST, peer,
};
use crate::responses::no_store;
use crate::server::discard_body;
use crate::waiting_room::WaitingRoom;

/// Path at which nginx and HAProxy ask.
pub const PATH: &str = "/preau/auth";
const WAIT_PATH: &str = "/preau/wait";
const FORWARD_PATH: &str = "/preau/forward";

static ORIGINAL: TargetHeaders = TargetHeaders {
    method: HeaderName::from_static("x-original-method"),
    host: HOST,
    uri: HeaderName::from_static("x-original-uri"),
};
static FORWARDED: TargetHeaders = TargetHeaders {
    method: HeaderName::from_static("x-forwarded-method"),
    host: X_FORWARDED_HOST,
    uri: HeaderName::from_static("x-forwarded-uri"),
};

pub fn router() -> Router<Arc<WaitingRoom>> {
    Router::new()
        .route(PATH, get(auth))
        .route(WAIT_PATH, any(wait))
        .route(FORWARD_PATH, any(forward))
}

/// Returns the headers in which a proxy describes a request, if it asks about one at this path.
pub fn question_at(path: &str) -> Option<&'static TargetHeaders> {
    match path {
        PATH | WAIT_PATH => Some(&ORIGINAL),
        FORWARD_PATH => Some(&FORWARDED),
        _ => None,
    }
}

async fn auth(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    check(&room, &parts).await
}

/// Answers 204 if the request may pass, else 401.
pub async fn check(room: &WaitingRoom, parts: &request::Parts) -> Response {
    let headers = &parts.headers;
    let target = target(room, parts, &ORIGINAL);
    let (mut user, wanted) =
        room.portal_request(EntryPoint::Auth, peer(parts), target.as_ref(), headers);
    let answer = room
        .decide(EntryPoint::Auth, &mut user, &wanted)
        .await
        .answer;
    if answer.is_in() {
        return let_through(room, StatusCode::NO_CONTENT, &answer, &user);
    }
    room.record(EntryPoint::Auth, &answer, &user);
    if target.is_some() {
        room.watch_turned_away(EntryPoint::Auth, (&user, &wanted), &answer, headers);
    }
    room.unless_unsure(
        no_store(StatusCode::UNAUTHORIZED.into_response()),
        &user,
        headers,
    )
}

/// Answers a user who isn't in.
async fn wait(State(room): State<Arc<WaitingRoom>>, request: Request) -> Response {
    let Some((mut user, wanted, parts)) = read(&room, EntryPoint::Wait, request, &ORIGINAL).await
    else {
        return missing(&ORIGINAL.uri);
    };
    let reply = room.explain(&mut user, &wanted).await;
    room.turn_away(EntryPoint::Wait, &reply, &user, &wanted, &parts.headers)
}

/// Answers 200 if the request may pass. Otherwise, the answer is for the user.
async fn forward(State(room): State<Arc<WaitingRoom>>, request: Request) -> Response {
    let Some((mut user, wanted, parts)) =
        read(&room, EntryPoint::Forward, request, &FORWARDED).await
    else {
        return missing(&FORWARDED.uri);
    };
    let entry = EntryPoint::Forward;
    let reply = room.decide(entry, &mut user, &wanted).await;
    match reply.answer.is_in() {
        true => let_through(&room, StatusCode::OK, &reply.answer, &user),
        false => room.turn_away(entry, &reply, &user, &wanted, &parts.headers),
    }
}

/// Lets a request through. The proxy adds the cookie to the portal's answer.
fn let_through(room: &WaitingRoom, code: StatusCode, answer: &Answer, user: &User) -> Response {
    let mut response = code.into_response();
    room.set_cookie(&mut response, answer, user);
    no_store(response)
}

/// Reads the request that a proxy asks about. Returns `None` if its path is missing, or the sender
/// isn't a trusted proxy.
async fn read(
    room: &WaitingRoom,
    entry: EntryPoint,
    request: Request,
    names: &TargetHeaders,
) -> Option<(User, PortalRequest, request::Parts)> {
    let (parts, body) = request.into_parts();
    let headers = &parts.headers;
    let Some(target) = target(room, &parts, names) else {
        room.watch_newcomer(&room.user(&parts), headers, Some("bad-request"));
        return None;
    };
    let (user, mut wanted) = room.portal_request(entry, peer(&parts), Some(&target), headers);
    // nginx and HAProxy pass a refused form on, so that a password need not wait in its tab. Rules
    // don't see it, because they must agree with those of the proxy's first question.
    if Content::unread(&target.method, headers, &body).is_some() {
        discard_body(headers, body).await;
    } else if let Ok(form) = to_bytes(body, MAX_SHORT_BYTES).await
        && !form.is_empty()
    {
        wanted.read_content(Content::new(headers, &form), headers);
    }
    Some((user, wanted, parts))
}

fn target<'a>(
    room: &WaitingRoom,
    parts: &'a request::Parts,
    names: &TargetHeaders,
) -> Option<Target<'a>> {
    let target = room.requests.load().forwarded_target(parts, names);
    if target.is_none()
        && parts.headers.contains_key(&names.uri)
        && room.trials.shown(&parts.headers).is_none()
        && let Some(untrusted) = room.untrusted(peer(parts))
    {
        room.note_untrusted(untrusted);
    }
    target
}

fn missing(header: &HeaderName) -> Response {
    let why = format!(
        "{header}: missing, or the sender isn't in trusted_proxies; expected the path of the user's request\n"
    );
    no_store((StatusCode::BAD_REQUEST, why).into_response())
}
