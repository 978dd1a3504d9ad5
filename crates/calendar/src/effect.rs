//! The calendar's effect: each place's mode and the capacity, as a function of the budget and the
//! time. It needs no memory of earlier occurrences.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::{from_fn, successors};

use quota::{Action, CalendarEntry, Mode, Place, SET_BY_HAND, Scheduled, Timetable};

use crate::recurrence::Rule;

/// An entry that counts, with its times.
#[derive(Debug)]
pub(crate) struct Timed<'a> {
    pub entry: &'a CalendarEntry,
    pub since_s: i64,
    pub rule: Rule,
}

/// An occurrence of an entry.
pub(crate) type Occurrence<'a> = (i64, &'a CalendarEntry);

/// The entries of a pool. Times are in seconds since 1970.
#[derive(Debug, Default)]
pub struct Calendar<'a> {
    pub(crate) modes: BTreeMap<Place, Vec<Timed<'a>>>,
    pub(crate) capacities: Vec<Timed<'a>>,
    /// The capacity without an entry.
    own: Option<u64>,
    /// The starts of the bookings for which a lower capacity comes early, and by how much.
    pub(crate) starts: (Vec<Rule>, i64),
}

/// Whether an entry counts: it doesn't if its last date had passed when it was set.
pub(crate) fn counts(scheduled: &Scheduled, rule: &Rule) -> bool {
    !scheduled.entry.can_be_late() || rule.counts_from(scheduled.since_s)
}

/// Orders the entries of one second. The last one wins, and it admits the fewest users.
pub(crate) fn rank(entry: &CalendarEntry) -> (bool, u8, Reverse<u64>, Reverse<&str>) {
    let (strictness, slots, reason) = match &entry.action {
        Action::Open => (0, 0, ""),
        Action::Resume => (1, 0, ""),
        Action::Pause { reason } => (2, 0, &**reason),
        Action::Close { reason } => (3, 0, &**reason),
        Action::SetCapacity(slots) => (4, *slots, ""),
    };
    (
        entry.name == SET_BY_HAND,
        strictness,
        Reverse(slots),
        Reverse(reason),
    )
}

/// If a period keeps another entry from having an effect at a time, returns the end of that period.
pub fn hides(
    (period, rule): (&CalendarEntry, &Rule),
    entry: &CalendarEntry,
    at_s: i64,
) -> Option<i64> {
    let is_same_kind = match (&period.action, &entry.action) {
        (Action::SetCapacity(_), other) => matches!(other, Action::SetCapacity(_)),
        (_, Action::SetCapacity(_)) => false,
        (Action::Pause { .. }, other) => matches!(other, Action::Pause { .. } | Action::Resume),
        _ => true,
    };
    let goes_first = is_same_kind
        && period.when.precedence() > entry.when.precedence()
        && (&period.region, &period.class) == (&entry.region, &entry.class);
    goes_first.then(|| Some(rule.lasting(at_s)?.end))?
}

/// Returns the starts of the periods of one kind that last at a time.
fn begun<'a>(
    all: &[Timed<'a>],
    at_s: i64,
    kind: fn(&Action) -> bool,
) -> impl Iterator<Item = Occurrence<'a>> {
    let periods = all.iter().filter(move |it| kind(&it.entry.action));
    periods.filter_map(move |it| Some((it.rule.lasting(at_s)?.start, it.entry)))
}

/// Of several periods, a dated one counts, and then the one that began last.
fn foremost<'a>(periods: impl Iterator<Item = Occurrence<'a>>) -> Option<Occurrence<'a>> {
    periods.max_by_key(|&(from_s, it)| (it.when.precedence(), from_s, rank(it)))
}

fn lasting<'a>(
    all: &[Timed<'a>],
    at_s: i64,
    kind: fn(&Action) -> bool,
) -> Option<&'a CalendarEntry> {
    Some(foremost(begun(all, at_s, kind))?.1)
}

/// Returns the entry that decides the capacity. A command goes before the periods that it has met.
fn capacity_entry<'a>(
    periods: impl Iterator<Item = Occurrence<'a>>,
    last: Option<Occurrence<'a>>,
) -> Option<&'a CalendarEntry> {
    let by_hand_s = last.filter(|it| it.1.name == SET_BY_HAND).map(|it| it.0);
    Some(
        foremost(periods.filter(|it| Some(it.0) > by_hand_s))
            .or(last)?
            .1,
    )
}

