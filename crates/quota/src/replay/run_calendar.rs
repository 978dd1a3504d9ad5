//! Runs one occurrence of a calendar entry, as leaders do before cluster version 6. It takes effect
//! once, even if several leaders report it.

use crate::budget::mode::{ModeStatus, Modes};
use crate::budget::overrides::{Key, Override, Overrides, Value};
use crate::budget::pool::Pool;
use crate::draft::settings::mode;
use crate::draft::{PoolDraft, drafted};
use crate::messages::audit::AuditEvent;
use crate::messages::call::Origin;
use crate::messages::check::{self, invalid};
use crate::messages::command::RunCalendarEntry;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{CalendarRun, Outcome, Reply};
use crate::messages::settings::calendar::{Action, CalendarEntry, When};
use crate::messages::settings::change::Change;
use crate::messages::settings::layers::Effect;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    pub(crate) fn run_calendar_entry(
        &mut self,
        author: Author<'_>,
        run: &RunCalendarEntry,
    ) -> Outcome {
        check::name("pool", &run.pool)?;
        check::name("entry", &run.entry)?;
        let index = self.pool_index(&run.pool)?;
        let now_s = self.now.second();
        let pool = &mut self.pools[index];
        let mut entries = pool.calendar.iter_mut();
        let Some(scheduled) = entries.find(|scheduled| scheduled.entry.name == run.entry) else {
            return Err(Refusal::NoSuchEntry {
                pool: run.pool.clone(),
                entry: run.entry.clone(),
            });
        };
        if let When::At { unix_s } = scheduled.entry.when
            && unix_s != run.occurrence_s
        {
            let expected = format!("{unix_s}, its one occurrence");
            return Err(invalid("occurrence_s", run.occurrence_s, expected));
        }
        let applied = scheduled.last_s.is_none_or(|last| run.occurrence_s > last);
        let due = Origin {
            unix_ms: u64::try_from(run.occurrence_s).map_or(0, |s| s.saturating_mul(1_000)),
            ..Origin::default()
        };
        let origin = author.origin.or(Some(&due));
        let (author, entry) = (Author { origin, ..author }, scheduled.entry.clone());
        scheduled.last_s = scheduled.last_s.max(Some(run.occurrence_s));
        if applied && pool.layers.is_some() {
            let effects = drafted(self, &run.pool).map_or(Vec::new(), |it| it.effects_of(&entry));
            self.take_effects(author, &run.pool, i64::MAX, &effects)?;
            self.revision += 1;
        } else if applied {
            let before = pool.setting_of(&entry);
            pool.run(&entry, now_s);
            let after = pool.setting_of(&entry);
            self.update_modes(index);
            self.pools[index].rebalance(self.now);
            self.revision += 1;
            if let (Some(before), Some(after)) = (before, after)
                && before != after
            {
                let event = AuditEvent::CalendarEntryRun {
                    entry: entry.name,
                    before,
                    after,
                };
                self.record(author, event);
            }
        }
        Ok(Reply::CalendarRun(CalendarRun {
            revision: self.revision,
            applied,
        }))
    }
}

impl Pool {
    /// Makes the change of an entry. It does nothing if its region or class is gone.
    fn run(&mut self, entry: &CalendarEntry, now_s: u32) -> Option<()> {
        if let Action::SetCapacity(slots) = entry.action {
            match self.overrides.get_mut(&Key::Capacity) {
                Some(overridden) => overridden.usual = Value::Slots(Some(slots)),
                None => self.capacity = slots,
            }
            return Some(());
        }
        let (region, class) = (entry.region.clone(), entry.class.clone());
        let key = Key::Mode(Place { region, class });
        if self.is_end_of_pause(entry, &key) {
            let usual = self.overrides.remove(&key)?.usual;
            return self.set_mode(entry, usual, now_s);
        }
        let Some(overridden) = self.overrides.get_mut(&key) else {
            let status = self.modes_of_mut(entry)?.get_mut(entry.class.as_deref());
            entry.action.apply(status, now_s);
            return Some(());
        };
        let mut usual = ModeStatus::default();
        if let Value::Mode(mode, reason) = &overridden.usual {
            usual.set(*mode, reason, now_s);
        }
        entry.action.apply(&mut usual, now_s);
        let in_force = overridden.set_usual(Value::Mode(usual.mode, usual.reason));
        self.set_mode(entry, in_force, now_s)
    }

