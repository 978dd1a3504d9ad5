//! When bookings claim their slots.
//!
//! A booking claims its slots [`Timetable::return_s`] before it begins. By then every borrower's
//! session has ended, or its slot has been reclaimed.

use quota::{Booking, EditRegion, RegionSetting, RegionTimetable, Timetable};

pub use crate::fit::{Misfit, misfit, shortfalls};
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
        let duration_s = i64::from(self.booking.duration_s);
        let starts = self.rule.after(at_s.saturating_sub(duration_s));
        starts.map(move |at| {
            (
                at.saturating_sub(self.lead_s),
                at.saturating_add(duration_s),
            )
        })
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

/// Of a region's bookings at one time, the largest counts.
fn largest(claims: &[Claim<'_>], at_s: i64) -> u64 {
    claims
        .iter()
        .filter(|it| it.holds_at(at_s))
        .map(|it| it.slots)
        .max()
        .unwrap_or(0)
}

/// Returns the slots of a region's bookings that have begun, and are not over.
pub fn begun(region: &RegionTimetable, at_s: i64) -> u64 {
    largest(&claims(region, 0), at_s)
}

/// Returns the edits that give each region the slots that its bookings claim now. They depend on
/// no earlier edit, so a wrong clock or a missed time mends itself.
pub fn due(timetable: &Timetable, now_s: i64) -> Vec<EditRegion> {
    Vec::from_iter(timetable.regions.iter().filter_map(|region| {
        let slots = largest(&claims(region, timetable.return_s), now_s);
        let edit = || EditRegion::new(&timetable.pool, &region.name, RegionSetting::Booked(slots));
        (slots != region.settings.booked).then(edit)
    }))
}

/// Returns the next start and end of each claim: the time, the region, and its slots from then on.
pub fn next(timetable: &Timetable, now_s: i64) -> Vec<(i64, &str, u64)> {
    let mut next = Vec::new();
    for region in &timetable.regions {
        let claims = claims(region, timetable.return_s);
        let periods = claims.iter().filter_map(|it| it.periods(now_s).next());
        let times = periods
            .flat_map(<[i64; 2]>::from)
            .filter(|&at_s| at_s > now_s);
        next.extend(times.map(|at_s| (at_s, &*region.name, largest(&claims, at_s))));
    }
    next.sort_unstable();
    next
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
