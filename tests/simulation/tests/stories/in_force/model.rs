//! The four layers, and what each step does to them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::budget::{
    Action, Booking, Budget, CAPACITY, Entry, HOUR, Limit, Mode, OPEN, Place, REGIONS, UNLIMITED,
    Verdict, When, places,
};
use super::steps::{Edit, Step};

/// Each mode and limit by its name, in words. A limit that isn't set is left out.
pub type InForce = BTreeMap<String, String>;

#[derive(Debug, Clone, Copy)]
struct Override<T> {
    value: T,
    since_s: i64,
    until_s: Option<i64>,
    /// Whether it outlasts commands on the whole pool.
    is_regional: bool,
    /// Whether a closure by hand has come since, to which it gives way.
    is_closed: bool,
}

#[derive(Debug, Clone, Default)]
pub struct Model {
    pub now_s: i64,
    pub budget: Budget,
    earlier: Option<Budget>,
    limits: BTreeMap<Limit, Override<Option<u64>>>,
    modes: BTreeMap<Place, Override<Mode>>,
    /// The modes that come back when one with an end has had its time.
    beneath: BTreeMap<Place, Vec<Override<Mode>>>,
    /// Plain openings and closures, and when each was set.
    plain: BTreeMap<Place, (Mode, i64)>,
    /// The last one that an entry has ended, and when.
    ended: BTreeMap<Place, ((Mode, i64), i64)>,
    signals: BTreeMap<Limit, u64>,
    /// The signals as they would be without the last change of the budget.
    earlier_signals: BTreeMap<Limit, u64>,
    names: u32,
}

impl Model {
    pub fn new(now_s: i64, budget: Budget) -> Self {
        Self {
            now_s,
            budget,
            ..Self::default()
        }
    }

    pub fn in_force(&self) -> InForce {
        let mut all = InForce::new();
        for place in places() {
            let (mode, reason) = self.mode(place);
            all.insert(format!("mode {place:?}"), format!("{mode} {reason}"));
        }
        let limits = self.budget.limits.keys().chain(self.limits.keys());
        for &limit in limits.chain(self.signals.keys()) {
            let usual = self.usual(limit);
            let value = match self.limits.get(&limit).map(|it| it.value) {
                Some(Some(most)) if most < UNLIMITED && limit.0 != "max_s" => {
                    Some(most.min(usual.unwrap_or(most)))
                }
                value => value.unwrap_or(usual),
            };
            all.extend(value.map(|it| (format!("{limit:?}"), it.to_string())));
        }
        all.insert("booked".into(), self.budget.booked(self.now_s).to_string());
        all
    }

    pub fn overridden_limits(&self) -> usize {
        self.limits.len()
    }

    fn usual(&self, limit: Limit) -> Option<u64> {
        let own = self.budget.limits.get(&limit).copied();
        match limit {
            CAPACITY => Some(self.budget.capacity(self.now_s)),
            _ => self.signals.get(&limit).copied().or(own),
        }
    }

    fn usual_mode(&self, place: Place) -> Mode {
        let plain = self.plain.get(&place).map(|it| it.0);
        plain.unwrap_or(self.budget.mode(place, self.now_s))
    }

    fn mode(&self, place: Place) -> Mode {
        let usual = self.usual_mode(place);
        let is_outside_hours = usual != OPEN && !self.plain.contains_key(&place);
        let overridden = self
            .modes
            .get(&place)
            .filter(|it| !(it.is_closed && usual.0 == "closed"))
            .map(|it| it.value);
        let overridden = overridden.filter(|it| it.0 != "frozen" || !is_outside_hours);
        overridden.unwrap_or(usual)
    }

