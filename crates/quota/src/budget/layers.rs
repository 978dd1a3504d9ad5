//! The layers of a pool's settings, and which of them is in force.
//!
//! A pool and its regions have the values in force. A setting with more than the budget's own value
//! also has a [`Stack`]. Each party writes only its own layer, so none can lose another's value.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::budget::overrides::{Key, Value};
use crate::limits::MAX_SLOTS;
use crate::messages::settings::rules::{Mode, Reclaim, SessionRules};

pub(crate) type Layers = BTreeMap<Key, Stack>;

/// Returns the regions in which a signal has replaced the budget's `portal_slots`, with its slots.
pub(crate) fn signals(layers: Option<&Layers>) -> BTreeMap<&str, Option<u64>> {
    BTreeMap::from_iter(
        layers
            .into_iter()
            .flatten()
            .filter_map(|(key, it)| match key {
                Key::PortalSlots(region) => {
                    let signal = it.signal.as_ref().filter(|signal| **signal != it.own)?;
                    Some((&**region, signal.limit()))
                }
                _ => None,
            }),
    )
}

/// The layers of one setting, from the lowest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stack {
    /// The budget's own value. For a mode, it is always open.
    pub own: Value,
    /// The calendar's effect.
    pub calendar: Option<Value>,
    /// A program's latest value. A new own value is later still, and ends it.
    pub signal: Option<Value>,
    /// A plain opening or closure, and when it was set. It lasts until its place's next entry.
    pub plain: Option<(Value, i64)>,
    /// The last one that an entry has ended, and that entry's time. The clock may have been ahead.
    pub ended: Option<((Value, i64), i64)>,
    pub overridden: Option<Overridden>,
    /// Earlier overrides that come back when a stricter one has had its time. The last is next.
    #[serde(skip)] // snapshots have a field for it
    pub beneath: Vec<Overridden>,
}

/// An operator's value for an emergency. Times are in seconds since 1970 (UTC).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Overridden {
    pub value: Value,
    pub since_s: i64,
    pub until_s: Option<i64>,
    /// The session limits that it overrides, and [`CAP`].
    pub fields: Fields,
}

/// A bit for each session limit, in the order of [`limits`].
pub(crate) type Fields = u8;
/// `max_s`, `when_waiting_s` and `reclaim`, which decide how long a session can last.
const LENGTH: Fields = 0b111;
/// Marks a value that counts only while it is stricter than the usual one. Before cluster version
/// 7, none did.
const CAP: Fields = 1 << 7;
/// Most overrides beneath another one.
pub(crate) const MAX_BENEATH: usize = 8;

impl Stack {
    pub fn new(own: Value) -> Self {
        Self {
            own,
            calendar: None,
            signal: None,
            plain: None,
            ended: None,
            overridden: None,
            beneath: Vec::new(),
        }
    }

    /// Returns the value in force.
    pub fn in_force(&self) -> Value {
        let usual = self.usual();
        let Some(it) = &self.overridden else {
            return usual.clone();
        };
        match (&it.value, usual) {
            // A freeze admits users, so it must not keep the doors open outside the hours.
            (Value::Mode(Mode::Frozen, _), Value::Mode(Mode::Closed | Mode::Paused, _))
                if self.plain.is_none() =>
            {
                usual.clone()
            }
            (Value::Sessions(..), _) => mixed(usual, &it.value, it.fields),
            (Value::Mode(..), Value::Mode(Mode::Closed, _)) if it.fields & CAP != 0 => {
                usual.clone()
            }
            _ if it.fields & CAP != 0 && self.is_above_usual() => usual.clone(),
            _ => it.value.clone(),
        }
    }

    /// Returns the value that is in force without the override.
    pub fn usual(&self) -> &Value {
        let plain = self.plain.as_ref().map(|it| &it.0);
        plain
            .or(self.signal.as_ref())
            .or(self.calendar.as_ref())
            .unwrap_or(&self.own)
    }

    /// Lets the overridden number count only below the usual one, unless it lifts the limit.
    pub fn make_cap(&mut self) {
        let is_limit = |it: &&mut Overridden| it.value.limit().is_some_and(|it| it < MAX_SLOTS);
        let limits = self.overridden.iter_mut().filter(is_limit);
        limits.for_each(|it| it.fields |= CAP);
    }

    /// Whether the overridden number admits more users than the usual one.
    pub fn is_above_usual(&self) -> bool {
        let limit = self.overridden.as_ref().and_then(|it| it.value.limit());
        limit
            .zip(self.usual().limit())
            .is_some_and(|it| it.0 > it.1)
    }

    pub fn set_own(&mut self, own: Value) {
        self.signal.take_if(|_| own != self.own);
        self.own = own;
    }

    /// Sets a mode by hand, unless the place has it anyway.
    pub fn set_plain(&mut self, to: Value, now_s: i64) {
        if to != *self.usual() {
            let planned = self.calendar.as_ref().unwrap_or(&self.own);
            (self.plain, self.ended) = ((to != *planned).then_some((to, now_s)), None);
        }
    }

