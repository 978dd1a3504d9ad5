//! Views of what lies beneath and above the calendar's effect.

use std::collections::BTreeSet;

use crate::budget::layers::signals;
use crate::budget::overrides::{Key, Value};
use crate::draft::{PoolDraft, drafted};
use crate::messages::settings::edit::Edit;
use crate::messages::settings::place::Place;

use crate::messages::settings::rules::Mode;
use crate::messages::settings::setting::Setting;
use crate::state::State;

/// The layers of a place's mode. Times are in seconds since 1970 (UTC).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ModeLayers {
    /// The place.
    pub place: Place,
    /// The calendar's effect and its reason, as the leader has last written them. In a pool without
    /// layers, it is the usual mode.
    pub calendar: (Mode, String),
    /// A plain opening or closure, its reason, and when it was set.
    pub plain: Option<(Mode, String, i64)>,
    /// When an entry has ended the last plain opening or closure.
    pub plain_ended_s: Option<i64>,
    /// When an operator has set a pause that has no end.
    pub paused_s: Option<i64>,
}

impl State {
    /// Whether a pool has the layers of cluster version 6.
    pub fn has_layers(&self, pool: &str) -> bool {
        self.find_pool(pool).is_some_and(|it| it.layers.is_some())
    }

    /// Returns the edits that turn a pool as it is in force into the budget's own. They include the
    /// capacity, the tagged settings, and when its dated entries were set.
    pub fn own_values(&self, pool: &str) -> Vec<Edit> {
        let Some(draft) = drafted(self, pool) else {
            return Vec::new();
        };
        let is_hidden = |it: Setting, place: &Place| {
            let layers = draft.layers.as_ref().zip(it.key(place));
            layers.is_some_and(|(all, key)| all.contains_key(&key))
        };
        let of_pool = Setting::of_pools()
            .filter(|it| *it == Setting::Capacity || is_hidden(*it, &Place::default()));
        let mut all = vec![draft.own_values(pool, Place::default(), &Vec::from_iter(of_pool))];
        for (name, region) in &draft.regions {
            let (place, tagged) = (Place::region(name), region.settings.tagged_values());
            let is_meant =
                |it: &Setting| is_hidden(*it, &place) || tagged.iter().any(|own| own.0 == *it);
            let meant = Vec::from_iter(Setting::of_regions().filter(is_meant));
            all.extend((!meant.is_empty()).then(|| draft.own_values(pool, place, &meant)));
        }
        let hosts = draft.hosts.keys().map(|it| Place::region(it));
        all.extend(hosts.map(|it| draft.own_values(pool, it, &[Setting::HostCapacity])));
        all.into_iter()
            .map(Edit::Set)
            .chain(draft.dates(pool))
            .collect()
    }

    /// Returns the regions in which a signal has replaced the budget's `portal_slots`, with its
    /// slots.
    pub fn signals(&self, pool: &str) -> Vec<(&str, Option<u64>)> {
        let layers = self.find_pool(pool).and_then(|it| it.layers.as_ref());
        signals(layers).into_iter().collect()
    }
}

impl PoolDraft {
    /// Returns the places that have more than an open mode.
    pub(super) fn mode_layers(&self) -> Vec<ModeLayers> {
        let mode = |value: &Value| match value {
            Value::Mode(mode, reason) => (*mode, reason.clone()),
            _ => Default::default(),
        };
        let Some(layers) = &self.layers else {
            let places = BTreeSet::from_iter(self.places()).into_iter();
            return Vec::from_iter(places.filter_map(|place| {
                let key = Key::Mode(place.clone());
                let usual = self.overrides.get(&key).map(|it| it.usual.clone());
                let usual = usual.or(self.value(&key)).filter(|it| *it != Value::OPEN)?;
                Some(ModeLayers {
                    place,
                    calendar: mode(&usual),
                    ..Default::default()
                })
            }));
        };
        Vec::from_iter(layers.iter().filter_map(|(key, stack)| {
            let Key::Mode(place) = key else {
                return None;
            };
            let pause = stack.overridden.as_ref();
            let pause =
                pause.filter(|it| mode(&it.value).0 == Mode::Paused && it.until_s.is_none());
            Some(ModeLayers {
                place: place.clone(),
                calendar: stack.calendar.as_ref().map(mode).unwrap_or_default(),
                plain: stack
                    .plain
                    .as_ref()
                    .map(|(it, at_s)| (mode(it).0, mode(it).1, *at_s)),
                plain_ended_s: stack.ended.as_ref().map(|it| it.1),
                paused_s: pause.map(|it| it.since_s),
            })
        }))
    }
}