    /// Returns the budget that an edit of the file leads to.
    pub fn edited(&mut self, edit: Edit) -> Budget {
        let (mut budget, now_s) = (self.budget.clone(), self.now_s);
        let (at, whole) = (|hours| When::At(now_s + hours * HOUR), ("", ""));
        let capacity = |slots| Action::Capacity(Reverse(slots));
        let mut add = |place, when, action| {
            self.names += 1;
            let is_new = |it: &Entry| (it.place, it.when, it.action) != (place, when, action);
            if budget.entries.iter().all(is_new) {
                let name = format!("entry-{}", self.names);
                budget.entries.push(Entry {
                    name,
                    place,
                    when,
                    action,
                    since_s: match when {
                        When::At(at_s) if at_s <= now_s => i64::MIN,
                        _ => now_s,
                    },
                });
            }
        };
        match edit {
            Edit::Hours(place, days, (closes, opens)) => {
                add(place, When::Days(days, closes, 30), Action::Close);
                add(place, When::Days(days, opens, 30), Action::Open);
            }
            Edit::Lunch(place) => {
                add(place, When::Days(5, 12, 30), Action::Pause);
                add(place, When::Days(5, 14, 0), Action::Resume);
            }
            Edit::Nights(place, days, hour) => add(place, When::Nights(days, hour), Action::Close),
            Edit::Resume(place) => add(place, When::Days(7, 15, 0), Action::Resume),
            Edit::Works(place, hours) => {
                add(place, at(hours), Action::Close);
                add(place, at(hours + 4), Action::Open);
            }
            Edit::Period(place, hours) => {
                let from_s = now_s + hours * HOUR;
                add(
                    place,
                    When::Between(from_s, from_s + 30 * HOUR),
                    Action::Close,
                );
            }
            Edit::NightCapacity(slots) => {
                add(whole, When::Days(7, 22, 0), capacity(slots));
                add(whole, When::Days(7, 7, 0), capacity(130));
            }
            Edit::DatedCapacity(hours, slots) => add(whole, at(hours), capacity(slots)),
            Edit::Booking(hours, slots) => {
                let at_s = now_s + hours * HOUR;
                budget.booking = Some(Booking { at_s, slots });
            }
            Edit::Limit(limit, value) => drop(budget.limits.insert(limit, value)),
            Edit::Remove(nth) if nth < budget.entries.len() => drop(budget.entries.remove(nth)),
            Edit::Rename => {
                budget.entries.reverse();
                for entry in budget.entries.iter_mut() {
                    self.names += 1;
                    entry.name = format!("entry-{}", self.names);
                }
            }
            Edit::Remove(_) | Edit::Nothing => {}
        }
        budget
    }

    /// Makes a budget the present one, and returns how `apply` judges it.
    pub fn apply(&mut self, mut budget: Budget, ends_overrides: bool) -> Verdict {
        let usual = |it: &Budget| (it.limits[&CAPACITY], it.planned(self.now_s));
        let is_same = usual(&budget) == usual(&self.budget);
        budget.by_hand.take_if(|_| ends_overrides || !is_same);
        let verdict = budget.verdict(self.now_s);
        if verdict != Verdict::Refused {
            self.limits.retain(|_, _| !ends_overrides);
            self.revise(budget);
        }
        verdict
    }

    fn revise(&mut self, budget: Budget) {
        let lines = |it: &Budget| {
            let mut sorted = it.clone();
            sorted.entries.sort_by(|a, b| a.name.cmp(&b.name));
            (sorted.text(), it.by_hand)
        };
        if lines(&budget) != lines(&self.budget) {
            self.earlier_signals.clone_from(&self.signals);
            // The latest value counts.
            self.signals
                .retain(|it, _| budget.limits.get(it) == self.budget.limits.get(it));
            let before = std::mem::replace(&mut self.budget, budget);
            self.lift_new_limits(&before);
            self.earlier = Some(before);
        }
    }

    /// While everyone may enter, new limits and hours don't count either.
    fn lift_new_limits(&mut self, before: &Budget) {
        let capacity = self
            .limits
            .get(&CAPACITY)
            .filter(|it| it.value == Some(UNLIMITED));
        let Some(until_s) = capacity.map(|it| it.until_s) else {
            return;
        };
        for (&limit, value) in &self.budget.limits {
            let lifted = (limit.0 == "portal_slots").then_some(UNLIMITED);
            let lifted = self.until(lifted, until_s, false);
            if !limit.1.is_empty() && before.limits.get(&limit) != Some(value) {
                self.limits.entry(limit).or_insert(lifted);
            }
        }
        for place in self.budget.entries.iter().map(|it| it.place) {
            let open = self.until(OPEN, until_s, false);
            if before.entries.iter().all(|it| it.place != place) && !self.plain.contains_key(&place)
            {
                self.modes.entry(place).or_insert(open);
            }
        }
    }

