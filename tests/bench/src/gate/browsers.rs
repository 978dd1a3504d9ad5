//! Browsers on HTTPS and HTTP/2. Unlike with `h2load`, each request can show another seat.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use h2::client::SendRequest;
use preau::test_support::Failure;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::crypto::aws_lc_rs::kx_group::{X25519, X25519MLKEM768};
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, HandshakeKind, RootCertStore};
use tonic::codegen::StdError;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Request, StatusCode, Uri};

use super::COOKIE;

pub const CONNECTIONS: usize = 32;
pub const STREAMS: usize = 4;
pub const PAGE_BYTES: usize = 20_000;
/// Chromium's windows for a stream and for a connection.
const WINDOWS: (u32, u32) = (6 << 20, 15 << 20);

/// With the cookie, a dozen.
const HEADERS: [(&str, &str); 11] = [
    ("user-agent", "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0"),
    ("accept", "text/html,application/xml;q=0.9,*/*;q=0.8"),
    ("accept-encoding", "gzip, deflate, br, zstd"),
    ("accept-language", "fr-FR,fr;q=0.9,en;q=0.8"),
    ("referer", "https://portal.example/accueil"),
    ("sec-fetch-dest", "document"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-user", "?1"),
    ("upgrade-insecure-requests", "1"),
    ("priority", "u=0, i"),
];

/// How browsers get to each page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Visit {
    /// On a connection that stays open.
    Open,
    /// On a new connection, with a full handshake.
    New,
    /// On a new connection that resumes an earlier one.
    Resumed,
}

/// Seated users, who take turns.
pub struct Browsers {
    roots: Arc<RootCertStore>,
    /// The `cookie` header of each.
    cookies: Vec<HeaderValue>,
}

impl Browsers {
    /// `ca` is the file of the certificate that the browsers trust.
    pub fn new(ca: &Path, seats: impl Iterator<Item = String>) -> Result<Self, Failure> {
        let certificates = api::tls::certificates("ca", ca).map_err(failed)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        let cookies = seats.map(|seat| format!("__Host-{COOKIE}={seat}").parse());
        Ok(Self {
            roots: Arc::new(roots),
            cookies: cookies.collect::<Result<_, _>>().map_err(failed)?,
        })
    }

    /// Opens pages for some time, and returns how many. Fails at the first wrong answer.
    pub async fn browse(
        &mut self,
        address: &str,
        visit: Visit,
        time: Duration,
    ) -> Result<u64, Failure> {
        let (end, mut tabs) = (Instant::now() + time, JoinSet::new());
        let streams = if visit == Visit::Open { STREAMS } else { 1 };
        let each = self.cookies.len().div_ceil(CONNECTIONS * streams);
        let mut shares = self.cookies.chunks(each.max(1));
        for _ in 0..CONNECTIONS {
            let site = Site::new(address, &self.roots, visit).map_err(failed)?;
            let (connection, _) = site.connect().await.map_err(failed)?;
            for cookies in shares.by_ref().take(streams) {
                let (site, connection) = (site.clone(), connection.clone());
                tabs.spawn(site.browse(connection, cookies.to_vec(), end));
            }
        }
        let (mut pages, mut cookies) = (0, Vec::new());
        for tab in tabs.join_all().await {
            let (opened, renewed) = tab.map_err(failed)?;
            pages += opened;
            cookies.extend(renewed);
        }
        self.cookies = cookies;
        Ok(pages)
    }
}

/// A server, as one browser knows it.
#[derive(Clone)]
struct Site {
    address: String,
    page: Uri,
    headers: HeaderMap,
    tls: TlsConnector,
    visit: Visit,
}

impl Site {
    fn new(address: &str, roots: &Arc<RootCertStore>, visit: Visit) -> Result<Self, StdError> {
        let mut provider = default_provider();
        // Chromium's key shares. By default, rustls falls back on P-384, which is slow in OpenSSL.
        provider.kx_groups = vec![X25519MLKEM768, X25519];
        let config = ClientConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(Arc::clone(roots));
        let mut config = config.with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec()];
        if visit == Visit::New {
            config.resumption = Resumption::disabled();
        }
        let header = |(name, value)| {
            (
                HeaderName::from_static(name),
                HeaderValue::from_static(value),
            )
        };
        Ok(Self {
            address: address.to_owned(),
            page: "https://portal.example/page".parse()?,
            headers: HeaderMap::from_iter(HEADERS.map(header)),
            tls: Arc::new(config).into(),
            visit,
        })
    }

    /// Returns a new connection, and whether it has resumed an earlier one.
    async fn connect(&self) -> Result<(SendRequest<Bytes>, bool), StdError> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        let name = ServerName::from(stream.peer_addr()?.ip());
        let stream = self.tls.connect(name, stream).await?;
        let is_resumed = stream.get_ref().1.handshake_kind() == Some(HandshakeKind::Resumed);
        let (requests, connection) = h2::client::Builder::new()
            .enable_push(false)
            .initial_window_size(WINDOWS.0)
            .initial_connection_window_size(WINDOWS.1)
            .handshake(stream)
            .await?;
        tokio::spawn(connection);
        Ok((requests, is_resumed))
    }

    async fn browse(
        self,
        mut connection: SendRequest<Bytes>,
        mut cookies: Vec<HeaderValue>,
        end: Instant,
    ) -> Result<(u64, Vec<HeaderValue>), StdError> {
        let mut pages = 0;
        for at in (0..cookies.len()).cycle() {
            self.open(connection.clone(), &mut cookies[at]).await?;
            pages += 1;
            if Instant::now() >= end {
                break;
            }
            if self.visit != Visit::Open {
                let (next, is_resumed) = self.connect().await?;
                if is_resumed != (self.visit == Visit::Resumed) {
                    return Err("the server did not resume a connection".into());
                }
                connection = next;
            }
        }
        Ok((pages, cookies))
    }

    async fn open(
        &self,
        connection: SendRequest<Bytes>,
        cookie: &mut HeaderValue,
    ) -> Result<(), StdError> {
        let mut request = Request::new(());
        (*request.uri_mut(), *request.headers_mut()) = (self.page.clone(), self.headers.clone());
        request.headers_mut().insert("cookie", cookie.clone());
        let (response, _) = connection.ready().await?.send_request(request, true)?;
        let ((head, mut body), mut bytes) = (response.await?.into_parts(), 0);
        while let Some(data) = body.data().await {
            let length = data?.len();
            bytes += length;
            body.flow_control().release_capacity(length)?;
        }
        if (head.status, bytes) != (StatusCode::OK, PAGE_BYTES) {
            return Err(format!("the answer is {} with {bytes} bytes", head.status).into());
        }
        if let Some(new) = head.headers.get("set-cookie") {
            *cookie = new.to_str()?.split(';').next().unwrap_or("").parse()?;
        }
        Ok(())
    }
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::operation(format!("a browser failed: {error}"))
}
