//! Turns the fields of a `Check` into a request, and the gate's own answer into its verdict.

use std::net::SocketAddr;

use axum::body::to_bytes;
use axum::extract::ConnectInfo;
use axum::http::header::{CONTENT_LENGTH, LOCATION};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, Request};
use axum::response::Response;
use tonic::Status;

use super::calls::shortened;
use super::v1::{CheckRequest, CheckResponse};
use crate::request::X_FORWARDED_PROTO;
use crate::server::MAX_HEADERS;

/// Paths below this one are the gate's own.
const OWN: &str = "/preau/";
/// The places in which the gate's pages and `session.js` have such a path.
const LINKS: [&str; 6] = [
    "href=\"",
    "action=\"",
    "data-ask=\"",
    "data-to=\"",
    "url=",
    "'",
];

/// Returns the head of the user's request, without its path. Users choose its text, so whatever is
/// malformed is left out.
///
/// # Errors
/// If a field of the portal's own is wrong.
pub fn head(request: &CheckRequest) -> Result<Parts, Status> {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "/-_.~%".contains(it);
    let is_path = |it: &str| it.starts_with('/') && !it.contains("//") && !it.ends_with('/');
    let base = &request.base;
    if !(base.is_empty() || is_path(base) && base.chars().all(is_plain)) {
        return Err(Status::invalid_argument(format!(
            "base: \"{}\" given, expected none or a path such as /ent",
            shortened(base)
        )));
    }
    let (mut parts, ()) = Request::new(()).into_parts();
    if !request.method.is_empty() {
        // Like this one, an unknown method neither reads nor submits.
        parts.method = request.method.parse().unwrap_or(Method::TRACE);
    }
    for line in request.headers.iter().take(MAX_HEADERS) {
        if let Some((name, value)) = line.split_once(':')
            && let Ok(name) = HeaderName::try_from(name)
            && let Ok(value) = HeaderValue::try_from(value.trim())
        {
            parts.headers.append(name, value);
        }
    }
    let scheme = HeaderValue::from_static(if request.is_https { "https" } else { "http" });
    parts.headers.entry(X_FORWARDED_PROTO).or_insert(scheme);
    if let Ok(address) = request.address.parse() {
        let peer = SocketAddr::new(address, 0);
        parts.extensions.insert(ConnectInfo(peer));
    }
    Ok(parts)
}

/// Returns the path and query of a request for one of the gate's own pages.
pub fn own_page(request: &CheckRequest) -> Option<&str> {
    let path = request.uri.strip_prefix(&request.base)?;
    path.starts_with(OWN).then_some(path)
}

/// Returns the verdict that has the portal send this response. Its links lead below `base`.
pub async fn verdict(response: Response, base: &str) -> CheckResponse {
    let (parts, body) = response.into_parts();
    // The gate's own answers are short texts in memory.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let mut body = String::from_utf8_lossy(&body).into_owned();
    for link in LINKS.iter().filter(|_| !base.is_empty()) {
        body = body.replace(&format!("{link}{OWN}"), &format!("{link}{base}{OWN}"));
    }
    let headers = parts.headers.iter().filter(|it| it.0 != CONTENT_LENGTH);
    let headers = headers.map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes());
        let is_own = name == LOCATION && (value.starts_with(OWN) || value == "/");
        format!("{name}: {}{value}", if is_own { base } else { "" })
    });
    CheckResponse {
        status: parts.status.as_u16().into(),
        headers: headers.collect(),
        body,
        ..CheckResponse::default()
    }
}
