//! Follows the files with the keys that verify identities, and with the secrets of portals.

use std::sync::Arc;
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
        if let Some(Err(error)) = identity.map(|keys| keys.refresh()) {
            tracing::warn!(%error, "can't read the identity keys again; using the old ones");
        }
        if let Some(Err(error)) = self.portals.as_ref().map(|portals| portals.refresh()) {
            tracing::warn!(%error, "can't read the portals' secrets again; using the old ones");
        }
    }
}
