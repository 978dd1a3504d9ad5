//! Carries sealed messages to other gates, over HTTP to the address at which they serve users.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use api::net::Dialler;
use axum::body::Body;
use axum::http::{Request, StatusCode};
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use client::{Peer, SharedQueue};
use futures_util::future::BoxFuture;
use hyper_rustls::HttpsConnectorBuilder;
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{self, ClientConfig, DigitallySignedStruct, SignatureScheme, crypto};

use super::messages::{self, Message};
use super::pull_connections::{Connector, PullConnections};

/// Path at which a gate answers other gates.
pub const PEER_PATH: &str = "/preau/peer";
/// Header that proves the sender to be a gate before a long message is read.
const PROOF_HEADER: &str = "x-preau-peer";
/// Longest message without that proof, and with it, in bytes.
const SHORT_BYTES: usize = 16 << 10;
const LONG_BYTES: usize = 4 << 20;
/// Shorter than the time after which the other gate closes an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_millis(900);

/// Reason why a call has no reply.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The other gate can't open the message.
    #[error("another gate, or other keys, are there")]
    Refused,
    #[error("{0}")]
    Failed(String),
}

impl CallError {
    pub fn failed(why: impl ToString) -> Self {
        Self::Failed(why.to_string())
    }
}

/// The way to other gates: HTTP, or a simulated network.
pub trait Carrier: std::fmt::Debug + Send + Sync {
    /// Returns the answer to a request, or the reason why there is none.
    fn carry(&self, request: Request<Vec<u8>>) -> BoxFuture<'_, Result<Response, String>>;
}

/// The connections to other gates. Pulls have their own, which no thread for users drives.
#[derive(Debug)]
pub struct Http {
    pulls: Arc<PullConnections>,
    others: Client<Connector, Body>,
}

/// Among the extensions of a request: the sealed message is a pull.
#[derive(Debug, Clone)]
pub struct IsPull;

impl Carrier for Http {
    fn carry(&self, request: Request<Vec<u8>>) -> BoxFuture<'_, Result<Response, String>> {
        if request.extensions().get::<IsPull>().is_some() {
            let sent = Arc::clone(&self.pulls).send(request.map(Into::into));
            return Box::pin(async { sent.await.map_err(|it| it.to_string()) });
        }
        let sent = self.others.request(request.map(Body::from));
        // The error's own text names only its kind.
        let cause = |it: legacy::Error| it.source().unwrap_or(&it).to_string();
        Box::pin(async move { Ok(sent.await.map_err(cause)?.map(Body::new)) })
    }
}

impl Http {
    /// Returns `None` if TLS can't be set up, which only a faulty build can cause.
    pub fn new() -> Option<Self> {
        let provider = Arc::new(crypto::aws_lc_rs::default_provider());
        let verifier = AnyCertificate(provider.signature_verification_algorithms);
        let tls = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .ok()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(Dialler::default());
        let mut client = Client::builder(TokioExecutor::new());
        client
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_timer(TokioTimer::new());
        Some(Self {
            pulls: PullConnections::new(connector.clone(), LONG_BYTES),
            others: client.build(connector),
        })
    }
}

impl dyn Carrier {
    /// Seals and sends a message. Returns the reply, or the reason why there is none.
    pub(super) async fn call(
        &self,
        shared: &SharedQueue,
        to: &Peer,
        message: &Message<'_>,
    ) -> Result<messages::Response, CallError> {
        let text = serde_json::to_vec(message).map_err(CallError::failed)?;
        let seal = |text| {
            let sealed = shared.seal(to.issuer, text);
            sealed.ok_or_else(|| CallError::failed("no random bytes"))
        };
        let (sealed, key) = seal(&text)?;
        let mut request = Request::post(format!("{}{PEER_PATH}", to.address));
        if matches!(message, Message::Pull(_)) {
            request = request.extension(IsPull);
        }
        if sealed.len() > SHORT_BYTES {
            request = request.header(PROOF_HEADER, URL_SAFE_NO_PAD.encode(seal(&[])?.0));
        }
        let request = request.body(sealed).map_err(CallError::failed)?;
        let response = self.carry(request).await.map_err(CallError::Failed)?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::FORBIDDEN => return Err(CallError::Refused),
            status => return Err(CallError::Failed(format!("it answers {status}"))),
        }
        let body = axum::body::to_bytes(response.into_body(), LONG_BYTES).await;
        let reply = key.open(&body.map_err(CallError::failed)?);
        let reply = reply.ok_or_else(|| CallError::failed("the reply is not that gate's"))?;
        serde_json::from_slice(&reply).map_err(|_| CallError::failed("its reply is unreadable"))
    }
}

