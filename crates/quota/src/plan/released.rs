//! Converts between a [`Set`] and the changes of cluster versions up to 6.
//!
//! Stored revisions and audit records have those changes. During an upgrade, the nodes take no
//! others.

use crate::messages::settings::budget::{Budget, PoolBudget, RegionBudget};
use crate::messages::settings::change::{Change, SetPool, SetRegion, Term};
use crate::messages::settings::edit::Edit;
use crate::messages::settings::layers::{EditPool, PoolEdit};
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::place::Place;
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::{Setting, Settings};
use crate::messages::settings::value::{Stored as _, Value};
use crate::plan::live::LivePool;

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

impl LivePool {
    /// Returns a request as the cluster of these pools takes it.
    pub fn request(pools: &[Self], edits: Vec<Edit>) -> Vec<Edit> {
        if pools.iter().all(|it| it.version >= 7) {
            return edits;
        }
        let mut budget = Budget::default();
        budget
            .pools
            .extend(pools.iter().map(|it| it.budget.clone()));
        let mut all = Vec::new();
        for edit in edits {
            budget.apply(&edit);
            let Edit::Set(set) = &edit else {
                all.push(edit);
                continue;
            };
            let live = pools.iter().find(|it| it.name() == set.pool);
            let own = budget.pool(&set.pool);
            let own = own.filter(|_| set.layer == Layer::Budget);
            match (own, live) {
                (Some(own), _) => {
                    // All values of a new pool are its own.
                    all.extend(live.map(|it| it.pool_edit(PoolEdit::Own)));
                    all.extend(changes(set, own, true));
                }
                (None, Some(live)) => all.extend(live.released(set)),
                (None, None) => all.push(edit),
            }
        }
        all
    }

    /// Converts a change of a higher layer. Its messages repeat the other values in force.
    fn released(&self, set: &Set) -> Vec<Edit> {
        let mut after = self.in_force.clone();
        after
            .regions
            .retain(|it| Some(&it.name) == set.place.region.as_ref());
        let (mut all, mut named) = (Vec::new(), set.clone());
        named.values.clear();
        for (setting, value) in set.values.iter().cloned() {
            let key = setting.key(&set.place);
            match (value, set.layer) {
                (Some(value), _) => named = named.with(setting, value),
                // That edit would end a mode by hand too.
                (None, Layer::Override { .. }) if setting == Setting::Mode => {
                    named = named.with(setting, self.usual(setting, &set.place));
                    named.layer = Layer::ByHand;
                }
                (None, Layer::Signal) => {}
                (None, Layer::ByHand) if setting == Setting::Capacity => {
                    all.push(Edit::Change(Change::SetCalendar {
                        pool: set.pool.clone(),
                        entries: self.budget.calendar.clone(),
                        since_s: 0,
                    }));
                }
                (None, _) => all.extend(key.map(|it| self.pool_edit(PoolEdit::EndOverride(it)))),
            }
        }
        let term = |term| {
            let pool = set.pool.clone();
            Edit::Change(Change::SetTerm { pool, term })
        };
        all.extend(named.values.first().map(|it| match (named.layer, it.0) {
            (Layer::Override { until_s }, _) => term(Term::Override { until_s }),
            // It ends the term of earlier changes.
            (_, Setting::Mode) => self.pool_edit(PoolEdit::Own),
            _ => term(Term::Usual),
        }));
        for (setting, value) in named
            .values
            .iter()
            .filter_map(|it| Some((it.0, it.1.clone()?)))
        {
            after.set(setting, value.clone());
            after
                .regions
                .iter_mut()
                .for_each(|it| it.set(setting, value.clone()));
        }
        all.extend(changes(&named, &after, false));
        all
    }

    fn pool_edit(&self, edit: PoolEdit) -> Edit {
        Edit::Pool(EditPool::new(self.name(), edit))
    }
}

/// Returns the messages that carry the settings of a change, with the values that a pool has.
fn changes(set: &Set, pool: &PoolBudget, is_own: bool) -> Vec<Edit> {
    let (name, new) = (|| set.pool.clone(), RegionBudget::default());
    let region = || set.place.region.clone().unwrap_or_default();
    let own = pool.region(&region()).unwrap_or(&new);
    let tagged = |it| Edit::Region(EditRegion::new(&set.pool, &region(), it));
    let mut all = Vec::new();
    for (setting, value) in &set.values {
        let edit = Edit::Change(match (setting, value) {
            (Setting::Mode, Some(Value::Mode(mode, reason))) => Change::SetMode {
                pool: name(),
                region: set.place.region.clone(),
                class: set.place.class.clone(),
                mode: *mode,
                reason: reason.clone(),
            },
            (Setting::Capacity, _) if !is_own => Change::SetCapacity {
                pool: name(),
                capacity: pool.capacity,
            },
            (Setting::Capacity | Setting::TtlMs | Setting::DriftPpm, _) => {
                Change::SetPool(SetPool {
                    name: name(),
                    capacity: pool.capacity,
                    ttl_ms: Some(pool.ttl_ms),
                    drift_ppm: Some(pool.drift_ppm),
                })
            }
            (it, _) if is_rule(*it) => Change::SetRules {
                pool: name(),
                rules: pool.rules.clone(),
            },
            (Setting::Nominal | Setting::Ceiling | Setting::Weight, _) => {
                Change::SetRegion(SetRegion {
                    pool: name(),
                    name: region(),
                    nominal: own.nominal,
                    ceiling: own.ceiling,
                    weight: own.weight,
                })
            }
            (Setting::Zone, _) => Change::SetZone {
                pool: name(),
                region: region(),
                zone: own.zone.clone(),
            },
            (Setting::Reserve, _) => Change::SetReserve {
                pool: name(),
                region: region(),
                holder: None,
                slots: own.reserve,
            },
            (Setting::MinGates, _) => Change::SetOption {
                pool: name(),
                region: region(),
                option: RegionOption::MinGates(own.min_gates),
            },
            (Setting::PortalSlots | Setting::PortalSlowMs, _) => Change::SetPortal {
                pool: name(),
                region: region(),
                portal: own.portal,
            },
            (Setting::LendingLimit, _) => {
                all.push(tagged(RegionSetting::LendingLimit(
                    own.settings.lending_limit,
                )));
                continue;
            }
            (Setting::NewUsersPerMinute, _) => {
                let rate = own.settings.new_users_per_minute;
                all.push(tagged(RegionSetting::NewUsersPerMinute(rate)));
                continue;
            }
            // The nodes refuse a newer setting, and say why.
            _ => return vec![set.clone().into()],
        });
        all.extend((!all.contains(&edit)).then_some(edit));
    }
    all
}
