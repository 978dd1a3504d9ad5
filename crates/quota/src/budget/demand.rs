//! How much a region asks for.
//!
//! Its *need* is its real demand: sessions, waiting users, the wishes of block holders, and the
//! spare slots that its recent arrivals justify. Its *wish* adds all other spare slots. Modes,
//! ceilings and the portal's limits only cap the two. Its *claim* is the need, or the slots that it
//! doesn't lend if they are more.

use crate::budget::region::Region;

/// The demand of a region, or the sum over a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Demand {
    /// The need without spare slots. No session ends early for those.
    pub users: u64,
    pub need: u64,
    pub wish: u64,
    /// Guaranteed slots beyond the need that no other region can have.
    pub aside: u64,
    /// Free slots that are [kept](Region::kept) for the region.
    pub kept: u64,
    /// The part of the claim that is neither held nor kept.
    pub short: u64,
    /// The part of `short` that is within the guarantee.
    pub unmet: u64,
    /// The part of `unmet` that is booked or not lent.
    pub unready: u64,
    /// The part of `short` that a borrower may fill above its target.
    pub trickle: u64,
}

impl Demand {
    /// The slots by which regions share the pool.
    pub fn claim(self) -> u64 {
        self.need + self.aside
    }

    /// A pool's sum, once a region adds `now` to it instead of `before`.
    pub fn replacing(self, before: Self, now: Self) -> Self {
        Self {
            users: self.users - before.users + now.users,
            need: self.need - before.need + now.need,
            wish: self.wish - before.wish + now.wish,
            aside: self.aside - before.aside + now.aside,
            kept: self.kept - before.kept + now.kept,
            short: self.short - before.short + now.short,
            unmet: self.unmet - before.unmet + now.unmet,
            unready: self.unready - before.unready + now.unready,
            trickle: self.trickle - before.trickle + now.trickle,
        }
    }

    /// A pool's sum over all other regions.
    pub fn without(self, region: &Region) -> Self {
        self.replacing(region.counted, Self::default())
    }
}

impl Region {
    /// Returns the region's demand, after its leases have given back `freed` slots.
    ///
    /// Slots that it still needs within its guarantee are kept for it. Otherwise another owner
    /// could take them on their way from one of its front-ends to the next.
    pub fn count_demand(&mut self, guarantee: u64, freed: u64) -> Demand {
        let (own, held, unlent) = (self.leases.own(), self.leases.held, self.unlent(guarantee));
        // The guarantee takes long to come back, so a region asks for it before its rate allows.
        let reach = self.reach_by_rate().max(guarantee);
        let most = self
            .usable()
            .unwrap_or(u64::MAX)
            .min(reach.saturating_add(self.leases.stock));
        let (asked, uncapped) = (self.leases.demand + self.deferred, self.need());
        let wish = if self.admits { asked } else { own }.min(most);
        let need = uncapped.max(unlent).min(wish).min(reach);
        let ready = unlent.saturating_sub(held);
        let due = need.min(guarantee).saturating_sub(own).max(ready);
        let kept = (self.kept.slots + freed).min(due).max(self.announced());
        self.kept.set(kept);
        // Reclaimed slots may still carry the region's sessions.
        let unmet = due.min(guarantee.saturating_sub(held)).saturating_sub(kept);
        if unmet == 0 {
            self.requests.0.clear();
        }
        // A limit of the portal ends no session, so their slots can't be promised to others.
        let lasting = uncapped.min(own);
        let short = need.saturating_sub(own).max(ready).saturating_sub(kept);
        // Block holders get no trickle, so slots that were set aside for their users would idle.
        let queue_need = self.leases.queue_demand - self.unjustified_stock();
        let trickle = (self.trickle.slots).min(queue_need.saturating_sub(self.leases.queue_held));
        Demand {
            users: self.users().min(need.max(lasting)).max(unlent),
            aside: lasting.min(guarantee).max(unlent).saturating_sub(need),
            need,
            wish,
            kept,
            short,
            unmet,
            unready: ready.saturating_sub(kept),
            trickle: trickle.saturating_sub(kept).min(short - unmet),
        }
    }

    /// The need before the ceiling and the portal's limit. While the mode admits no users, it is
    /// what the region has.
    pub fn need(&self) -> u64 {
        match self.admits {
            true => self.leases.demand + self.deferred - self.unjustified_stock(),
            false => self.leases.own(),
        }
    }

    /// Sessions, waiting users and the wishes of block holders, without any limit.
    pub fn users(&self) -> u64 {
        self.leases.demand + self.deferred - self.leases.stock
    }

    /// Spare slots that the front-ends ask for or hold beyond what the arrivals justify.
    fn unjustified_stock(&self) -> u64 {
        match self.arrivals {
            0 => self.leases.stock,
            _ => self.leases.stock - self.least_stock(),
        }
    }

    /// Spare slots that the region must be able to get before it opens.
    pub fn least_stock(&self) -> u64 {
        self.leases.stock.min(self.lots() * self.lot())
    }

    /// Spare slots with which arrivals can walk in: those for 2.5 s, and one for each front-end at
    /// least.
    pub fn lot(&self) -> u64 {
        let lot = self.arrivals.div_ceil(4).max(self.leases.with_queue);
        lot.min(self.leases.spare)
    }

    /// Lots of spare slots in the region's *stock*. The front-ends hold one. The second lasts until
    /// all of them have switched to queueing.
    pub fn lots(&self) -> u64 {
        if self.leases.with_queue > 1 { 2 } else { 1 }
    }

    /// Kept slots for users whose turn the schedule has announced.
    pub fn announced(&self) -> u64 {
        match self.admits && self.assured > 0 {
            true => self.kept.slots.min(self.assured_slots(self.leases.own())),
            false => 0,
        }
    }
}