    /// Whether an entry is the end that an operator has given their pause: it resumes, and the
    /// calendar has no pause of its own that it could be meant for.
    fn is_end_of_pause(&self, entry: &CalendarEntry, key: &Key) -> bool {
        let own = self.overrides.get(key).map(|it| (&it.own, it.until_s));
        entry.action == Action::Resume
            && matches!(own, Some((Value::Mode(Mode::Paused, _), None)))
            && !self.calendar_pauses(&entry.region, &entry.class)
    }

    fn calendar_pauses(&self, region: &Option<String>, class: &Option<String>) -> bool {
        let mut entries = self.calendar.iter().map(|it| &it.entry);
        entries.any(|it| {
            matches!(it.action, Action::Pause { .. }) && (&it.region, &it.class) == (region, class)
        })
    }

    /// Turns what operators have stopped under version 1 into overrides, so that it lasts too.
    pub(crate) fn override_with_stops(&mut self) {
        let regions = self
            .regions_by_name()
            .map(|it| (Some(it.name.to_string()), &it.modes));
        let mut overrides = Overrides::new();
        for (region, modes) in regions.chain([(None, &self.modes)]) {
            let classes = modes
                .classes
                .iter()
                .map(|(class, it)| (Some(class.clone()), it));
            for (class, status) in classes.chain([(None, &modes.all)]) {
                let is_operators = match status.mode {
                    Mode::Open | Mode::Closed => false,
                    Mode::Paused => !self.calendar_pauses(&region, &class),
                    Mode::Draining | Mode::Frozen => true,
                };
                if is_operators {
                    let own = Value::Mode(status.mode, status.reason.clone());
                    let usual = Value::Mode(Mode::Open, String::new());
                    let key = Key::Mode(Place::new(region.clone(), class));
                    overrides.insert(
                        key,
                        Override {
                            own,
                            usual,
                            until_s: None,
                        },
                    );
                }
            }
        }
        self.overrides = overrides;
    }

    fn set_mode(&mut self, entry: &CalendarEntry, value: Value, now_s: u32) -> Option<()> {
        if let Value::Mode(mode, reason) = value {
            let status = self.modes_of_mut(entry)?.get_mut(entry.class.as_deref());
            status.set(mode, &reason, now_s);
        }
        Some(())
    }

    /// The modes that a calendar entry changes. `None` if the entry's region or class was removed.
    pub(super) fn modes_of_mut(&mut self, entry: &CalendarEntry) -> Option<&mut Modes> {
        let mut class = entry.class.iter();
        if !class.all(|class| self.rules.has_class(class)) {
            return None;
        }
        match &entry.region {
            None => Some(&mut self.modes),
            Some(region) => {
                let region = *self.region_names.get(region.as_str())?;
                Some(&mut self.regions[region].modes)
            }
        }
    }

    /// The mode or capacity that a calendar entry sets, as it is now. `None` if the entry's region was removed.
    pub(super) fn setting_of(&self, entry: &CalendarEntry) -> Option<Change> {
        let pool = self.name.to_string();
        if let Action::SetCapacity(_) = entry.action {
            let capacity = self.capacity;
            return Some(Change::SetCapacity { pool, capacity });
        }
        let modes = match &entry.region {
            None => &self.modes,
            Some(region) => &self.regions[*self.region_names.get(region.as_str())?].modes,
        };
        let (region, class) = (entry.region.as_deref(), entry.class.as_deref());
        Some(mode(&pool, region, class, modes))
    }
}

impl PoolDraft {
    /// Returns what one occurrence of an entry does to a pool with layers.
    fn effects_of(&self, entry: &CalendarEntry) -> Vec<Effect> {
        let (place, name) = (entry.place(), || entry.name.clone());
        if let Action::SetCapacity(slots) = entry.action {
            return vec![Effect::Capacity(Some(slots), name())];
        }
        let Some(stack) = self.stack(&Key::Mode(place.clone())) else {
            return Vec::new();
        };
        let mut status = ModeStatus::default();
        if let Value::Mode(mode, reason) = stack.usual() {
            status.set(*mode, reason, 0);
        }
        entry.action.apply(&mut status, 0);
        let pauses =
            |it: &CalendarEntry| matches!(it.action, Action::Pause { .. }) && it.place() == place;
        let ends_pause = entry.action == Action::Resume
            && !self.calendar.iter().any(|it| pauses(&it.entry))
            && stack.overridden.is_some_and(|it| {
                matches!((it.value, it.until_s), (Value::Mode(Mode::Paused, _), None))
            });
        let mut all = vec![
            Effect::Mode(place.clone(), status.mode, status.reason, name()),
            Effect::EndPlain(place.clone(), i64::MIN, name()),
        ];
        all.extend(ends_pause.then(|| Effect::EndPause(place, name())));
        all
    }
}
