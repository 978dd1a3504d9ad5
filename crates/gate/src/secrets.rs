//! Follows the files with the keys that verify identities, and with the secrets of portals.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::session_api::Portals;
use crate::waiting_room::WaitingRoom;

const REFRESH_EVERY: Duration = Duration::from_secs(30);

/// The parts of a gate that have secrets.
#[derive(Debug, Clone)]
pub struct Secrets {
    pub room: Arc<WaitingRoom>,
    pub portals: Option<Arc<Portals>>,
    pub failure: Arc<Mutex<Option<String>>>,
}

impl Secrets {
    /// Reads the files again and again, until `stop`.
    pub async fn keep(self, stop: CancellationToken) {
        while stop
            .run_until_cancelled(sleep(REFRESH_EVERY))
            .await
            .is_some()
        {
            self.refresh();
        }
    }

    /// Reads the files again.
    pub fn refresh(&self) {
        let identity = self.room.requests.identity.as_ref();
        let identity = identity.and_then(|it| Some(it.refresh().err()?.to_string()));
        let portals = self.portals.as_ref();
        let portals = portals.and_then(|it| Some(it.refresh().err()?.to_string()));
        for error in identity.iter().chain(&portals) {
            tracing::warn!(%error, "can't read a secret again; using the old one");
        }
        *self.failure.lock().unwrap_or_else(PoisonError::into_inner) = identity.or(portals);
    }

    /// Says why the last reading has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        self.failure
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
