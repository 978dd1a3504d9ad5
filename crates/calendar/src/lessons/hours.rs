//! Whether the calendar lets a region's users in at a booking's time.

use quota::{Mode, Place, Timetable};

use crate::effect::{Calendar, occurrences};
use crate::recurrence::Rule;

/// An opening by hand is taken to last this long, in seconds. The next entry usually ends it before.
const BY_HAND_S: i64 = 12 * 60 * 60;
/// A weekly booking is in closed hours if this many occurrences in a row are. Holidays have fewer.
const OCCURRENCES: usize = 80;

/// The opening hours of a region.
#[derive(Debug)]
pub struct Hours<'a> {
    calendar: &'a Calendar<'a>,
    /// The pool, the region's host and the region.
    places: Vec<Option<String>>,
    open_until_s: i64,
}

impl<'a> Hours<'a> {
    /// `is_closed` says whether the region is closed now: an operator may have opened it.
    pub fn new(
        (pool, calendar): (&Timetable, &'a Calendar<'a>),
        region: &str,
        is_closed: bool,
        now_s: i64,
    ) -> Self {
        let hosts = pool
            .hosts
            .iter()
            .filter(|it| it.regions.iter().any(|it| it.name == region));
        let places = hosts
            .map(|it| Some(it.pool.clone()))
            .chain([None, Some(region.into())])
            .collect();
        let mut this = Self {
            calendar,
            places,
            open_until_s: i64::MIN,
        };
        if !is_closed && !this.admit(None, (now_s, now_s + 1)) {
            this.open_until_s = now_s + BY_HAND_S;
        }
        this
    }

    /// Whether a class can enter at some time of a period.
    pub(crate) fn admit(&self, class: Option<&str>, (begins_s, ends_s): (i64, i64)) -> bool {
        let places = self.places.iter().flat_map(|it| {
            [None, class].map(|class| Place::new(it.clone(), class.map(Into::into)))
        });
        let places = Vec::from_iter(places.filter(|it| !self.calendar.entries(it).is_empty()));
        let is_open = |at_s| {
            places
                .iter()
                .all(|it| self.calendar.mode(it, at_s).0 != Mode::Closed)
        };
        let mut changes = places
            .iter()
            .flat_map(|it| occurrences(self.calendar.entries(it), begins_s, ends_s - 1));
        begins_s < self.open_until_s || is_open(begins_s) || changes.any(|it| is_open(it.0))
    }

    /// Says why a booking is refused, if it is still to end and its class can never enter.
    pub fn refusal(
        &self,
        (rule, duration_s): (&Rule, u32),
        class: &str,
        now_s: i64,
    ) -> Option<String> {
        let mut all = rule.periods(now_s, duration_s).take(OCCURRENCES).peekable();
        let is_closed =
            all.peek().is_some() && !all.any(|it| self.admit(Some(class), (it.0.max(now_s), it.1)));
        is_closed.then(|| "the calendar closes the portal at that time; choose one within its hours, which `preau export | preau plan -f - --week` shows".into())
    }
}
