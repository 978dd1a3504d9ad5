//! The start of a connection: the caller shows its certificate, and begins to speak HTTP/2.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use api::connect::WriteBuffer;
use api::net::Stream;
use api::tls::{Credentials, TlsAcceptor};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::time::timeout;

use super::Accepted;
use crate::access::{Certificate, Identity};

/// How long a caller may take. HTTP/2's own timeouts begin only after this.
const WITHIN: Duration = Duration::from_secs(10);
/// Time for its first byte, which needs no round trip, however far away the caller is.
const SPEAKS_WITHIN: Duration = Duration::from_secs(3);
/// The first bytes of every HTTP/2 connection.
pub(super) const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// How this node recognises its callers.
#[derive(Debug, Clone)]
pub(crate) struct Recognition {
    pub credentials: Credentials,
    /// The DNS name that only the certificates of nodes have.
    pub peer_name: Arc<str>,
}

/// A caller that has shown who it is. Its stream continues after the preface.
pub(super) struct Greeted {
    pub stream: Box<dyn Stream>,
    pub identity: Identity,
}

/// Waits for the caller's certificate and the preface.
///
/// # Errors
/// If the caller takes too long, has no valid certificate, or speaks something else.
pub(super) async fn greet(
    accepted: Accepted,
    recognition: Option<Recognition>,
) -> io::Result<Greeted> {
    let greeted = timeout(WITHIN, async {
        // All later reads are larger than this buffer, and bypass it.
        let mut stream = BufReader::with_capacity(1, accepted.stream);
        let spoke = timeout(SPEAKS_WITHIN, stream.fill_buf()).await;
        spoke.map_err(|_| too_slow(SPEAKS_WITHIN))??;
        let stream = WriteBuffer::new(stream);
        let mut identity = accepted.identity;
        let mut stream: Box<dyn Stream> = match recognition {
            None => Box::new(stream),
            Some(recognition) => {
                let acceptor = TlsAcceptor::from(recognition.credentials.server());
                let stream = acceptor.accept(stream).await?;
                let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
                let chain = chain.iter().map(|c| c.clone().into_owned()).collect();
                let certificate = Certificate::new(chain, &recognition.peer_name);
                identity.certificate = Some(Arc::new(certificate));
                Box::new(stream)
            }
        };
        let mut preface = [0; PREFACE.len()];
        stream.read_exact(&mut preface).await?;
        if let Some(account) = accepted.account {
            identity.account = Some(Arc::new(account.await?));
        }
        match &preface == PREFACE {
            true => Ok(Greeted { stream, identity }),
            false => Err(io::Error::other("the caller does not speak HTTP/2")),
        }
    });
    greeted.await.unwrap_or_else(|_| Err(too_slow(WITHIN)))
}

fn too_slow(limit: Duration) -> io::Error {
    let what = format!("the caller took longer than {limit:?} to show who it is");
    io::Error::new(io::ErrorKind::TimedOut, what)
}
