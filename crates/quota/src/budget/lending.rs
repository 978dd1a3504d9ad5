//! Which slots an owner doesn't lend. The allocator, the forecast and plans all ask here.

use crate::messages::settings::region::RegionSettings;

/// The settings that decide which slots are a region's own.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ownership {
    pub nominal: u64,
    pub ceiling: Option<u64>,
    /// Slots above the lending limit.
    pub never_lent: u64,
    pub booked: u64,
}

impl Ownership {
    pub fn new(nominal: u64, ceiling: Option<u64>, settings: &RegionSettings) -> Self {
        Self {
            nominal,
            ceiling,
            never_lent: settings.never_lent(nominal),
            booked: settings.booked,
        }
    }

    /// Booked slots above the nominal.
    pub fn extra(self) -> u64 {
        self.booked.saturating_sub(self.nominal)
    }

    /// Slots that no other region may use, whatever this one's mode, demand and portal.
    pub fn unlent(self, guarantee: u64) -> u64 {
        let unlent = self.never_lent.max(self.booked);
        unlent.min(guarantee).min(self.ceiling.unwrap_or(u64::MAX))
    }
}
