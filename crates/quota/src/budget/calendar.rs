//! The calendar entries of a pool, and what each one does to a mode.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::budget::mode::ModeStatus;
use crate::codec;
use crate::messages::settings::calendar::{Action, CalendarEntry};
use crate::messages::settings::rules::Mode;

/// A calendar entry, and its last occurrence that took effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheduled {
    /// The entry.
    pub entry: CalendarEntry,
    /// When the entry was set or last changed, in seconds since 1970 (UTC). Earlier occurrences
    /// have no effect before cluster version 6, and from then on if the entry has no later one.
    pub since_s: i64,
    /// The last occurrence of a [`RunCalendarEntry`](crate::RunCalendarEntry), in seconds since
    /// 1970 (UTC).
    pub last_s: Option<i64>,
}

impl Scheduled {
    /// Only occurrences after this time still take effect: seconds since 1970 (UTC).
    pub fn after_s(&self) -> i64 {
        self.last_s
            .map_or(self.since_s, |last| last.max(self.since_s))
    }
}

impl Action {
    /// Changes a mode. A stricter mode that an operator has set stays.
    pub(crate) fn apply(&self, status: &mut ModeStatus, now_s: u32) {
        let is_stricter = |mode: Mode| mode.strictness() > status.mode.strictness();
        match self {
            Self::Open if status.mode == Mode::Closed => status.set(Mode::Open, "", now_s),
            Self::Resume if status.mode == Mode::Paused => status.set(Mode::Open, "", now_s),
            Self::Close { reason } if is_stricter(Mode::Closed) => {
                status.set(Mode::Closed, reason, now_s);
            }
            Self::Pause { reason } if is_stricter(Mode::Paused) => {
                status.set(Mode::Paused, reason, now_s);
            }
            _ => {}
        }
    }
}

/// Replaces a calendar. An entry with a known name keeps its last occurrence, and
/// `since_s` too if it has not changed.
pub(crate) fn replaced(
    before: &[Scheduled],
    entries: &[CalendarEntry],
    since_s: i64,
) -> Vec<Scheduled> {
    let before = BTreeMap::from_iter(before.iter().map(|old| (&old.entry.name, old)));
    let scheduled = entries.iter().map(|entry| {
        let old = before.get(&entry.name);
        Scheduled {
            since_s: match old {
                Some(old) if old.entry == *entry => old.since_s,
                _ => since_s,
            },
            last_s: old.and_then(|old| old.last_s),
            entry: entry.clone(),
        }
    });
    scheduled.collect()
}

/// Gives each entry the `since_s` of an earlier one that does the same at the same times. A new
/// name or reason would otherwise end a closure whose date has passed.
pub(crate) fn keep_dates(before: &[Scheduled], after: &mut [Scheduled]) {
    let what = |it: &CalendarEntry| {
        let action = match &it.action {
            Action::Close { .. } => Action::Close {
                reason: String::new(),
            },
            Action::Pause { .. } => Action::Pause {
                reason: String::new(),
            },
            other => other.clone(),
        };
        codec::append(Vec::new(), &(&it.region, &it.class, &it.when, action))
    };
    let mut known = BTreeMap::new();
    for it in before {
        let since_s = known.entry(what(&it.entry)).or_insert(it.since_s);
        *since_s = it.since_s.min(*since_s);
    }
    for it in after {
        it.since_s = known.get(&what(&it.entry)).copied().unwrap_or(it.since_s);
    }
}
