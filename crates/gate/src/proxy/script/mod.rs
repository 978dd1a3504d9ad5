//! Adds `session.js` to the portal's pages.
//!
//! The tag becomes the first element of the page's head. There, nothing that the page holds can
//! redirect it or hide it: no `<base>`, no policy in a `<meta>`, and no comment that stays open.

mod caching;
pub mod gzip;
pub mod opening;
pub mod policy;
mod start;
#[cfg(test)]
mod tests;

use std::time::Duration;

use axum::body::Body;
use axum::http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_ENCODING, CONTENT_LENGTH,
    CONTENT_TYPE,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use futures_util::TryStreamExt as _;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::hop_headers::{entries, lists};
use crate::request::{is_page_asset, opens_document, public_host};
use opening::{NoOpening, Opening};
use policy::Tag;
use start::Start;

/// Most bytes of a page that the gate holds back.
const MAX_HELD_BYTES: usize = 256 << 10;
/// Longest wait for the end of a compressed page. A page that takes longer streams, and the gate
/// must then inflate it to find its checksum.
const WHOLE_WITHIN: Duration = Duration::from_millis(50);

/// The purpose of a request, which decides whether its answer gets the script.
pub enum Purpose {
    /// A browser opens a page.
    Document {
        /// The host as the browser names it.
        host: String,
        /// Whether the browser asks if its copy with the script is still valid.
        has_copy: bool,
    },
    /// A script or a program asks for what may be a page, and must get it without the script.
    Source,
    /// The answer is no page.
    Other,
}

impl Purpose {
    /// Reads the purpose of a request, and prepares the request for it.
    pub fn prepare(request: &mut Parts) -> Self {
        let headers = &mut request.headers;
        if request.method == Method::HEAD || !opens_document(headers) {
            caching::prepare_source(headers);
            let is_read = matches!(request.method, Method::GET | Method::HEAD);
            return match is_read && !is_page_asset(headers) {
                true => Self::Source,
                false => Self::Other,
            };
        }
        // A page in brotli or zstd has no place for the tag, short of compressing it again.
        let is_gzip = |it: &str| it.split(';').next() == Some("gzip") && !it.ends_with("q=0");
        if entries(headers, ACCEPT_ENCODING).any(is_gzip) {
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        }
        Self::Document {
            host: public_host(headers).to_owned(),
            has_copy: caching::prepare_document(headers),
        }
    }

    /// Returns the portal's answer, with the script if that is due. Once `give_up` is cancelled, it
    /// no longer waits for a page to begin.
    pub async fn finish(self, mut answer: Response, give_up: &CancellationToken) -> Response {
        let (status, headers) = (answer.status(), answer.headers_mut());
        let is_unchanged = status == StatusCode::NOT_MODIFIED;
        match self {
            Self::Other => {}
            _ if is_unchanged => {
                caching::keep_apart_after_304(headers);
                // The browser puts these headers in the place of those of its copy.
                if let Self::Document { host, has_copy } = self {
                    policy::allow_script(headers, &host);
                    if has_copy {
                        caching::mark_etag(headers);
                    }
                }
            }
            _ if !is_html(headers) => {}
            Self::Document { host, .. } if takes_script(status, headers) => {
                caching::keep_apart(headers);
                return Box::pin(add(answer, &host, give_up)).await;
            }
            _ => caching::keep_apart(headers),
        }
        answer
    }
}

fn is_html(headers: &HeaderMap) -> bool {
    let mut types = entries(headers, CONTENT_TYPE).filter_map(|it| it.split(';').next());
    types.any(|it| it.trim().eq_ignore_ascii_case("text/html"))
}

/// Whether a browser shows this HTML, and may run scripts in it.
fn takes_script(status: StatusCode, headers: &HeaderMap) -> bool {
    let disposition = entries(headers, CONTENT_DISPOSITION).next();
    let disposition = disposition.and_then(|it| it.split(';').next());
    // Frameworks show a form again with a status such as 422, and its user goes on typing.
    (status == StatusCode::OK || status.is_client_error())
        && disposition.is_none_or(|it| it.trim().eq_ignore_ascii_case("inline"))
        && !lists(headers, CACHE_CONTROL, "no-transform")
        && !policy::has_sandbox(headers)
}

/// Adds the script to a page, if it begins like markup. PHP calls any answer HTML, also JSON.
async fn add(answer: Response, host: &str, give_up: &CancellationToken) -> Response {
    let codings = Vec::from_iter(entries(answer.headers(), CONTENT_ENCODING));
    let is_gzip = match codings.join(",").to_ascii_lowercase().as_str() {
        "" | "identity" => false,
        "gzip" | "x-gzip" => true,
        _ => return answer,
    };
    let (mut head, body) = answer.into_parts();
    let mut start = Start::new(body);
    let opening = give_up.run_until_cancelled(read_opening(&mut start, is_gzip));
    let opening = opening.await.flatten();
    let Some(opening) = opening.filter(|it| !is_gzip || it.can_be_repeated()) else {
        return Response::from_parts(head, start.into_body());
    };
    let tag = policy::allow_script(&mut head.headers, host);
    caching::mark_changed(&mut head.headers, tag.has_hash);
    let body = match is_gzip {
        true => add_to_gzip(start, &opening, &tag, &mut head.headers).await,
        false => add_to_text(start, &opening, &tag, &mut head.headers),
    };
    Response::from_parts(head, body)
}

async fn read_opening(start: &mut Start, is_gzip: bool) -> Option<Opening> {
    while start.bytes.len() < MAX_HELD_BYTES && start.read_more().await {
        let opening = match is_gzip {
            true => gzip::read_opening(&start.bytes),
            false => Opening::read(&start.bytes),
        };
        if !matches!(opening, Err(NoOpening::Incomplete)) {
            return opening.ok();
        }
    }
    None
}

fn add_to_text(mut start: Start, opening: &Opening, tag: &Tag, headers: &mut HeaderMap) -> Body {
    let length = headers.remove(CONTENT_LENGTH);
    if let Some(length) = length.and_then(|it| it.to_str().ok()?.parse::<u64>().ok()) {
        let length = length.saturating_add(tag.html.len() as u64);
        headers.insert(CONTENT_LENGTH, length.into());
    }
    start
        .bytes
        .splice(opening.end..opening.end, tag.html.bytes());
    start.into_body()
}

async fn add_to_gzip(
    mut start: Start,
    opening: &Opening,
    tag: &Tag,
    headers: &mut HeaderMap,
) -> Body {
    headers.remove(CONTENT_LENGTH);
    let read_all = async { while start.bytes.len() < MAX_HELD_BYTES && start.read_more().await {} };
    let _ = timeout(WHOLE_WITHIN, read_all).await;
    let prefix = opening.repeated_with(&tag.html);
    if start.is_whole()
        && let Some(page) = gzip::prepend(&prefix, &start.bytes)
    {
        return page.into();
    }
    let mut splice = gzip::Splice::new(prefix);
    let parts = start.into_body().into_data_stream();
    Body::from_stream(parts.map_ok(move |part| splice.pass(&part)))
}
