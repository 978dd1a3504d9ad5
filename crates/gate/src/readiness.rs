//! Tells load balancers that the gate is about to stop, while it still serves their users.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// Whether the gate is stopping, and whether a health check would notice.
#[derive(Debug, Default)]
pub struct Readiness {
    is_checked: AtomicBool,
    is_stopping: AtomicBool,
}

impl Readiness {
    /// Answers a health check.
    ///
    /// # Errors
    /// If the gate is stopping.
    pub fn check(&self) -> Result<(), String> {
        self.is_checked.store(true, Relaxed);
        match self.is_stopping.load(Relaxed) {
            true => Err("the gate is stopping".into()),
            false => Ok(()),
        }
    }

    /// Lets health checks fail from now on, and returns whether there are any.
    pub fn stop(&self) -> bool {
        self.is_stopping.store(true, Relaxed);
        self.is_checked.load(Relaxed)
    }
}
