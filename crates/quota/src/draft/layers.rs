//! Which layer a [`Change`] writes.
//!
//! Unlike a [`Set`](crate::Set), it has no field for that, and it repeats values that its sender doesn't mean to
//! change. Its layer therefore follows from its term, and from the values that the setting has.

use crate::budget::calendar::Scheduled;
use crate::budget::layers::Stack;
use crate::budget::overrides::{Key, Value};
use crate::draft::overrides::{target, with_value};
use crate::draft::{Draft, PoolDraft};
use crate::limits::{MAX_CALENDAR_ENTRIES, MAX_SLOTS};
use crate::messages::audit::AuditEvent;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::calendar::{Action, CalendarEntry, SET_BY_HAND};
use crate::messages::settings::change::{Change, Term};
use crate::messages::settings::edit::Edit;
use crate::messages::settings::layers::{EditPool, PoolEdit};
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;
use crate::state::State;

/// A new value, with the time and the kind of its request.
struct Write {
    to: Value,
    now_s: i64,
    is_signal: bool,
}

impl Draft {
    /// Writes a change into its layer. Returns it with the value that is in force then, or `None`
    /// if it sets nothing that has layers.
    pub(super) fn write_layer(&mut self, state: &State, change: &Change) -> Option<Change> {
        let (name, key, to) = target(change)?;
        let (now_s, is_signal) = (self.now_s, self.has_signals);
        let pool = self.pool(state, name).ok()?;
        let before = pool.stack(&key)?;
        let mut stack = before.clone();
        if let Change::SetRegion(set) = change {
            stack.own = Value::Slots(stack.own.limit().map(|it| it.max(set.nominal)));
        }
        if state.version() >= 7 || !pool.take_as_calendars(change, &mut stack) {
            pool.write(
                &key,
                &mut stack,
                Write {
                    to,
                    now_s,
                    is_signal,
                },
            );
        }
        let was_signal = matches!(change, Change::SetPortal { region, portal, .. }
            if (&stack.own, &stack.overridden) == (&before.own, &before.overridden)
                && pool.regions.get(region).is_some_and(|it| it.portal.slow_ms == portal.slow_ms));
        let in_force = with_value(change.clone(), stack.in_force());
        pool.put(key, stack);
        self.was_signal = was_signal;
        Some(in_force)
    }

    /// Adds the end of an override to its record, if the request has given it one.
    pub(super) fn with_term(
        &mut self,
        state: &State,
        change: &Change,
        event: Option<AuditEvent>,
    ) -> Option<AuditEvent> {
        let pool = target(change).filter(|_| state.version() >= 7);
        let term = pool.and_then(|(name, ..)| Some((name, self.pool(state, name).ok()?.term?)));
        match term {
            Some((pool, Term::Override { until_s: Some(it) })) => with_end(pool, change, event, it),
            _ => event,
        }
    }

    /// Returns the draft of a pool that has layers.
    pub(super) fn layered_pool(
        &mut self,
        state: &State,
        name: &str,
    ) -> Result<&mut PoolDraft, Refusal> {
        let pool = self.pool(state, name)?;
        if pool.layers.is_none() {
            let expected = "a pool that the leader has upgraded; send the request again";
            return Err(invalid("pool", format!("{name:?}"), expected));
        }
        Ok(pool)
    }

    /// Makes an edit. If it ends an override, returns the setting, and leaves that to the caller.
    pub fn edit_pool<'a>(
        &mut self,
        state: &State,
        edit: &'a EditPool,
    ) -> Result<Option<&'a Key>, Refusal> {
        let pool = self.layered_pool(state, &edit.pool)?;
        match &edit.edit {
            PoolEdit::Own => (pool.term, pool.sets_own) = (None, true),
            PoolEdit::Lowered => pool.is_lowered = true,
            PoolEdit::PassesOf(region) => pool.passes_of = Some(region.clone()),
            PoolEdit::Since(all) => {
                let all = std::collections::BTreeMap::from_iter(all.iter().cloned());
                for it in &mut pool.calendar {
                    it.since_s = all.get(&it.entry.name).copied().unwrap_or(it.since_s);
                }
            }
            PoolEdit::EndOverride(key) => return Ok(Some(key)),
        }
        Ok(None)
    }

    /// Changes the layers of a setting, and puts their value in force. Returns the record of that.
    /// A rate is left to the caller, because no [`Change`] can set it.
    pub fn restack(
        &mut self,
        state: &State,
        (name, key): (&str, &Key),
        change: impl FnOnce(&mut Stack),
    ) -> Result<Option<AuditEvent>, Refusal> {
        let pool = self.pool(state, name)?;
        let Some(mut stack) = pool.stack(key) else {
            return Ok(None);
        };
        change(&mut stack);
        if !stack.values().all(|it| pool.can_have(name, key, it)) {
            return Err(invalid(
                "effects",
                format!("{key:?}"),
                "a value that it can have",
            ));
        }
        let in_force = pool.change_to(name, key, &stack.in_force());
        pool.put(key.clone(), stack);
        in_force.map_or(Ok(None), |it| self.record(state, &it, Self::change))
    }
}

