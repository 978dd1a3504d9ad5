//! NTLM and Negotiate log in a connection, not a request (RFC 4559, section 6). Such a connection
//! to the portal belongs to one user on one connection to the gate, and closes with that.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderValue};

use super::connection::Connection;

const SCHEMES: [&str; 3] = ["NTLM", "Negotiate", "Kerberos"];

/// Tells apart the users who share a connection to the gate, as those behind a balancer do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sender {
    /// The hash of their address and browser.
    pub device: u64,
    /// The id in their token.
    pub id: Option<u64>,
}

/// The logged-in connection to the portal that belongs to a connection to the gate.
#[derive(Clone, Default)]
pub struct Login(Arc<Mutex<Option<(Sender, Connection)>>>);

impl Login {
    /// Returns the connection if it is this sender's, and closes it if not. `logs_in` is whether
    /// the request is a step of a login, which must stay on its connection.
    pub fn take(&self, sender: Sender, logs_in: bool, now: Instant) -> Option<Connection> {
        let (owner, mut connection) = self.lock().take()?;
        // The answer to a first step may have brought the user their first token.
        let is_new_id = logs_in && owner.id.is_none() && owner.device == sender.device;
        let is_theirs = owner == sender || is_new_id;
        let is_usable = is_theirs && (logs_in || connection.is_young(now)) && connection.is_ready();
        is_usable.then_some(connection)
    }

    pub fn put(&self, sender: Sender, connection: Connection) {
        *self.lock() = Some((sender, connection));
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Sender, Connection)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a request may log in its connection.
pub fn logs_in(request: &HeaderMap) -> bool {
    request.get_all(AUTHORIZATION).iter().any(names_scheme)
}

/// Whether an answer asks for such a login.
pub fn asks_for_login(answer: &HeaderMap) -> bool {
    answer.get_all(WWW_AUTHENTICATE).iter().any(names_scheme)
}

fn names_scheme(header: &HeaderValue) -> bool {
    header.as_bytes().split(|&byte| byte == b',').any(|entry| {
        let begins = |scheme: &str| {
            let start = entry.trim_ascii_start().get(..scheme.len());
            start.is_some_and(|it| it.eq_ignore_ascii_case(scheme.as_bytes()))
        };
        SCHEMES.into_iter().any(begins)
    })
}
