//! Looks up the portal, and connects to it.

use std::time::Duration;

use api::net::Dialler;
use axum::http::Uri;
use hyper_rustls::{ConfigBuilderExt as _, HttpsConnector, HttpsConnectorBuilder};
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::config::ConfigError;

/// Timeout for a connection to the portal.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Silence after which TCP checks whether the portal's machine is still there.
const KEEPALIVE: Duration = Duration::from_secs(60);

/// Opens connections, with TLS if their URL needs it.
pub type Connector = HttpsConnector<Dialler>;

/// Returns a connector for the URL in a setting.
///
/// # Errors
/// If the URL needs TLS, and the system has no certificate authorities.
pub fn connector(setting: &'static str, url: &Uri) -> Result<Connector, ConfigError> {
    let dialler = Dialler {
        timeout: Some(CONNECT_TIMEOUT),
        keepalive: Some(KEEPALIVE),
    };
    let refuse = |why: String| {
        let expected = "the system's certificate authorities, or a PEM file in SSL_CERT_FILE";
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
            .map_err(|_| match std::env::var_os("SSL_CERT_FILE") {
                Some(file) => refuse(format!("no authority in {}", file.display())),
                None => refuse("no authority".into()),
            })?,
    };
    Ok(HttpsConnectorBuilder::new()
        .with_tls_config(tls.with_no_client_auth())
        .https_or_http()
        .enable_http1()
        .wrap_connector(dialler))
}
