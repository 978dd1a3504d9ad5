//! The edits that turn one budget into another, and the budget that edits lead to.

use std::collections::BTreeMap;
use std::mem::discriminant;

use crate::codec;
use crate::messages::settings::budget::{Budget, PoolBudget, RegionBudget};
use crate::messages::settings::calendar::{Action, CalendarEntry, When};
use crate::messages::settings::change::Change;
use crate::messages::settings::edit::Edit;
use crate::messages::settings::host::HostBudget;
use crate::messages::settings::layers::{EditPool, PoolEdit};
use crate::messages::settings::place::Place;
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::{Setting, Settings};
use crate::state::revisions::Revision;

const DAY_S: i64 = 24 * 60 * 60;

impl Budget {
    /// Returns the edits that turn `from` into this budget, at a time in seconds since 1970. They
    /// remove the pools, regions and roles that it lacks.
    pub fn edits(&self, from: &Self, now_s: i64) -> Vec<Edit> {
        let pools = self.pools.iter();
        let mut all = Vec::from_iter(pools.flat_map(|it| it.edits(from.pool(&it.name), now_s)));
        let known = BTreeMap::from_iter(from.access.iter().map(|it| (&it.name, it)));
        let named = BTreeMap::from_iter(self.access.iter().map(|it| (&it.name, it)));
        let roles = self.access.iter();
        let roles = roles.filter(|it| known.get(&it.name) != Some(it));
        all.extend(roles.map(|it| Change::SetAccess(it.clone()).into()));
        for name in from.pools.iter().map(|it| it.name.clone()) {
            let is_gone = self.pool(&name).is_none();
            all.extend(is_gone.then(|| Change::RemovePool { name }.into()));
        }
        let gone = known.into_keys().filter(|it| !named.contains_key(it));
        all.extend(
            gone.cloned()
                .map(|name| Change::RemoveAccess { name }.into()),
        );
        all
    }

    /// Takes the pools back by one revision.
    pub fn go_back(&mut self, to: &Revision) {
        for edit in &to.pools {
            // Up to cluster version 6, this began each pool.
            if let Edit::Change(Change::SetPool(it)) = edit {
                self.pools.retain(|known| known.name != it.name);
            }
            self.apply(edit);
        }
        self.pools.iter_mut().for_each(PoolBudget::tidy);
    }

    /// Makes an edit of the budget's layer, without any check. It adds a missing pool or region.
    pub fn apply(&mut self, edit: &Edit) {
        match edit {
            Edit::Set(set) if set.removes_host() => {
                self.pool_mut(&set.pool)
                    .hosts
                    .retain(|it| Some(&*it.name) != set.place.host_name());
            }
            Edit::Set(set) if set.layer == Layer::Budget => {
                let pool = self.pool_mut(&set.pool);
                let place: &mut dyn Settings = match &set.place.region {
                    Some(_) if let Some(name) = set.place.host_name() => pool.host_mut(name),
                    Some(name) => pool.region_mut(name),
                    None => pool,
                };
                for (setting, value) in set.values.iter().cloned() {
                    place.set(setting, value.unwrap_or_else(|| setting.default_value()));
                }
            }
            Edit::Change(Change::RemovePool { name }) => self.pools.retain(|it| it.name != *name),
            Edit::Change(Change::SetCalendar { pool, entries, .. }) => {
                self.pool_mut(pool).set_entries(entries.iter().cloned());
            }
            Edit::Change(Change::SetReserve {
                pool,
                region,
                holder: Some(holder),
                slots,
            }) => {
                let holders = &mut self.pool_mut(pool).region_mut(region).holders;
                holders.insert(holder.clone(), *slots);
                holders.retain(|_, it| *it > 0);
            }
            Edit::Change(change) => change
                .as_set()
                .into_iter()
                .for_each(|it| self.apply(&it.into())),
            Edit::Region(it) => {
                let region = self.pool_mut(&it.pool).region_mut(&it.region);
                region.settings.set(it.setting.clone());
            }
            Edit::Pool(EditPool {
                pool,
                edit: PoolEdit::Since(all),
            }) => self.pool_mut(pool).since_s.extend(all.iter().cloned()),
            Edit::Set(_) | Edit::Pool(_) => {}
        }
    }

    fn pool_mut(&mut self, name: &str) -> &mut PoolBudget {
        let at = self.pools.iter().rposition(|it| it.name == name);
        match at {
            Some(at) => &mut self.pools[at],
            None => self.pools.push_mut(PoolBudget::new(name)),
        }
    }
}

