//! Writes the calendar's effect into its layer. The leader has computed it from the budget and its
//! wall clock, and sends the difference.

use crate::budget::layers::{Layers, Stack};
use crate::budget::overrides::{Key, Value};
use crate::draft::Draft;
use crate::messages::audit::AuditEvent;
use crate::messages::refusal::Refusal;
use crate::messages::reply::Outcome;
use crate::messages::settings::layers::{Effect, FollowCalendar};
use crate::messages::settings::region::{EditRegion, RegionSetting};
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
    pub(crate) fn take_effects(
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
                draft.edit(self, &edit).map(|it| edited.push(it))
            };
            let (key, entry) = match effect {
                Effect::Mode(at, .., entry)
                | Effect::EndPlain(at, _, entry)
                | Effect::RestorePlain(at, entry)
                | Effect::EndPause(at, entry) => (Key::Mode(at.clone()), entry),
                Effect::Capacity(_, entry) => (Key::Capacity, entry),
                Effect::HostCapacity(host, slots, entry) => {
                    let changed = draft.pool(self, name)?.plan_host(host, *slots);
                    events.extend(changed.filter(|it| it.0 != it.1).map(|(before, after)| {
                        AuditEvent::HostCapacity {
                            pool: name.into(),
                            place: host.clone(),
                            entry: entry.clone(),
                            before,
                            after,
                        }
                    }));
                    continue;
                }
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
        Effect::Booked(..)
        | Effect::ClassSlots(..)
        | Effect::HostCapacity(..)
        | Effect::Adopt(..) => {}
    }
}