/// The entries of a place that have one kind of action, and no end.
pub(crate) fn of_kind<'a, 'b>(
    all: &'b [Timed<'a>],
    kind: fn(&Action) -> bool,
) -> impl Iterator<Item = &'b Timed<'a>> + Clone {
    let instants = all.iter().filter(|it| !it.entry.when.is_period());
    instants.filter(move |it| kind(&it.entry.action))
}

pub(crate) fn last<'a: 'b, 'b>(
    all: impl Iterator<Item = &'b Timed<'a>>,
    at_s: i64,
) -> Option<Occurrence<'a>> {
    let times = all.filter_map(|it| Some((it.rule.last(at_s)?, it.entry)));
    times.max_by_key(|&(at_s, entry)| (at_s, rank(entry)))
}

pub(crate) fn first<'a: 'b, 'b>(
    all: impl Iterator<Item = &'b Timed<'a>>,
    from_s: i64,
) -> Option<Occurrence<'a>> {
    let times = all.filter_map(|it| Some((it.rule.next(from_s.saturating_sub(1))?, it.entry)));
    times.min_by_key(|&(at_s, entry)| (at_s, Reverse(rank(entry))))
}

/// Returns the occurrences of a period in order. Within one second, the winner comes first.
pub(crate) fn occurrences<'a>(
    entries: &[Timed<'a>],
    after_s: i64,
    until_s: i64,
) -> Vec<Occurrence<'a>> {
    let mut all = Vec::new();
    for it in entries {
        let times = it.rule.series(after_s).take_while(|at_s| *at_s <= until_s);
        all.extend(times.map(|at_s| (at_s, it.entry)));
    }
    all.sort_by_key(|&(at_s, entry)| (at_s, Reverse(rank(entry))));
    all
}

impl<'a> Calendar<'a> {
    /// Reads the entries of a timetable.
    pub fn of(timetable: &'a Timetable) -> Self {
        let zones = timetable.regions.iter();
        let zones = BTreeMap::from_iter(zones.map(|it| (&it.name, it.zone.as_deref())));
        let mut this = Self::default();
        for scheduled in &timetable.calendar {
            let Scheduled { entry, since_s, .. } = scheduled;
            let zone = entry.region.as_ref().and_then(|it| *zones.get(it)?);
            let rule = Rule::of(&entry.when, zone).filter(|it| counts(scheduled, it));
            let timed = rule.map(|rule| Timed {
                entry,
                since_s: *since_s,
                rule,
            });
            match entry.action {
                Action::SetCapacity(_) => this.capacities.extend(timed),
                _ => this.modes.entry(entry.place()).or_default().extend(timed),
            }
        }
        this.own = timetable.capacity;
        for region in timetable
            .regions
            .iter()
            .filter(|_| !this.capacities.is_empty())
        {
            // A region's own operator must not be able to lower the whole pool's capacity.
            let bookings = region.settings.bookings.iter();
            let national = bookings.filter(|it| !(it.stays() && it.is_within_guarantee()));
            let rules = national.filter_map(|it| Rule::of(&it.when, region.zone.as_deref()));
            this.starts.0.extend(rules);
        }
        this.starts.1 = timetable.return_s.into();
        this
    }

    pub(crate) fn entries(&self, place: &Place) -> &[Timed<'a>] {
        self.modes.get(place).map_or(&[], |it| it)
    }

