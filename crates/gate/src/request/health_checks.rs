//! Tells a load balancer's health check of the portal by its headers.

use axum::http::header::{
    ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, COOKIE, HOST, HeaderMap, USER_AGENT,
};

use super::browser_headers::text;

/// Beginnings of the names that balancers give to their checks.
const BALANCERS: &[&str] = &[
    "Consul Health Check",
    "ELB-HealthChecker/",
    "Envoy/HC",
    "GoogleHC/",
    "HAProxy",
    "KeepAliveClient",
    "Load Balancer Agent",
    "kube-probe/",
];

/// How much a request looks like a health check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckSign {
    /// No other client sends such headers.
    Sure,
    /// A simple program may send them too.
    Likely,
    /// A proxy's machine asks for itself, under any name.
    Faint,
}

impl CheckSign {
    /// `is_proxys_own` says that a trusted proxy sends the request, and names no user.
    pub fn of(headers: &HeaderMap, is_proxys_own: bool) -> Option<Self> {
        let lacks = |names: &[_]| !names.iter().any(|it| headers.contains_key(it));
        match text(headers, &USER_AGENT) {
            _ if !lacks(&[COOKIE, AUTHORIZATION]) => None,
            Some(name) if BALANCERS.iter().any(|it| name.starts_with(it)) => Some(Self::Sure),
            None if lacks(&[HOST, ACCEPT, ACCEPT_ENCODING]) => Some(Self::Sure),
            None if lacks(&[ACCEPT, ACCEPT_ENCODING]) => Some(Self::Likely),
            // Traefik and Caddy.
            Some(name) if is_proxys_own && name.starts_with("Go-http-client/") => {
                Some(Self::Likely)
            }
            _ => is_proxys_own.then_some(Self::Faint),
        }
    }
}
