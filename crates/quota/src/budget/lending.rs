//! Which slots an owner doesn't lend, and which ones a borrower fills again while it pays back.

use serde::{Deserialize, Serialize};

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::RegionIndex;

/// Slots that a borrower gives back for each one that it fills again.
pub(crate) const TRICKLE_ONE_IN: u64 = 4;

/// The admissions that keep a queue moving while its region is above its target.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Trickle {
    /// Slots that the region may fill now.
    pub slots: u64,
    /// Slots that it has given back towards the next one.
    returned: u64,
    /// All that it has earned since it was last at its target.
    earned: u64,
}

impl Region {
    /// Booked slots above the nominal.
    pub fn extra(&self) -> u64 {
        self.settings.booked.saturating_sub(self.nominal)
    }

    /// Slots that no other region may use, whatever this one's mode, demand and portal.
    pub fn unlent(&self, guarantee: u64) -> u64 {
        let unlent = self
            .settings
            .never_lent(self.nominal)
            .max(self.settings.booked);
        match mutation::on("lend-booked") {
            true => 0,
            false => unlent.min(guarantee).min(self.ceiling.unwrap_or(u64::MAX)),
        }
    }
}

impl Pool {
    /// Counts the slots that a queue has just given back. The caller then recounts the demand.
    pub fn earn_trickle(&mut self, index: RegionIndex, returned: u64) {
        let region = &self.regions[index];
        let (own, target, mut it) = (region.leases.own(), self.target(region), region.trickle);
        if own < target || own >= region.counted.need {
            it = Trickle::default();
        } else if let room @ 1.. = target.saturating_sub(it.earned) {
            // Once all older sessions have ended, the new ones must fit into the target. Otherwise
            // a reclaim would end them.
            let one_in = ((own - it.earned) / room).max(TRICKLE_ONE_IN);
            let returned = it.returned.saturating_add(returned);
            let others = self.demand.without(region);
            let free = (self.free() + region.kept.slots).saturating_sub(others.unmet);
            let slots = it
                .slots
                .saturating_add((returned / one_in).min(room))
                .min(free);
            it.earned += slots.saturating_sub(it.slots);
            (it.slots, it.returned) = (slots, returned % one_in);
        }
        self.regions[index].trickle = it;
    }
}
