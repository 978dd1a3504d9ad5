//! Counts the free slots that are kept for overtaken users, in a region or a whole pool.

use crate::budget::region::Region;

/// Slots that overtaken users have a claim to. It can exceed the free ones: a front-end may report
/// its users late, and an operator may lower the capacity.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KeptSlots {
    in_any_mode: u64,
    /// Only of regions whose mode admits users. A pause can last for hours.
    while_admitting: u64,
    /// The part of the latter for which a decision has found slots.
    pub assured: u64,
}

impl KeptSlots {
    /// One for each overtaken user, as far as the region can use it.
    pub fn of(region: &Region) -> Self {
        let held = region.leases.held;
        let room = region.usable().unwrap_or(u64::MAX).saturating_sub(held);
        let assured = region.assured_slots(held);
        let slots = region.overtaken.min(room).max(assured);
        Self {
            in_any_mode: slots,
            while_admitting: if region.admits { slots } else { 0 },
            assured: if region.admits { assured } else { 0 },
        }
    }

    /// Slots that are kept by the rules of a cluster version.
    pub fn slots(self, version: u8) -> u64 {
        match version >= 4 {
            true => self.while_admitting,
            false => self.in_any_mode,
        }
    }

    /// A pool's sum, once a region adds `now` to it instead of `before`.
    pub fn replacing(self, before: Self, now: Self) -> Self {
        Self {
            in_any_mode: self.in_any_mode - before.in_any_mode + now.in_any_mode,
            while_admitting: self.while_admitting - before.while_admitting + now.while_admitting,
            assured: self.assured - before.assured + now.assured,
        }
    }

    /// A pool's sum over all other regions.
    pub fn without(self, region: &Region) -> Self {
        self.replacing(Self::of(region), Self::default())
    }
}
