//! Certificates: who this process is, which authorities it trusts, and who its callers are.
//!
//! - `files`: reads the PEM files, and says what is wrong with them
//! - `credentials`: the TLS configuration made from these files. It reloads them when they change.
//! - `revocations`: the certificates that this process knows to be revoked
//! - `verifier`: refuses them in a handshake
//! - `check`: whether others will accept this process's certificate
//! - `names`: the names in a caller's certificate
//! - `client`: opens connections, and ends those to a revoked server
//! - `authority`: makes certificates
//!
//! Both ends of a connection always show a certificate. They speak TLS 1.3 only, and never resume a session, because a
//! resumed session skips the check of the certificate.

#[cfg(feature = "authority")]
pub mod authority;
mod check;
mod client;
mod credentials;
mod files;
mod names;
mod revocations;
mod verifier;

pub use check::{EXPIRED, NOT_VALID_YET, Usage, fault};
pub use client::{Client, ServerStream};
pub use credentials::{Chain, Credentials, expires};
pub use files::{Files, Stamp, TlsError, certificates, pem, private_key, reload};
pub use names::Names;
pub use revocations::{Revoked, id_of};
pub use tokio_rustls::TlsAcceptor;
pub use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
