//! The calendar's effect: each place's mode and the capacity, as a function of the budget and the
//! time. It needs no memory of earlier occurrences.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quota::limits::MAX_EFFECTS;
use quota::{
    Action, CalendarEntry, Effect, FollowCalendar, LogEntry, Mode, ModeLayers, Operation, Place,
    RegionSetting, SET_BY_HAND, Scheduled, State, Timetable,
};

use crate::bookings;
use crate::recurrence::Rule;

/// Stands for an entry in the audit trail if a change of the calendar has left none.
const NO_ENTRY: &str = "none";

/// An entry that counts, with its times.
#[derive(Debug)]
struct Timed<'a> {
    entry: &'a CalendarEntry,
    since_s: i64,
    rule: Rule,
}

/// An occurrence of an entry.
type Occurrence<'a> = (i64, &'a CalendarEntry);

/// The entries of a pool. Times are in seconds since 1970.
#[derive(Debug, Default)]
pub struct Calendar<'a> {
    modes: BTreeMap<Place, Vec<Timed<'a>>>,
    capacities: Vec<Timed<'a>>,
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

/// The entries of a place that have one kind of action.
fn of_kind<'a, 'b>(
    all: &'b [Timed<'a>],
    kind: fn(&Action) -> bool,
) -> impl Iterator<Item = &'b Timed<'a>> + Clone {
    all.iter().filter(move |it| kind(&it.entry.action))
}

fn last<'a: 'b, 'b>(all: impl Iterator<Item = &'b Timed<'a>>, at_s: i64) -> Option<Occurrence<'a>> {
    let times = all.filter_map(|it| Some((it.rule.last(at_s)?, it.entry)));
    times.max_by_key(|&(at_s, entry)| (at_s, rank(entry)))
}

fn first<'a: 'b, 'b>(
    all: impl Iterator<Item = &'b Timed<'a>>,
    from_s: i64,
) -> Option<Occurrence<'a>> {
    let times = all.filter_map(|it| Some((it.rule.next(from_s.saturating_sub(1))?, it.entry)));
    times.min_by_key(|&(at_s, entry)| (at_s, Reverse(rank(entry))))
}

/// Whether an entry ends a plain opening or closure. A closure outlasts a pause and its end.
fn ends_plain(plain: Mode, action: &Action) -> bool {
    plain == Mode::Open || matches!(action, Action::Open | Action::Close { .. })
}

impl<'a> Calendar<'a> {
    /// Reads the entries of a timetable.
    pub fn of(timetable: &'a Timetable) -> Self {
        let zones = timetable
            .regions
            .iter()
            .filter(|_| !mutation::on("calendar-in-paris"));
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
        this
    }

    fn entries(&self, place: &Place) -> &[Timed<'a>] {
        self.modes.get(place).map_or(&[], |it| it)
    }

    /// Returns the entry that decides a place's mode. Without one, the place is open.
    ///
    /// An opening ends a closure, and a resumption a pause. A closure replaces a pause, and a pause
    /// can't replace a closure. A second closure or pause leaves the reason of the first.
    fn deciding(&self, place: &Place, at_s: i64) -> Option<&'a CalendarEntry> {
        let all = self.entries(place);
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
    pub fn mode(&self, place: &Place, at_s: i64) -> (Mode, &'a str) {
        match self.deciding(place, at_s).map(|it| &it.action) {
            Some(Action::Close { reason }) => (Mode::Closed, reason),
            Some(Action::Pause { reason }) => (Mode::Paused, reason),
            _ => (Mode::Open, ""),
        }
    }

    /// Returns the capacity at a time, and its entry. Without one, the budget's own counts.
    pub fn capacity(&self, at_s: i64) -> Option<(u64, &'a str)> {
        let (_, entry) = last(self.capacities.iter(), at_s)?;
        Some((slots_of(entry), &entry.name))
    }

    /// Returns each time at which an entry sets the capacity, and the capacity from then on.
    pub(crate) fn capacities(&self, after_s: i64, until_s: i64) -> Vec<(i64, u64)> {
        let mut all = Vec::new();
        for it in &self.capacities {
            let times = it.rule.series(after_s).take_while(|at_s| *at_s <= until_s);
            all.extend(times.map(|at_s| (at_s, it.entry)));
        }
        all.sort_by_key(|&(at_s, entry)| (at_s, Reverse(rank(entry))));
        all.dedup_by_key(|it| it.0);
        all.into_iter()
            .map(|(at_s, entry)| (at_s, slots_of(entry)))
            .collect()
    }

    /// Returns when the next entry ends a plain opening or closure of a place.
    pub fn end_of_plain(&self, place: &Place, plain: Mode, now_s: i64) -> Option<i64> {
        let ending = self
            .entries(place)
            .iter()
            .filter(|it| ends_plain(plain, &it.entry.action));
        Some(first(ending, now_s.saturating_add(1))?.0)
    }