/// Returns how many bytes to read of a message with these headers.
pub fn allowed_bytes(shared: &SharedQueue, headers: &axum::http::HeaderMap) -> usize {
    let proof = headers.get(PROOF_HEADER);
    let proof = proof.and_then(|proof| URL_SAFE_NO_PAD.decode(proof).ok());
    match proof.and_then(|proof| shared.open(&proof)) {
        Some(_) => LONG_BYTES,
        None => SHORT_BYTES,
    }
}

/// A gate's certificate names the portal, and not the gate. The sealed messages need no trust in
/// the connection.
#[derive(Debug)]
struct AnyCertificate(crypto::WebPkiSupportedAlgorithms);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use hyper::server::conn::http1;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;

    use super::*;

    #[tokio::test]
    async fn pulls_keep_a_connection_of_their_own_until_the_other_gate_closes_it() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let uri = format!("http://{}{PEER_PATH}", listener.local_addr().unwrap());
        let (sender, mut connections) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            for number in 0..u8::MAX {
                let stream = TokioIo::new(listener.accept().await.unwrap().0);
                let answer = service_fn(move |_| {
                    std::future::ready(Response::builder().body(Body::from(vec![number; 100_000])))
                });
                let served = http1::Builder::new().serve_connection(stream, answer);
                sender.send(tokio::spawn(served)).unwrap();
            }
        });
        let http = Http::new().unwrap();
        let connection_of = async |request: axum::http::request::Builder| {
            let answer = http.carry(request.body(Vec::new()).unwrap()).await.unwrap();
            let body = axum::body::to_bytes(answer.into_body(), LONG_BYTES).await;
            body.unwrap()[0]
        };
        let pull = || Request::post(&uri).extension(IsPull);
        for _ in 0..20 {
            assert_eq!(connection_of(pull()).await, 0);
        }
        assert_eq!(connection_of(Request::post(&uri)).await, 1);
        connections.recv().await.unwrap().abort();
        assert_eq!(connection_of(pull()).await, 2);
    }

    #[tokio::test]
    async fn late_connection_serves_the_next_pull_unless_another_one_does() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let uri = format!("http://{}{PEER_PATH}", listener.local_addr().unwrap());
        let http = Http::new().unwrap();
        // Gives the pull up if it comes on a new connection, and returns that.
        let pull = async || {
            let request = Request::post(&uri).extension(IsPull).body(Vec::new());
            let arrived = async {
                let stream = listener.accept().await.unwrap().0;
                stream.peek(&mut [0]).await.unwrap();
                stream
            };
            tokio::select! {
                answer = http.carry(request.unwrap()) => Ok(answer.unwrap().status().as_u16()),
                stream = arrived => Err(TokioIo::new(stream)),
            }
        };
        let serve = |stream, status: u16| {
            let answer =
                move |_| async move { Response::builder().status(status).body(Body::empty()) };
            tokio::spawn(http1::Builder::new().serve_connection(stream, service_fn(answer)))
        };
        let (first, second) = (pull().await.unwrap_err(), pull().await.unwrap_err());
        serve(first, 201);
        let mut unanswered = Vec::new();
        while let Err(stream) = pull().await {
            unanswered.push(stream);
            assert!(unanswered.len() < 100, "every pull opens a connection");
        }
        let closed = tokio::time::timeout(Duration::from_secs(20), serve(second, 202));
        let _ = closed.await.expect("the later connection was kept");
        assert_eq!(pull().await.unwrap(), 201);
    }
}
