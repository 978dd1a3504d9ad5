//! How many slots a region may take now. Leases with and without a queue grow by this rule alone.
//!
//! Free slots serve, in this order:
//!
//! 1. needs within a guarantee, and slots that are booked or not lent;
//! 2. a borrower's [trickle](super::trickle);
//! 3. needs above the guarantee, up to the target that [`sharing`](super::sharing) gives by weight;
//! 4. spare slots that no arrivals justify.
//!
//! A region leaves free what the others lack in an earlier line, so it gains nothing by renewing
//! first. The rule holds in its pool and in its host.
//! Only sums are read: the cost doesn't grow with the number of regions or holders.

use crate::budget::bound::Bound;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::trickle::Trickle;
use crate::index::RegionIndex;

/// A region's figures, from which its place in each line follows.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Standing {
    /// Slots that it has.
    pub own: u64,
    pub need: u64,
    pub guarantee: u64,
    pub trickle: u64,
    pub target: u64,
}

impl Standing {
    /// Returns the slots that the region asks for in each of the four lines, beyond its own.
    pub fn lines(self) -> [u64; 4] {
        let beyond_own = |slots: u64| slots.saturating_sub(self.own);
        [
            beyond_own(self.need.min(self.guarantee)),
            beyond_own(self.need).min(self.trickle),
            beyond_own(self.need.min(self.target)),
            beyond_own(self.target),
        ]
    }
}

impl Pool {
    /// Returns the slots that a region may take, if it first gives back `idle` of its own.
    pub fn may_take(&self, region: &Region, idle: u64) -> u64 {
        let standing = self.standing(region, idle);
        let room = (standing.guarantee).saturating_sub(region.leases.held - idle);
        let mut lines = standing.lines();
        for Bound {
            usable,
            held,
            others,
            ..
        } in self.bounds(region)
        {
            let unheld = usable.saturating_sub(held - idle);
            let free = unheld.saturating_sub(others.kept);
            let kept = (region.kept.slots() + idle).min(unheld);
            let supply = [
                room.min(free).max(kept),
                free.saturating_sub(others.lacks.guaranteed),
                free.saturating_sub(others.lacks.guaranteed + others.lacks.trickle),
                free.saturating_sub(others.lacks.all),
            ];
            lines = std::array::from_fn(|line| lines[line].min(supply[line]));
        }
        lines.into_iter().fold(0, u64::max)
    }

    fn standing(&self, region: &Region, idle: u64) -> Standing {
        Standing {
            own: region.leases.own() - idle,
            need: region.counted.asked.need,
            guarantee: self.guarantee(region),
            trickle: region.trickle.slots(),
            target: self.target(region),
        }
    }

    /// Counts the slots that a queue has just given back. The caller then recounts the demand.
    pub fn earn_trickle(&mut self, index: RegionIndex, returned: u64) {
        let region = &self.regions[index];
        let (own, target) = (region.leases.own(), self.target(region));
        if own < target || own >= region.counted.asked.need {
            self.regions[index].trickle = Trickle::default();
            return;
        }
        let free = self.least(region, |it| {
            (it.free() + region.kept.slots()).saturating_sub(it.others.lacks.guaranteed)
        });
        (self.regions[index].trickle).earn(returned, (own, target), free);
    }

    /// Whether a region limits its new users, and has slots for more of them than that allows.
    pub fn has_slots_for_rate(&self, region: &Region) -> bool {
        let users = region.users();
        let needed = |burst: u64| burst.min(users.saturating_sub(region.leases.own()));
        region
            .burst()
            .is_some_and(|burst| region.admits && self.may_take(region, 0) >= needed(burst))
    }

    /// Slots that the sharing rules give a region, once the others have given theirs back.
    pub fn target(&self, region: &Region) -> u64 {
        let (need, wish) = (region.counted.asked.need, region.counted.asked.wish);
        let host = self.host_of(region).filter(|it| it.is_contended());
        if !self.is_contended() && host.is_none() {
            return wish;
        }
        // A region need not wait for the next rebalance to get what is certainly its due.
        let fits = self.demand.asked.claim() <= self.usable()
            && host.is_none_or(|it| it.demand.asked.claim() <= it.usable());
        let certain = match fits {
            true => need,
            false => need.min(self.guarantee(region)),
        };
        region.share.max(certain).min(wish)
    }
}
