//! Which owner gets a slot that has come back: the one that asked first.
//!
//! A reclaimed slot takes a lease lifetime to come free. If a later owner could take it, the
//! earlier one would have to wait for another reclaim.

use std::collections::BTreeSet;

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::messages::time::ClusterTime;

impl Region {
    /// Slots that the region has, or that are kept for it.
    fn covered(&self) -> u64 {
        self.leases.own() + self.kept.slots()
    }
}

impl Pool {
    /// Notes since when each owner lacks its slots.
    pub fn note_requests(&mut self, now: ClusterTime) {
        if self.demand.lacks.guaranteed > 0 {
            for region in self.regions.values_mut() {
                let (covered, lacks) = (region.covered(), region.counted.lacks.guaranteed);
                region.requests.note(covered, lacks, now.second());
            }
        }
    }

    /// Lowers the kept slots to the free ones, after the capacity has fallen. A region that counted
    /// on slots which no longer exist wouldn't ask for its guarantee.
    pub fn cut_kept_slots(&mut self) {
        let (exist, kept) = (self.unheld(), self.demand.kept);
        let regions = self.regions.iter().filter(|(_, it)| it.kept.slots() > 0);
        for index in Vec::from_iter(regions.map(|(index, _)| index)) {
            self.change_region(index, |region| region.kept.cut(exist, kept));
        }
    }

    /// Keeps the free slots for the oldest requests.
    pub fn serve_owners(&mut self, now: ClusterTime) {
        if self.free().min(self.demand.lacks.guaranteed) == 0 {
            return;
        }
        self.note_requests(now);
        let regions = self.regions.iter();
        let requests = regions.filter_map(|(index, it)| Some((it.requests.oldest()?, index)));
        let mut requests = BTreeSet::from_iter(requests);
        while let free @ 1.. = self.free()
            && let Some(((_, slots), index)) = requests.pop_first()
        {
            self.change_region(index, |region| {
                let lacks = slots.saturating_sub(region.covered());
                region.kept.add(lacks.min(free));
                if lacks <= free {
                    region.requests.serve_oldest();
                }
            });
            requests.extend(
                self.regions[index]
                    .requests
                    .oldest()
                    .map(|next| (next, index)),
            );
        }
    }
}
