//! How many slots a region sets aside for its lessons.
//!
//! A slot that is set aside idles. The leader therefore takes each as late as the region's
//! turnover allows, and never earlier than one session limit ahead.

use std::collections::BTreeMap;

use quota::{Lessons, Turnover};

use super::{EARLY_S, Hours};
use crate::recurrence::Rule;

/// An agenda serves for this long, in seconds.
const LASTS_S: i64 = 600;
/// A slot that comes free within this time of a pupil's arrival is still in time, in seconds.
const IN_TIME_S: i64 = 55;
/// Fewer expected ends say nothing: a single class may have logged out.
const FEW_ENDS: f64 = 10.0;

/// The lessons of a region's next hours.
#[derive(Debug, Clone, Default)]
pub struct Agenda {
    made_s: i64,
    lead_s: i64,
    /// The start, end, class and seats of the lessons with one time, in that order.
    periods: Vec<(i64, i64, String, u64)>,
}

impl Agenda {
    /// `session_s` is the longest time that a slot takes to come free.
    pub fn new(
        (lessons, zone): (&Lessons, Option<&str>),
        hours: &Hours<'_>,
        session_s: u32,
        now_s: i64,
    ) -> Self {
        let (mut groups, lead_s) = (BTreeMap::<_, u64>::new(), i64::from(session_s) + EARLY_S);
        for it in lessons
            .iter()
            .filter(|it| it.code.is_some() && !it.is_over(now_s))
        {
            *groups
                .entry((&it.when, it.duration_s, &it.class))
                .or_default() += u64::from(it.seats);
        }
        let mut periods = Vec::new();
        for ((when, duration_s, class), seats) in groups {
            let rule = Rule::of(when, zone);
            let all = rule.iter().flat_map(|it| it.periods(now_s, duration_s));
            let near = all.take_while(|it| it.0 <= now_s + LASTS_S + lead_s);
            let open = near.filter(|it| hours.admit(Some(class), *it));
            periods.extend(open.map(|it| (it.0, it.1, class.to_string(), seats)));
        }
        periods.sort_unstable();
        Self {
            made_s: now_s,
            lead_s,
            periods,
        }
    }

    /// Whether it has all lessons that count at a time.
    pub fn serves(&self, now_s: i64) -> bool {
        (self.made_s..self.made_s + LASTS_S).contains(&now_s)
    }

    /// Returns the seats that can't be left to the sessions that will end in time, by class.
    pub fn seats(&self, turnover: &Turnover, now_s: i64) -> BTreeMap<&str, u64> {
        let (mut all, mut seats_by_then, mut kept) = (BTreeMap::<_, u64>::new(), 0, 0);
        let periods = self.periods.iter().filter(|it| now_s < it.1);
        for (begins_s, _, class, seats) in periods.take_while(|it| it.0 <= now_s + self.lead_s) {
            // Few pupils come early, and those find the slots that are set aside by then.
            let ends = turnover.within(((begins_s - now_s).max(0) + IN_TIME_S) as u32);
            let sure = (ends - 2.0 * ends.sqrt() - FEW_ENDS) as u64;
            seats_by_then += seats;
            let more = u64::saturating_sub(seats_by_then, sure + kept);
            kept += more;
            *all.entry(class.as_str()).or_default() += more;
        }
        all
    }
}
