//! Which slots a region has to give back, and since when.
//!
//! The reclaim time runs for the region as a whole. No restart, silence or move of slots between
//! its front-ends makes it begin again.

use crate::budget::allowances::Allowances;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::RegionIndex;
use crate::messages::settings::rules::Mode;
use crate::messages::time::ClusterTime;

impl Pool {
    /// Slots that a region may keep for any time.
    ///
    /// A slow portal lowers the target, but costs no session its slot: the region keeps its
    /// guarantee, and all slots that no other region has users for. A pause costs none while no
    /// other region is short.
    pub fn lasting_target(&self, region: &Region) -> u64 {
        let harms_none = || self.bounds(region).all(|it| it.others.lacks.all == 0);
        if !region.admits && harms_none() && !self.is_frozen_above_limits(region) {
            return region.leases.own();
        }
        let guaranteed = region.need().min(self.guarantee(region));
        let left = self.least(region, |it| it.usable.saturating_sub(it.others.asked.users));
        let most = region.ceiling.unwrap_or(u64::MAX);
        self.target(region).max(guaranteed.max(left).min(most))
    }

    /// Whether a region is frozen above its ceiling or the capacity. Unlike a paused one, it admits
    /// users, so it wouldn't come down by itself.
    fn is_frozen_above_limits(&self, region: &Region) -> bool {
        let most = region.ceiling.unwrap_or(u64::MAX);
        self.accounts.version() >= 6
            && self.status_in(region).mode == Mode::Frozen
            && (self.over_by(region) > 0 || region.leases.own() > most)
    }

    /// Slots that a frozen region may fill again. An operator's limit for its portal lowers them,
    /// but a slow portal doesn't: a frozen region would never get those slots back.
    pub fn frozen_target(&self, region: &Region) -> u64 {
        let is_bound = self.accounts.version() >= 6 && self.status_in(region).mode == Mode::Frozen;
        let limit = region.portal.slots.filter(|_| is_bound);
        self.lasting_target(region).min(limit.unwrap_or(u64::MAX))
    }

    /// Slots that the cluster reclaims from a region after the reclaim time.
    pub fn debt(&self, region: &Region) -> u64 {
        let own = region.leases.own();
        own.saturating_sub(self.lasting_target(region))
    }

    /// Borrowed slots that a region may not fill again, because other regions lack guaranteed ones.
    /// They can be within its target, if another borrower is slow to give back.
    pub fn recalled(&self, region: &Region) -> u64 {
        let borrowed = region.leases.own().saturating_sub(self.guarantee(region));
        borrowed.min(self.lacking_beside(region))
    }

    /// Guaranteed slots that the other regions need, beyond the free slots.
    fn lacking_beside(&self, region: &Region) -> u64 {
        // The pool counts only those for which a host has room, so none counts twice.
        let bounds = self.bounds(region);
        bounds
            .map(|it| it.others.lacks.guaranteed.saturating_sub(it.free()))
            .sum()
    }

    /// Whether a region would have room for all its users, alone with its guarantee. Its sessions
    /// then needn't make way for those who wait for lent slots.
    pub fn has_room_alone(&self, region: &Region) -> bool {
        let leases = &region.leases;
        let reclaimed = leases.held - leases.own();
        let users = leases.demand - leases.stock + reclaimed + region.lacking_class_slots();
        let most = region.usable().unwrap_or(u64::MAX);
        region.admits && users <= self.guarantee(region).min(most)
    }

    /// Whether a region's reclaim time runs. It goes on until reclaimed slots have reached their
    /// owner, whose demand may grow meanwhile.
    fn owes(&self, region: &Region) -> bool {
        let (leases, has_users) = (
            &region.leases,
            region.leases.own() <= region.counted.asked.need,
        );
        if has_users && !self.has_borrowed(region) {
            return false;
        }
        self.keeps_owner_waiting(region)
            || leases.own() > self.target(region) && self.debt(region) > 0
    }

    /// Whether a region holds borrowed slots while another one lacks guaranteed slots.
    pub fn keeps_owner_waiting(&self, region: &Region) -> bool {
        self.has_borrowed(region) && self.lacking_beside(region) > 0
    }

    /// Whether a region is above its guarantee, with the reclaimed slots and those kept for it.
    fn has_borrowed(&self, region: &Region) -> bool {
        region.leases.held + region.kept.slots() > self.guarantee(region)
    }

    /// Starts or stops a region's reclaim time.
    pub fn note_debt(&mut self, index: RegionIndex, now: ClusterTime) {
        let owes = self.owes(&self.regions[index]);
        let region = &mut self.regions[index];
        if owes {
            region.owes_since.get_or_insert(now);
            region.allowances.forget_past(now);
        } else if region.owes_since.take().is_some() {
            region.allowances = Allowances::default();
        }
    }

    /// The same for all regions, also those whose front-ends are silent.
    pub fn note_debts(&mut self, now: ClusterTime) {
        let regions = self.regions.iter();
        let changed = regions.filter(|(_, it)| self.owes(it) != it.owes_since.is_some());
        for index in Vec::from_iter(changed.map(|(index, _)| index)) {
            self.note_debt(index, now);
        }
    }

    /// When a region's reclaim time ends.
    pub fn debt_due(&self, region: &Region) -> Option<ClusterTime> {
        Some(region.owes_since?.plus_ms(self.rules.reclaim_after_ms()))
    }

    /// Whether a region's reclaim time is over.
    pub fn is_overdue(&self, region: &Region, now: ClusterTime) -> bool {
        self.debt_due(region).is_some_and(|due| due <= now)
    }

    /// Whether closing leases alone keep an overdue region in debt. Nothing is reclaimed from them,
    /// and they last as long as their heirs.
    pub fn has_overdue_bequests(&self, region: &Region, now: ClusterTime) -> bool {
        self.is_overdue(region, now) && region.leases.closing > self.lasting_target(region)
    }
}
