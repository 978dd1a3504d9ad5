//! The state of one connection. Its requests write it without a lock.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::task::Context;
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;

use super::observed_body::{Observer, Part};

/// A smaller write may only answer pings, which must keep no connection open.
const CONTROL_BYTES: usize = 4 << 10;

/// The state of one connection.
#[derive(Debug)]
pub struct Activity {
    /// Tells the connection to close after its requests in progress.
    pub close: CancellationToken,
    /// Tells a closing connection that another one needs its place.
    pub evict: CancellationToken,
    epoch: Instant,
    /// Requests without a complete answer.
    requests: AtomicU32,
    /// Requests for which the other end has yet to accept a part of the answer.
    blocked: AtomicU32,
    /// When the connection opened, or last got on with an answer, in nanoseconds since `epoch`.
    progress_ns: AtomicU64,
    has_served: AtomicBool,
    /// Whether the socket has no room for the rest of an answer.
    is_congested: AtomicBool,
    /// Whether the connection has switched to another protocol.
    is_tunnel: AtomicBool,
    /// Whether the other end has closed its sending half.
    is_half_closed: AtomicBool,
    /// Whether an answer was [`Urgent`](super::Urgent).
    is_urgent: AtomicBool,
}

impl Activity {
    /// Creates that of a new connection. Connections with the same `epoch` can be compared.
    pub fn new(epoch: Instant, close: CancellationToken) -> Arc<Self> {
        let this = Self {
            close,
            evict: CancellationToken::new(),
            epoch,
            requests: 0.into(),
            blocked: 0.into(),
            progress_ns: 0.into(),
            has_served: false.into(),
            is_congested: false.into(),
            is_tunnel: false.into(),
            is_half_closed: false.into(),
            is_urgent: false.into(),
        };
        this.note_progress();
        Arc::new(this)
    }

    /// Counts a request until the result is dropped.
    pub fn begin_request(self: &Arc<Self>) -> ActiveRequest {
        self.requests.fetch_add(1, Relaxed);
        self.has_served.store(true, Relaxed);
        ActiveRequest {
            connection: Arc::clone(self),
            is_blocked: false,
        }
    }

    pub fn note_urgent(&self) {
        self.is_urgent.store(true, Relaxed);
    }

    pub fn is_urgent(&self) -> bool {
        self.is_urgent.load(Relaxed)
    }

    /// Notes the size of a write to the socket; `None` if the write has to wait.
    pub fn note_write(&self, bytes: Option<usize>) {
        self.is_congested.store(bytes.is_none(), Relaxed);
        if bytes > Some(CONTROL_BYTES) {
            self.note_progress();
        }
    }

    fn note_progress(&self) {
        self.progress_ns.store(self.now_ns(), Relaxed);
    }

    /// Nanoseconds since the epoch.
    pub fn now_ns(&self) -> u64 {
        u64::try_from(self.epoch.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Since when the connection has had no request, in nanoseconds since the epoch.
    pub fn idle_since_ns(&self) -> Option<u64> {
        let is_idle = !self.is_answering()
            && !self.is_tunnel.load(Relaxed)
            && !self.is_congested.load(Relaxed);
        is_idle.then(|| self.progress_ns.load(Relaxed))
    }

    /// For how long the connection has only waited for the other end: for a request, or for it to
    /// accept more of each answer.
    pub fn waits_for(&self) -> Duration {
        match self.requests.load(Relaxed) == self.blocked.load(Relaxed) {
            true => {
                Duration::from_nanos(self.now_ns().saturating_sub(self.progress_ns.load(Relaxed)))
            }
            false => Duration::ZERO,
        }
    }

    /// Whether a request has no complete answer yet.
    pub fn is_answering(&self) -> bool {
        self.requests.load(Relaxed) > 0
    }

    /// Whether a request has ever come.
    pub fn has_served(&self) -> bool {
        self.has_served.load(Relaxed)
    }

    pub fn note_half_closed(&self) {
        self.is_half_closed.store(true, Relaxed);
    }

    pub fn is_half_closed(&self) -> bool {
        self.is_half_closed.load(Relaxed)
    }
}

/// A request without a complete answer. It observes that answer's body.
#[derive(Debug)]
pub struct ActiveRequest {
    connection: Arc<Activity>,
    is_blocked: bool,
}

impl ActiveRequest {
    /// Notes that the head of the answer is ready. After a tunnel's, the connection is never idle.
    pub fn answer(&mut self, is_tunnel: bool) {
        self.connection.is_tunnel.store(is_tunnel, Relaxed);
        self.set_blocked(true);
    }

    fn set_blocked(&mut self, is_blocked: bool) {
        let connection = &*self.connection;
        if is_blocked {
            connection.note_progress();
        }
        match (
            std::mem::replace(&mut self.is_blocked, is_blocked),
            is_blocked,
        ) {
            (false, true) => drop(connection.blocked.fetch_add(1, Relaxed)),
            (true, false) => drop(connection.blocked.fetch_sub(1, Relaxed)),
            _ => {}
        }
    }
}

impl Observer for ActiveRequest {
    fn on_poll(&mut self, _: &mut Context<'_>, part: Part) -> Part {
        self.set_blocked(part.is_ready());
        part
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.connection.note_progress();
        self.set_blocked(false);
        self.connection.requests.fetch_sub(1, Relaxed);
    }
}
