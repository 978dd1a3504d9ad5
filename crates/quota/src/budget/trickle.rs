//! The admissions that keep a queue moving while its region is above its target.

use serde::{Deserialize, Serialize};

/// Slots that a borrower gives back for each one that it fills again.
pub(crate) const TRICKLE_ONE_IN: u64 = 4;

/// The slots that a borrower may fill again while it pays back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Trickle {
    slots: u64,
    /// Slots that it has given back towards the next one.
    returned: u64,
    /// All that it has earned since it was last at its target.
    earned: u64,
}

impl Trickle {
    /// Slots that the region may fill now.
    pub fn slots(self) -> u64 {
        self.slots
    }

    /// Counts the slots that a region above its target has given back. No owner needs the `free`.
    pub fn earn(&mut self, returned: u64, (own, target): (u64, u64), free: u64) {
        let room @ 1.. = target.saturating_sub(self.earned) else {
            return;
        };
        // Once all older sessions have ended, the new ones must fit into the target. Otherwise a
        // reclaim would end them.
        let one_in = ((own - self.earned) / room).max(TRICKLE_ONE_IN);
        let returned = self.returned.saturating_add(returned);
        let slots = self.slots.saturating_add((returned / one_in).min(room));
        let slots = slots.min(free);
        self.earned += slots.saturating_sub(self.slots);
        (self.slots, self.returned) = (slots, returned % one_in);
    }

    pub fn spend(&mut self, slots: u64) {
        self.slots = self.slots.saturating_sub(slots);
    }
}
