//! Tells load balancers that the gate should get no more users, while it still serves them.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Time from a gate's last good health check to its pause, if checks come every 2 s.
const UNTIL_PAUSE: Duration = Duration::from_secs(4);
/// Most redirects of one request while a balancer has yet to notice a pause. Browsers follow 20.
const REDIRECTS: u32 = 16;

/// The reason that a gate gives if it alone can't reach the portal.
pub const NO_PORTAL: &str = "this gate can't reach the portal, and other gates can; check its \
                             network, firewall and `upstream`";

/// Whether the gate is stopping, and whether a health check would notice.
#[derive(Debug, Default)]
pub struct Readiness {
    is_checked: AtomicBool,
    /// Time of the last health check that passed.
    passed: Mutex<Option<Instant>>,
    /// Time after it for which a balancer may still send users.
    pub trusted_for: Duration,
    is_stopping: AtomicBool,
    /// Whether other gates reach the portal, and this one doesn't.
    pub lacks_portal: AtomicBool,
}

impl Readiness {
    /// Takes the time that balancers need to notice an unready gate.
    pub fn new(drain_s: u32) -> Self {
        Self {
            trusted_for: UNTIL_PAUSE + Duration::from_secs(drain_s.into()),
            ..Self::default()
        }
    }

    /// Notes that a health check has passed.
    pub fn note_passed(&self) {
        *self.passed.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    /// Returns the delay by which a user's redirects last until the balancer has noticed that the
    /// gate is unready; `None` once it must have.
    pub fn redirect_delay(&self) -> Option<Duration> {
        let passed = (*self.passed.lock().unwrap_or_else(PoisonError::into_inner))?;
        (passed.elapsed() < self.trusted_for).then(|| self.trusted_for / REDIRECTS)
    }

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
