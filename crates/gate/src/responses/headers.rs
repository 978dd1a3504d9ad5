//! Headers that several responses share.

use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, HeaderName, HeaderValue, RETRY_AFTER};
use axum::response::{IntoResponse as _, Response};

/// Sets `Retry-After`, if there is a time to retry.
pub fn set_retry_after(response: &mut Response, seconds: Option<u32>) {
    if let Some(seconds) = seconds {
        response.headers_mut().insert(RETRY_AFTER, seconds.into());
    }
}

/// Forbids browsers and caches to store a response.
pub fn no_store(mut response: Response) -> Response {
    let no_store = HeaderValue::from_static("no-store");
    let headers = response.headers_mut();
    headers.insert(CACHE_CONTROL, no_store.clone());
    // Some shared caches are configured to ignore `Cache-Control`.
    headers.insert(HeaderName::from_static("surrogate-control"), no_store);
    response
}

/// Makes a browser drop a speculative request. It asks again if its user wants the page.
pub fn refuse_speculation() -> Response {
    no_store(StatusCode::SERVICE_UNAVAILABLE.into_response())
}
