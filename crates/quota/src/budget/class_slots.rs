//! The slots that a region sets aside for the bookings of its classes.
//!
//! They count like those of a holder that comes first in its region: the [allocator] gives them,
//! and they are `held`. Debts, ceilings and the other regions therefore need no rule of their own.
//! Each admission of the class moves one of them to the lease of its user's front-end.
//!
//! [allocator]: super::allocator

use crate::admission::priority::UsersByClass;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::RegionIndex;
use crate::messages::queue_report::ClassCount;
use crate::messages::reply::Admission;
use crate::messages::settings::rules::Rules;

impl Region {
    /// Slots that are booked for classes, and that the region has yet to set aside.
    pub fn lacking_class_slots(&self) -> u64 {
        (self.settings.unused_class_slots()).saturating_sub(self.leases.for_classes)
    }

    /// Returns the waiting users who can enter on booked slots now, `most` in all.
    pub fn booked_users(&self, rules: &Rules, most: u64) -> UsersByClass {
        let (mut users, mut left) = (UsersByClass::default(), self.leases.for_classes.min(most));
        let classes = (0..).zip(rules.classes.iter().zip(&self.queue.classes));
        for (at, (class, queue)) in classes.filter(|it| !self.queue.is_shut(it.0)) {
            if left == 0 {
                break;
            }
            let booked = self.settings.begun_class_slots(&class.name);
            users[usize::from(at)] = booked.min(queue.users).min(left);
            left -= users[usize::from(at)];
        }
        users
    }

    /// Counts the users of booked classes who have entered on other slots, as in an open region.
    /// Otherwise their booked slots would idle until the booking ends.
    pub fn count_walk_ins(&mut self, rules: &Rules, counts: &[ClassCount]) {
        if self.settings.class_slots.is_empty() {
            self.booked_admissions = UsersByClass::default();
            return;
        }
        for count in counts {
            let (at, began) = (usize::from(count.class), u64::from(count.admitted));
            let known = began.min(self.booked_admissions[at]);
            self.booked_admissions[at] -= known;
            (self.settings).use_class_slots(&rules.classes[at].name, began - known);
        }
    }
}

impl Pool {
    /// Slots that leases have.
    pub fn leased(&self) -> u64 {
        self.held - self.for_classes
    }

    /// Sets aside as many of a region's booked slots as it may have.
    pub fn fill_class_slots(&mut self, index: RegionIndex) {
        let region = &self.regions[index];
        let (has, wants) = (
            region.leases.for_classes,
            region.settings.unused_class_slots(),
        );
        if has == 0 && wants == 0 {
            return;
        }
        // No session uses them yet, so they pay first when a limit falls or an owner comes back.
        let most = region.usable().unwrap_or(u64::MAX);
        let excess = self
            .over_by(region)
            .max(region.leases.held.saturating_sub(most))
            .max(has.saturating_sub(self.lasting_target(region)))
            .max(self.recalled(region));
        let mut slots = has.saturating_sub(excess).min(wants);
        if excess == 0 && wants > has {
            let announced = region.announced();
            let allowed = self.may_take(region, 0).saturating_sub(announced);
            let more = (wants - has).min(allowed).min(most - region.leases.held);
            let region = &mut self.regions[index];
            region.kept.allow_beside(more, announced);
            region.trickle.spend(more);
            slots += more;
        }
        self.set_class_slots(index, slots);
    }

    /// The same for all regions, also those whose front-ends are silent.
    pub fn fill_all_class_slots(&mut self) {
        let has_any = |it: &Region| it.leases.for_classes > 0 || it.lacking_class_slots() > 0;
        let regions = self.regions.iter().filter(|(_, it)| has_any(it));
        for index in Vec::from_iter(regions.map(|(index, _)| index)) {
            self.fill_class_slots(index);
        }
    }

    /// Sets the slots that a region has set aside.
    pub fn set_class_slots(&mut self, index: RegionIndex, slots: u64) {
        let before = self.replace_class_slots(index, slots);
        self.regions[index].kept.take(slots.saturating_sub(before));
        self.count_demand(index, before.saturating_sub(slots));
    }

    /// Uses up a slot for each of the `booked` users who is admitted, and returns their number. The
    /// slots stay kept for the lease, whose growth the caller counts next.
    pub fn use_class_slots(
        &mut self,
        index: RegionIndex,
        booked: &UsersByClass,
        admissions: &[Admission],
    ) -> u64 {
        let (region, mut all) = (&mut self.regions[index], 0);
        if region.leases.for_classes == 0 {
            return 0;
        }
        for (at, class) in (0..).zip(&self.rules.classes) {
            let used = Admission::users_of(admissions, at).min(booked[usize::from(at)]);
            region.settings.use_class_slots(&class.name, used);
            let known = &mut region.booked_admissions[usize::from(at)];
            *known = known.saturating_add(used);
            all += used;
        }
        region.kept.add(all);
        let left = region.leases.for_classes - all;
        self.replace_class_slots(index, left);
        all
    }

    fn replace_class_slots(&mut self, index: RegionIndex, slots: u64) -> u64 {
        let leases = &mut self.regions[index].leases;
        let before = leases.for_classes;
        leases.set_for_classes(slots);
        self.held = self.held - before + slots;
        if let Some(host) = self.regions[index].host.map(|it| &mut self.hosts.all[it]) {
            host.held = host.held - before + slots;
        }
        self.for_classes = self.for_classes - before + slots;
        before
    }
}
