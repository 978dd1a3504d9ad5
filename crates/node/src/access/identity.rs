//! Who is at the other end of a connection.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use api::accounts::Account;
use api::tls::{Chain, Names};
use quota::CertificateId;

/// The other end of a connection. Requests carry it as an extension.
#[derive(Debug, Clone, Default)]
pub(crate) struct Identity {
    /// `None` in simulations.
    pub address: Option<IpAddr>,
    /// The certificate that it has shown. `None`: the connection is not encrypted.
    pub certificate: Option<Arc<Certificate>>,
    /// Its account on this machine, if the node tells accounts apart.
    pub account: Option<Arc<Account>>,
}

/// A certificate that an authority of this node has signed.
#[derive(Debug)]
pub(crate) struct Certificate {
    pub names: Names,
    /// The name that the caller goes by, unless it states another one.
    pub default_name: Option<Arc<str>>,
    /// Whether it belongs to a node of this cluster.
    pub is_node: bool,
    pub chain: Chain,
    /// `None` if the certificate is malformed, which no handshake allows.
    pub id: Option<Arc<CertificateId>>,
    /// When the first one of the chain expires, in seconds since 1970.
    pub expires_s: i64,
    /// Whether it was revoked, or its authority removed, after the connection had opened.
    is_refused: AtomicBool,
}

impl Certificate {
    pub fn new(chain: Chain, peer_name: &str) -> Self {
        let names = chain.first().map(Names::of).unwrap_or_default();
        let expires = chain.iter().filter_map(api::tls::expires).min();
        let expires = expires.and_then(|at| jiff::Timestamp::try_from(at).ok());
        Self {
            expires_s: expires.map_or(i64::MAX, jiff::Timestamp::as_second),
            is_node: names.find(peer_name).is_some(),
            default_name: names.default_name().map(Arc::from),
            id: chain.first().and_then(api::tls::id_of).map(Arc::new),
            names,
            chain,
            is_refused: AtomicBool::new(false),
        }
    }

    /// The name to count connections by.
    pub fn name(&self) -> &str {
        self.names.iter().next().unwrap_or_default()
    }

    /// Ends the connection with its next read or write.
    pub fn refuse(&self) {
        self.is_refused.store(true, Ordering::Relaxed);
    }

    pub fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }
}
