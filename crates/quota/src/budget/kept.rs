//! Free slots that are kept for a region, until its front-ends fetch them.
//!
//! One slot can be kept for several [`Reasons`] at once. The region therefore has a single count,
//! which never outlasts its largest reason. Only this file changes that count.

use serde::{Deserialize, Serialize};

use crate::budget::sharing::guaranteed;
use crate::limits::STALE_MS;
use crate::messages::time::ClusterTime;

/// The most slots that each reason keeps for a region.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reasons {
    /// Slots that it still needs within its guarantee. Otherwise another owner could take them on
    /// their way from one of its front-ends to the next.
    pub owed: u64,
    /// Slots that it has booked or doesn't lend, and doesn't hold.
    pub unlent: u64,
    /// Slots for users whose turn the schedule has announced, even above the guarantee.
    pub announced: u64,
}

impl Reasons {
    /// The slots that the guarantee keeps.
    pub fn guaranteed(self) -> u64 {
        self.owed.max(self.unlent)
    }
}

/// The free slots that no other region may take.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Kept {
    slots: u64,
    /// When the allocator last allowed all announced slots.
    allowed_at: ClusterTime,
}

impl Kept {
    pub fn slots(self) -> u64 {
        self.slots
    }

    /// Whether announced admissions may still finish. No front-end can put them off for ever.
    pub fn is_fresh(self, now: ClusterTime) -> bool {
        now < self.allowed_at.plus_ms(STALE_MS)
    }

    pub fn is_sound(self, now: ClusterTime) -> bool {
        self.allowed_at <= now
    }

    /// Adds the slots that the region has just freed, and lets go of those without a reason.
    pub fn count(&mut self, freed: u64, reasons: Reasons) {
        let within_guarantee = (self.slots + freed).min(reasons.guaranteed());
        *self = match within_guarantee.max(reasons.announced) {
            0 => Self::default(),
            slots => Self { slots, ..*self },
        };
    }

    /// Keeps the slots that a queue may take now. The next [`Kept::count`] frees the unneeded ones.
    pub fn allow_queue(&mut self, allowed: u64, (unlent, announced): (u64, u64), now: ClusterTime) {
        self.slots = allowed.max(announced).max(self.slots.min(unlent));
        if allowed >= announced {
            self.allowed_at = now;
        }
    }

    /// Makes room for slots that are about to be taken, so that the announced ones stay.
    pub fn allow_beside(&mut self, allowed: u64, announced: u64) {
        if announced > 0 {
            self.slots = self.slots.max(announced + allowed);
        }
    }

    /// Adds slots that have come back from a borrower, or were set aside for a class.
    pub fn add(&mut self, slots: u64) {
        self.slots += slots;
    }

    /// Counts slots that the region now holds. It takes the kept ones first.
    pub fn take(&mut self, slots: u64) {
        self.slots = self.slots.saturating_sub(slots);
    }

    /// Lowers them in proportion, because the pool keeps `kept` slots of which only `exist` do.
    pub fn cut(&mut self, exist: u64, kept: u64) {
        self.slots = guaranteed(self.slots, exist, kept.into());
    }
}
