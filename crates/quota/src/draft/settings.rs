//! Audit records of a request: each setting before and after its change.

use std::collections::BTreeMap;

use crate::budget::mode::Modes;
use crate::budget::passes;
use crate::draft::{Draft, PoolDraft, RegionDraft};
use crate::messages::audit::AuditEvent;
use crate::messages::refusal::Refusal;
use crate::messages::settings::access::AccessEntry;
use crate::messages::settings::calendar::CalendarEntry;
use crate::messages::settings::change::{Change, SetPool, SetRegion};
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::rules::Mode;
use crate::state::State;

impl Draft {
    /// Makes a change. Returns what it has changed, if anything.
    pub fn make(&mut self, state: &State, change: &Change) -> Result<Option<AuditEvent>, Refusal> {
        match self.write_layer(state, change) {
            Some(in_force) => self.record(state, &in_force, Self::change),
            None => self.record(state, change, Self::change_for_term),
        }
    }

    pub(super) fn record(
        &mut self,
        state: &State,
        change: &Change,
        make: fn(&mut Self, &State, &Change) -> Result<(), Refusal>,
    ) -> Result<Option<AuditEvent>, Refusal> {
        let before = self.settings(state, change).unwrap_or_default();
        make(self, state, change)?;
        let after = self.settings(state, change).unwrap_or_default();
        Ok((before != after).then(|| changed(before, after, change)))
    }

    /// Returns the changes that would restore the setting as it is now, or `None` if there is nothing yet.
    fn settings(&mut self, state: &State, change: &Change) -> Option<Vec<Change>> {
        let setting = match change {
            Change::SetPool(SetPool { name, .. }) => self.pool(state, name).ok()?.terms(name),
            Change::RemovePool { name } => return Some(self.pool(state, name).ok()?.all(name)),
            Change::SetRegion(SetRegion { pool, name, .. }) => self
                .pool(state, pool)
                .ok()?
                .regions
                .get(name)?
                .terms(pool, name),
            Change::RemoveRegion { pool, name } => {
                let region = self.pool(state, pool).ok()?.regions.get(name)?;
                return Some(region.all(pool, name));
            }
            Change::SetRules { pool, .. } => self.pool(state, pool).ok()?.rules(pool),
            Change::SetMode {
                pool,
                region,
                class,
                ..
            } => {
                let modes = self.pool(state, pool).ok()?.modes_at(region.as_deref())?;
                mode(pool, region.as_deref(), class.as_deref(), modes)
            }
            Change::SetCapacity { pool, .. } => Change::SetCapacity {
                pool: pool.clone(),
                capacity: self.pool(state, pool).ok()?.capacity,
            },
            Change::SetZone { pool, region, .. } => self
                .pool(state, pool)
                .ok()?
                .regions
                .get(region)?
                .zone(pool, region),
            Change::SetReserve {
                pool,
                region,
                holder,
                ..
            } => {
                let draft = self.pool(state, pool).ok()?.regions.get(region)?;
                draft.reserve(pool, region, holder.as_deref())
            }
            Change::SetPortal { pool, region, .. } => self
                .pool(state, pool)
                .ok()?
                .regions
                .get(region)?
                .portal(pool, region),
            Change::SetOption {
                pool,
                region,
                option,
            } => {
                let draft = self.pool(state, pool).ok()?.regions.get(region)?;
                set_option(pool, region, draft.options.get(*option))
            }
            Change::SetCalendar { pool, .. } => self.pool(state, pool).ok()?.calendar(pool),
            Change::SetPass { pool, pass } => {
                let all = &self.pool(state, pool).ok()?.passes;
                set_pass(pool, &all[passes::replaced(all, pass, state.version())?])
            }
            Change::RemovePass { pool, name } => {
                let at = self.removed_pass(state, pool, name).ok()?;
                set_pass(pool, &self.pool(state, pool).ok()?.passes[at])
            }
            Change::SetAccess(AccessEntry { name, .. }) | Change::RemoveAccess { name } => {
                Change::SetAccess(self.access.find(&state.access, name)?.clone())
            }
            Change::SetTerm { .. } => return None,
            Change::RecoverPool { name } => {
                let recovers = self.pool(state, name).ok()?.recovers;
                return recovers.then(|| vec![change.clone()]);
            }
        };
        Some(vec![setting])
    }
}

fn changed(mut before: Vec<Change>, after: Vec<Change>, change: &Change) -> AuditEvent {
    let mut after = match after.into_iter().next() {
        // This one has the defaults of a new pool.
        Some(pool @ Change::SetPool(_)) => pool,
        // An override can keep another value in force than the request's.
        Some(mode @ Change::SetMode { .. }) => mode,
        _ => change.clone(),
    };
    if let Change::SetCalendar { entries: new, .. } = &mut after
        && let [Change::SetCalendar { entries: old, .. }] = &mut before[..]
    {
        keep_differing(old, new);
    }
    AuditEvent::Changed { before, after }
}

