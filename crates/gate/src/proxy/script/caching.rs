//! Keeps caches from mixing up a page with the script and the same page without it.
//!
//! An editor that fetches a page after its preview would otherwise save the script's tag.

use axum::http::header::{
    ACCEPT_RANGES, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED, VARY,
};
use axum::http::{HeaderMap, HeaderValue};

use crate::proxy::hop_headers::entries;
use crate::proxy::make_private;

/// The headers by which the gate sees that a browser opens a page.
const VARIES_BY: HeaderValue =
    HeaderValue::from_static("Sec-Fetch-Dest, Upgrade-Insecure-Requests");
/// Start of the `ETag` of a page with the script. The portal's own follows, without its first quote.
const MARK: &str = "W/\"preau:";
/// Headers with a checksum of the portal's bytes.
const DIGESTS: [&str; 4] = ["content-digest", "repr-digest", "digest", "content-md5"];

/// Lets the portal confirm only a copy that suits a browser's window. Returns whether the browser
/// has one with the script.
pub fn prepare_document(request: &mut HeaderMap) -> bool {
    let own = entries(request, IF_NONE_MATCH).find_map(unmarked);
    let has_copy = own.is_some();
    if let Some(own) = own {
        request.insert(IF_NONE_MATCH, own);
    } else if !request.contains_key(IF_MODIFIED_SINCE) {
        // Browsers offer a copy that they got with other headers by its `ETag` alone. With a date,
        // the copy is from a window too, and may be a large PDF.
        request.remove(IF_NONE_MATCH);
    }
    has_copy
}

/// Keeps the portal from confirming a copy with the script.
pub fn prepare_source(request: &mut HeaderMap) {
    if entries(request, IF_NONE_MATCH).any(|it| it.starts_with(MARK)) {
        request.remove(IF_NONE_MATCH);
        request.remove(IF_MODIFIED_SINCE);
    }
}

/// Tells caches that a page comes with the script or without it.
pub fn keep_apart(answer: &mut HeaderMap) {
    answer.append(VARY, VARIES_BY);
}

/// Does the same in a 304, whose `Vary` would replace that of the copy.
pub fn keep_apart_after_304(answer: &mut HeaderMap) {
    if answer.contains_key(VARY) {
        keep_apart(answer);
    }
}

/// Corrects the headers of a page that gets the script, whose tag may have the script's hash.
pub fn mark_changed(answer: &mut HeaderMap, has_hash: bool) {
    // Some CDNs ignore `Vary`.
    make_private(answer);
    // Chromium would otherwise resume a broken download with a range of the portal's bytes.
    answer.insert(ACCEPT_RANGES, HeaderValue::from_static("none"));
    for name in DIGESTS {
        answer.remove(name);
    }
    if has_hash {
        // A 304 would keep the hash in use after an upgrade has changed the script.
        answer.remove(ETAG);
        answer.remove(LAST_MODIFIED);
    }
    mark_etag(answer);
}

/// Gives a page with the script an `ETag` of its own.
pub fn mark_etag(answer: &mut HeaderMap) {
    if let Some(marked) = answer.remove(ETAG).as_ref().and_then(marked) {
        answer.insert(ETAG, marked);
    }
}

fn marked(etag: &HeaderValue) -> Option<HeaderValue> {
    let (weak, rest) = etag.to_str().ok()?.split_once('"')?;
    format!("{MARK}{weak}{rest}").try_into().ok()
}

/// Returns the portal's `ETag` to the letter, because many portals compare it as text.
fn unmarked(etag: &str) -> Option<HeaderValue> {
    let rest = etag.strip_prefix(MARK)?;
    let own = match rest.strip_prefix("W/") {
        Some(rest) => format!("W/\"{rest}"),
        None => format!("\"{rest}"),
    };
    own.try_into().ok()
}
