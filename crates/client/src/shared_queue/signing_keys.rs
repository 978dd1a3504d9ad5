//! The keys of a running front-end: from a file that is reloaded when it changes, or made up.

use std::path::PathBuf;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use crate::clock;
use crate::tokens::keys::{KeyFile, Keys, KeysError};

/// How often the front-end checks the key file for changes.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Keys that sign and verify tokens.
#[derive(Debug)]
pub struct SigningKeys(RwLock<Source>);

#[derive(Debug)]
enum Source {
    File { file: KeyFile, checked: Duration },
    MadeUp(Keys),
}

impl SigningKeys {
    /// Reads the keys from a file, or makes up a key that no other front-end has.
    pub fn new(file: Option<PathBuf>) -> Result<Self, KeysError> {
        let source = match file {
            Some(path) => Source::File {
                file: KeyFile::open(path)?,
                checked: clock::now(),
            },
            None => Source::MadeUp(Keys::random()?),
        };
        Ok(Self(RwLock::new(source)))
    }

    /// Calls `f` with the current keys.
    pub fn with<R>(&self, f: impl FnOnce(&Keys) -> R) -> R {
        match &*self.0.read().unwrap_or_else(PoisonError::into_inner) {
            Source::File { file, .. } => f(file.keys()),
            Source::MadeUp(keys) => f(keys),
        }
    }

    /// Reloads the key file if it has changed and the last check is long enough ago. Calls `then`
    /// after a reload.
    pub fn refresh(&self, then: impl FnOnce()) {
        let now = clock::now();
        let due = match &*self.0.read().unwrap_or_else(PoisonError::into_inner) {
            Source::File { checked, .. } => now.saturating_sub(*checked) >= CHECK_EVERY,
            Source::MadeUp(_) => false,
        };
        if !due {
            return;
        }
        let mut source = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if let Source::File { file, checked } = &mut *source {
            *checked = now;
            match file.refresh() {
                Ok(true) => {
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
}
