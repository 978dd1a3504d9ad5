//! When bookings claim their slots, and whether they fit.
//!
//! A booking claims its slots [`Timetable::return_s`] before it begins. By then every borrower's
//! session has ended, or its slot has been reclaimed.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quota::{Booking, EditRegion, RegionSetting, RegionTimetable, Timetable};

use crate::recurrence::Rule;

const DAY_S: i64 = 24 * 60 * 60;
/// Weekly bookings are compared for this time, which has both shifts of the clocks.
const YEAR_S: i64 = 371 * DAY_S;

/// The times at which a booking claims slots.
struct Claim<'a> {
    booking: &'a Booking,
    rule: Rule,
    lead_s: i64,
    slots: u64,
}

impl Claim<'_> {
    /// Returns the periods that are not over at a time, in their order.
    fn periods(&self, at_s: i64) -> impl Iterator<Item = (i64, i64)> {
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

fn claims(region: &RegionTimetable, lead_s: u32) -> Vec<Claim<'_>> {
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

/// A booking that doesn't fit.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Misfit {
    /// The region's name.
    pub region: String,
    /// The booking's name.
    pub booking: String,
    /// Its slots.
    pub slots: u64,
    /// The most that would fit, and why.
    pub expected: String,
}

/// Finds a booking that is still to end, and doesn't fit beside the other regions' nominals and
/// bookings. `is_judged` chooses bookings by their region and name.
pub fn misfit(
    timetable: &Timetable,
    now_s: i64,
    is_judged: impl Fn(&str, &str) -> bool,
) -> Option<Misfit> {
    let regions = &timetable.regions;
    let above = regions.iter().enumerate().flat_map(|(at, region)| {
        let claims = claims(region, timetable.return_s).into_iter();
        claims
            .filter(|it| it.slots > region.nominal)
            .map(move |it| (at, it))
    });
    let above = Vec::from_iter(above);
    // Ends sort before the starts of the same second.
    let mut events = BTreeSet::new();
    for from_s in BTreeSet::from_iter(above.iter().map(|(_, it)| first_year(it, now_s))) {
        for (nth, (_, claim)) in above.iter().enumerate() {
            let until_s = from_s.saturating_add(2 * YEAR_S);
            for (start, end) in claim.periods(from_s).take_while(|it| it.0 < until_s) {
                events.extend([(start, true, nth, start), (end, false, nth, start)]);
            }
        }
    }
    let (mut held, mut judged, mut all) =
        (vec![BTreeSet::new(); regions.len()], BTreeSet::new(), 0);
    let extra = |held: &BTreeSet<(u64, usize, i64)>| held.last().map_or(0, |it| it.0);
    for (at_s, begins, nth, start) in events {
        let (at, claim) = &above[nth];
        let key = (claim.slots - regions[*at].nominal, nth, start);
        let counts = is_judged(&regions[*at].name, &claim.booking.name);
        all -= extra(&held[*at]);
        if begins {
            held[*at].insert(key);
            judged.extend(counts.then_some(key));
        } else {
            held[*at].remove(&key);
            judged.remove(&key);
        }
        all += extra(&held[*at]);
        let suspects = judged.get(&key).into_iter().chain(judged.last());
        for (at, claim) in suspects.map(|it| &above[it.1]) {
            let (region, others) = (&regions[*at], all - extra(&held[*at]));
            let room = region.nominal + timetable.unowned.saturating_sub(others);
            if claim.slots > room.min(region.ceiling.unwrap_or(room)) {
                let when = Timestamp::from_second(at_s.max(now_s)).unwrap_or(Timestamp::MAX);
                return Some(Misfit {
                    region: region.name.clone(),
                    booking: claim.booking.name.clone(),
                    slots: claim.slots,
                    expected: expected(region, room, (others > 0).then_some(when)),
                });
            }
        }
    }
    None
}

/// The start of the year, counted from now, in which a booking first begins. Bookings that begin in
/// over a decade aren't compared: the pool will have changed by then.
fn first_year(claim: &Claim<'_>, now_s: i64) -> i64 {
    let first_s = claim.periods(now_s).next().map_or(now_s, |it| it.0);
    now_s + (first_s.saturating_sub(now_s) / YEAR_S).clamp(0, 10) * YEAR_S
}

fn expected(region: &RegionTimetable, room: u64, clash: Option<Timestamp>) -> String {
    match (region.ceiling.filter(|&it| it < room), clash) {
        (Some(ceiling), _) => format!("at most {ceiling}, the region's ceiling"),
        (None, None) => format!("at most {room}, which the other nominals and the reserves leave"),
        (None, Some(at)) => format!(
            "at most {room}, which the other regions' nominals and bookings leave at {at}; \
             a booking claims its slots a reclaim time and a lease lifetime early"
        ),
    }
}

#[cfg(test)]
mod tests {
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
