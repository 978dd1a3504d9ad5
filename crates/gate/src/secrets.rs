//! Follows the files with certificates, keys and the secrets of portals, off the gate's tasks.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use client::keys::KeyFile;
use text_file::errands::Errands;
use tokio::time::sleep;

use crate::server::Certificate;
use crate::session_api::Portals;
use crate::waiting_room::WaitingRoom;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Secrets are read again after this many looks at the other files.
const LOOKS_PER_REFRESH: u32 = 30;

/// The parts of a gate that have secrets.
#[derive(Debug)]
pub struct Secrets {
    pub room: Arc<WaitingRoom>,
    pub portals: Option<Arc<Portals>>,
    /// The certificates for users and for portals.
    pub https: Vec<Arc<Certificate>>,
    /// The keys that sign tokens. The lease's task follows them, and this only checks them.
    pub keys: Option<PathBuf>,
    pub state: Mutex<Reading>,
}

/// How the reading of the files stands.
#[derive(Debug, Default)]
pub struct Reading {
    errands: Errands,
    is_refresh_due: bool,
    keys_failure: Option<String>,
    secrets_failure: Option<String>,
}

impl Secrets {
    /// Reads the files again and again.
    pub async fn keep(self: Arc<Self>) {
        for look in (1..=LOOKS_PER_REFRESH).cycle() {
            sleep(LOOK_EVERY).await;
            self.look(look == LOOKS_PER_REFRESH);
        }
    }

    /// Begins to read the certificates again, and the secrets too if it `refreshes`.
    pub fn look(self: &Arc<Self>, refreshes: bool) {
        self.lock().is_refresh_due |= refreshes;
        let this = Arc::downgrade(self);
        self.errands()
            .submit(move || this.upgrade().iter().for_each(|it| it.read()));
    }

    /// Returns the thread that reads.
    pub fn errands(&self) -> Errands {
        self.lock().errands.clone()
    }

    fn read(&self) {
        self.https.iter().for_each(|it| it.refresh());
        let keys = self.keys.as_ref().filter(|it| !it.exists() || it.is_file());
        let failure = keys.and_then(|it| Some(KeyFile::open(it).err()?.to_string()));
        self.lock().keys_failure = failure;
        if !std::mem::take(&mut self.lock().is_refresh_due) {
            return;
        }
        let reader = self.room.requests.load();
        let identity = reader.identity.as_ref();
        let identity = identity.and_then(|it| Some(it.refresh().err()?.to_string()));
        let portals = self.portals.as_ref();
        let portals = portals.and_then(|it| Some(it.refresh().err()?.to_string()));
        for error in identity.iter().chain(&portals) {
            tracing::warn!(%error, "can't read a secret again; using the old one");
        }
        self.lock().secrets_failure = identity.or(portals);
    }

    /// Says why the last reading has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        let (https, state) = (self.https.iter().find_map(|it| it.failure()), self.lock());
        state
            .keys_failure
            .clone()
            .or(https)
            .or(state.secrets_failure.clone())
    }

    fn lock(&self) -> MutexGuard<'_, Reading> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
