//! When bookings claim their slots.
//!
//! A booking claims its slots [`Timetable::return_s`] before it begins. By then every borrower's
//! session has ended, or its slot has been reclaimed. If no slot of the region can be lent then, a
//! class needs to wait only for the region's own sessions: [`Timetable::session_s`].

use std::collections::BTreeSet;

use quota::limits::MAX_SLOTS;
use quota::{Booking, ClassSlots, EditRegion, RegionSetting, RegionTimetable, Timetable};

pub use crate::fit::{Misfit, misfit, shortfalls, unfit};
use crate::recurrence::Rule;

/// The times at which a booking claims slots.
pub(crate) struct Claim<'a> {
    pub booking: &'a Booking,
    pub rule: Rule,
    pub lead_s: i64,
    pub slots: u64,
}

impl Claim<'_> {
    /// Returns the periods that are not over at a time, in their order.
    pub fn periods(&self, at_s: i64) -> impl Iterator<Item = (i64, i64)> {
        let all = self.rule.periods(at_s, self.booking.duration_s);
        all.map(move |(start_s, end_s)| (start_s.saturating_sub(self.lead_s), end_s))
    }

    fn holds_at(&self, at_s: i64) -> bool {
        self.periods(at_s)
            .next()
            .is_some_and(|(from_s, _)| from_s <= at_s)
    }
}

pub(crate) fn claims(region: &RegionTimetable, lead_s: u32) -> Vec<Claim<'_>> {
    Vec::from_iter(region.settings.bookings.iter().filter_map(|booking| {
        Some(Claim {
            booking,
            rule: Rule::of(&booking.when, region.zone.as_deref())?,
            lead_s: lead_s.into(),
            slots: booking.slots.unwrap_or(region.nominal),
        })
    }))
}

