//! Carries the path that a user wants through the addresses of the gate's own pages.

/// Longest encoded path. Encoding can triple a path, beyond what proxies accept.
const MAX_ENCODED_BYTES: usize = 2_000;
/// Parameter that is followed by a longer path as it is, to the end of the address.
const VERBATIM: &str = "at=";

/// Start of the paths that lead back to a portal of the session API.
pub const TO_PORTAL: &str = "/preau/return/";

/// Returns the address of a page of the gate that leads on to `to`. `start` ends with `?` or `&`.
pub fn address(start: &str, to: &str, others: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    if !is_long(to) {
        return format!(
            "{start}{}",
            query.append_pair("to", to).extend_pairs(others).finish()
        );
    }
    format!(
        "{start}{}&{VERBATIM}{to}",
        query.extend_pairs(others).finish()
    )
}

/// Whether a path is too long to encode.
pub fn is_long(to: &str) -> bool {
    let parts = form_urlencoded::byte_serialize(to.as_bytes());
    parts.map(str::len).sum::<usize>() > MAX_ENCODED_BYTES
}

/// Splits a query into its ordinary parameters and the long path, if it has one.
pub fn split(query: &str) -> (&str, Option<&str>) {
    match query.split_once(&format!("&{VERBATIM}")) {
        Some((others, to)) => (others, Some(to)),
        None => (query, None),
    }
}
