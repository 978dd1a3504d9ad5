//! A pool as a cluster has it: its budget, and the layers above that.

use std::collections::BTreeMap;

use crate::messages::settings::budget::PoolBudget;
use crate::messages::settings::edit::Edit;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::{Setting, Settings};
use crate::messages::settings::value::Value;
use crate::state::revisions::Revision;

/// The layers of a pool. Times are in seconds since 1970 (UTC).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LivePool {
    /// The lowest layer. Its regions are sorted by name.
    pub budget: PoolBudget,
    /// The values in force, without the calendar. Its regions are sorted by name.
    pub in_force: PoolBudget,
    /// The modes in force. A place that is missing is open.
    pub modes: BTreeMap<Place, Value>,
    /// The capacity by the calendar or by hand, while the budget's own doesn't count.
    pub calendar_capacity: Option<u64>,
    /// The `portal_slots` that programs have set, by region.
    pub signals: BTreeMap<String, Option<u64>>,
    /// Openings and closures by hand, and when the next entry ends each.
    pub by_hand: BTreeMap<Place, (Mode, Option<i64>)>,
    /// By setting and place. [`Setting::MaxS`] stands for all limits of a session's length.
    pub overrides: BTreeMap<(Setting, Place), Override>,
}

/// The value that an override hides, and for how long.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Override {
    /// The value that comes back.
    pub usual: Value,
    /// When it comes back by itself.
    pub until_s: Option<i64>,
}

impl LivePool {
    /// Returns the pool's name.
    pub fn name(&self) -> &str {
        &self.budget.name
    }

    /// Returns the value of a setting that is in force.
    pub fn value(&self, setting: Setting, place: &Place) -> Value {
        if setting == Setting::Mode {
            return self.modes.get(place).cloned().unwrap_or(Value::OPEN);
        }
        let regions = &self.in_force.regions;
        match &place.region {
            None => self.in_force.get(setting),
            Some(_) if let Some(name) = place.host_name() => self
                .in_force
                .host(name)
                .map_or(Value::Unset, |it| it.get(setting)),
            Some(name) => regions
                .binary_search_by(|it| it.name.cmp(name))
                .map_or(Value::Unset, |at| regions[at].get(setting)),
        }
    }

    /// Returns the host of a region, or a host itself, with the place's class.
    pub fn host_of(&self, place: &Place) -> Option<Place> {
        let of_region = || Some(&*self.in_force.host_of(place.region.as_deref()?)?.name);
        let host = place.host_name().or_else(of_region)?;
        Some(Place::new(Some(Place::of_host(host)), place.class.clone()))
    }

    /// Returns the mode of a place itself, whatever those around it have.
    pub fn mode(&self, place: &Place) -> Mode {
        self.value(Setting::Mode, place).mode()
    }

    /// Returns the override of a setting.
    pub fn overridden(&self, setting: Setting, place: &Place) -> Option<&Override> {
        self.overrides.get(&(setting, place.clone()))
    }

    /// Returns the value that a setting has without its override.
    pub fn usual(&self, setting: Setting, place: &Place) -> Value {
        let hidden = self.overridden(setting, place);
        hidden.map_or_else(|| self.value(setting, place), |it| it.usual.clone())
    }

    /// Returns the capacity without its override.
    pub fn usual_capacity(&self) -> u64 {
        let usual = self.usual(Setting::Capacity, &Place::default());
        usual.number().unwrap_or(0)
    }

    /// Returns the capacity that was set by hand, until the calendar's next entry ends it.
    pub fn capacity_by_hand(&self) -> Option<u64> {
        let slots = self.budget.by_hand.map(|it| it.0);
        slots.filter(|_| slots == self.calendar_capacity)
    }

    /// Returns a change of this pool that names no setting yet.
    pub fn change(&self, place: &Place, layer: Layer) -> Set {
        Set::new(self.name(), place.clone(), layer)
    }

    /// Returns the edits that go with the way back to an earlier budget: they bring back the
    /// signals that the `undone` revisions have ended, and keep newer ones. The oldest comes first.
    pub fn signals_before(&self, undone: &[Revision], to: &PoolBudget) -> Vec<Edit> {
        let now = self.signals.iter();
        let mut all = BTreeMap::from_iter(now.map(|it| (it.0, Some(Value::from(*it.1)))));
        let mut ended = BTreeMap::new();
        for set in undone.iter().rev().flat_map(Revision::signals) {
            let values = set.values.iter().filter(|_| set.pool == self.name());
            ended.extend(set.place.region.iter().zip(values.map(|it| it.1.clone())));
        }
        let (before, after) = (self.budget.regions_by_name(), to.regions_by_name());
        let slots = |it: &&crate::RegionBudget| it.portal.slots;
        all.retain(|it, _| before.get(&***it).map(slots) != after.get(&***it).map(slots));
        all.extend(ended);
        all.retain(|it, _| after.contains_key(&***it));
        Vec::from_iter(all.into_iter().map(|(region, value)| {
            let mut set = self.change(&Place::region(region), Layer::Signal);
            set.values.push((Setting::PortalSlots, value));
            set.into()
        }))
    }
}
