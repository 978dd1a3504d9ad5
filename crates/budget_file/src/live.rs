//! A cluster's budget as a file would have it: today's, the usual one, or an earlier one.

use api::v1;
use api::v1::change::Change;
use api::v1::edit::Edit;
use quota::EditRegion;

use super::budget::Budget;
use super::pool::Pool;
use super::region::Region;
use super::settings::Settings;

impl Budget {
    /// Returns the budget of a cluster's pools, without roles.
    pub fn of_cluster(pools: &[v1::Pool], settings: Settings) -> Self {
        let mut budget = Self::of(Pool::new("", 0));
        budget.pools = pools.iter().map(Pool::with_regions).collect();
        budget.settings = settings;
        budget
    }
}

impl Pool {
    /// Converts a pool of the cluster, with its regions.
    pub fn with_regions(pool: &v1::Pool) -> Self {
        Self {
            regions: pool.regions.iter().map(Region::from).collect(),
            ..pool.into()
        }
    }
}

/// Returns a pool with the usual values of its overridden limits. Modes stay: a file has none.
pub fn usual(pool: &v1::Pool) -> v1::Pool {
    let mut usual = pool.clone();
    for change in pool.overrides.iter().filter_map(v1::Override::change) {
        patch(&mut usual, change.clone());
    }
    usual
}

/// Takes pools and their settings back by one revision.
pub fn go_back(pools: &mut Vec<v1::Pool>, settings: &mut Settings, to: &v1::Revision) {
    for edit in to.pools.iter().filter_map(|it| it.edit.clone()) {
        match edit {
            Edit::Change(v1::Change {
                change: Some(change),
            }) => {
                if let Change::SetPool(v1::SetPool { name, .. })
                | Change::RemovePool(v1::RemovePool { name }) = &change
                {
                    pools.retain(|it| it.status.as_ref().is_some_and(|it| it.name != *name));
                    pools.extend(matches!(change, Change::SetPool(_)).then(v1::Pool::default));
                    settings.0.remove(name);
                }
                if let Some(pool) = pools.last_mut() {
                    patch(pool, change);
                }
            }
            Edit::Region(it) => {
                if let Some(setting) = it.setting.and_then(v1::RegionSetting::known) {
                    settings.set(EditRegion::new(&it.pool, &it.region, setting));
                }
            }
            _ => {}
        }
    }
}

/// Gives a pool what a change sets, if a file can set that.
fn patch(pool: &mut v1::Pool, change: Change) {
    let status = pool.status.get_or_insert_default();
    match change {
        Change::SetPool(it) => {
            (status.name, status.capacity) = (it.name, it.capacity);
            status.ttl_ms = it.ttl_ms.unwrap_or(status.ttl_ms);
            status.drift_ppm = it.drift_ppm.unwrap_or(status.drift_ppm);
        }
        Change::SetCapacity(it) => status.capacity = it.capacity,
        Change::SetRules(it) => status.rules = it.rules,
        Change::SetCalendar(it) => {
            let listed = |entry| v1::CalendarStatus {
                entry: Some(entry),
                ..Default::default()
            };
            pool.calendar = it.entries.into_iter().map(listed).collect();
        }
        Change::SetRegion(it) => {
            let own = region(pool, it.name);
            (own.nominal, own.ceiling, own.weight) =
                (it.nominal, it.ceiling, it.weight.unwrap_or(1));
        }
        Change::SetZone(it) => region(pool, it.region).zone = it.zone,
        Change::SetPortal(it) => {
            region(pool, it.region)
                .portal
                .get_or_insert_default()
                .settings = it.portal
        }
        Change::SetOption(it) => region(pool, it.region).options.extend(it.option),
        Change::SetReserve(v1::SetReserve {
            region: name,
            holder,
            slots,
            ..
        }) => {
            region(pool, name).reserves.push(v1::Reserve {
                holder,
                slots,
                ..Default::default()
            });
        }
        _ => {}
    }
}

fn region(pool: &mut v1::Pool, name: String) -> &mut v1::RegionStatus {
    let regions = &mut pool.regions;
    let at = regions
        .binary_search_by(|it| it.name.cmp(&name))
        .unwrap_or_else(|at| {
            regions.insert(
                at,
                v1::RegionStatus {
                    name,
                    ..Default::default()
                },
            );
            at
        });
    &mut regions[at]
}
