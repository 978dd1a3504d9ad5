//! Gives a pool of an earlier release its layers.

use std::collections::BTreeSet;

use crate::budget::layers::{Layers, Stack};
use crate::budget::overrides::{Key, Value};
use crate::draft::PoolDraft;
use crate::limits::MAX_SLOTS;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;

impl PoolDraft {
    /// Gives a pool layers that lead to what is in force. A value that differs from the
    /// calendar's lasts until the next entry.
    pub fn adopt(&mut self, by_calendar: Option<u64>, differing: &[Place], now_s: i64) {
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
