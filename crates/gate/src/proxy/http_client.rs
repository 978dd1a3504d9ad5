//! The HTTP client that connects to the portal.

use std::time::Duration;

use axum::body::Body;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};

use crate::config::ConfigError;

/// Timeout for a connection to the portal.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which an idle connection to the portal closes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// An HTTP client with a pool of connections.
pub type HttpClient = Client<HttpsConnector<HttpConnector>, Body>;

/// Returns a client for the URL in a setting.
///
/// # Errors
/// If the system has no certificate authorities.
pub fn http_client(setting: &'static str) -> Result<HttpClient, ConfigError> {
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    connector.set_nodelay(true);
    connector.enforce_http(false);
    let connector = HttpsConnectorBuilder::new()
        .with_provider_and_native_roots(tokio_rustls::rustls::crypto::ring::default_provider())
        .map_err(|why| {
            let expected = "certificate authorities that the system trusts";
            ConfigError::new(setting, why, expected)
        })?
        .https_or_http()
        .enable_http1()
        .wrap_connector(connector);
    Ok(Client::builder(TokioExecutor::new())
        .http1_writev(false)
        .pool_idle_timeout(IDLE_TIMEOUT)
        .pool_timer(TokioTimer::new())
        .build(connector))
}
