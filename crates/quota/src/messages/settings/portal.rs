//! How a region's portal is judged, and whether its health counts.

use serde::{Deserialize, Serialize};

use crate::limits::{DEFAULT_SLOW_MS, MAX_SLOTS, SLOW_MS};
use crate::messages::check;
use crate::messages::refusal::Refusal;

/// Settings for the portal of a region. [`PortalHealth`](crate::admission::portal_health) explains their effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortalSettings {
    /// An answer that takes longer is slow. Milliseconds, 10 to 60,000.
    pub slow_ms: u32,
    /// Slots that the region may use, whatever the portal's health. By default, the region follows
    /// that health. 0 needs cluster version 6.
    pub slots: Option<u64>,
}

impl Default for PortalSettings {
    fn default() -> Self {
        Self {
            slow_ms: DEFAULT_SLOW_MS,
            slots: None,
        }
    }
}

impl PortalSettings {
    /// Refuses invalid values, such as fewer slots than `least`. `field` turns the name of a field
    /// into its path.
    pub(crate) fn check(&self, least: u64, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::number(&field("slow_ms"), self.slow_ms, &SLOW_MS)?;
        check::number(
            &field("slots"),
            self.slots.unwrap_or(least),
            &(least..=MAX_SLOTS),
        )
    }
}
