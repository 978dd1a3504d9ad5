//! The parts of a cluster that a file leaves as they are.

use std::collections::BTreeSet;

use crate::limits::MAX_BOOKINGS;
use crate::messages::settings::budget::{Budget, PoolBudget, RegionBudget};
use crate::messages::settings::place::Place;
use crate::messages::settings::region::{Booking, RegionSetting};

impl Budget {
    /// Adds the cluster's pools, hosts, regions and roles that this budget doesn't name. They keep
    /// their hours.
    pub fn keep_others(&mut self, cluster: &Self) {
        for known in &cluster.pools {
            match self.pools.iter_mut().find(|it| it.name == known.name) {
                Some(pool) => pool.keep_others(known),
                None => self.pools.push(known.clone()),
            }
        }
        let named = BTreeSet::from_iter(self.access.iter().map(|it| it.name.clone()));
        let others = cluster.access.iter().filter(|it| !named.contains(&it.name));
        self.access.extend(others.cloned());
    }
}

impl PoolBudget {
    fn keep_others(&mut self, cluster: &Self) {
        let mut others = cluster.regions_by_name();
        for region in &self.regions {
            others.remove(&*region.name);
        }
        let mut hosts = cluster.hosts.clone();
        hosts.retain(|it| self.host(&it.name).is_none());
        let is_other = |place: &str| {
            others.contains_key(place)
                || hosts
                    .iter()
                    .any(|it| Some(&*it.name) == Place::host_in(place))
        };
        let mut names = BTreeSet::from_iter(self.calendar.iter().map(|it| it.name.clone()));
        for entry in &cluster.calendar {
            let Some(region) = entry.region.as_ref().filter(|it| is_other(it)) else {
                continue;
            };
            let mut entry = entry.clone();
            // Each part of a budget may have given its entries the same names.
            while !names.insert(entry.name.clone()) {
                entry.name = format!("{}/{region}", entry.name);
            }
            self.calendar.push(entry);
        }
        self.calendar.sort_by(|a, b| a.name.cmp(&b.name));
        self.regions.extend(others.into_values().cloned());
        for mut host in hosts {
            host.regions.retain(|it| self.host_of(it).is_none());
            *self.host_mut(&host.name) = host.clone();
        }
    }

    /// Adds the bookings that operators have made, unless this pool uses their names for its own.
    /// One that `is_over` stays only if it is in no one's way.
    pub fn keep_bookings(
        &mut self,
        cluster: &Self,
        is_over: impl Fn(&RegionBudget, &Booking) -> bool,
    ) {
        let known = cluster.regions_by_name();
        for region in &mut self.regions {
            let theirs = known.get(&*region.name).into_iter();
            let theirs = theirs.flat_map(|it| &it.settings.bookings);
            let theirs = theirs.filter(|it| it.stays());
            let (over, coming): (Vec<_>, Vec<_>) = theirs.partition(|it| is_over(region, it));
            let own = &mut region.settings;
            for it in coming {
                // An export or an earlier revision may be older than the operator's change.
                if own.booking(&it.name).is_none_or(Booking::stays) {
                    own.set(RegionSetting::Booking(it.clone()));
                }
            }
            // The audit trail would blame their removal on whoever applies the file.
            for it in over {
                let has_class = it.class.iter().all(|it| self.rules.has_class(&it.name));
                if has_class && own.booking(&it.name).is_none() && own.bookings.len() < MAX_BOOKINGS
                {
                    own.set(RegionSetting::Booking(it.clone()));
                }
            }
        }
    }

    /// Returns the pool without the bookings that operators have made.
    #[must_use]
    pub fn without_operators_bookings(mut self) -> Self {
        for region in &mut self.regions {
            region.settings.bookings.retain(|it| !it.stays());
        }
        self
    }
}
