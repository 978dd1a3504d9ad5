//! Which owner gets a slot that has come back: the one that asked first.
//!
//! A reclaimed slot takes a lease lifetime to come free. If a later owner could take it, the
//! earlier one would have to wait for another reclaim.

use std::collections::BTreeSet;

use crate::budget::bound::Bound;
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
        if self.demand.lacks.guaranteed > 0 || self.hosts.signs.short > 0 {
            for region in self.regions.values_mut() {
                let (covered, lacks) = (region.covered(), region.counted.lacks.guaranteed);
                region.requests.note(covered, lacks, now.second());
            }
        }
    }

    /// Lowers the kept slots to the free ones, after the capacity has fallen. A region that counted
    /// on slots which no longer exist wouldn't ask for its guarantee.
    pub fn cut_kept_slots(&mut self) {
        for at in 0..self.hosts.all.len() {
            let host = &self.hosts.all[at];
            self.cut_kept((host.unheld(), host.demand.kept), |it| it.host == Some(at));
        }
        self.cut_kept((self.unheld(), self.demand.kept), |_| true);
    }

    fn cut_kept(&mut self, (exist, kept): (u64, u64), is_within: impl Fn(&Region) -> bool) {
        let regions = self.regions.iter().take_while(|_| exist < kept);
        let regions = regions.filter(|(_, it)| it.kept.slots() > 0 && is_within(it));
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
        while self.free() > 0
            && let Some(((_, slots), index)) = requests.pop_first()
        {
            let region = &self.regions[index];
            let (free, lacks) = (
                self.least(region, Bound::free),
                slots.saturating_sub(region.covered()),
            );
            self.change_region(index, |region| {
                region.kept.add(lacks.min(free));
                if lacks <= free {
                    region.requests.serve_oldest();
                }
            });
            // A region whose host is full must not hold up the others.
            let next = self.regions[index]
                .requests
                .oldest()
                .filter(|_| lacks <= free);
            requests.extend(next.map(|next| (next, index)));
        }
    }
}
