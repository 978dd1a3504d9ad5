//! The HTTP client that connects to the portal.

use std::time::Duration;

use axum::body::Body;
use axum::http::Uri;
use hyper_rustls::{ConfigBuilderExt as _, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio_rustls::rustls::crypto::ring::default_provider;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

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
/// If the URL needs TLS, and the system has no certificate authorities.
pub fn http_client(setting: &'static str, url: &Uri) -> Result<HttpClient, ConfigError> {
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    connector.set_nodelay(true);
    connector.enforce_http(false);
    let refuse = |why: String| {
        let expected = "certificate authorities that the system trusts";
        ConfigError::new(setting, why, expected)
    };
    let tls = ClientConfig::builder_with_provider(default_provider().into())
        .with_safe_default_protocol_versions()
        .map_err(|why| refuse(why.to_string()))?;
    // A minimal Debian has no authorities, and a portal on plain HTTP needs none.
    let tls = match url.scheme_str() {
        Some("http") => tls.with_root_certificates(RootCertStore::empty()),
        _ => tls
            .with_native_roots()
            .map_err(|why| refuse(why.to_string()))?,
    };
    let connector = HttpsConnectorBuilder::new()
        .with_tls_config(tls.with_no_client_auth())
        .https_or_http()
        .enable_http1()
        .wrap_connector(connector);
    Ok(Client::builder(TokioExecutor::new())
        .http1_writev(false)
        .pool_idle_timeout(IDLE_TIMEOUT)
        .pool_timer(TokioTimer::new())
        .build(connector))
}
