//! The JSON in which the gate tells apps how their user stands.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa::openapi::schema::{Object, ObjectBuilder, Type};

use super::headers::{no_store, set_retry_after};
use crate::admission::{Admission, Answer};
use crate::user_status::State;

/// Time after which an invited app comes back, in seconds. It could come at once, but apps wait between requests
/// anyway.
pub const INVITATION_PAUSE_S: u32 = 1;
/// `Retry-After` for an app whose place or session is gone, in seconds. Such an app should arrive again instead, but
/// some read only the status.
const GONE_PAUSE_S: u32 = 10;

const STATES: &str = "`invited`: ask again with the token to get a place. `waiting`, `before` (the region isn't open yet), \
    `paused`, `checking`: the user has a place in the queue. `seated`, `ending`: the user is in. `lost`, `over`: the place or \
    session is gone; arrive again. `unreachable`, `closed`, `full`, `too-many`: the user can't get a place now; ask again \
    later.";

/// How a user stands.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = UserStatus)]
pub struct StatusBody {
    #[schema(schema_with = states)]
    state: &'static str,
    /// The token to send from now on. It is missing if the old one is still right.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 127)]
    token: Option<String>,
    /// Users who are ahead, at all gates of the region.
    #[serde(skip_serializing_if = "Option::is_none")]
    ahead: Option<u64>,
    /// Estimated wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    wait: Option<EstimatedWait>,
    /// The operator's reason why fewer users or none are admitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Time until the next request, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    ask_in_s: Option<u32>,
    /// When users are admitted again by the calendar, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    opens_unix_s: Option<i64>,
    /// Time left of the session, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_s: Option<u32>,
}

/// An estimated wait, in seconds.
#[derive(Debug, Serialize, ToSchema)]
struct EstimatedWait {
    /// Half of the users with this estimate wait less.
    p50_s: u32,
    /// Nine in ten users with this estimate wait less.
    p90_s: u32,
}

/// Describes the states that an app can get.
fn states() -> Object {
    // Apps don't use cookies, and a poll of theirs enters when it is the user's turn.
    let of_apps = State::ALL
        .into_iter()
        .filter(|state| !matches!(state, State::NoCookies | State::Called));
    let names = std::iter::once(Answer::INVITED).chain(of_apps.map(State::name));
    ObjectBuilder::new()
        .schema_type(Type::String)
        .description(Some(STATES))
        .enum_values(Some(names.collect::<Vec<_>>()))
        .build()
}

impl StatusBody {
    fn new(admission: &Admission, answer: &Answer) -> Self {
        let state = answer.state_name();
        match answer {
            Answer::Invitation(invitation) => Self {
                state,
                token: invitation.clone().or_else(|| admission.new_invitation()),
                ahead: None,
                wait: None,
                reason: None,
                ask_in_s: Some(INVITATION_PAUSE_S),
                opens_unix_s: None,
                left_s: None,
            },
            Answer::Status(status, _) => Self {
                state,
                token: answer.new_token().cloned(),
                ahead: status.ahead,
                wait: status.wait.map(|wait| EstimatedWait {
                    p50_s: wait.p50_s,
                    p90_s: wait.p90_s,
                }),
                reason: Some(status.reason.clone()).filter(|reason| !reason.is_empty()),
                ask_in_s: status.ask_in_s,
                opens_unix_s: status.opens_unix_s,
                left_s: status.left_s,
            },
        }
    }
}

/// Returns a response that tells an app how its user stands.
pub fn status_response(admission: &Admission, code: StatusCode, answer: &Answer) -> Response {
    let body = StatusBody::new(admission, answer);
    let pause_s = body.ask_in_s;
    let mut response = (code, Json(body)).into_response();
    if code != StatusCode::OK {
        set_retry_after(&mut response, pause_s);
    }
    no_store(response)
}

/// Returns the response to an app's request to the portal if its user isn't in.
pub fn turn_away(admission: &Admission, answer: &Answer) -> Response {
    let mut response = status_response(admission, StatusCode::TOO_MANY_REQUESTS, answer);
    if answer.is_gone() {
        set_retry_after(&mut response, Some(GONE_PAUSE_S));
    }
    response
}
