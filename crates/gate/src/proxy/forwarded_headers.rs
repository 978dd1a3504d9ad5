//! Headers that tell the portal where a request comes from. They say what the gate sees and what trusted proxies have
//! said before. The gate removes what anyone else writes there, whichever spelling they use.

use axum::http::header::{CONNECTION, Entry, FORWARDED, HOST, HeaderMap, HeaderName, HeaderValue};
use axum::http::request::Parts;

use super::hop_headers::entries;
use crate::address::TrustedProxies;
use crate::request::{X_FORWARDED_FOR, X_FORWARDED_HOST, X_FORWARDED_PROTO, peer};

/// Writes the headers that tell the portal where a request comes from.
#[derive(Debug, Clone)]
pub struct ForwardedHeaders {
    /// Proxies whose headers are passed on.
    pub trusted_proxies: TrustedProxies,
    /// Scheme by which users reach the gate: `http` or `https`.
    pub scheme: &'static str,
}

impl ForwardedHeaders {
    /// Sets `X-Forwarded-For`, `-Host` and `-Proto`, and `Forwarded` (RFC 7239).
    pub fn set(&self, parts: &mut Parts) {
        let peer = peer(parts).map(|peer| peer.ip().to_canonical());
        let is_trusted = peer.is_some_and(|peer| self.trusted_proxies.contains(peer));
        let authority = parts.uri.authority().map(|authority| authority.as_str());
        let authority = authority.and_then(|text| HeaderValue::from_str(text).ok());
        let headers = &mut parts.headers;
        // No proxy writes these headers with `_`. They come from a client, through a trusted proxy.
        let is_forged = |name: &str| !is_trusted || name.contains('_');
        remove(headers, |name| is_forwarded(name) && is_forged(name));
        keep_from_connection(headers);
        remove_unknown(headers);
        let host = headers.get(HOST).cloned().or(authority);
        if let Some(peer) = peer {
            // Each `format!` would cost a page as much as several look-ups of a header.
            let address = peer.to_string();
            // A proxy on this machine and the gate count as one hop. A portal that reads the last
            // entry would otherwise take every user for its own machine, which it may trust.
            if !(peer.is_loopback() && headers.contains_key(X_FORWARDED_FOR)) {
                append(headers, X_FORWARDED_FOR, address.clone());
            }
            let node = match peer.is_ipv6() {
                true => ["for=\"[", &address, "]\""],
                false => ["for=", &address, ""],
            };
            if !is_trusted {
                let host = host.as_ref().and_then(quotable);
                let host = host.map_or([""; 3], |host| [";host=\"", host, "\""]);
                let entry = [node, host, [";proto=", self.scheme, ""]];
                append(headers, FORWARDED, entry.as_flattened().concat());
            } else if headers.contains_key(FORWARDED) {
                append(headers, FORWARDED, node.concat());
            }
        }
        if let Some(host) = host {
            headers.entry(X_FORWARDED_HOST).or_insert(host);
        }
        let scheme = HeaderValue::from_static(self.scheme);
        headers.entry(X_FORWARDED_PROTO).or_insert(scheme);
    }
}

/// Whether portals take a header for one that says where a request comes from. PHP, Python and Ruby read `_` as `-`.
fn is_forwarded(name: &str) -> bool {
    let same =
        |(one, other): (u8, u8)| one.eq_ignore_ascii_case(&other) || (one, other) == (b'_', b'-');
    let begins = |with: &str| name.len() >= with.len() && name.bytes().zip(with.bytes()).all(same);
    let is = |other: &str| name.len() == other.len() && begins(other);
    begins("x-forwarded-") || is("forwarded") || is("x-real-ip")
}

fn remove(headers: &mut HeaderMap, is_unwanted: impl Fn(&str) -> bool) {
    let unwanted = headers.keys().filter(|name| is_unwanted(name.as_str()));
    for name in unwanted.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
}

/// Removes these headers from `Connection`. Otherwise a client could name them there, and the next hop would drop them
/// (RFC 9110, section 7.6.1).
fn keep_from_connection(headers: &mut HeaderMap) {
    let is_protected = |name: &&str| is_forwarded(name) || name.eq_ignore_ascii_case(HOST.as_str());
    let names = entries(headers, CONNECTION);
    let (protected, others): (Vec<_>, Vec<_>) = names.partition(is_protected);
    if protected.is_empty() {
        return;
    }
    let others = HeaderValue::from_str(&others.join(", ")).ok();
    headers.remove(CONNECTION);
    if let Some(others) = others.filter(|others| !others.is_empty()) {
        headers.insert(CONNECTION, others);
    }
}

/// Removes the entry by which a proxy tells the gate that its client is another proxy. A portal
/// that reads the first entry expects an address.
fn remove_unknown(headers: &mut HeaderMap) {
    let Entry::Occupied(mut list) = headers.entry(X_FORWARDED_FOR) else {
        return;
    };
    let rest = list.get().as_bytes().strip_prefix(b"unknown, ");
    if let Some(rest) = rest.and_then(|it| HeaderValue::from_bytes(it).ok()) {
        *list.get_mut() = rest;
    }
}

/// Appends an entry to a list, and joins the list if it is spread over several headers.
fn append(headers: &mut HeaderMap, name: HeaderName, entry: String) {
    let mut list = entry;
    if headers.contains_key(&name) {
        let lines = headers.get_all(&name).into_iter();
        let lines = lines.filter_map(|line| line.to_str().ok());
        list = Vec::from_iter(lines.chain([&*list])).join(", ");
    }
    if let Ok(list) = HeaderValue::try_from(list) {
        headers.insert(name, list);
    }
}

