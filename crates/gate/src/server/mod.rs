//! An HTTP server that limits what each connection can cost, before the gate knows who is behind it.

mod activity;
mod connection;
mod connections;
mod corked;
mod discard_body;
mod half_close;
mod late_failure;
mod observed_body;
mod protocols;
#[cfg(test)]
pub mod slow_body;
#[cfg(test)]
mod tests;
mod timeouts;
mod tls;
mod unix;
mod workers;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::net::{Listener, Socket};
use arc_swap::ArcSwap;
use axum::body::Body;
use axum::http::Request;
use axum::response::Response;
use tokio::io::AsyncWriteExt as _;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::address::TrustedProxies;
use activity::Activity;
use connection::Connection;
use connections::{Connections, NoRoom, Permit};

pub use discard_body::{discard_body, drain};
pub use observed_body::{ObservedBody, Observer, Part};
pub use protocols::MAX_CANCELLED;
pub use timeouts::{TimedStream, with_total_timeout};
pub use tls::{Certificate, TlsError};
pub use unix::serve_unix;
pub use workers::Workers;

/// Most header lines of a request or an answer. hyper's own limit is 100.
pub const MAX_HEADERS: usize = 1_000;
/// How often a new connection waits a millisecond for idle ones to close.
const CLOSING_PAUSES: usize = 50;
/// Pause after the system has refused a connection, for example because too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Answer to a connection for which there is no room, and the time to send it.
const FULL: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
const FULL_TIMEOUT: Duration = Duration::from_millis(100);
/// Time for requests in progress to end when the gate stops.
pub const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// Time after that for the answers that keep browsers from repeating their forms.
const LAST_ANSWERS: Duration = Duration::from_millis(500);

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
pub enum HangUp {
    #[error("the request is left to another gate")]
    ToOtherGate,
    /// Only for a request in HTTP/2, which its client then repeats.
    #[error("the request needs HTTP/1.1")]
    NeedsHttp1,
}

/// Among the extensions of a response: the connection's next requests don't wait behind users,
/// and it never makes room for another one.
#[derive(Debug, Clone, Copy)]
pub struct Urgent;

/// Answers the requests of a server.
pub trait Handler: Send + Sync + 'static {
    /// Whether clients may use HTTP/2 without TLS too, and keep an idle connection of it.
    const SPEAKS_GRPC: bool = false;

    /// State that the handler keeps for each connection.
    type State: Default + Send + Sync;

    /// Answers a request. Its extensions have the peer's address, as `ConnectInfo`.
    fn answer(
        &self,
        request: Request<Body>,
        state: &Self::State,
    ) -> impl Future<Output = Response> + Send;

    /// Learns that the server has no room for a connection.
    fn note_refused(&self) {}

    /// Answers the requests in progress at once, because their connections are about to close.
    fn give_up(&self) {}
}

/// Serves until `stop`, and then lets the requests in progress end. A connection keeps the
/// limits under which it began.
pub async fn serve<H: Handler>(
    (mut listener, tls): (Listener, Option<TlsAcceptor>),
    limits: Arc<ArcSwap<ServerLimits>>,
    handler: H,
    workers: Workers,
    stop: CancellationToken,
) {
    let connections = Connections::new(limits.load().connections);
    let (tasks, epoch) = (TaskTracker::new(), Instant::now());
    let handler = Arc::new(handler);
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection; retrying");
                handler.note_refused();
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let limits = limits.load_full();
        connections.set_max(limits.connections);
        let address = Some(peer.ip().to_canonical());
        let address = address.filter(|&it| !limits.trusted_proxies.contains(it));
        let activity = Activity::new(epoch, stop.child_token());
        let Some(permit) = make_room(&connections, address, &activity).await else {
            // A client that expects TLS would report a protocol error.
            if tls.is_none() {
                refuse(stream);
            }
            handler.note_refused();
            continue;
        };
        let connection = Arc::new(Connection {
            limits,
            handler: Arc::clone(&handler),
            peer,
            activity: Arc::clone(&activity),
            state: H::State::default(),
        });
        let (attach, tls) = (stream.detach(), tls.clone());
        let serve = async move {
            // From now on, the worker's runtime watches the socket.
            if let Ok(stream) = attach() {
                if let Some(stream) = stream.as_tcp() {
                    protocols::tune(stream, tls.is_some());
                }
                let stream = TimedStream::new(stream, connection.limits.stall_timeout, permit);
                let stream = stream.reporting_to(&connection.activity);
                connection.serve(stream, tls).await;
            }
        };
        workers.spawn(tasks.track_future(serve), move || activity.is_urgent());
    }
    drop(listener);
    tasks.close();
    if timeout(SHUTDOWN_TIMEOUT, tasks.wait()).await.is_err() {
        let connections = tasks.len();
        tracing::warn!(connections, "closing connections with requests in progress");
        handler.give_up();
        let _ = timeout(LAST_ANSWERS, tasks.wait()).await;
    }
}

async fn make_room(
    connections: &Arc<Connections>,
    address: Option<IpAddr>,
    activity: &Arc<Activity>,
) -> Option<Permit> {
    for _ in 0..CLOSING_PAUSES {
        match connections.acquire(address, activity) {
            Err(NoRoom::Closing) => sleep(Duration::from_millis(1)).await,
            permit => return permit.ok(),
        }
    }
    None
}

/// Answers that there are too many connections, without waiting for the other end.
fn refuse(mut stream: Socket) {
    // The answer fits into the socket's buffer, which is empty.
    if stream.as_tcp().is_some_and(|it| it.try_write(FULL).is_ok()) {
        tokio::spawn(async move { timeout(FULL_TIMEOUT, stream.shutdown()).await });
    }
}
