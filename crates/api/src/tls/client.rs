//! Opens TLS connections.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::SystemTime;

use quota::CertificateId;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::tls::credentials::Credentials;
use crate::tls::files::{Files, TlsError};
use crate::tls::revocations::{Revoked, id_of};

/// Opens connections with the certificate of this process. It uses a new certificate as soon as the files have one.
#[derive(Debug, Clone)]
pub struct Client {
    credentials: Credentials,
    /// The name that the server's certificate must have. `None`: the host that the client connects to.
    server_name: Option<ServerName<'static>>,
}

impl Client {
    /// Loads the files for a client of servers whose certificates have the name of their host.
    ///
    /// # Errors
    /// If a file can't be used, or the certificate has expired.
    pub fn load(files: Files) -> Result<Self, TlsError> {
        Ok(Self {
            credentials: Credentials::load(files)?,
            server_name: None,
        })
    }

    /// A client for servers whose certificates have this name, whatever their host is.
    pub fn for_servers_named(credentials: Credentials, name: ServerName<'static>) -> Self {
        Self {
            credentials,
            server_name: Some(name),
        }
    }

    /// The certificate of this process, and the authorities that it trusts.
    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// When the certificate of this process expires.
    pub fn certificate_expires(&self) -> Option<SystemTime> {
        self.credentials.expires()
    }

    /// Secures a connection to `host`.
    ///
    /// # Errors
    /// If the server has no valid certificate for its name, or the connection breaks. A server that refuses this
    /// client's certificate says so only afterwards: the first read fails.
    pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        host: &str,
    ) -> io::Result<ServerStream<S>> {
        let name = match &self.server_name {
            Some(name) => name.clone(),
            // A URI has an IPv6 address in brackets.
            None => ServerName::try_from(host.trim_matches(['[', ']']).to_owned())
                .map_err(io::Error::other)?,
        };
        let connector = TlsConnector::from(self.credentials.client());
        let revoked = self.credentials.revoked().clone();
        let checked_at = revoked.changes();
        let stream = connector.connect(name, stream).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        Ok(ServerStream {
            server: chain.first().and_then(id_of),
            stream,
            revoked,
            checked_at,
        })
    }
}

/// A connection to a server. It fails once the server's certificate is revoked, because a thief
/// would not hang up.
#[derive(Debug)]
pub struct ServerStream<S> {
    stream: TlsStream<S>,
    server: Option<CertificateId>,
    revoked: Revoked,
    /// [`Revoked::changes`] when the server was last found valid.
    checked_at: u64,
}

impl<S> ServerStream<S> {
    fn check(&mut self) -> io::Result<()> {
        let changes = self.revoked.changes();
        if changes != self.checked_at && self.server.iter().any(|it| self.revoked.contains(it)) {
            let why = "the node's certificate is revoked";
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, why));
        }
        self.checked_at = changes;
        Ok(())
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for ServerStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for ServerStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
