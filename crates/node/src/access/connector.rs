//! Connections to other nodes, over TLS if this node uses it.

use std::time::Duration;

use tonic::transport::{Endpoint, Error};

/// How long a connection may take to open: two round trips of 600 ms, and a lost packet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How often to check that a silent connection still works.
pub(crate) const KEEPALIVE_EVERY: Duration = Duration::from_secs(5);
/// How long the other side may take to answer such a check.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the settings of a connection to the node at `address`.
///
/// # Errors
/// If `address` is not `host:port`.
pub(crate) fn endpoint(address: &str) -> Result<Endpoint, Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .http2_keep_alive_interval(KEEPALIVE_EVERY)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true))
}

/// Returns the innermost error, which is the most specific one.
pub(crate) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut error = error;
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
