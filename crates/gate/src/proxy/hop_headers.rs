//! Headers that describe one connection, and that a proxy doesn't pass on (RFC 9110, 7.6.1).

use axum::http::header::{CONNECTION, CONTENT_LENGTH, TE, TRANSFER_ENCODING};
use axum::http::{HeaderMap, HeaderName};

/// Returns the entries of a header that is a list.
pub fn entries(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter();
    let lines = lines.filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}

/// Whether a header that is a list has an entry.
pub fn lists(headers: &HeaderMap, name: HeaderName, wanted: &str) -> bool {
    entries(headers, name).any(|entry| entry.eq_ignore_ascii_case(wanted))
}

/// Removes them from a request or an answer.
pub fn remove(headers: &mut HeaderMap) {
    let is_mode = |it: &str| it.eq_ignore_ascii_case("keep-alive") || it == "close";
    let named = entries(headers, CONNECTION).filter(|it| !is_mode(it));
    for name in Vec::from_iter(named.filter_map(|it| it.parse::<HeaderName>().ok())) {
        headers.remove(name);
    }
    // With both, the length doesn't count, and the next reader might believe it.
    if headers.remove(TRANSFER_ENCODING).is_some() {
        headers.remove(CONTENT_LENGTH);
    }
    if headers.get(TE).is_some_and(|it| it != "trailers") {
        headers.remove(TE);
    }
    let is_of_hop = |name: &&HeaderName| {
        matches!(
            name.as_str(),
            "connection" | "keep-alive" | "proxy-connection" | "trailer" | "upgrade"
        )
    };
    while let Some(name) = headers.keys().find(is_of_hop).cloned() {
        headers.remove(name);
    }
}

/// Leaves an answer at most one plain length. With any other, hyper would hang up without a byte.
pub fn mend_length(headers: &mut HeaderMap) {
    let mut lines = headers.get_all(CONTENT_LENGTH).iter();
    let is_number = |it: &[u8]| (1..20).contains(&it.len()) && it.iter().all(u8::is_ascii_digit);
    if lines.next().is_some_and(|it| !is_number(it.as_bytes())) || lines.next().is_some() {
        // hyper writes the length by which it reads the body.
        headers.remove(CONTENT_LENGTH);
    }
}