    /// Returns the times until `until_s` at which an entry loses against another of its place.
    pub fn ties(&self, after_s: i64, until_s: i64) -> Vec<(i64, [&'a CalendarEntry; 2])> {
        let mut ties = Vec::new();
        for entries in self.modes.values().chain([&self.capacities]) {
            let mut all = Vec::new();
            for it in entries {
                let times = it.rule.series(after_s).take_while(|at_s| *at_s <= until_s);
                all.extend(times.map(|at_s| (at_s, it.entry)));
            }
            all.sort_by_key(|&(at_s, entry)| (at_s, Reverse(rank(entry))));
            for second in all.chunk_by(|a, b| a.0 == b.0) {
                let (at_s, winner) = second[0];
                let losers = second.iter().filter(|it| it.1.action != winner.action);
                ties.extend(losers.map(|it| (at_s, [winner, it.1])));
            }
        }
        ties
    }

    /// Returns the first occurrence that has come since an operator set a mode. Those from
    /// before the entry was set don't count: the operator's word is the later one.
    fn has_come(
        &self,
        place: &Place,
        (since_s, now_s): (i64, i64),
        ends: impl Fn(&Action) -> bool,
    ) -> Option<(i64, String)> {
        let ending = self
            .entries(place)
            .iter()
            .filter(|it| ends(&it.entry.action));
        let times =
            ending.filter_map(|it| Some((it.rule.next(since_s.max(it.since_s))?, it.entry)));
        let (at_s, entry) = times.min_by_key(|it| it.0).filter(|it| it.0 <= now_s)?;
        Some((at_s, entry.name.clone()))
    }

    fn effects_on(&self, known: &ModeLayers, now_s: i64) -> impl Iterator<Item = Effect> + use<> {
        let (place, at) = (&known.place, || known.place.clone());
        let (mode, reason) = self.mode(place, now_s);
        let set = ((mode, reason) != (known.calendar.0, &*known.calendar.1)).then(|| {
            let entry = self.deciding(place, now_s).map_or(NO_ENTRY, |it| &it.name);
            Effect::Mode(at(), mode, reason.into(), entry.into())
        });
        let plain = known.plain.as_ref().and_then(|&(plain, _, since_s)| {
            self.has_come(place, (since_s, now_s), |it| ends_plain(plain, it))
        });
        // If the calendar has no pause of its own, a resumption is meant for the operator's.
        let mut pauses = of_kind(self.entries(place), |it| matches!(it, Action::Pause { .. }));
        let paused_s = known.paused_s.filter(|_| pauses.next().is_none());
        let pause = paused_s
            .and_then(|since_s| self.has_come(place, (since_s, now_s), |it| *it == Action::Resume));
        let ends = [
            plain.map(|(at_s, entry)| Effect::EndPlain(at(), at_s, entry)),
            (known.plain_ended_s > Some(now_s))
                .then(|| Effect::RestorePlain(at(), NO_ENTRY.into())),
            pause.map(|(_, entry)| Effect::EndPause(at(), entry)),
        ];
        set.into_iter().chain(ends.into_iter().flatten())
    }
}

fn slots_of(entry: &CalendarEntry) -> u64 {
    match entry.action {
        Action::SetCapacity(slots) => slots,
        _ => 0,
    }
}

/// Returns the requests that bring a pool to what its calendar and bookings say at a time. For a
/// pool without layers, that is its adoption.
pub fn requests(timetable: &Timetable, revision: u64, now_s: i64) -> Vec<FollowCalendar> {
    let request = |it: &[Effect]| FollowCalendar::new(&timetable.pool, revision, now_s, it.into());
    let mut all = Vec::from_iter(effects(timetable, now_s).chunks(MAX_EFFECTS).map(request));
    // Any request dates back what an operator has set while the clock was ahead.
    let modes = timetable.modes.iter();
    let set_s = modes
        .flat_map(|it| [it.plain.as_ref().map(|it| it.2), it.paused_s])
        .flatten();
    let mut set_s = set_s.chain(timetable.calendar.iter().map(|it| it.since_s));
    if all.is_empty() && set_s.any(|it| it > now_s) {
        all.push(request(&[]));
    }
    all
}

/// Does what a leader would do at a time, to a state that belongs to no cluster.
pub fn follow(state: &mut State, now_s: i64) {
    let pools = Vec::from_iter(state.pools().filter_map(|it| state.timetable(&it.name)));
    for pool in pools.iter().filter(|it| it.has_layers) {
        for mut request in requests(pool, 0, now_s) {
            request.revision = state.revision();
            state.apply_entry(&LogEntry::new(0, vec![Operation::from(request).into()]));
        }
    }
}

fn effects(timetable: &Timetable, now_s: i64) -> Vec<Effect> {
    let calendar = Calendar::of(timetable);
    let known = BTreeSet::from_iter(timetable.modes.iter().map(|it| &it.place));
    let open = calendar
        .modes
        .keys()
        .filter(|it| !known.contains(it))
        .map(|place| {
            let mut open = ModeLayers::default();
            open.place.clone_from(place);
            open
        });
    let places = timetable.modes.iter().cloned().chain(open);
    let modes = places.flat_map(|it| calendar.effects_on(&it, now_s));
    let (slots, entry) = calendar.capacity(now_s).unzip();
    if !timetable.has_layers {
        let differing = modes.filter_map(|it| match it {
            Effect::Mode(place, ..) => Some(place),
            _ => None,
        });
        return vec![Effect::Adopt(slots, differing.collect())];
    }
    let capacity = Effect::Capacity(slots, entry.unwrap_or(NO_ENTRY).into());
    let booked = bookings::due(timetable, now_s)
        .into_iter()
        .filter_map(|it| match it.setting {
            RegionSetting::Booked(slots) => Some(Effect::Booked(it.region, slots)),
            _ => None,
        });
    let capacity = (slots != timetable.calendar_capacity).then_some(capacity);
    capacity.into_iter().chain(modes).chain(booked).collect()
}

/// Returns the next time at which a pool's calendar or bookings can say something else.
pub fn next_change(timetable: &Timetable, now_s: i64) -> Option<i64> {
    let calendar = Calendar::of(timetable);
    let entries = calendar
        .modes
        .values()
        .flatten()
        .chain(&calendar.capacities);
    let booked = bookings::next(timetable, now_s).first().map(|it| it.0);
    entries
        .filter_map(|it| it.rule.next(now_s))
        .chain(booked)
        .min()
}