/// Adds the end of an override to its record. A longer pause is worth a record of its own.
pub(super) fn with_end(
    pool: &str,
    change: &Change,
    event: Option<AuditEvent>,
    until_s: i64,
) -> Option<AuditEvent> {
    let is_stop = matches!(change, Change::SetMode { mode, .. } if *mode != Mode::Open);
    let mut event = event.or_else(|| {
        let (before, after) = (vec![change.clone()], change.clone());
        is_stop.then_some(AuditEvent::Changed { before, after })
    });
    if let Some(AuditEvent::Changed { before, .. }) = &mut event
        && !before.is_empty()
    {
        let (pool, until_s) = (pool.into(), Some(until_s));
        let term = Term::Override { until_s };
        before.push(Change::SetTerm { pool, term });
    }
    event
}

impl PoolDraft {
    /// Returns the layers of a setting. `None` if the pool has none, or lacks the region or class.
    pub fn stack(&self, key: &Key) -> Option<Stack> {
        let known = self.layers.as_ref()?.get(key).cloned();
        known.or_else(|| self.value(key).map(Stack::new))
    }

    pub fn put(&mut self, key: Key, mut stack: Stack) {
        stack.beneath.retain(|_| stack.overridden.is_some());
        match &mut self.layers {
            Some(layers) if stack.is_needed() => layers.insert(key, stack),
            Some(layers) => layers.remove(&key),
            None => None,
        };
    }

    /// Gives a host the calendar's capacity. Returns the capacity in force before and after.
    pub fn plan_host(&mut self, host: &str, slots: Option<u64>) -> Option<(u64, u64)> {
        let key = Key::HostCapacity(host.into());
        let mut stack = self.stack(&key)?;
        stack.calendar = slots.map(|it| Value::Slots(Some(it.min(MAX_SLOTS))));
        let to = stack.in_force().limit()?;
        self.put(key, stack);
        Some((
            std::mem::replace(&mut self.hosts.get_mut(host)?.capacity, to),
            to,
        ))
    }

    /// Sets a region's rate, and returns the one that is in force then.
    pub(super) fn rate_in_layers(
        &mut self,
        region: &str,
        to: Option<u64>,
        now_s: i64,
    ) -> Option<u64> {
        let key = Key::Rate(region.into());
        let mut stack = self.stack(&key)?;
        let write = Write {
            to: Value::Slots(to),
            now_s,
            is_signal: false,
        };
        self.write(&key, &mut stack, write);
        let in_force = stack.in_force().limit();
        self.put(key, stack);
        in_force
    }

    fn write(&mut self, key: &Key, stack: &mut Stack, write: Write) {
        let (to, is_mode) = (&write.to, matches!(key, Key::Mode(_)));
        let is_stop = matches!(
            to,
            Value::Mode(Mode::Paused | Mode::Draining | Mode::Frozen, _)
        );
        match self.term {
            Some(Term::Override { until_s }) => {
                stack.set_override(write.to, write.now_s, until_s);
                if self.has_caps {
                    stack.make_cap();
                }
            }
            Some(Term::Usual) => self.set_usual(key, stack, write),
            None if self.sets_own && !is_mode => stack.set_own(write.to),
            // This is how released programs end an override.
            None if stack.overridden.is_some() && to == stack.usual() => {
                stack.end_override(write.now_s)
            }
            None if is_stop => stack.set_override(write.to, write.now_s, None),
            None if *key == Key::Sessions => stack.set_sessions(to),
            // A change of a region's weight, for example, repeats its ceiling.
            None if !is_mode && !matches!(key, Key::Rate(_)) && *to == stack.in_force() => {}
            None => {
                stack.overridden = None;
                self.set_usual(key, stack, write);
            }
        }
    }

    fn set_usual(&mut self, key: &Key, stack: &mut Stack, write: Write) {
        let Write {
            to,
            now_s,
            is_signal,
        } = write;
        match key {
            _ if to == *stack.usual() => {}
            Key::Mode(_) => stack.set_plain(to, now_s),
            Key::PortalSlots(_) if is_signal => stack.signal = Some(to),
            Key::Capacity if stack.calendar.is_some() => {
                stack.own = to.clone();
                self.set_by_hand(stack, to, now_s);
            }
            _ => (stack.own, stack.signal) = (to, None),
        }
    }

