//! Converts what a cluster has listed into budgets and their layers.

use std::collections::BTreeMap;

use quota::{
    Budget, CalendarEntry, Change, Edit, HostBudget, LivePool, Override, Place, PoolBudget,
    RegionBudget, Revision, Setting, Value,
};

use crate::names::non_empty;
use crate::queue::{mode, rules};
use crate::v1;

impl v1::ListPoolsResponse {
    /// Returns its pools with their layers.
    pub fn live(&self) -> Vec<LivePool> {
        live(&self.pools, &self.regions, &self.layers)
    }
}

impl v1::PreviewEditsResponse {
    /// Returns its pools with their layers. They have no calendar, bookings or tagged settings.
    pub fn live(&self) -> Vec<LivePool> {
        live(&self.pools, &[], &self.layers)
    }
}

impl From<v1::Revision> for Revision {
    fn from(it: v1::Revision) -> Self {
        let edits = it.pools.into_iter().filter_map(v1::Edit::known);
        Self::new(it.revision, it.replaced_unix_ms, edits.collect())
    }
}

type Details<'a> = BTreeMap<(&'a str, &'a str), &'a v1::RegionDetails>;

fn live(
    pools: &[v1::Pool],
    details: &[v1::RegionDetails],
    layers: &[v1::PoolLayers],
) -> Vec<LivePool> {
    let details = Details::from_iter(details.iter().map(|it| ((&*it.pool, &*it.name), it)));
    let (layers, none) = (
        BTreeMap::from_iter(layers.iter().map(|it| (&it.name, it))),
        v1::PoolLayers::default(),
    );
    Vec::from_iter(pools.iter().map(|pool| {
        let in_force = in_force(pool, &details);
        let layers = layers.get(&in_force.name).copied().unwrap_or(&none);
        let signals = layers.signals.iter();
        let by_hand = layers.plain_modes.iter().filter_map(|it| {
            let set = it.mode.as_ref()?;
            let mode = mode("mode", set.mode).ok()?;
            Some((place(&set.region, &set.class), (mode, it.until_unix_s)))
        });
        LivePool {
            budget: own(pool, in_force.clone(), layers),
            modes: modes(pool),
            calendar_capacity: layers.calendar_capacity,
            signals: signals.map(|it| (it.0.clone(), it.1.most)).collect(),
            by_hand: by_hand.collect(),
            overrides: overrides(pool, &in_force.name, &details),
            in_force,
        }
    }))
}

fn in_force(pool: &v1::Pool, details: &Details<'_>) -> PoolBudget {
    let status = pool.status.clone().unwrap_or_default();
    let region = |it: &v1::RegionStatus| {
        let reserves = it.reserves.iter().filter(|it| it.slots > 0);
        let mut holders = BTreeMap::from_iter(reserves.map(|it| (it.holder.clone(), it.slots)));
        let portal = it.portal.and_then(|it| it.settings);
        let details = details.get(&(&*status.name, &*it.name));
        RegionBudget {
            name: it.name.clone(),
            nominal: it.nominal,
            ceiling: it.ceiling,
            weight: it.weight,
            zone: it.zone.clone(),
            portal: portal.unwrap_or_default().into(),
            min_gates: it.min_gates(),
            // The shared reserve names no holder.
            reserve: holders.remove("").unwrap_or(0),
            holders,
            settings: details.map(|it| it.known_settings()).unwrap_or_default(),
        }
    };
    PoolBudget {
        capacity: status.capacity,
        ttl_ms: status.ttl_ms,
        drift_ppm: status.drift_ppm,
        regions: pool.regions.iter().map(region).collect(),
        hosts: Vec::from_iter(pool.hosts.iter().map(|it| HostBudget {
            name: it.name.clone(),
            capacity: it.capacity,
            regions: it.regions.iter().cloned().collect(),
        })),
        rules: (status.rules.clone())
            .and_then(|it| rules("rules", it).ok())
            .unwrap_or_default()
            .without_twins(),
        ..PoolBudget::new(&status.name)
    }
}

fn own(pool: &v1::Pool, mut in_force: PoolBudget, layers: &v1::PoolLayers) -> PoolBudget {
    let entries = pool.calendar.iter().filter_map(|it| it.entry.clone());
    in_force.set_entries(entries.flat_map(CalendarEntry::try_from));
    let mut budget = Budget::from(in_force);
    for edit in layers.own.iter().cloned().filter_map(v1::Edit::known) {
        budget.apply(&edit);
    }
    let mut own = budget.pools.into_iter().next().unwrap_or_default();
    own.tidy();
    own
}

fn modes(pool: &v1::Pool) -> BTreeMap<Place, Value> {
    let own = pool.status.iter();
    let own = own.map(|it| ("", it.mode, &it.reason, &it.class_modes));
    let regions = pool.regions.iter();
    let regions = regions.map(|it| (&*it.name, it.mode, &it.reason, &it.class_modes));
    let places = Vec::from_iter(pool.hosts.iter().map(|it| Place::of_host(&it.name)));
    let hosts = pool.hosts.iter().zip(&places);
    let hosts = hosts.map(|(it, place)| (&**place, it.mode, &it.reason, &it.class_modes));
    let all = own
        .chain(hosts)
        .chain(regions)
        .flat_map(|(region, own, why, classes)| {
            let classes = classes.iter().map(|it| (&*it.class, it.mode, &it.reason));
            let all = classes.chain([("", own, why)]);
            all.filter_map(move |(class, it, why)| {
                let value = Value::Mode(mode("mode", it).ok()?, why.clone());
                Some((place(region, class), value))
            })
        });
    all.collect()
}

fn overrides(
    pool: &v1::Pool,
    name: &str,
    details: &Details<'_>,
) -> BTreeMap<(Setting, Place), Override> {
    let listed = pool.overrides.iter().filter_map(|it| {
        let (setting, place, usual) = Change::try_from(it.usual.clone()?).ok()?.overridden()?;
        Some((setting, place, usual, it.until_unix_s))
    });
    let rates = pool.regions.iter().filter_map(|region| {
        let it = details.get(&(name, &*region.name))?.rate_override?;
        let (setting, place) = (Setting::NewUsersPerMinute, Place::region(&region.name));
        Some((setting, place, it.usual.into(), it.until_unix_s))
    });
    let hosts = pool.hosts.iter().filter_map(|it| {
        Some((
            Setting::HostCapacity,
            Place::host(&it.name),
            Value::Number(it.usual_capacity?),
            it.until_unix_s,
        ))
    });
    let all = listed.chain(rates).chain(hosts);
    all.map(|(setting, place, usual, until_s)| ((setting, place), Override { usual, until_s }))
        .collect()
}

fn place(region: &str, class: &str) -> Place {
    Place::new(non_empty(region.into()), non_empty(class.into()))
}

impl v1::Edit {
    /// Returns the edit, as far as this release knows it.
    fn known(self) -> Option<Edit> {
        match self.edit? {
            v1::edit::Edit::Set(it) => it.known().map(Edit::Set),
            other => crate::change::edit("edit", other.into()).ok(),
        }
    }
}
