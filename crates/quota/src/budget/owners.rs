//! Which owner gets a slot that has come back: the one that asked first.
//!
//! A reclaimed slot takes a lease lifetime to come free. If a later owner could take it, the
//! earlier one would have to wait for another reclaim.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::sharing::guaranteed;
use crate::limits::TTL_MS;
use crate::messages::time::ClusterTime;

/// One request a second, for the longest lease lifetime. Older ones need no order.
const MAX_REQUESTS: usize = (*TTL_MS.end() / 1_000) as usize;

/// The guaranteed slots that a region still asks for: since which second, and up to which number.
/// Both rise from one request to the next.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Requests(pub VecDeque<(u32, u64)>);

impl Region {
    /// Slots that the region has, or that are kept for it.
    fn covered(&self) -> u64 {
        self.leases.own() + self.kept.slots
    }

    /// Brings the requests in line with the guaranteed slots that the region lacks.
    fn note_request(&mut self, now_s: u32) {
        if self.counted.unmet == 0 {
            return;
        }
        let (covered, requests) = (self.covered(), &mut self.requests.0);
        let (mut since_s, slots) = (now_s, covered + self.counted.unmet);
        while let Some(&(at_s, _)) = requests.back().filter(|it| it.1 >= slots || it.0 == now_s) {
            since_s = at_s;
            requests.pop_back();
        }
        requests.push_back((since_s, slots));
        while requests[0].1 <= covered || requests.len() > MAX_REQUESTS {
            requests.pop_front();
        }
    }
}

impl Pool {
    /// Notes since when each owner lacks its slots.
    pub fn note_requests(&mut self, now: ClusterTime) {
        if self.demand.unmet > 0 {
            let regions = self.regions.values_mut();
            regions.for_each(|region| region.note_request(now.second()));
        }
    }

    /// Lowers the kept slots to the free ones, after the capacity has fallen. A region that counted
    /// on slots which no longer exist wouldn't ask for its guarantee.
    pub fn cut_kept_slots(&mut self) {
        let (exist, kept) = (self.unheld(), self.demand.kept);
        let regions = self.regions.iter().filter(|(_, it)| it.kept.slots > 0);
        for index in Vec::from_iter(regions.map(|(index, _)| index)) {
            self.change_region(index, |region| {
                region.kept.slots = guaranteed(region.kept.slots, exist, kept.into());
            });
        }
    }

    /// Keeps the free slots for the oldest requests.
    pub fn serve_owners(&mut self, now: ClusterTime) {
        if self.free().min(self.demand.unmet) == 0 {
            return;
        }
        self.note_requests(now);
        let oldest = |region: &Region| region.requests.0.front().copied();
        let regions = self.regions.iter();
        let requests = regions.filter_map(|(index, it)| Some((oldest(it)?, index)));
        let mut requests = BTreeSet::from_iter(requests);
        while let free @ 1.. = self.free()
            && let Some(((_, slots), index)) = requests.pop_first()
        {
            self.change_region(index, |region| {
                let lacks = slots.saturating_sub(region.covered());
                region.kept.slots += lacks.min(free);
                if lacks <= free {
                    region.requests.0.pop_front();
                }
            });
            requests.extend(oldest(&self.regions[index]).map(|next| (next, index)));
        }
    }
}
