//! The API for apps. Its OpenAPI description is generated from this file.

use std::sync::Arc;

use axum::extract::State;
use axum::http::header::{HeaderMap, HeaderValue, WWW_AUTHENTICATE};
use axum::http::{StatusCode, request};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Json, Router};
use quota::Mode;
use serde::Serialize;
use utoipa::openapi::schema::{Object, ObjectBuilder, Type};
use utoipa::{OpenApi as _, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::openapi::ApiInfo;
use crate::admission::{Activity, Answer, Question};
use crate::metrics::EntryPoint;
use crate::request::{User, bearer, is_token};
use crate::responses::{StatusBody, no_store, status_response};
use crate::user_status::{self, UserStatus};
use crate::waiting_room::WaitingRoom;

const MODES: [Mode; 5] = [
    Mode::Open,
    Mode::Paused,
    Mode::Draining,
    Mode::Frozen,
    Mode::Closed,
];
const NO_TOKEN: &str = "Authorization: expected `Bearer` and a token from POST /v1/arrive";

/// Why a request is refused.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Error)]
struct ErrorBody {
    /// Reason, and what the gate expects instead.
    error: &'static str,
}

/// Status of the gate.
#[derive(Debug, Serialize, ToSchema)]
struct GateStatus {
    /// Pool from which the gate leases slots.
    pool: String,
    /// Region for which the gate leases slots.
    region: String,
    /// Whether users are admitted.
    #[schema(schema_with = modes)]
    mode: &'static str,
    /// The operator's reason for the mode; may be empty.
    reason: String,
    /// Whether arriving users are in at once, without queueing.
    walk_in: bool,
    /// Users in this gate's queue.
    waiting: u64,
    /// Whether the coordinator answered the gate's last report.
    connected: bool,
}

/// Describes the modes of a pool.
fn modes() -> Object {
    ObjectBuilder::new()
        .schema_type(Type::String)
        .enum_values(Some(MODES.map(mode_name)))
        .build()
}

const fn mode_name(mode: Mode) -> &'static str {
    match mode {
        Mode::Open => "open",
        Mode::Paused => "paused",
        Mode::Draining => "draining",
        Mode::Frozen => "frozen",
        Mode::Closed => "closed",
    }
}

pub fn router() -> Router<Arc<WaitingRoom>> {
    let (router, description) = described_router().split_for_parts();
    let json = description.to_json().unwrap_or_default();
    let description = move || async move { ([("content-type", "application/json")], json) };
    Router::new().nest("/preau", router.route("/v1/openapi.json", get(description)))
}

fn described_router() -> OpenApiRouter<Arc<WaitingRoom>> {
    OpenApiRouter::with_openapi(ApiInfo::openapi())
        .routes(routes!(arrive))
        .routes(routes!(ticket, leave))
        .routes(routes!(status))
}

/// Returns the OpenAPI description of the API for apps, as JSON.
pub fn document() -> String {
    let (_, description) = described_router().split_for_parts();
    description.to_pretty_json().unwrap_or_default()
}

/// Ask for a place in the queue.
///
/// The answer contains an invitation. Send it to `GET /v1/ticket` within two minutes to get a place or, if there is
/// room, a session.
#[utoipa::path(
    post, path = "/v1/arrive", tag = "queue",
    responses(
        (status = 200, description = "An invitation", body = StatusBody),
        (status = 429, description = "Too many requests from the same address", body = StatusBody,
            headers(("Retry-After" = u32, description = "Seconds until the next request"))),
        (status = 503, description = "The gate can't reach the coordinator", body = StatusBody,
            headers(("Retry-After" = u32, description = "Seconds until the next request"))),
    ),
)]
async fn arrive(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    let mut user = room.user(&parts).without_tokens();
    let answer = room
        .region
        .ask(&mut user, Question::Check(Activity::User))
        .await
        .answer;
    room.record(EntryPoint::Api, &answer, &user);
    respond(&room, &answer)
}

