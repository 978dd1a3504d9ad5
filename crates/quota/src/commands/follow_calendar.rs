//! Writes the calendar's effect into its layer. The leader has computed it from the budget and its
//! wall clock, and sends the difference.

use std::collections::BTreeSet;

use crate::budget::layers::{Layers, Stack};
use crate::budget::mode::ModeStatus;
use crate::budget::overrides::{Key, Value};
use crate::draft::{Draft, PoolDraft};
use crate::limits::MAX_SLOTS;
use crate::messages::audit::AuditEvent;
use crate::messages::refusal::Refusal;
use crate::messages::reply::Outcome;
use crate::messages::settings::calendar::{Action, CalendarEntry};
use crate::messages::settings::layers::{Effect, FollowCalendar, Place};
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::rules::Mode;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    pub(super) fn follow_calendar(&mut self, author: Author<'_>, it: &FollowCalendar) -> Outcome {
        it.check()?;
        if it.revision != self.revision {
            let (expected, current) = (it.revision, self.revision);
            return Err(Refusal::RevisionMismatch { expected, current });
        }
        // A program ends an override by sending the usual value that it has read.
        if self.take_effects(author, &it.pool, it.now_s, &it.effects)? {
            self.revision += 1;
        }
        Ok(self.revision_reply())
    }

    /// Makes all changes or none. Returns whether the usual value of an override has changed.
    pub(super) fn take_effects(
        &mut self,
        author: Author<'_>,
        name: &str,
        now_s: i64,
        effects: &[Effect],
    ) -> Result<bool, Refusal> {
        let (mut draft, mut events, mut edited) = (Draft::default(), Vec::new(), Vec::new());
        let mut is_overridden = false;
        for effect in effects {
            let mut edit = |region: &str, setting| {
                let edit = EditRegion::new(name, region, setting);
                (draft.edit(self, &edit)).map(|before| edited.push((before, edit)))
            };
            let (key, entry) = match effect {
                Effect::Mode(at, .., entry)
                | Effect::EndPlain(at, _, entry)
                | Effect::RestorePlain(at, entry)
                | Effect::EndPause(at, entry) => (Key::Mode(at.clone()), entry),
                Effect::Capacity(_, entry) => (Key::Capacity, entry),
                Effect::Booked(region, slots) => {
                    edit(region, RegionSetting::Booked(*slots))?;
                    continue;
                }
                Effect::ClassSlots(region, booking, it) => {
                    edit(
                        region,
                        RegionSetting::ClassSlots(booking.clone(), it.clone()),
                    )?;
                    continue;
                }
                Effect::Adopt(capacity, places) => {
                    draft.pool(self, name)?.adopt(*capacity, places, now_s);
                    continue;
                }
            };
            let event = draft.restack(self, (name, &key), |stack| {
                is_overridden |= stack.overridden.is_some();
                take_effect(stack, effect);
            })?;
            if let Some(AuditEvent::Changed { mut before, after }) = event {
                events.extend(before.pop().map(|before| AuditEvent::CalendarEntryRun {
                    entry: entry.clone(),
                    before,
                    after,
                }));
            }
        }
        // A mode that was set while the clock was ahead would outlast the next entries.
        let pool = draft.pool(self, name)?;
        pool.calendar
            .iter_mut()
            .for_each(|it| it.since_s = it.since_s.min(now_s));
        for stack in pool.layers.iter_mut().flat_map(Layers::values_mut) {
            stack.plain.iter_mut().for_each(|it| it.1 = it.1.min(now_s));
            stack
                .overridden
                .iter_mut()
                .for_each(|it| it.since_s = it.since_s.min(now_s));
        }
        for event in events {
            self.record(author, event);
        }
        for (before, edit) in edited {
            self.record_edit(author, before, &edit);
        }
        for (name, to) in draft.pools {
            self.commit(name, to);
        }
        Ok(is_overridden)
    }
}

fn take_effect(stack: &mut Stack, effect: &Effect) {
    match effect {
        Effect::Mode(_, mode, reason, _) => {
            let mode = Value::Mode(*mode, reason.clone());
            stack.calendar = Some(mode).filter(|it| *it != Value::OPEN);
        }
        Effect::Capacity(slots, _) => stack.calendar = slots.map(|it| Value::Slots(Some(it))),
        Effect::EndPlain(_, at_s, _) => stack.ended = stack.plain.take().map(|it| (it, *at_s)),
        Effect::RestorePlain(..) => stack.plain = stack.ended.take().map(|it| it.0),
        Effect::EndPause(..) => stack.overridden = None,
        Effect::Booked(..) | Effect::ClassSlots(..) | Effect::Adopt(..) => {}
    }
}

impl PoolDraft {
    /// Returns what one occurrence of an entry does, for programs that run entries themselves.
    pub(super) fn effects_of(&self, entry: &CalendarEntry) -> Vec<Effect> {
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

    /// Gives a pool layers that lead to what is in force. A value that differs from the
    /// calendar's lasts until the next entry.
    fn adopt(&mut self, by_calendar: Option<u64>, differing: &[Place], now_s: i64) {
        if self.layers.is_some() {
            return;
        }
        let (mut overrides, differing) = (
            std::mem::take(&mut self.overrides),
            BTreeSet::from_iter(differing),
        );
        let mut keys = BTreeSet::from_iter(overrides.keys().cloned().chain([Key::Capacity]));
        keys.extend(self.places().map(Key::Mode));
        self.layers = Some(Layers::new());
        self.calendar.iter_mut().for_each(|it| it.last_s = None);
        for key in keys {
            let (Some(in_force), overridden) = (self.value(&key), overrides.remove(&key)) else {
                continue;
            };
            let usual = overridden
                .as_ref()
                .map_or(&in_force, |it| &it.usual)
                .clone();
            let mut stack = Stack::new(usual.clone());
            match &key {
                Key::Mode(place) => {
                    stack.own = Value::OPEN;
                    // Earlier versions let a freeze that was set outside the hours admit users.
                    let is_frozen = matches!(in_force, Value::Mode(Mode::Frozen, _));
                    if differing.contains(place) || is_frozen && usual != Value::OPEN {
                        stack.plain = Some((usual, now_s));
                    } else if usual != Value::OPEN {
                        stack.calendar = Some(usual);
                    }
                }
                Key::Capacity if by_calendar.is_some() => {
                    match usual.limit() == by_calendar {
                        true => stack.calendar = Some(usual.clone()),
                        false => self.set_by_hand(&mut stack, usual.clone(), now_s),
                    }
                    // The calendar has overwritten the budget's own, which had room for these.
                    let own = usual.limit().max(Some(self.owned().min(MAX_SLOTS)));
                    stack.own = Value::Slots(own);
                }
                _ => {}
            }
            // A freeze that waits behind a closure stays only if the calendar ends that closure.
            if let Some(it) = overridden.filter(|it| it.own == in_force || stack.plain.is_none()) {
                let is_mode = matches!(key, Key::Mode(_));
                stack.set_override(if is_mode { it.own } else { in_force }, now_s, it.until_s);
            }
            self.put(key, stack);
        }
    }
}
