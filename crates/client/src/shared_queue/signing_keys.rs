//! The keys of a running front-end: from a file that is reloaded when it changes, or made up.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError, RwLock};

use crate::tokens::keys::{KeyFile, Keys, KeysError};

/// Keys that sign and verify tokens.
#[derive(Debug)]
pub struct SigningKeys {
    keys: RwLock<Keys>,
    /// Under a lock of its own, so that no request waits for the disk.
    file: Option<Mutex<KeyFile>>,
}

impl SigningKeys {
    /// Reads the keys from a file, or makes up a key that no other front-end has.
    pub fn new(file: Option<PathBuf>) -> Result<Self, KeysError> {
        let file = file.map(KeyFile::open).transpose()?;
        let keys = match &file {
            Some(file) => file.keys().clone(),
            None => Keys::random()?,
        };
        Ok(Self {
            keys: RwLock::new(keys),
            file: file.map(Mutex::new),
        })
    }

    /// Calls `f` with the current keys.
    pub fn with<R>(&self, f: impl FnOnce(&Keys) -> R) -> R {
        f(&self.keys.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reloads the key file if it has changed. Calls `then` after a reload.
    pub fn refresh(&self, then: impl FnOnce()) {
        let Some(Ok(mut file)) = self.file.as_ref().map(Mutex::lock) else {
            return;
        };
        match file.refresh() {
            Ok(true) => {
                let mut keys = self.keys.write().unwrap_or_else(PoisonError::into_inner);
                *keys = file.keys().clone();
                tracing::info!("reloaded the key file");
                then();
            }
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%error, "can't reload the key file; the old keys remain in use");
            }
        }
    }
}
