//! An HTTP server that limits what each connection can cost, before the gate knows who is behind it.

mod connections;
mod discard_body;
mod observed_body;
#[cfg(test)]
pub mod slow_body;
#[cfg(test)]
mod tests;
mod timeouts;
mod tls;

use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::connect_info::ConnectInfo;
use axum::http::Request;
use axum::response::Response;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::address::TrustedProxies;
use connections::{Connections, IdleTracker};
use timeouts::with_stall_timeout;

pub use discard_body::discard_body;
pub use observed_body::{ObservedBody, Observer, Part};
pub use timeouts::{TimedStream, with_total_timeout};
pub use tls::{Certificate, TlsError};

/// Pause after the system has refused a connection, for example because too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Answer to a connection for which there is no room, and the time to send it.
const FULL: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
const FULL_TIMEOUT: Duration = Duration::from_millis(100);
/// Time for requests in progress to end when the gate stops.
pub const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// Limits of a server.
#[derive(Debug, Clone)]
pub struct ServerLimits {
    /// Maximum number of open connections.
    pub connections: usize,
    /// Longest request headers, in bytes; at least 8 KiB.
    pub header_bytes: usize,
    /// Timeout for the headers of a request, for a TLS handshake, and for a connection that is idle between two
    /// requests.
    pub header_timeout: Duration,
    /// Time for which the other end may accept none of an answer, or send none of a body.
    pub stall_timeout: Duration,
    /// Proxies whose connections serve many users.
    pub trusted_proxies: TrustedProxies,
}

/// Among the extensions of a response: the server closes the connection instead of sending it.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the request is left to another gate")]
pub struct HangUp;

/// Answers the requests of a server.
pub trait Handler: Send + Sync + 'static {
    /// Whether clients may use HTTP/2, as gRPC does.
    const SPEAKS_HTTP2: bool = false;

    /// Answers a request. Its extensions have the peer's address, as [`ConnectInfo`].
    fn answer(&self, request: Request<Body>) -> impl Future<Output = Response> + Send;
}

/// Serves until `stop`, and then lets the requests in progress end.
pub async fn serve(
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    limits: ServerLimits,
    handler: impl Handler,
    stop: CancellationToken,
) {
    let connections = Connections::new(limits.connections);
    let tasks = TaskTracker::new();
    let (limits, handler) = (Arc::new(limits), Arc::new(handler));
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection; retrying");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let address = peer.ip().to_canonical();
        let is_trusted_proxy = limits.trusted_proxies.contains(address);
        let Some(permit) = connections.acquire(address, is_trusted_proxy) else {
            refuse(stream);
            continue;
        };
        // If this fails, answers only take longer.
        let _ = stream.set_nodelay(true);
        let connection = Connection {
            limits: Arc::clone(&limits),
            handler: Arc::clone(&handler),
            peer,
            idle: permit.track_idle(&stop),
        };
        let stream = TimedStream::new(stream, limits.stall_timeout, permit);
        let (tls, tls_timeout) = (tls.clone(), limits.header_timeout);
        tasks.spawn(async move {
            match tls {
                None => connection.serve(stream).await,
                Some(tls) => {
                    if let Ok(Ok(stream)) = timeout(tls_timeout, tls.accept(stream)).await {
                        connection.serve(stream).await;
                    }
                }
            }
        });
    }
    drop(listener);
    tasks.close();
    if timeout(SHUTDOWN_TIMEOUT, tasks.wait()).await.is_err() {
        let connections = tasks.len();
        tracing::warn!(connections, "closing connections with requests in progress");
    }
}

fn http(limits: &ServerLimits) -> http1::Builder {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        // Copying a small answer costs less than `writev`.
        .writev(false)
        .header_read_timeout(limits.header_timeout)
        .max_buf_size(limits.header_bytes.max(8 << 10))
        .max_header_size(limits.header_bytes);
    http
}

fn http1_or_2(limits: &ServerLimits) -> auto::Builder<TokioExecutor> {
    let mut http = auto::Builder::new(TokioExecutor::new());
    http.http1()
        .timer(TokioTimer::new())
        .writev(false)
        .header_read_timeout(limits.header_timeout)
        .max_buf_size(limits.header_bytes.max(8 << 10));
    http.http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(limits.stall_timeout)
        .max_header_list_size(u32::try_from(limits.header_bytes).unwrap_or(u32::MAX));
    http
}

/// One connection, with everything that is necessary to serve it.
struct Connection<H> {
    limits: Arc<ServerLimits>,
    handler: Arc<H>,
    peer: SocketAddr,
    idle: Arc<IdleTracker>,
}

impl<H: Handler> Connection<H> {
    async fn serve(self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        let (close, limits) = (self.idle.close(), Arc::clone(&self.limits));
        let service = service_fn(move |request: Request<Incoming>| {
            let body = |body: Incoming| match hyper::body::Body::is_end_stream(&body) {
                true => Body::empty(),
                false => Body::new(with_stall_timeout(body, self.limits.stall_timeout)),
            };
            let (mut request, handler) = (request.map(body), Arc::clone(&self.handler));
            request.extensions_mut().insert(ConnectInfo(self.peer));
            let active = self.idle.begin_request();
            async move {
                let response = handler.answer(request).await;
                match response.extensions().get::<HangUp>() {
                    Some(&hang_up) => Err(hang_up),
                    None => Ok(active.end_after(response)),
                }
            }
        });
        let stream = TokioIo::new(stream);
        if H::SPEAKS_HTTP2 {
            let http = http1_or_2(&limits);
            let connection = http.serve_connection(stream, service);
            until_closed(connection, close, |it| it.graceful_shutdown()).await;
        } else {
            let connection = http(&limits).serve_connection(stream, service);
            until_closed(connection.with_upgrades(), close, |it| {
                it.graceful_shutdown()
            })
            .await;
        }
    }
}

/// Runs a connection. After `close`, it lets the requests in progress end.
async fn until_closed<C: Future>(
    connection: C,
    close: CancellationToken,
    shut_down: impl FnOnce(Pin<&mut C>),
) {
    let mut connection = pin!(connection);
    // Errors of a connection don't matter to the gate.
    tokio::select! {
        _ = connection.as_mut() => return,
        () = close.cancelled() => shut_down(connection.as_mut()),
    }
    connection.await;
}

/// Answers that there are too many connections, without waiting for the other end.
fn refuse(mut stream: TcpStream) {
    // The answer fits into the socket's buffer, which is empty.
    if stream.try_write(FULL).is_ok() {
        tokio::spawn(async move { timeout(FULL_TIMEOUT, stream.shutdown()).await });
    }
}