/// Removes the entries that two calendars have in common. If only their order differs, both keep all entries.
fn keep_differing(old: &mut Vec<CalendarEntry>, new: &mut Vec<CalendarEntry>) {
    let missing_in = |other: &[CalendarEntry], of: &[CalendarEntry]| -> Vec<CalendarEntry> {
        let other = BTreeMap::from_iter(other.iter().map(|entry| (&entry.name, entry)));
        let missing = of.iter().filter(|it| other.get(&it.name) != Some(it));
        missing.cloned().collect()
    };
    let differing = (missing_in(new, old), missing_in(old, new));
    if !(differing.0.is_empty() && differing.1.is_empty()) {
        (*old, *new) = differing;
    }
}

impl PoolDraft {
    fn terms(&self, name: &str) -> Change {
        Change::SetPool(SetPool {
            name: name.into(),
            capacity: self.capacity,
            ttl_ms: Some(self.ttl_ms),
            drift_ppm: Some(self.drift_ppm),
        })
    }

    pub(super) fn rules(&self, name: &str) -> Change {
        Change::SetRules {
            pool: name.into(),
            rules: self.rules.clone(),
        }
    }

    fn calendar(&self, name: &str) -> Change {
        let entries = self.calendar.iter();
        Change::SetCalendar {
            pool: name.into(),
            entries: entries.clone().map(|one| one.entry.clone()).collect(),
            since_s: entries.map(|one| one.since_s).max().unwrap_or(0),
        }
    }

    /// The whole pool, without what a new one has anyway.
    pub(super) fn all(&self, name: &str) -> Vec<Change> {
        let others = |pool: &Self| {
            let mode = mode(name, None, None, &pool.modes);
            [pool.rules(name), mode, pool.calendar(name)]
        };
        let regions = self.regions.iter();
        let regions = regions.flat_map(|(region, draft)| draft.all(name, region));
        let mut all = vec![self.terms(name)];
        all.extend(without(others(self), &others(&Self::new())));
        all.extend(class_modes(name, None, &self.modes));
        all.extend(regions);
        all.extend(self.passes.iter().map(|known| set_pass(name, known)));
        all
    }
}

impl RegionDraft {
    pub(super) fn terms(&self, pool: &str, name: &str) -> Change {
        Change::SetRegion(SetRegion {
            pool: pool.into(),
            name: name.into(),
            nominal: self.nominal,
            ceiling: self.ceiling,
            weight: self.weight,
        })
    }

    fn zone(&self, pool: &str, name: &str) -> Change {
        Change::SetZone {
            pool: pool.into(),
            region: name.into(),
            zone: self.zone.clone(),
        }
    }

    pub(super) fn portal(&self, pool: &str, name: &str) -> Change {
        Change::SetPortal {
            pool: pool.into(),
            region: name.into(),
            portal: self.portal,
        }
    }

    fn reserve(&self, pool: &str, name: &str, holder: Option<&str>) -> Change {
        let slots = match holder {
            None => self.reserves.shared,
            Some(holder) => self.reserves.by_holder.get(holder).copied().unwrap_or(0),
        };
        Change::SetReserve {
            pool: pool.into(),
            region: name.into(),
            holder: holder.map(Into::into),
            slots,
        }
    }

    /// The whole region, without what a new one has anyway.
    fn all(&self, pool: &str, name: &str) -> Vec<Change> {
        let others = |region: &Self| {
            let mode = mode(pool, Some(name), None, &region.modes);
            let shared = region.reserve(pool, name, None);
            let portal = region.portal(pool, name);
            [mode, region.zone(pool, name), shared, portal]
        };
        let holders = self.reserves.by_holder.keys();
        let mut all = vec![self.terms(pool, name)];
        all.extend(without(others(self), &others(&Self::default())));
        all.extend(class_modes(pool, Some(name), &self.modes));
        let options = self.options.all().iter();
        all.extend(options.map(|option| set_option(pool, name, *option)));
        all.extend(holders.map(|holder| self.reserve(pool, name, Some(holder))));
        all
    }
}

/// The mode of a pool or region, or of one of its classes.
pub(crate) fn mode(pool: &str, region: Option<&str>, class: Option<&str>, modes: &Modes) -> Change {
    let status = modes.get(class);
    Change::SetMode {
        pool: pool.into(),
        region: region.map(Into::into),
        class: class.map(Into::into),
        mode: status.mode,
        reason: status.reason,
    }
}

/// The modes of the classes that are not open.
fn class_modes(pool: &str, region: Option<&str>, modes: &Modes) -> Vec<Change> {
    let classes = modes.classes.iter();
    let shut = classes.filter(|(_, status)| status.mode != Mode::Open);
    let modes = shut.map(|(class, _)| mode(pool, region, Some(class), modes));
    modes.collect()
}

fn set_option(pool: &str, region: &str, option: RegionOption) -> Change {
    Change::SetOption {
        pool: pool.into(),
        region: region.into(),
        option,
    }
}

fn set_pass(pool: &str, known: &PassStatus) -> Change {
    Change::SetPass {
        pool: pool.into(),
        pass: known.pass.clone(),
    }
}

fn without<const N: usize>(
    settings: [Change; N],
    defaults: &[Change],
) -> impl Iterator<Item = Change> {
    let settings = settings.into_iter();
    settings.filter(|setting| !defaults.contains(setting))
}