    pub fn set_override(&mut self, value: Value, since_s: i64, until_s: Option<i64>) {
        let fields = LENGTH | differing(self.usual(), &value);
        self.overridden = Some(Overridden {
            value,
            since_s,
            until_s,
            fields,
        });
    }

    /// Sets an override. If it is stricter than an earlier one and ends sooner, that one waits.
    pub fn add_override(&mut self, value: Value, since_s: i64, until_s: Option<i64>) {
        self.beneath.extend(self.overridden.take());
        self.beneath.retain(|it| {
            let is_stricter = match (&value, &it.value) {
                (Value::Mode(new, _), Value::Mode(old, _)) => new != old && *new != Mode::Open,
                (Value::Slots(Some(new)), Value::Slots(old)) => old.is_none_or(|old| *new < old),
                _ => false,
            };
            is_stricter && until_s.is_some_and(|new| it.until_s.is_none_or(|old| new < old))
        });
        self.beneath.truncate(MAX_BENEATH);
        self.set_override(value, since_s, until_s);
        self.make_cap();
    }

    /// Ends the override. Before its time, that is a reset, which also ends those beneath it.
    pub fn end_override(&mut self, now_s: i64) {
        let until_s = self.overridden.as_ref().and_then(|it| it.until_s);
        self.beneath
            .retain(|_| until_s.is_some_and(|it| it <= now_s));
        self.overridden = self.beneath.pop();
    }

    /// Opens or closes by hand. A pause outlasts a closure, or the next opening would end it too.
    pub fn set_by_hand(&mut self, to: Value, now_s: i64) {
        let is_closure = matches!(to, Value::Mode(Mode::Closed, _));
        self.beneath.extend(self.overridden.take());
        self.beneath.retain_mut(|it| {
            it.fields |= CAP;
            is_closure && !matches!(it.value, Value::Mode(Mode::Open | Mode::Closed, _))
        });
        self.overridden = self.beneath.pop();
        self.set_plain(to, now_s);
    }

    /// Takes the session limits in which a request differs from those in force. It only repeats the
    /// others, because its message has room for all.
    pub fn set_sessions(&mut self, to: &Value) {
        let named = differing(&self.in_force(), to);
        self.own = mixed(&self.own, to, named);
        self.overridden
            .iter_mut()
            .for_each(|it| it.fields &= !named);
    }

    /// Whether it has more than the budget's own value.
    pub fn is_needed(&self) -> bool {
        *self != Self::new(self.own.clone())
    }

    /// Returns the values of all layers.
    pub fn values(&self) -> impl Iterator<Item = &Value> {
        let upper = [
            self.calendar.as_ref(),
            self.signal.as_ref(),
            self.plain.as_ref().map(|it| &it.0),
            self.ended.as_ref().map(|it| &it.0.0),
            self.overridden.as_ref().map(|it| &it.value),
        ];
        let beneath = self.beneath.iter().map(|it| &it.value);
        upper
            .into_iter()
            .flatten()
            .chain(beneath)
            .chain([&self.own])
    }
}

impl Value {
    /// Lowers the limits of sessions until they fit together.
    pub fn consistent(self) -> Self {
        match self {
            Self::Sessions(..) => mixed(&self, &self, 0),
            other => other,
        }
    }
}

fn limits(value: &Value) -> [Option<u32>; 6] {
    let Value::Sessions(it, reclaim) = value else {
        return [None; 6];
    };
    let shortens = (*reclaim == Reclaim::Shorten).then_some(1);
    [
        it.max_s,
        it.when_waiting_s,
        shortens,
        it.idle_s,
        Some(it.warning_s),
        Some(it.min_s),
    ]
}

fn differing(a: &Value, b: &Value) -> Fields {
    let pairs = limits(a).into_iter().zip(limits(b)).enumerate();
    pairs.map(|(at, (a, b))| Fields::from(a != b) << at).sum()
}

/// Returns session limits with some fields of others. They are lowered until they fit together.
fn mixed(base: &Value, top: &Value, fields: Fields) -> Value {
    let (base, top) = (limits(base), limits(top));
    let pick = |at: usize| {
        if fields >> at & 1 == 1 {
            top[at]
        } else {
            base[at]
        }
    };
    let within = |limit: Option<u32>, most: Option<u32>| Some(limit?.min(most.or(limit)?));
    let (max_s, when_waiting_s) = (pick(0), within(pick(1), pick(0)));
    let session = SessionRules {
        max_s,
        idle_s: within(pick(3), max_s),
        when_waiting_s,
        warning_s: pick(4).unwrap_or(0),
        min_s: within(pick(5), when_waiting_s).unwrap_or(0),
    };
    let reclaim = pick(2)
        .and(when_waiting_s)
        .map_or(Reclaim::Wait, |_| Reclaim::Shorten);
    Value::Sessions(session, reclaim)
}
