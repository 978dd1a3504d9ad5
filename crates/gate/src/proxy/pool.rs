//! Opens connections to the portal, and keeps idle ones for the next requests of the same thread.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::BoxError;
use axum::http::Uri;
use thread_local::ThreadLocal;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tower::ServiceExt as _;

use super::connection::Connection;
use super::connector::Connector;

/// Interval at which idle connections that are old, or closed by the portal, are dropped.
const SWEEP_EVERY: Duration = Duration::from_millis(100);
/// Connections that may stay idle for longer. At Apache's prefork, each one blocks a worker.
const MAX_SPARE: usize = 8;
/// Timeout for the look-up of the portal's name, the connection and its TLS handshake together.
const OPEN_TIMEOUT: Duration = Duration::from_secs(20);

/// The connections to the portal.
pub struct Pool {
    connector: Connector,
    address: Uri,
    /// Keeps the gate within its limit of open files.
    permits: Arc<Semaphore>,
    /// The one that was used last is at the end. Only a sweep locks another thread's list.
    idle: ThreadLocal<Mutex<Vec<Connection>>>,
}

impl Pool {
    /// Creates a pool of at most `connections`.
    pub fn new(connector: Connector, address: Uri, connections: usize) -> Self {
        Self {
            connector,
            address,
            permits: Arc::new(Semaphore::new(connections)),
            idle: ThreadLocal::new(),
        }
    }

    /// Returns a connection that has been idle for less than `max_idle`.
    pub fn take(&self, now: Instant, max_idle: Duration) -> Option<Connection> {
        let mut idle = lock(self.idle.get()?);
        loop {
            let mut connection = idle.pop_if(|it| it.idle_for(now) < max_idle)?;
            if connection.is_young(now) && connection.is_ready() {
                return Some(connection);
            }
        }
    }

    /// Keeps a connection that is ready, unless a request may wait for its permit.
    pub fn put(&self, connection: Connection) {
        if self.permits.available_permits() > 0 {
            lock(self.idle.get_or_default()).push(connection);
        }
    }

    /// Returns the connector and the portal's address, for a connection outside the pool.
    pub fn target(&self) -> (Connector, Uri) {
        (self.connector.clone(), self.address.clone())
    }

    /// Opens a new connection. If there are too many, it waits for one to close.
    pub async fn open(&self) -> Result<Connection, BoxError> {
        if self.permits.available_permits() == 0 {
            self.retain(|_| false);
        }
        let permit = Arc::clone(&self.permits).acquire_owned().await?;
        let stream = self.connector.clone().oneshot(self.address.clone());
        let stream = timeout(OPEN_TIMEOUT, stream).await??;
        Ok(Connection::new(stream, permit).await?)
    }

    /// Drops the idle connections that no request would take, again and again.
    pub async fn sweep(self: Arc<Self>) {
        loop {
            sleep(SWEEP_EVERY).await;
            let (now, mut spare) = (Instant::now(), 0);
            self.retain(|it| {
                let is_spare = it.idle_for(now) >= SWEEP_EVERY;
                spare += usize::from(is_spare);
                (!is_spare || spare <= MAX_SPARE) && it.is_young(now) && it.is_ready()
            });
        }
    }

    fn retain(&self, mut keeps: impl FnMut(&mut Connection) -> bool) {
        for idle in &self.idle {
            lock(idle).retain_mut(&mut keeps);
        }
    }
}

fn lock(idle: &Mutex<Vec<Connection>>) -> MutexGuard<'_, Vec<Connection>> {
    idle.lock().unwrap_or_else(PoisonError::into_inner)
}