/// Returns the slots that no other region may use. Of the bookings for all users, the largest
/// counts. A booking on top adds to it, or to the nominal.
fn booked(region: &RegionTimetable, claims: &[Claim<'_>], at_s: i64) -> u64 {
    let (mut largest, mut on_top) = (0, 0);
    for it in claims {
        match &it.booking.class {
            None if it.holds_at(at_s) => largest = it.slots.max(largest),
            Some(class) if class.is_on_top && it.holds_at(at_s) => on_top += it.slots,
            _ => {}
        }
    }
    match on_top {
        0 => largest,
        _ => (largest.max(region.nominal) + on_top).min(MAX_SLOTS),
    }
}

/// Returns the slots of a region's bookings that have begun, and are not over.
pub fn begun(region: &RegionTimetable, at_s: i64) -> u64 {
    booked(region, &claims(region, 0), at_s)
}

/// The present or next occurrence of a booking for a class.
#[derive(Debug, Clone)]
pub struct ClassOccurrence {
    /// The booking's name.
    pub booking: String,
    /// From when on its slots are kept from the other classes.
    pub kept_from_s: i64,
    slots: ClassSlots,
}

impl ClassOccurrence {
    /// Returns what it claims at a time.
    pub(crate) fn at(&self, at_s: i64) -> Option<ClassSlots> {
        let mut slots = self.slots.clone();
        slots.has_begun = slots.begins_s <= at_s;
        (self.kept_from_s..slots.ends_s)
            .contains(&at_s)
            .then_some(slots)
    }
}

/// Returns the occurrences of a region's bookings for classes that are the next to end.
pub(crate) fn of_classes(
    timetable: &Timetable,
    region: &RegionTimetable,
    now_s: i64,
) -> Vec<ClassOccurrence> {
    if region.settings.bookings.iter().all(|it| it.class.is_none()) {
        return Vec::new();
    }
    let claims = claims(region, 0);
    let never_lent = region.settings.never_lent(region.nominal);
    Vec::from_iter(claims.iter().filter_map(|it| {
        let class = it.booking.class.as_ref()?;
        let (begins_s, ends_s) = it.periods(now_s).next()?;
        let unlent = booked(region, &claims, begins_s).max(never_lent);
        let lead_s = match unlent < region.nominal && timetable.regions.len() > 1 {
            true => timetable.session_s.max(timetable.return_s),
            false => timetable.session_s,
        };
        Some(ClassOccurrence {
            booking: it.booking.name.clone(),
            kept_from_s: begins_s.saturating_sub(lead_s.into()),
            slots: ClassSlots::new(&class.name, it.slots, begins_s, ends_s),
        })
    }))
}

/// Returns the edits that give each region the slots that its bookings claim now. They depend on
/// no earlier edit, so a wrong clock or a missed time mends itself.
pub fn due(timetable: &Timetable, now_s: i64) -> Vec<EditRegion> {
    let mut edits = Vec::new();
    for region in &timetable.regions {
        let slots = booked(region, &claims(region, timetable.return_s), now_s);
        let of_classes = of_classes(timetable, region, now_s);
        let names = BTreeSet::from_iter(of_classes.iter().map(|it| &it.booking));
        let gone = region
            .settings
            .class_slots
            .keys()
            .filter(|it| !names.contains(it) && quota::twin_of(it).is_none());
        let claimed = of_classes.iter().map(|it| (&it.booking, it.at(now_s)));
        let differing = gone
            .map(|it| (it, None))
            .chain(claimed)
            .filter(|(name, to)| {
                let mut known = region.settings.class_slots.get(*name).cloned();
                known.iter_mut().for_each(|it| it.used = 0);
                known != *to
            });
        let booked = (slots != region.settings.booked).then_some(RegionSetting::Booked(slots));
        let settings = differing.map(|(name, to)| RegionSetting::ClassSlots(name.clone(), to));
        let settings = booked.into_iter().chain(settings);
        edits.extend(settings.map(|it| EditRegion::new(&timetable.pool, &region.name, it)));
    }
    edits
}

/// Returns the next start and end of each claim: the time, the region, and its slots from then on.
pub(crate) fn next(timetable: &Timetable, now_s: i64) -> Vec<(i64, &str, u64)> {
    let mut next = Vec::new();
    for region in &timetable.regions {
        let mut claims = claims(region, timetable.return_s);
        claims.retain(|it| !it.booking.is_within_guarantee());
        let periods = claims.iter().filter_map(|it| it.periods(now_s).next());
        let times = periods
            .flat_map(<[i64; 2]>::from)
            .filter(|&at_s| at_s > now_s);
        next.extend(times.map(|at_s| (at_s, &*region.name, booked(region, &claims, at_s))));
    }
    next.sort_unstable();
    next
}

/// Like [`next`], with the changes of the slots that classes have booked.
pub fn next_settings(timetable: &Timetable, now_s: i64) -> Vec<(i64, &str, RegionSetting)> {
    let booked = next(timetable, now_s).into_iter();
    let mut all =
        Vec::from_iter(booked.map(|(at_s, it, to)| (at_s, it, RegionSetting::Booked(to))));
    for region in &timetable.regions {
        for it in of_classes(timetable, region, now_s) {
            let times = [it.kept_from_s, it.slots.begins_s, it.slots.ends_s].into_iter();
            all.extend(times.filter(|&at_s| at_s > now_s).map(|at_s| {
                let setting = RegionSetting::ClassSlots(it.booking.clone(), it.at(at_s));
                (at_s, &*region.name, setting)
            }));
        }
    }
    all.sort_by_key(|it| it.0);
    all
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use quota::When;

    use super::*;

    fn at(utc: &str) -> i64 {
        format!("{utc}Z").parse::<Timestamp>().unwrap().as_second()
    }

    fn once(utc: &str) -> When {
        When::At { unix_s: at(utc) }
    }

    fn weekdays(hour: u16) -> When {
        When::Weekly {
            days: 31,
            minute: hour * 60,
            zone: None,
        }
    }

    /// Corse and La Réunion own 100 of 250 slots each. Bookings and returns take an hour.
    fn pool(bookings: &[(usize, When, u64)]) -> Timetable {
        let mut pool = Timetable::default();
        (pool.unowned, pool.return_s) = (50, 3_600);
        for (name, zone) in [("corse", None), ("reunion", Some("Indian/Reunion".into()))] {
            let mut region = RegionTimetable::default();
            (region.name, region.zone, region.nominal) = (name.into(), zone, 100);
            pool.regions.push(region);
        }
        for (nth, (region, when, slots)) in bookings.iter().cloned().enumerate() {
            let booking = Booking::new(nth.to_string(), when, 3_600, Some(slots));
            pool.regions[region]
                .settings
                .set(RegionSetting::Booking(booking));
        }
        pool
    }

    #[test]
    fn booking_claims_its_slots_early_by_the_clock_of_its_region() {
        let pool = pool(&[
            (0, weekdays(9), 80),
            (0, once("2027-04-06T07:30"), 120),
            (1, weekdays(9), 70),
        ]);
        let changes = [
            ("04:00", "reunion", 70),
            ("06:00", "corse", 80),
            ("06:00", "reunion", 0),
            ("06:30", "corse", 120),
            ("08:00", "corse", 120),
            ("08:30", "corse", 0),
        ];
        let changes =
            changes.map(|(time, name, slots)| (at(&format!("2027-04-06T{time}")), name, slots));
        assert_eq!(next(&pool, at("2027-04-06T00:00")), changes);
        assert_eq!(
            due(&pool, at("2027-04-07T06:00")),
            [EditRegion::new("", "corse", RegionSetting::Booked(80))]
        );
        assert_eq!(due(&pool, at("2027-04-10T07:00")), [], "a Saturday");
    }

    #[test]
    fn bookings_fit_unless_they_claim_the_same_slots_at_the_same_time() {
        let fits = |first: When, region, second: When, slots| {
            let pool = pool(&[(0, first, 130), (region, second, slots)]);
            misfit(&pool, at("2027-01-04T00:00"), |_, name| name == "1").is_none()
        };
        let exam = || once("2031-06-16T08:00");
        assert!(fits(exam(), 1, exam(), 120) && !fits(exam(), 1, exam(), 121));
        assert!(fits(exam(), 0, exam(), 150) && !fits(exam(), 0, exam(), 151));
        assert!(fits(exam(), 1, once("2031-06-16T10:00"), 150));
        assert!(!fits(exam(), 1, once("2031-06-16T09:59"), 150));
        assert!(!fits(exam(), 1, weekdays(11), 150));
        assert!(fits(weekdays(9), 1, weekdays(9), 150));
        assert!(
            !fits(weekdays(9), 1, weekdays(10), 150),
            "only with summer time"
        );
        assert!(fits(exam(), 1, once("2020-01-01T00:00"), 999), "it is over");
        for unix_s in [i64::MIN, i64::MAX] {
            assert!(fits(exam(), 1, When::At { unix_s }, 150));
        }
    }
}
