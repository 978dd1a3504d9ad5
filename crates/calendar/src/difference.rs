//! The difference between a pool's state and what its calendar says, as the leader proposes it.

use std::collections::BTreeSet;

use quota::limits::MAX_EFFECTS;
use quota::{
    Action, CalendarEntry, Command, Effect, FollowCalendar, LogEntry, Mode, ModeLayers, Place,
    RegionSetting, State, Timetable,
};

use crate::bookings;
use crate::effect::{Calendar, Timed, first, last, of_kind};

/// Stands for an entry in the audit trail if a change of the calendar has left none.
const NO_ENTRY: &str = "none";

/// Whether an entry ends a plain opening or closure. A closure outlasts a pause and its end.
fn ends_plain(plain: Mode, action: &Action) -> bool {
    plain == Mode::Open || matches!(action, Action::Open | Action::Close { .. })
}

/// Returns the period whose start or end is the latest of all occurrences, if one is.
fn last_period<'a>(all: &[Timed<'a>], now_s: i64) -> Option<&'a CalendarEntry> {
    let has_end = |it: &CalendarEntry| it.when.is_period();
    all.iter().find(|it| has_end(it.entry))?;
    Some(last(all.iter(), now_s)?.1).filter(|it| has_end(it))
}

impl Calendar<'_> {
    /// Returns when the next entry ends a plain opening or closure of a place.
    pub fn end_of_plain(&self, place: &Place, plain: Mode, now_s: i64) -> Option<i64> {
        let ending = self
            .entries(place)
            .iter()
            .filter(|it| ends_plain(plain, &it.entry.action));
        Some(first(ending, now_s.saturating_add(1))?.0)
    }

    /// Returns the first occurrence that has come since an operator set a mode. An entry's
    /// occurrences count only from the time at which the budget got that entry.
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

    /// Returns the calendar's capacity and its entry, unless the state has that capacity.
    fn new_capacity(&self, timetable: &Timetable, now_s: i64) -> Option<(Option<u64>, String)> {
        let (slots, entry) = self.capacity(now_s).unzip();
        let entry = entry.or_else(|| Some(&last_period(&self.capacities, now_s)?.name));
        (slots != timetable.calendar_capacity).then(|| (slots, entry.unwrap_or(NO_ENTRY).into()))
    }

    fn effects_on(&self, known: &ModeLayers, now_s: i64) -> impl Iterator<Item = Effect> + use<> {
        let (place, at) = (&known.place, || known.place.clone());
        let (mode, reason) = self.mode(place, now_s);
        let entry = || {
            let period = last_period(self.entries(place), now_s).filter(|_| mode == Mode::Open);
            let entry = period.or_else(|| self.deciding(place, now_s));
            entry.map_or(NO_ENTRY, |it| &it.name).to_owned()
        };
        let differs = (mode, reason) != (known.calendar.0, &*known.calendar.1);
        let set = differs.then(|| Effect::Mode(at(), mode, reason.into(), entry()));
        let plain = known.plain.as_ref().and_then(|&(plain, _, since_s)| {
            self.has_come(place, (since_s, now_s), |it| ends_plain(plain, it))
        });
        // If the calendar has no pause of its own, its resumption ends the operator's pause.
        let mut pauses = of_kind(self.entries(place), |it| matches!(it, Action::Pause { .. }));
        let paused_s = known.paused_s.filter(|_| pauses.next().is_none());
        let pause = paused_s
            .and_then(|since_s| self.has_come(place, (since_s, now_s), |it| *it == Action::Resume));
        let ends = [
            plain.map(|(at_s, ending)| {
                let deciding = Some(entry()).filter(|it| it != NO_ENTRY);
                Effect::EndPlain(at(), at_s, deciding.unwrap_or(ending))
            }),
            (known.plain_ended_s > Some(now_s))
                .then(|| Effect::RestorePlain(at(), NO_ENTRY.into())),
            pause.map(|(_, entry)| Effect::EndPause(at(), entry)),
        ];
        set.into_iter().chain(ends.into_iter().flatten())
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
            state.apply_entry(&LogEntry::new(0, vec![Command::from(request).into()]));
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
    if !timetable.has_layers {
        let slots = calendar.capacity(now_s).map(|it| it.0);
        let differing = modes.filter_map(|it| match it {
            Effect::Mode(place, ..) => Some(place),
            _ => None,
        });
        return vec![Effect::Adopt(slots, differing.collect())];
    }
    let hosts = timetable.hosts.iter().filter_map(|host| {
        let (slots, entry) = Calendar::of(host).new_capacity(host, now_s)?;
        Some(Effect::HostCapacity(host.pool.clone(), slots, entry))
    });
    let booked = bookings::due(timetable, now_s)
        .into_iter()
        .filter_map(|it| match it.setting {
            RegionSetting::Booked(slots) => Some(Effect::Booked(it.region, slots)),
            RegionSetting::ClassSlots(name, to) => Some(Effect::ClassSlots(it.region, name, to)),
            _ => None,
        });
    let capacity = calendar
        .new_capacity(timetable, now_s)
        .map(|it| Effect::Capacity(it.0, it.1));
    capacity
        .into_iter()
        .chain(hosts)
        .chain(modes)
        .chain(booked)
        .collect()
}

/// Returns the next time at which a pool's calendar or bookings can say something else.
pub fn next_change(timetable: &Timetable, now_s: i64) -> Option<i64> {
    let calendar = Calendar::of(timetable);
    let entries = calendar
        .modes
        .values()
        .flatten()
        .chain(&calendar.capacities);
    let booked = bookings::next_settings(timetable, now_s)
        .first()
        .map(|it| it.0);
    let (starts, lead_s) = &calendar.starts;
    let claims = starts.iter().flat_map(|it| {
        let claim_s = it.next(now_s.saturating_add(*lead_s)).map(|it| it - lead_s);
        [claim_s, it.next(now_s)]
    });
    entries
        .filter_map(|it| it.rule.next(now_s))
        .chain(claims.flatten())
        .chain(booked)
        .chain(
            timetable
                .hosts
                .iter()
                .filter_map(|it| next_change(it, now_s)),
        )
        .min()
}