impl PoolBudget {
    /// Returns the edits that turn `from` into this pool. `None` stands for a new pool.
    pub fn edits(&self, from: Option<&Self>, now_s: i64) -> Vec<Edit> {
        let (name, new) = (&self.name, Self::default());
        let set = Set::new(name, Place::default(), Layer::Budget);
        let mut all = Vec::from_iter(differing(set, Setting::of_pools(), self, from));
        let from = from.unwrap_or(&new);
        let mut known = from.regions_by_name();
        for region in &self.regions {
            all.extend(region.edits(name, known.remove(&*region.name)));
        }
        for host in &self.hosts {
            let set = Set::new(name, Place::host(&host.name), Layer::Budget);
            all.extend(differing(
                set,
                Setting::of_hosts(),
                host,
                from.host(&host.name),
            ));
        }
        for host in from.hosts.iter().filter(|it| self.host(&it.name).is_none()) {
            let set = Set::new(name, Place::host(&host.name), Layer::Budget);
            all.push(set.without(Setting::HostCapacity).into());
        }
        if (&self.calendar, self.by_hand) != (&from.calendar, from.by_hand) {
            all.push(Edit::Change(Change::SetCalendar {
                pool: name.clone(),
                entries: self.entries(),
                since_s: now_s,
            }));
            all.extend(self.dates(from, now_s));
        }
        all.extend(known.into_keys().map(|region| {
            let (pool, name) = (name.clone(), region.into());
            Change::RemoveRegion { pool, name }.into()
        }));
        all
    }

    /// Returns the edit that lets a new entry count although its last date has passed. One that
    /// the cluster has goes on as before, under any name.
    fn dates(&self, from: &Self, now_s: i64) -> Option<Edit> {
        let what = |it: &CalendarEntry| {
            let is = |other: &Action| discriminant(&it.action) == discriminant(other);
            let action = [is(&Action::Open), is(&Action::Resume)];
            codec::append(Vec::new(), &(&it.region, &it.class, &it.when, action))
        };
        let known = from.calendar.iter();
        let known = known.filter_map(|it| Some((what(it), *from.since_s.get(&it.name)?)));
        let known = BTreeMap::from_iter(known);
        let dated = self.calendar.iter().filter(|it| it.can_be_late());
        let all = Vec::from_iter(dated.filter_map(|it| {
            let own = self.since_s.get(&it.name).or(known.get(&what(it)));
            let since_s = own.copied().or(may_be_over(it, now_s).then_some(i64::MIN));
            Some((it.name.clone(), since_s?))
        }));
        (!all.is_empty()).then(|| Edit::Pool(EditPool::new(&self.name, PoolEdit::Since(all))))
    }

    /// Returns the host of this name, and adds it if it is missing.
    pub fn host_mut(&mut self, name: &str) -> &mut HostBudget {
        match self.hosts.binary_search_by(|it| it.name.as_str().cmp(name)) {
            Ok(at) => &mut self.hosts[at],
            Err(at) => self.hosts.insert_mut(
                at,
                HostBudget {
                    name: name.into(),
                    ..HostBudget::default()
                },
            ),
        }
    }

    fn region_mut(&mut self, name: &str) -> &mut RegionBudget {
        let at = self.regions.iter().rposition(|it| it.name == name);
        match at {
            Some(at) => &mut self.regions[at],
            None => self.regions.push_mut(RegionBudget::new(name)),
        }
    }
}

impl RegionBudget {
    /// Returns the edits that turn `from` into this region. `None` stands for a new region.
    pub fn edits(&self, pool: &str, from: Option<&Self>) -> Vec<Edit> {
        let (name, new) = (&self.name, Self::default());
        let set = Set::new(pool, Place::region(name), Layer::Budget);
        let mut all = Vec::from_iter(differing(set, Setting::of_regions(), self, from));
        let from = from.unwrap_or(&new);
        let gone = from.holders.keys().map(|it| (it, &0));
        let gone = gone.filter(|it| !self.holders.contains_key(it.0));
        let holders = self.holders.iter();
        let holders = holders.filter(|it| from.holders.get(it.0) != Some(it.1));
        all.extend(gone.chain(holders).map(|(holder, &slots)| {
            Edit::Change(Change::SetReserve {
                pool: pool.into(),
                region: name.clone(),
                holder: Some(holder.clone()),
                slots,
            })
        }));
        let (before, after) = (&from.settings, &self.settings);
        let gone = before.bookings.iter().map(|it| &it.name);
        let gone = gone.filter(|it| after.booking(it).is_none()).cloned();
        let set = after.bookings.iter();
        let set = set
            .filter(|it| before.booking(&it.name) != Some(it))
            .cloned();
        let bookings = gone.map(RegionSetting::NoBooking);
        let bookings = bookings.chain(set.map(RegionSetting::Booking));
        all.extend(bookings.map(|it| Edit::Region(EditRegion::new(pool, name, it))));
        all
    }
}

/// Adds the settings in which a place differs, and those that create it if it is new.
fn differing<T: Settings + Default>(
    mut set: Set,
    settings: impl Iterator<Item = Setting>,
    to: &T,
    from: Option<&T>,
) -> Option<Edit> {
    let new = T::default();
    for setting in settings {
        let (value, creates) = (to.get(setting), setting.declared().is_required);
        if value != from.unwrap_or(&new).get(setting) || creates && from.is_none() {
            set = set.with(setting, value);
        }
    }
    (!set.values.is_empty()).then(|| set.into())
}

/// Whether an entry's last occurrence can have passed, in whichever time zone.
fn may_be_over(entry: &CalendarEntry, now_s: i64) -> bool {
    match &entry.when {
        When::At { unix_s } => *unix_s <= now_s,
        When::Dated { days, dates, .. } => {
            let later = i32::try_from(now_s / DAY_S + 2).ok();
            later.is_some_and(|it| dates.first_from(it, *days).is_none())
        }
        _ => false,
    }
}