    /// Returns the entry that decides a place's mode. Without one, the place is open.
    ///
    /// A period goes before the other entries, but even its pause can't replace a closure.
    pub(crate) fn deciding(&self, place: &Place, at_s: i64) -> Option<&'a CalendarEntry> {
        let all = self.entries(place);
        let hours = lasting(all, at_s, |it| !matches!(it, Action::Pause { .. }));
        let hours = hours.or_else(|| Self::last_word(all, at_s));
        let is_closed = hours.is_some_and(|it| matches!(it.action, Action::Close { .. }));
        let pause = lasting(all, at_s, |it| matches!(it, Action::Pause { .. }));
        pause.filter(|_| !is_closed).or(hours)
    }

    /// Returns the deciding one of the entries without an end.
    ///
    /// An opening ends a closure, and a resumption a pause. A closure replaces a pause, and a pause
    /// can't replace a closure. A second closure or pause leaves the reason of the first.
    fn last_word(all: &[Timed<'a>], at_s: i64) -> Option<&'a CalendarEntry> {
        let opens = of_kind(all, |it| *it == Action::Open);
        let closes = of_kind(all, |it| matches!(it, Action::Close { .. }));
        let mut opened = None;
        if let Some(closed) = last(closes.clone(), at_s) {
            opened = first(opens.clone(), closed.0.saturating_add(1)).filter(|it| it.0 <= at_s);
            if opened.is_none() {
                let began = last(opens, closed.0).and_then(|it| first(closes, it.0));
                return Some(began.unwrap_or(closed).1);
            }
        }
        let resumed = last(of_kind(all, |it| *it == Action::Resume), at_s);
        let free = opened.into_iter().chain(resumed).max_by_key(|it| it.0);
        let pauses = of_kind(all, |it| matches!(it, Action::Pause { .. }));
        let paused = match free {
            Some(free) => first(pauses, free.0).filter(|it| it.0 <= at_s),
            None => last(pauses, at_s),
        };
        Some(paused.or(free)?.1)
    }

    /// Returns a place's mode at a time, and its reason.
    pub(crate) fn mode(&self, place: &Place, at_s: i64) -> (Mode, &'a str) {
        match self.deciding(place, at_s).map(|it| &it.action) {
            Some(Action::Close { reason }) => (Mode::Closed, reason),
            Some(Action::Pause { reason }) => (Mode::Paused, reason),
            _ => (Mode::Open, ""),
        }
    }

    /// Returns the capacity that the entries say at a time, and its entry. Without one, the
    /// budget's own counts.
    pub(crate) fn planned(&self, at_s: i64) -> Option<(u64, &'a str)> {
        let all = &self.capacities;
        // The start or end of a period ends a capacity by hand, as any other entry does.
        let has_ended = |it: &Timed<'_>| {
            let mut periods = all.iter().filter(|it| it.entry.when.is_period());
            matches!(it.rule, Rule::At(set_s) if it.entry.name == SET_BY_HAND
                && periods.any(|it| it.rule.last(at_s) > Some(set_s)))
        };
        let instants = of_kind(all, |_| true).filter(|it| !has_ended(it));
        let entry = capacity_entry(begun(all, at_s, |_| true), last(instants, at_s))?;
        Some((slots_of(entry), &entry.name))
    }

    /// Returns the capacity in force. A lower one at a booking's start counts from the time at which
    /// that booking claims its slots. Otherwise borrowers would still have them.
    pub(crate) fn capacity(&self, at_s: i64) -> Option<(u64, &'a str)> {
        let (rules, lead_s) = &self.starts;
        let until_s = at_s.saturating_add(*lead_s);
        let starts = rules
            .iter()
            .flat_map(|it| it.after(at_s).take_while(|it| *it <= until_s));
        let times = BTreeSet::from_iter(starts.chain([at_s]));
        let planned = times.into_iter().map(|it| self.planned(it));
        planned.min_by_key(|it| it.map(|it| it.0).or(self.own))?
    }

    /// Returns each time at which an entry sets the capacity, and the capacity from then on.
    pub(crate) fn capacities(&self, after_s: i64, until_s: i64) -> Vec<(i64, u64)> {
        // Asking every entry at each time would take quadratic time.
        let mut usual = last(of_kind(&self.capacities, |_| true), after_s);
        let mut periods = Vec::from_iter(self.capacities.iter().flat_map(|timed| {
            let all = successors(timed.rule.period(after_s), |it| timed.rule.period(it.end));
            all.take_while(|it| it.start <= until_s)
                .map(|it| (it, timed.entry))
        }));
        periods.sort_by_key(|it| it.0.start);
        let (mut periods, mut begun) = (periods.into_iter().peekable(), Vec::new());
        let all = occurrences(&self.capacities, after_s, until_s);
        Vec::from_iter(all.chunk_by(|a, b| a.0 == b.0).filter_map(|second| {
            let at_s = second.first()?.0;
            usual = second
                .iter()
                .copied()
                .find(|it| !it.1.when.is_period())
                .or(usual);
            begun.extend(from_fn(|| periods.next_if(|it| it.0.start <= at_s)));
            begun.retain(|it| it.0.end > at_s);
            let entry = capacity_entry(begun.iter().map(|it| (it.0.start, it.1)), usual);
            Some((at_s, entry.map(slots_of).or(self.own)?))
        }))
    }
}

fn slots_of(entry: &CalendarEntry) -> u64 {
    match entry.action {
        Action::SetCapacity(slots) => slots,
        _ => 0,
    }
}
