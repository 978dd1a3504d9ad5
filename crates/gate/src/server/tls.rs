//! TLS for connections from users.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use tls::Stamp;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring::default_provider;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;

use crate::config::Https;

/// Reason why a certificate can't be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file can't be read, or its content is wrong.
    #[error(transparent)]
    File(#[from] tls::TlsError),
    /// The key doesn't belong to the certificate.
    #[error("https: {0}; expected a certificate and its key")]
    Mismatch(#[from] tokio_rustls::rustls::Error),
}

/// How often to look for changed files.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The certificate for users. It follows its files: a renewed one applies to the next connection.
#[derive(Debug)]
pub struct Certificate {
    https: Https,
    current: Mutex<Current>,
}

#[derive(Debug)]
struct Current {
    key: Arc<CertifiedKey>,
    stamp: Stamp,
    looked_at: Instant,
}

impl Certificate {
    /// Reads the certificate and its key.
    ///
    /// # Errors
    /// If a file can't be used, or the key doesn't belong to the certificate.
    pub fn load(https: &Https) -> Result<Arc<Self>, TlsError> {
        let current = Current {
            stamp: Stamp::of([&https.cert, &https.key]),
            key: read(https)?,
            looked_at: Instant::now(),
        };
        Ok(Arc::new(Self {
            https: https.clone(),
            current: Mutex::new(current),
        }))
    }

    /// Returns what accepts connections with this certificate.
    ///
    /// # Errors
    /// If the TLS library supports no safe version.
    pub fn acceptor(self: Arc<Self>) -> Result<TlsAcceptor, TlsError> {
        let mut config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(self);
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    /// When the certificate or the first of its issuers expires.
    pub fn expires(&self) -> Option<SystemTime> {
        self.current().cert.iter().filter_map(tls::expires).min()
    }

    fn current(&self) -> Arc<CertifiedKey> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.looked_at.elapsed() >= LOOK_EVERY {
            current.looked_at = Instant::now();
            let stamp = Stamp::of([&self.https.cert, &self.https.key]);
            if stamp != current.stamp {
                current.stamp = stamp;
                match read(&self.https) {
                    Ok(key) => {
                        current.key = key;
                        tracing::info!("reloaded https.cert");
                    }
                    // The other file may follow in a moment.
                    Err(error) => tracing::warn!(%error, "keeping the old https.cert"),
                }
            }
        }
        Arc::clone(&current.key)
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }
}

fn read(https: &Https) -> Result<Arc<CertifiedKey>, TlsError> {
    let certs = tls::certificates("https.cert", &https.cert)?;
    let key = PrivateKeyDer::from_pem_file(&https.key).map_err(|why| tls::TlsError {
        field: "https.key",
        path: https.key.clone(),
        why: why.to_string(),
        expected: "a private key in PEM",
    })?;
    Ok(Arc::new(CertifiedKey::from_der(
        certs,
        key,
        &default_provider(),
    )?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_missing_certificate_file() {
        let https = Https {
            cert: "/no/cert.pem".into(),
            key: "/no/key.pem".into(),
        };
        let Err(error) = Certificate::load(&https) else {
            panic!("there is no such file");
        };
        assert!(
            error.to_string().starts_with("https.cert: /no/cert.pem: "),
            "{error}"
        );
    }
}