    /// Sets the capacity until the calendar's next entry for it. The capacity becomes an
    /// entry dated now, so that an undo takes it back.
    pub fn set_by_hand(&mut self, stack: &mut Stack, to: Value, now_s: i64) {
        self.calendar.retain(|it| it.entry.name != SET_BY_HAND);
        if self.calendar.len() >= MAX_CALENDAR_ENTRIES {
            return stack.set_override(to, now_s, None);
        }
        let entry = CalendarEntry::by_hand(to.limit().unwrap_or(0), now_s);
        // Files list their entries by name.
        let at = self
            .calendar
            .partition_point(|it| it.entry.name < entry.name);
        self.calendar.insert(
            at,
            Scheduled {
                entry,
                since_s: now_s,
                last_s: None,
            },
        );
        stack.calendar = Some(to);
    }

    /// The `preau apply` of earlier releases sets the file's capacity, and then the calendar's.
    fn take_as_calendars(&mut self, change: &Change, stack: &mut Stack) -> bool {
        let (Change::SetCapacity { capacity, .. }, Some(Term::Usual)) = (change, self.term) else {
            return false;
        };
        let mut entries = self
            .calendar
            .iter()
            .filter(|it| it.entry.name != SET_BY_HAND);
        let is_calendars = entries.any(|it| it.entry.action == Action::SetCapacity(*capacity));
        if is_calendars {
            self.calendar.retain(|it| it.entry.name != SET_BY_HAND);
            stack.calendar = Some(Value::Slots(Some(*capacity)));
        }
        is_calendars
    }

    /// Returns the capacities that the calendar's entries set.
    pub(super) fn capacities(&self) -> impl Iterator<Item = u64> {
        self.calendar.iter().filter_map(|it| match it.entry.action {
            Action::SetCapacity(slots) if it.entry.region.is_none() => Some(slots),
            _ => None,
        })
    }

    /// Returns the capacity into which the nominals must fit, at whatever hour they change.
    pub(super) fn largest_capacity(&self) -> u64 {
        let own = self.stack(&Key::Capacity).and_then(|it| it.own.limit());
        match own {
            _ if self.is_lowered => MAX_SLOTS,
            Some(own) if self.has_own_sums => own,
            _ => self.capacities().chain(own).fold(self.capacity, u64::max),
        }
    }

    /// Whether an override of a region's mode was set together with that of the session limits.
    /// Programs tell it from the region's own by that, so the latter must last as long.
    pub fn has_opening_until(&self, until_s: Option<i64>) -> bool {
        let mut all = self.layers.iter().flatten().filter(|_| until_s.is_some());
        all.any(|(key, it)| {
            let is_regions = matches!(
                key,
                Key::Mode(Place {
                    region: Some(_),
                    ..
                })
            );
            is_regions
                && it
                    .overridden
                    .as_ref()
                    .is_some_and(|it| it.until_s == until_s)
        })
    }

    /// Returns the edit that says which entries were set in time.
    pub fn dates(&self, name: &str) -> Option<Edit> {
        self.layers.as_ref()?;
        let dated = self.calendar.iter().filter(|it| it.entry.can_be_late());
        let all = Vec::from_iter(dated.map(|it| (it.entry.name.clone(), it.since_s)));
        (!all.is_empty()).then(|| Edit::Pool(EditPool::new(name, PoolEdit::Since(all))))
    }

    pub(super) fn drop_layers_of(&mut self, region: &str) {
        let classes = self.rules.classes.iter().map(|it| Some(it.name.clone()));
        let places = classes
            .chain([None])
            .map(|it| Place::new(Some(region.into()), it));
        let limits = [Key::Ceiling, Key::PortalSlots, Key::Rate, Key::HostCapacity]
            .map(|it| it(region.into()));
        for key in places.map(Key::Mode).chain(limits) {
            self.layers.as_mut().map(|it| it.remove(&key));
        }
    }

    /// Forgets the modes of classes that were removed.
    pub(super) fn drop_layers_of_classes(&mut self) {
        let is_gone = |key: &Key| match key {
            Key::Mode(Place {
                class: Some(it), ..
            }) => !self.rules.has_class(it),
            _ => false,
        };
        self.layers
            .iter_mut()
            .for_each(|it| it.retain(|key, _| !is_gone(key)));
    }
}