    /// Takes a step that needs no file, and returns how its command ends.
    pub fn take(&mut self, step: Step) -> Verdict {
        match step {
            Step::Restore(_) => self.earlier = None,
            Step::Undo => return self.undo(),
            Step::Set(limit, value) => return self.set(limit, value),
            Step::Capacity(slots) => {
                self.set_capacity(slots, self.budget.planned(self.now_s).is_none());
            }

            Step::Book(hours, slots) => {
                let budget = self.edited(Edit::Booking(hours, slots));
                return self.apply(budget, false);
            }
            Step::Autoscale(region, slots) => {
                let limit = ("portal_slots", region);
                if self.usual(limit) != Some(slots) {
                    self.signals.insert(limit, slots);
                    self.earlier_signals.insert(limit, slots);
                }
            }
            Step::Mode(verb, place, hours) => self.set_mode(verb, place, hours),
            Step::Slots(region, slots) => self.step_up(region, slots),
            Step::Everyone(hours) => self.let_everyone_in(hours),
            Step::Reset("") => {
                self.limits.retain(|_, it| it.is_regional);
                self.modes.retain(|_, it| it.is_regional);
            }
            Step::Reset(region) => {
                self.limits
                    .retain(|it, _| it.1 != region || it.0 == "ceiling");
                self.modes.retain(|it, _| it.0 != region);
            }
            Step::ResetAll => {
                (self.limits, self.modes, self.plain) = Default::default();
                if self.by_hand().is_some() {
                    self.revise(self.budget.exported());
                }
            }
            _ => {}
        }
        Verdict::Accepted
    }

    /// Ends what has had its time.
    pub fn tick(&mut self) {
        let now_s = self.now_s;
        self.budget
            .entries
            .iter_mut()
            .for_each(|it| it.since_s = it.since_s.min(now_s));
        let entries = &self.budget.entries;
        let has_come = |place, since_s: i64, counts: &dyn Fn(Action) -> bool| {
            let own = entries
                .iter()
                .filter(|it| it.place == place && counts(it.action));
            let times = own.flat_map(|it| {
                it.occurrences(now_s)
                    .into_iter()
                    .filter(|&at_s| at_s > since_s.max(it.since_s))
            });
            times.min()
        };
        self.ended.retain(|&place, &mut (plain, end_s)| {
            self.plain.extend((now_s < end_s).then_some((place, plain)));
            now_s >= end_s
        });
        self.plain.retain(|&place, (mode, since_s)| {
            *since_s = now_s.min(*since_s);
            let end_s = has_come(place, *since_s, &|action| match action {
                Action::Open | Action::Close => true,
                Action::Pause | Action::Resume => *mode == OPEN,
                Action::Capacity(_) => false,
            });
            self.ended
                .extend(end_s.map(|it| (place, ((*mode, *since_s), it))));
            end_s.is_none()
        });
        self.beneath
            .retain(|place, _| self.modes.contains_key(place));
        for (place, beneath) in &mut self.beneath {
            while self.modes[place].until_s.is_some_and(|it| it <= now_s)
                && let Some(next) = beneath.pop()
            {
                self.modes.insert(*place, next);
            }
        }
        self.modes.retain(|&place, it| {
            it.since_s = now_s.min(it.since_s);
            let pauses = |it: &Entry| it.place == place && it.action == Action::Pause;
            let resumes = it.value.0 == "paused"
                && !entries.iter().any(pauses)
                && has_come(place, it.since_s, &|it| it == Action::Resume).is_some();
            it.until_s.map_or(!resumes, |until_s| now_s < until_s)
        });
        self.limits
            .retain(|_, it| it.until_s.is_none_or(|until_s| now_s < until_s));
    }

    fn undo(&mut self) -> Verdict {
        let Some(mut earlier) = self.earlier.clone() else {
            return Verdict::Refused;
        };
        for entry in &mut earlier.entries {
            let what = |it: &Entry| (it.place, it.when, it.action);
            let same = self
                .budget
                .entries
                .iter()
                .find(|it| what(it) == what(entry));
            if !matches!(entry.when, When::At(_)) {
                entry.since_s = same.map_or(self.now_s, |it| it.since_s);
            }
        }
        let signals = self.earlier_signals.clone();
        self.revise(earlier);
        self.signals = signals;
        Verdict::Accepted
    }

    /// A command has the verdict of a file with the same value.
    fn set(&mut self, limit: Limit, value: u64) -> Verdict {
        let mut budget = self.budget.clone();
        budget.limits.insert(limit, value);
        let verdict = budget.verdict(self.now_s);
        match limit {
            _ if verdict == Verdict::Refused => {}
            CAPACITY => self.set_capacity(value, true),
            _ => self.revise(budget),
        }
        verdict
    }

