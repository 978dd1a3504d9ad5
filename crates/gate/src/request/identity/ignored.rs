//! Counts and logs identity tokens that give their users no identity or no class.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Shortest time between two log lines with the same reason. Any stranger can send bad tokens.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// Number of ignored tokens for each reason, and when it was last logged.
#[derive(Debug, Default)]
pub struct IgnoredTokens(Mutex<BTreeMap<&'static str, (u64, Instant)>>);

impl IgnoredTokens {
    /// Counts a token.
    pub fn count(&self, reason: &'static str) {
        let mut reasons = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (count, logged) = reasons.entry(reason).or_insert((0, Instant::now()));
        *count += 1;
        let total = *count;
        if total == 1 || logged.elapsed() >= LOG_EVERY {
            *logged = Instant::now();
            drop(reasons);
            tracing::warn!(
                reason,
                total,
                "an identity token gives no class; check [identity]"
            );
        }
    }

    /// Returns the count for each reason.
    pub fn counts(&self) -> Vec<(&'static str, u64)> {
        let reasons = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        reasons
            .iter()
            .map(|(reason, (count, _))| (*reason, *count))
            .collect()
    }
}
