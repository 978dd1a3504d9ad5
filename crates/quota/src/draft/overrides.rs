//! The settings that can be overridden, as changes.

use crate::budget::overrides::{Key, Value};
use crate::draft::PoolDraft;
use crate::limits::MAX_SLOTS;
use crate::messages::settings::change::{Change, SetPool};
use crate::messages::settings::edit::Edit;
use crate::messages::settings::place::Place;
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::state::State;

/// Returns the pool and the setting that a change sets, and the new value.
pub(crate) fn target(change: &Change) -> Option<(&str, Key, Value)> {
    Some(match change {
        Change::SetMode {
            pool,
            region,
            class,
            mode,
            reason,
        } => {
            let (region, class) = (region.clone(), class.clone());
            (
                pool,
                Key::Mode(Place { region, class }),
                Value::Mode(*mode, reason.clone()),
            )
        }
        Change::SetCapacity { pool, capacity }
        | Change::SetPool(SetPool {
            name: pool,
            capacity,
            ..
        }) => (pool, Key::Capacity, Value::Slots(Some(*capacity))),
        Change::SetRegion(set) => {
            let region = set.name.clone();
            (&set.pool, Key::Ceiling(region), Value::Slots(set.ceiling))
        }
        Change::SetPortal {
            pool,
            region,
            portal,
        } => {
            let region = region.clone();
            (pool, Key::PortalSlots(region), Value::Slots(portal.slots))
        }
        Change::SetRules { pool, rules } => (
            pool,
            Key::Sessions,
            Value::Sessions(rules.session, rules.reclaim),
        ),
        _ => return None,
    })
}

/// Returns the same change with another value of its setting.
pub(crate) fn with_value(mut change: Change, value: Value) -> Change {
    match (&mut change, value) {
        (Change::SetMode { mode, reason, .. }, Value::Mode(to, why)) => {
            (*mode, *reason) = (to, why)
        }
        (
            Change::SetCapacity { capacity, .. } | Change::SetPool(SetPool { capacity, .. }),
            Value::Slots(Some(slots)),
        ) => *capacity = slots,
        // The nominal may have risen since the ceiling was remembered.
        (Change::SetRegion(set), Value::Slots(slots)) => {
            set.ceiling = slots.map(|slots| slots.max(set.nominal));
        }
        (Change::SetPortal { portal, .. }, Value::Slots(slots)) => portal.slots = slots,
        (Change::SetRules { rules, .. }, Value::Sessions(session, reclaim)) => {
            (rules.session, rules.reclaim) = (session, reclaim);
        }
        _ => {}
    }
    change
}

impl PoolDraft {
    /// Returns the change that sets a setting to what it is. `None` if its region or class is gone.
    fn setting(&self, pool: &str, key: &Key) -> Option<Change> {
        Some(match key {
            Key::Mode(Place { region, class }) => {
                class
                    .iter()
                    .all(|class| self.rules.has_class(class))
                    .then_some(())?;
                let modes = self.modes_at(region.as_deref())?;
                super::settings::mode(pool, region.as_deref(), class.as_deref(), modes)
            }
            Key::Capacity => Change::SetCapacity {
                pool: pool.into(),
                capacity: self.capacity,
            },
            Key::Ceiling(region) => self.regions.get(region)?.terms(pool, region),
            Key::PortalSlots(region) => self.regions.get(region)?.portal(pool, region),
            Key::Sessions => self.rules(pool),
            // No released change sets them.
            Key::Rate(_) | Key::HostCapacity(_) => return None,
        })
    }

    /// Returns the value in force. `None` if the setting's region or class is gone.
    pub fn value(&self, key: &Key) -> Option<Value> {
        match key {
            Key::Rate(region) => Some(Value::Slots(
                self.regions.get(region)?.settings.new_users_per_minute,
            )),
            Key::HostCapacity(host) => Some(Value::Slots(Some(self.hosts.get(host)?.capacity))),
            _ => target(&self.setting("", key)?).map(|(_, _, value)| value),
        }
    }

    /// Whether a setting exists, and can have this value.
    pub fn can_have(&self, pool: &str, key: &Key, value: &Value) -> bool {
        match (key, value) {
            (Key::Rate(region), Value::Slots(rate)) => {
                let checked = RegionSetting::NewUsersPerMinute(*rate).check(str::to_owned);
                self.regions.contains_key(region) && checked.is_ok()
            }
            (Key::HostCapacity(host), Value::Slots(Some(slots))) => {
                self.hosts.contains_key(host) && *slots <= MAX_SLOTS
            }
            _ => self.change_to(pool, key, value).is_some(),
        }
    }

    /// The capacity into which the nominals must fit. An emergency doesn't hold their change up.
    pub(super) fn capacity_for_sums(&self, state: &State) -> u64 {
        if self.layers.is_some() {
            return self.largest_capacity();
        }
        let overridden = self
            .overrides
            .get(&Key::Capacity)
            .filter(|_| state.version() >= 5);
        overridden
            .and_then(|it| it.usual.limit())
            .unwrap_or(0)
            .max(self.capacity)
    }

    /// Returns the change that gives a setting this value. `None` if it can't have it.
    pub fn change_to(&self, pool: &str, key: &Key, value: &Value) -> Option<Change> {
        let change = with_value(self.setting(pool, key)?, value.clone());
        let fits = match (key, value) {
            (Key::Ceiling(_), Value::Slots(_)) => true,
            _ => target(&change)?.2 == *value,
        };
        (fits && change.check(str::to_owned).is_ok()).then_some(change)
    }

    /// Returns the edits that create the pool as a budget file has it: with its own values.
    pub fn budget(&self, name: &str) -> Vec<Edit> {
        let usual = |key: &Key| match &self.layers {
            Some(layers) => layers.get(key).map(|it| it.own.clone()),
            None => self.overrides.get(key).map(|it| it.usual.clone()),
        };
        let changes = self
            .all(name)
            .into_iter()
            .filter(|it| !matches!(it, Change::SetRules { .. } | Change::SetPortal { .. }));
        // These are left out while they have their defaults, which may be overrides.
        let portals = self
            .regions
            .iter()
            .map(|(region, it)| it.portal(name, region));
        let changes = changes.chain([self.rules(name)]).chain(portals);
        let mut all =
            Vec::from_iter(changes.map(
                |change| match target(&change).and_then(|it| usual(&it.1)) {
                    Some(value) => Edit::Change(with_value(change, value)),
                    None => Edit::Change(change),
                },
            ));
        for (region, it) in &self.regions {
            let mut settings = it.settings.clone();
            if let Some(rate) = usual(&Key::Rate(region.clone())) {
                settings.new_users_per_minute = rate.limit();
            }
            all.extend(
                settings
                    .all()
                    .into_iter()
                    .map(|it| Edit::Region(EditRegion::new(name, region, it))),
            );
        }
        all.extend(self.dates(name));
        all.retain(Edit::is_of_budget);
        all
    }
}
