//! The calls as JSON over HTTP, at the paths of gRPC. Errors have the form of the Connect protocol.

use axum::Json;
use axum::body::{Body, Bytes};
use axum::http::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use axum::http::{Method, Request, StatusCode};
use axum::response::{IntoResponse as _, Response};
use http_body_util::{BodyExt as _, Limited};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::{Code, Status};

use super::MAX_REQUEST_BYTES;
use super::calls::{Calls, may_wait, shortened};
use super::portals::Caller;

const SERVICE: &str = "/preau.v1.SessionService/";

/// Carries out a call.
pub(super) async fn answer(
    calls: &Calls,
    portal: &Caller,
    request: Request<Body>,
) -> Result<Response, Status> {
    let (head, body) = request.into_parts();
    let body = receive(body).await?;
    let waits = may_wait(&head.headers);
    let name = head.uri.path().strip_prefix(SERVICE);
    Ok(match name.filter(|_| head.method == Method::POST) {
        Some("Check") => write(&calls.check(portal, read(&body)?, waits).await?),
        Some("LocalStatus") if let Some(local) = &calls.local => {
            write(&local.status(&read(&body)?))
        }
        Some("Acquire") => write(&calls.acquire(portal, read(&body)?, waits).await?),
        Some("Touch") => write(&calls.touch(portal, read(&body)?).await?),
        Some("Release") => write(&calls.release(portal, read(&body)?).await?),
        _ => {
            let expected = format!("expected POST {SERVICE}Check, Acquire, Touch or Release");
            return Err(Status::not_found(format!("no such call; {expected}")));
        }
    })
}

/// Reads a body to its end, even if it is too long. A client that is still sending would otherwise
/// see a broken connection instead of the error.
async fn receive(mut body: Body) -> Result<Bytes, Status> {
    let why = match Limited::new(&mut body, MAX_REQUEST_BYTES).collect().await {
        Ok(whole) => return Ok(whole.to_bytes()),
        Err(why) => why,
    };
    while let Some(Ok(_)) = body.frame().await {}
    Err(Status::invalid_argument(format!(
        "body: {why}; expected a whole one of at most {MAX_REQUEST_BYTES} bytes"
    )))
}

/// axum's `Json` begins with a buffer that a verdict outgrows twice.
fn write(answer: &impl Serialize) -> Response {
    let mut body = Vec::with_capacity(1 << 10);
    // The messages have only text, numbers and lists.
    let _ = serde_json::to_writer(&mut body, answer);
    let json = HeaderValue::from_static("application/json");
    ([(CONTENT_TYPE, json)], Body::from(body)).into_response()
}

/// Reads a request.
///
/// # Errors
/// If it isn't one. The message names the field.
pub fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Status> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    // Tracking the path takes time, so only a request that has failed gets it.
    serde_json::from_slice(body).map_err(|why| {
        let json = &mut serde_json::Deserializer::from_slice(body);
        let failed = serde_path_to_error::deserialize::<_, T>(json).err();
        let path = failed.map(|failed| failed.path().to_string());
        let field = path.filter(|path| !matches!(path.as_str(), "." | "?"));
        let (field, why) = (field.unwrap_or("body".into()), why.to_string());
        Status::invalid_argument(format!("{}: {}", shortened(&field), shortened(&why)))
    })
}

/// Returns the response for a call that has failed.
pub(super) fn error(status: &Status) -> Response {
    let (http, code) = match status.code() {
        Code::InvalidArgument => (StatusCode::BAD_REQUEST, "invalid_argument"),
        Code::Unauthenticated => (StatusCode::UNAUTHORIZED, "unauthenticated"),
        Code::NotFound => (StatusCode::NOT_FOUND, "not_found"),
        _ => (StatusCode::SERVICE_UNAVAILABLE, "unavailable"),
    };
    let body = serde_json::json!({ "code": code, "message": status.message() });
    let mut response = (http, Json(body)).into_response();
    if http == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer");
        response.headers_mut().insert(WWW_AUTHENTICATE, scheme);
    }
    response
}
