//! Derives a region's [`Demand`] in three steps: what it asks for, which free slots are kept for
//! it, and what it still lacks.
//!
//! Its *need* is its real demand: sessions, waiting users, the wishes of block holders, the
//! unused slots that its classes have booked, and the spare slots that its recent arrivals justify.
//! Modes, ceilings and the portal's limits only cap the need.

use crate::budget::demand::{Asked, Demand, Lacks};
use crate::budget::kept::Reasons;
use crate::budget::region::Region;

impl Region {
    /// Returns the region's demand, after its leases have given back `freed` slots.
    pub fn count_demand(&mut self, guarantee: u64, freed: u64) -> Demand {
        let unlent = self.unlent(guarantee);
        let asked = self.asked(guarantee, unlent);
        let reasons = Reasons {
            owed: asked.need.min(guarantee).saturating_sub(self.leases.own()),
            unlent: unlent.saturating_sub(self.leases.held),
            announced: self.announced(),
        };
        self.kept.count(freed, reasons);
        let lacks = self.lacks(asked.need, guarantee, reasons);
        if lacks.guaranteed == 0 {
            self.requests.clear();
        }
        let kept = self.kept.slots();
        Demand { asked, kept, lacks }
    }

    fn asked(&self, guarantee: u64, unlent: u64) -> Asked {
        let (own, uncapped) = (self.leases.own(), self.need());
        // The guarantee takes long to come back, so a region asks for it before its rate allows.
        let by_rate = self.reach_by_rate().max(guarantee);
        let most = self.usable().unwrap_or(u64::MAX);
        let most = most.min(by_rate.saturating_add(self.leases.stock));
        let wish = if self.admits { self.wish() } else { uncapped }.min(most);
        let need = uncapped.max(unlent).min(wish).min(by_rate);
        // A limit of the portal ends no session, so their slots can't be promised to others.
        let lasting = uncapped.min(own);
        Asked {
            users: self.users().min(need.max(lasting)).max(unlent),
            need,
            wish,
            aside: lasting.min(guarantee).max(unlent).saturating_sub(need),
        }
    }

    fn lacks(&self, need: u64, guarantee: u64, reasons: Reasons) -> Lacks {
        let leases = &self.leases;
        let beyond_kept = |slots: u64| slots.saturating_sub(self.kept.slots());
        let all = beyond_kept(need.saturating_sub(leases.own()).max(reasons.unlent));
        // Reclaimed slots may still carry the region's sessions.
        let room = guarantee.saturating_sub(leases.held);
        let guaranteed = beyond_kept(reasons.guaranteed().min(room));
        // Block holders get no trickle, so slots that were set aside for their users would idle.
        let queue_need = leases.queue_demand - self.unjustified_stock();
        let trickle = (self.trickle.slots()).min(queue_need.saturating_sub(leases.queue_held));
        Lacks {
            all,
            guaranteed,
            unlent: beyond_kept(reasons.unlent),
            trickle: beyond_kept(trickle).min(all - guaranteed),
        }
    }

    /// Slots for its users and all spare slots, without any limit.
    fn wish(&self) -> u64 {
        self.leases.demand + self.deferred + self.lacking_class_slots()
    }

    /// The need before the ceiling and the portal's limit. While the mode admits no users, it is
    /// what the region has, and what its classes have booked.
    pub fn need(&self) -> u64 {
        match self.admits {
            true => self.wish() - self.unjustified_stock(),
            false => self.leases.own() + self.lacking_class_slots(),
        }
    }

    /// The need without spare slots, whatever the mode and the limits.
    pub fn users(&self) -> u64 {
        self.wish() - self.leases.stock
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
            true => (self.kept.slots()).min(self.assured_slots(self.leases.own())),
            false => 0,
        }
    }
}