/// Ask how the user stands.
///
/// These requests keep the user's place. Repeat them after `ask_in_s` seconds.
#[utoipa::path(
    get, path = "/v1/ticket", tag = "queue", security(("token" = [])),
    responses(
        (status = 200, description = "The user is in, or has a place in the queue", body = StatusBody),
        (status = 401, description = "The token is missing or invalid: arrive again", body = ErrorBody,
            headers(("WWW-Authenticate" = String, description = "`Bearer`"))),
        (status = 404, description = "The place or the session is gone: arrive again", body = StatusBody),
        (status = 429, description = "Too many requests", body = StatusBody,
            headers(("Retry-After" = u32, description = "Seconds until the next request"))),
        (status = 503, description = "The gate can't reach the coordinator, or users can neither enter nor queue",
            body = StatusBody, headers(("Retry-After" = u32, description = "Seconds until the next request"))),
    ),
)]
async fn ticket(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    let Some(mut user) = user_by_bearer(&room, &parts) else {
        return unauthorized(NO_TOKEN);
    };
    let answer = room.region.ask(&mut user, Question::Arrive).await.answer;
    room.record(EntryPoint::Api, &answer, &user);
    match answer {
        Answer::Invitation(_) => unauthorized("the token is invalid or has expired; arrive again"),
        answer => respond(&room, &answer),
    }
}

/// Give up the place or the session.
#[utoipa::path(
    delete, path = "/v1/ticket", tag = "queue", security(("token" = [])),
    responses(
        (status = 204, description = "The place or the session is gone"),
        (status = 401, description = "The token is missing", body = ErrorBody,
            headers(("WWW-Authenticate" = String, description = "`Bearer`"))),
        (status = 503, description = "The gate can't do this right now", body = StatusBody,
            headers(("Retry-After" = u32, description = "Seconds until the next request"))),
    ),
)]
async fn leave(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    let Some(mut user) = user_by_bearer(&room, &parts) else {
        return unauthorized(NO_TOKEN);
    };
    let answer = room.region.ask(&mut user, Question::Leave).await.answer;
    if answer.is_gone() {
        return no_store(StatusCode::NO_CONTENT.into_response());
    }
    let refusal = status_response(&room.admission, StatusCode::SERVICE_UNAVAILABLE, &answer);
    room.unless_unsure(refusal, &user, &parts.headers)
}

/// Ask for the status of the gate.
#[utoipa::path(
    get, path = "/v1/status", tag = "gate",
    responses(
        (status = 200, description = "Status of the gate", body = GateStatus),
        (status = 503, description = "The coordinator hasn't granted a lease yet", body = StatusBody,
            headers(("Retry-After" = u32, description = "Seconds until the next request"))),
    ),
)]
async fn status(State(room): State<Arc<WaitingRoom>>) -> Response {
    if room.admission.observer.is_some() {
        let status = GateStatus {
            pool: room.pool.clone(),
            region: room.region_name.clone(),
            mode: mode_name(Mode::Open),
            reason: String::new(),
            walk_in: true,
            waiting: 0,
            connected: false,
        };
        return no_store(Json(status).into_response());
    }
    let Some(cached) = room.status_cache.get() else {
        return respond(&room, &room.admission.unreachable());
    };
    let queue = &cached.queue;
    let status = GateStatus {
        pool: room.pool.clone(),
        region: room.region_name.clone(),
        mode: mode_name(queue.modes.mode),
        reason: queue.modes.reason.clone(),
        walk_in: queue.walk_in,
        waiting: queue.waiting,
        connected: queue.lease.connected,
    };
    no_store(Json(status).into_response())
}

fn respond(room: &WaitingRoom, answer: &Answer) -> Response {
    use user_status::State::{Full, Lost, NoEntry, Over, TooMany, Unreachable};
    let code = match answer {
        Answer::Invitation(_) => StatusCode::OK,
        Answer::Status(UserStatus { state, .. }, _) => match state {
            TooMany => StatusCode::TOO_MANY_REQUESTS,
            Unreachable | NoEntry | Full => StatusCode::SERVICE_UNAVAILABLE,
            Lost | Over => StatusCode::NOT_FOUND,
            _ => StatusCode::OK,
        },
    };
    status_response(&room.admission, code, answer)
}

/// Returns the user whose token is in the `Authorization` header. The API ignores cookies.
fn user_by_bearer(room: &WaitingRoom, parts: &request::Parts) -> Option<User> {
    let token = bearer_token(&parts.headers)?;
    Some(User {
        tokens: vec![token],
        ..room.user(parts)
    })
}

fn bearer_token(headers: &HeaderMap) -> Option<String> {
    let token = bearer(headers).filter(|token| is_token(token));
    token.map(str::to_owned)
}

fn unauthorized(error: &'static str) -> Response {
    let mut response = (StatusCode::UNAUTHORIZED, Json(ErrorBody { error })).into_response();
    let headers = response.headers_mut();
    headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    no_store(response)
}
