//! Tells load balancers that the gate should get no more users, while it still serves them.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// The reason that a gate gives if it alone can't reach the portal.
pub const NO_PORTAL: &str = "this gate can't reach the portal, and other gates can; check its \
                             network, firewall and `upstream`";

/// Whether the gate is stopping, and whether a health check would notice.
#[derive(Debug, Default)]
pub struct Readiness {
    is_checked: AtomicBool,
    is_stopping: AtomicBool,
    /// Whether other gates reach the portal, and this one doesn't.
    pub lacks_portal: AtomicBool,
}

impl Readiness {
    /// Answers a health check.
    ///
    /// # Errors
    /// If the gate is stopping, or alone can't reach the portal.
    pub fn check(&self) -> Result<(), String> {
        self.is_checked.store(true, Relaxed);
        match self.is_stopping.load(Relaxed) {
            true => Err("the gate is stopping".into()),
            false if self.lacks_portal.load(Relaxed) => Err(NO_PORTAL.into()),
            false => Ok(()),
        }
    }

    /// Lets health checks fail from now on, and returns whether there are any.
    pub fn stop(&self) -> bool {
        self.is_stopping.store(true, Relaxed);
        self.is_checked.load(Relaxed)
    }
}
