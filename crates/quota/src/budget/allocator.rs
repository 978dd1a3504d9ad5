//! How many slots a region may take now. Leases with and without a queue grow by this rule alone.
//!
//! Free slots serve, in this order:
//!
//! 1. needs within a guarantee, and slots that are booked or not lent;
//! 2. a borrower's [trickle](super::lending::Trickle);
//! 3. needs above the guarantee, up to the target that [`sharing`](super::sharing) gives by weight;
//! 4. spare slots that no arrivals justify.
//!
//! A region leaves free what the others lack in an earlier line, so it gains nothing by renewing
//! first. Only sums are read: the cost doesn't grow with the number of regions or holders.

use crate::budget::pool::Pool;
use crate::budget::region::Region;

impl Pool {
    /// Returns the slots that a region may take, if it first gives back `idle` of its own.
    pub fn may_take(&self, region: &Region, idle: u64) -> u64 {
        let (need, guarantee) = (region.counted.need, self.guarantee(region));
        let (own, held) = (region.leases.own() - idle, region.leases.held - idle);
        let mut others = self.demand.without(region);
        if mutation::on("first-to-renew") {
            others.unmet = 0;
        }
        if mutation::on("guarantee-up-for-grabs") {
            (others.unmet, others.kept) = (others.unmet + others.kept, 0);
        }
        let unheld = self.usable().saturating_sub(self.held - idle);
        let free = unheld.saturating_sub(others.kept);
        let kept = (region.kept.slots + idle).min(unheld);

        let guaranteed = need.min(guarantee).saturating_sub(own);
        let guaranteed = guaranteed.min(guarantee.saturating_sub(held).min(free).max(kept));
        let trickle = region.trickle.slots.min(need.saturating_sub(own));
        let trickle = trickle.min(free.saturating_sub(others.unmet));
        let target = self.target(region);
        let borrowed = target.min(need).saturating_sub(own);
        let borrowed = borrowed.min(free.saturating_sub(others.unmet + others.trickle));
        let spare = target.saturating_sub(own);
        let spare = spare.min(free.saturating_sub(others.short));
        guaranteed.max(trickle).max(borrowed).max(spare)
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
        let (need, wish) = (region.counted.need, region.counted.wish);
        if !self.is_contended() {
            return wish;
        }
        // A region need not wait for the next rebalance to get what is certainly its due.
        let certain = match self.demand.claim() <= self.usable() {
            true => need,
            false => need.min(self.guarantee(region)),
        };
        region.share.max(certain).min(wish)
    }
}