/// Returns a host if it can be put in quotes as it is.
fn quotable(host: &HeaderValue) -> Option<&str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    host.to_str().ok().filter(|host| host.bytes().all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::extract::connect_info::ConnectInfo;
    use axum::http::Request;
    use std::net::SocketAddr;

    /// Headers that the portal gets, one line each, if `peer` sends the headers `sent`.
    fn forwarded(peer: &str, scheme: &'static str, sent: &[(&str, &str)]) -> Vec<String> {
        let mut request = Request::get("/page").header("host", "ent.example");
        for (name, value) in sent {
            request = request.header(*name, *value);
        }
        let (mut parts, _) = request.body(Body::empty()).unwrap().into_parts();
        let peer: SocketAddr = peer.parse().unwrap();
        parts.extensions.insert(ConnectInfo(peer));
        let trusted_proxies = ["10.0.0.0/8", "127.0.0.1/32"].map(|it| it.parse().unwrap());
        let trusted_proxies = TrustedProxies::new(trusted_proxies.into());
        ForwardedHeaders {
            trusted_proxies,
            scheme,
        }
        .set(&mut parts);
        let mut lines: Vec<_> = parts
            .headers
            .iter()
            .filter(|(name, _)| *name != HOST)
            .map(|(name, value)| format!("{name}: {}", value.to_str().unwrap()))
            .collect();
        lines.sort();
        lines
    }

    const FROM_A_CLIENT: [&str; 4] = [
        "forwarded: for=192.0.2.7;host=\"ent.example\";proto=https",
        "x-forwarded-for: 192.0.2.7",
        "x-forwarded-host: ent.example",
        "x-forwarded-proto: https",
    ];

    #[test]
    fn forwarded_headers_of_a_client_are_replaced() {
        let forged = [
            ("X-Forwarded-For", "127.0.0.1"),
            ("X-Forwarded-For", "10.0.0.1"),
            ("X_Forwarded_For", "127.0.0.1"),
            ("X-Forwarded-Host", "evil.example"),
            ("X-Forwarded-Proto", "http"),
            ("X-Forwarded-Port", "80"),
            ("X-Forwarded-Server", "evil.example"),
            ("X-Real-IP", "127.0.0.1"),
            ("Forwarded", "for=127.0.0.1;host=evil.example"),
        ];
        assert_eq!(forwarded("192.0.2.7:4711", "https", &forged), FROM_A_CLIENT);
        assert_eq!(forwarded("192.0.2.7:4711", "https", &[]), FROM_A_CLIENT);
        // An IPv4 address as a listener for IPv6 sees it.
        assert_eq!(
            forwarded("[::ffff:192.0.2.7]:4711", "https", &[]),
            FROM_A_CLIENT
        );
        assert_eq!(
            forwarded("[2001:db8::7]:4711", "http", &[]),
            [
                "forwarded: for=\"[2001:db8::7]\";host=\"ent.example\";proto=http",
                "x-forwarded-for: 2001:db8::7",
                "x-forwarded-host: ent.example",
                "x-forwarded-proto: http",
            ]
        );
    }

    #[test]
    fn connection_header_cannot_remove_forwarded_headers() {
        let named = [(
            "Connection",
            "Upgrade, X-Forwarded-For, x_forwarded_proto, forwarded, Host, X-Own",
        )];
        let mut wanted = vec!["connection: Upgrade, X-Own"];
        wanted.extend(FROM_A_CLIENT);
        assert_eq!(forwarded("192.0.2.7:4711", "https", &named), wanted);
        let others = forwarded("192.0.2.7:4711", "https", &[("Connection", "keep-alive")]);
        assert_eq!(others[0], "connection: keep-alive");
    }

    #[test]
    fn proxy_on_the_gates_machine_names_only_its_client() {
        for (peer, sent, wanted) in [
            ("127.0.0.1:4711", "192.0.2.7", "192.0.2.7"),
            ("127.0.0.1:4711", "unknown, 192.0.2.7", "192.0.2.7"),
            ("10.1.2.3:4711", "unknown, 192.0.2.7", "192.0.2.7, 10.1.2.3"),
            ("127.0.0.9:4711", "192.0.2.7", "127.0.0.9"),
        ] {
            let lines = forwarded(peer, "http", &[("X-Forwarded-For", sent)]);
            let wanted = format!("x-forwarded-for: {wanted}");
            assert!(lines.contains(&wanted), "{peer}: {lines:?}");
        }
    }

    #[test]
    fn forwarded_headers_of_a_trusted_proxy_are_extended() {
        let sent = [
            ("X-Forwarded-For", "198.51.100.1"),
            ("X-Forwarded-For", "192.0.2.7"),
            ("X-Forwarded-Host", "portal.example"),
            ("X-Forwarded-Proto", "https"),
            ("X_Forwarded_For", "127.0.0.1"),
            ("X-Real_IP", "127.0.0.1"),
            ("X-Real-IP", "192.0.2.7"),
            ("Forwarded", "for=192.0.2.7"),
            ("Connection", "x-forwarded-for"),
        ];
        assert_eq!(
            forwarded("[::ffff:10.1.2.3]:4711", "http", &sent),
            [
                "forwarded: for=192.0.2.7, for=10.1.2.3",
                "x-forwarded-for: 198.51.100.1, 192.0.2.7, 10.1.2.3",
                "x-forwarded-host: portal.example",
                "x-forwarded-proto: https",
                "x-real-ip: 192.0.2.7",
            ]
        );
        assert_eq!(
            forwarded("10.1.2.3:4711", "http", &[]),
            [
                "x-forwarded-for: 10.1.2.3",
                "x-forwarded-host: ent.example",
                "x-forwarded-proto: http",
            ]
        );
    }
}
