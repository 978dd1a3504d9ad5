//! Reads the changes of cluster versions up to 6 as a [`Set`]. Stored revisions and audit records
//! have those changes.

use crate::messages::settings::budget::PoolBudget;
use crate::messages::settings::change::Change;
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::place::Place;
use crate::messages::settings::region::RegionSetting;
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::{Setting, Settings};
use crate::messages::settings::value::{Stored as _, Value};

impl Change {
    /// Returns the settings that it names, as a change of the budget. It has no layer of its own.
    pub fn as_set(&self) -> Option<Set> {
        let of_pool = |pool| Set::new(pool, Place::default(), Layer::Budget);
        let of_region = |pool, name| Set::new(pool, Place::region(name), Layer::Budget);
        Some(match self {
            Self::SetPool(it) => {
                let mut set = of_pool(&it.name)
                    .with(Setting::Capacity, it.capacity.value())
                    .with(Setting::TtlMs, it.ttl_ms)
                    .with(Setting::DriftPpm, it.drift_ppm.value());
                set.values.retain(|it| it.1 != Some(Value::Unset));
                set
            }
            Self::SetCapacity { pool, capacity } => {
                of_pool(pool).with(Setting::Capacity, capacity.value())
            }
            Self::SetRules { pool, rules } => {
                let mut own = PoolBudget::default();
                own.rules.clone_from(rules);
                let rules = Setting::of_pools().filter(|it| is_rule(*it));
                rules.fold(of_pool(pool), |set, it| set.with(it, own.get(it)))
            }
            Self::SetRegion(it) => of_region(&it.pool, &it.name)
                .with(Setting::Nominal, it.nominal.value())
                .with(Setting::Ceiling, it.ceiling)
                .with(Setting::Weight, it.weight.value()),
            Self::SetZone { pool, region, zone } => {
                of_region(pool, region).with(Setting::Zone, zone.value())
            }
            Self::SetReserve {
                pool,
                region,
                holder: None,
                slots,
            } => of_region(pool, region).with(Setting::Reserve, slots.value()),
            Self::SetPortal {
                pool,
                region,
                portal,
            } => of_region(pool, region)
                .with(Setting::PortalSlowMs, portal.slow_ms.value())
                .with(Setting::PortalSlots, portal.slots),
            Self::SetOption {
                pool,
                region,
                option: RegionOption::MinGates(count),
            } => of_region(pool, region).with(Setting::MinGates, count.value()),
            _ => return None,
        })
    }

    /// Returns the setting whose override it ends, its place, and the value that it brings back.
    pub fn overridden(self) -> Option<(Setting, Place, Value)> {
        if let Self::SetMode {
            region,
            class,
            mode,
            reason,
            ..
        } = self
        {
            return Some((
                Setting::Mode,
                Place::new(region, class),
                Value::Mode(mode, reason),
            ));
        }
        let set = self.as_set()?;
        let mut values = set.values.into_iter();
        let (setting, value) =
            values.find(|it| it.0.declared().has_override && it.0 != Setting::Reclaim)?;
        Some((setting, set.place, value?))
    }
}

impl RegionSetting {
    /// Returns the setting that it names and its value, unless it is about bookings.
    pub fn as_value(&self) -> Option<(Setting, Value)> {
        match self {
            Self::LendingLimit(it) => Some((Setting::LendingLimit, it.value())),
            Self::NewUsersPerMinute(it) => Some((Setting::NewUsersPerMinute, it.value())),
            _ => None,
        }
    }
}

fn is_rule(setting: Setting) -> bool {
    (Setting::PriorityAfterS..=Setting::Classes).contains(&setting)
}
