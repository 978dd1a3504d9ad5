//! Connects to the portal now and then, to find it dead before the first user does.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Uri;
use tokio::time::{sleep, timeout};
use tower::ServiceExt as _;

use super::connector::Connector;
use super::upstream::{Failure, Upstream};
use crate::waiting_room::WaitingRoom;

/// Pause between two connections. Some portals log each one that sends no request.
const WHILE_UP: Duration = Duration::from_secs(15);
const WHILE_DOWN: Duration = Duration::from_secs(1);
/// Timeout for the look-up, the connection and TLS together.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Connects to the portal, and sends nothing.
#[derive(Debug)]
pub struct Probe {
    connector: Connector,
    address: Uri,
}

impl Probe {
    /// Returns a probe that connects as the proxy does.
    pub fn new(upstream: &Upstream) -> Self {
        let (connector, address) = upstream.pool.target();
        Self { connector, address }
    }

    /// Returns why the portal accepts no connection.
    pub async fn failure(&self) -> Option<String> {
        let connect = self.connector.clone().oneshot(self.address.clone());
        let why = match timeout(TIMEOUT, connect).await {
            Ok(connected) => connected.err()?,
            Err(elapsed) => elapsed.into(),
        };
        Some(Failure::Unreachable(why).explain())
    }

    /// Keeps the gate's problems up to date, from a first result on.
    pub async fn watch(self, room: Arc<WaitingRoom>, mut failure: Option<String>) {
        let mut was_down = false;
        loop {
            let is_down = failure.is_some();
            // A portal that accepts connections may still answer with errors.
            if is_down || was_down {
                room.admission.problems.set_portal(failure);
            }
            was_down = is_down;
            sleep(if is_down { WHILE_DOWN } else { WHILE_UP }).await;
            failure = self.failure().await;
        }
    }
}