    /// The number counts at once. The budget takes it only if a file could.
    fn set_capacity(&mut self, slots: u64, is_own: bool) {
        let mut budget = self.budget.exported();
        budget.limits.insert(CAPACITY, slots);
        if !is_own || budget.verdict(self.now_s) == Verdict::Refused {
            budget = self.budget.exported();
        }
        let wanted = Some(slots).filter(|it| *it != budget.capacity(self.now_s));
        budget.by_hand = match wanted == self.by_hand() {
            true => self.budget.by_hand,
            false => wanted.map(|it| (it, self.now_s)),
        };
        self.revise(budget);
    }

    /// Returns the capacity by hand, while it counts.
    fn by_hand(&self) -> Option<u64> {
        let slots = self.budget.by_hand.map(|it| it.0);
        slots.filter(|it| *it == self.budget.capacity(self.now_s))
    }

    fn until<T>(&self, value: T, until_s: Option<i64>, is_regional: bool) -> Override<T> {
        Override {
            value,
            since_s: self.now_s,
            until_s,
            is_regional,
            is_closed: false,
        }
    }

    fn set_mode(&mut self, verb: &str, place: Place, hours: Option<i64>) {
        let mode = match verb {
            "open" => OPEN,
            "close" => ("closed", "main"),
            "pause" => ("paused", "main"),
            _ => ("frozen", "main"),
        };
        let lasts = self.modes.get(&place).is_none_or(|it| it.until_s.is_none());
        let until_s = hours.map(|it| self.now_s + it * HOUR);
        if until_s.is_some() || ["pause", "freeze"].contains(&verb) {
            let mut earlier = self.take_modes(place);
            let outlasts =
                |old: Option<i64>| until_s.is_some_and(|new| old.is_none_or(|old| new < old));
            earlier.retain(|it| mode != OPEN && mode != it.value && outlasts(it.until_s));
            self.beneath.insert(place, earlier);
            self.modes
                .insert(place, self.until(mode, until_s, !place.0.is_empty()));
        } else if !(self.mode(place) == mode && lasts) {
            self.set_plain(place, mode);
        }
    }

    /// Ends a place's overrides, and returns them from the lowest.
    fn take_modes(&mut self, place: Place) -> Vec<Override<Mode>> {
        let beneath = self.beneath.remove(&place).unwrap_or_default();
        let top = self.modes.remove(&place);
        top.map_or(Vec::new(), |it| [beneath, vec![it]].concat())
    }

    fn set_plain(&mut self, place: Place, mode: Mode) {
        let mut stops = self.take_modes(place);
        stops.retain(|it| mode != OPEN && ["paused", "frozen"].contains(&it.value.0));
        stops.iter_mut().for_each(|it| it.is_closed = true);
        self.modes.extend(stops.pop().map(|it| (place, it)));
        self.beneath.insert(place, stops);
        if mode == self.usual_mode(place) {
            return;
        }
        self.ended.remove(&place);
        match mode == self.budget.mode(place, self.now_s) {
            true => self.plain.remove(&place),
            false => self.plain.insert(place, (mode, self.now_s)),
        };
    }

    fn step_up(&mut self, region: &'static str, slots: u64) {
        let place = (region, "");
        let is_stopped = !["open", "closed"].contains(&self.mode(place).0);
        if !is_stopped || self.modes.remove(&place).is_none() {
            self.set_plain(place, OPEN);
        }
        let limit = match region {
            "" => CAPACITY,
            _ => ("portal_slots", region),
        };
        self.limits
            .insert(limit, self.until(Some(slots), None, !region.is_empty()));
    }

    fn let_everyone_in(&mut self, hours: Option<i64>) {
        let until_s = hours.map(|it| self.now_s + it * HOUR + 1);
        let mut lifted = vec![(CAPACITY, Some(UNLIMITED)), (("max_s", ""), None)];
        for (region, _) in REGIONS {
            lifted.push((("portal_slots", region), Some(UNLIMITED)));
            for limit in [("ceiling", region), ("new_users_per_minute", region)] {
                let is_set = self.usual(limit).is_some() || self.limits.contains_key(&limit);
                lifted.extend(is_set.then_some((limit, None)));
            }
        }
        for (limit, value) in lifted {
            if !self.limits.get(&limit).is_some_and(|it| it.is_regional) {
                self.limits.insert(limit, self.until(value, until_s, false));
            }
        }
        for place in places() {
            let has_hours = self.budget.entries.iter().any(|it| it.place == place);
            let is_meant = match self.modes.get(&place) {
                Some(it) => !it.is_regional,
                None => has_hours || place == ("", "") || self.mode(place) != OPEN,
            };
            if is_meant {
                self.take_modes(place);
                self.modes.insert(place, self.until(OPEN, until_s, false));
            }
        }
    }
}
