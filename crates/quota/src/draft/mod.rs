//! The budget as a request would leave it, built change by change.

mod access;
mod everyone;
mod layers;
pub(crate) mod overrides;
pub(crate) mod request;
mod set;
pub(crate) mod settings;

use std::collections::BTreeMap;

use smol_str::SmolStr;

use crate::budget::calendar::{Scheduled, keep_dates, replaced};
use crate::budget::host::HostTerms;
use crate::budget::layers::{Layers, Stack};
use crate::budget::mode::Modes;
use crate::budget::overrides::Overrides;
use crate::budget::passes;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::reserves::Reserves;
use crate::draft::access::AccessDraft;
use crate::index::CallerId;
use crate::limits::{DEFAULT_DRIFT_PPM, DEFAULT_TTL_MS, MAX_BOOKINGS, MAX_RESERVES};
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::budget::check_sums;
use crate::messages::settings::change::{Change, Term};
use crate::messages::settings::option::RegionOptions;
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::place::Place;
use crate::messages::settings::portal::PortalSettings;
use crate::messages::settings::region::{EditRegion, RegionSetting, RegionSettings};
use crate::messages::settings::rules::Rules;
use crate::state::State;

/// A pool after the changes.
#[derive(Debug, Clone)]
pub(crate) struct PoolDraft {
    pub capacity: u64,
    pub ttl_ms: u64,
    pub drift_ppm: u32,
    pub rules: Rules,
    pub modes: Modes,
    pub calendar: Vec<Scheduled>,
    pub overrides: Overrides,
    /// The term of the changes that follow.
    pub term: Option<Term>,
    pub layers: Option<Layers>,
    /// Whether an emergency limit counts only below the usual value, as from cluster version 7.
    pub has_caps: bool,
    /// Whether the changes that follow set the budget's own values. Then there is no `term`.
    pub sets_own: bool,
    /// Whether the nominals may exceed the capacity.
    pub is_lowered: bool,
    pub passes: Vec<PassStatus>,
    /// The region whose passes the changes that follow remove, if the request has named it.
    pub passes_of: Option<Option<String>>,
    pub regions: BTreeMap<String, RegionDraft>,
    /// By the names of their places.
    pub hosts: BTreeMap<String, HostTerms>,
    /// Whether this is another pool than the one that has the name now, if any.
    pub is_new: bool,
    /// Whether front-ends may have slots of the pool from a cluster whose data is lost.
    pub recovers: bool,
    /// Whether nominals and reserves have to be within the capacity, because the request sets one of them. Only
    /// `SetCapacity` can leave a capacity below their sum.
    pub has_new_sums: bool,
    /// Whether they have to be within the budget's own capacity, as in a file. A [`Change`] may
    /// count on a larger one of the calendar.
    pub has_own_sums: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RegionDraft {
    pub nominal: u64,
    pub ceiling: Option<u64>,
    pub weight: u32,
    pub modes: Modes,
    pub zone: String,
    pub portal: PortalSettings,
    pub options: RegionOptions,
    pub settings: RegionSettings,
    /// Only the configured slots count.
    pub reserves: Reserves,
}

/// Settings that a request touches, with its changes.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    /// Pools by name; `None` for a pool that the request removes.
    pub pools: BTreeMap<String, Option<PoolDraft>>,
    pub access: AccessDraft,
    /// The leader's wall clock, in seconds since 1970 (UTC).
    pub now_s: i64,
    /// Whether the request has only what an autoscaler sends, so that portals' slots are signals.
    pub has_signals: bool,
    /// Whether the last change has at most set a signal or a term.
    pub was_signal: bool,
    /// The caller, who removes only the passes of their own regions. `None` before version 6.
    pub author: Option<CallerId>,
}

impl Draft {
    /// Makes one change, whose fields were checked.
    pub fn change(&mut self, state: &State, change: &Change) -> Result<(), Refusal> {
        match change {
            Change::SetPool(set) => {
                let pool = self.pools.entry(set.name.clone());
                let pool = pool.or_insert_with(|| drafted(state, &set.name));
                let pool = pool.get_or_insert_with(|| PoolDraft {
                    layers: (state.version() >= 6).then(Layers::new),
                    has_caps: state.version() >= 7,
                    ..PoolDraft::new()
                });
                pool.capacity = set.capacity;
                pool.ttl_ms = set.ttl_ms.unwrap_or(pool.ttl_ms);
                pool.drift_ppm = set.drift_ppm.unwrap_or(pool.drift_ppm);
                pool.has_new_sums = true;
            }
            Change::RemovePool { name } => {
                self.pool(state, name)?;
                self.pools.insert(name.clone(), None);
            }
            Change::SetRegion(set) => {
                let pool = self.pool(state, &set.pool)?;
                let region = pool.regions.entry(set.name.clone()).or_default();
                // A region may be lowered while the sum is still too high.
                pool.has_new_sums |= set.nominal > region.nominal;
                (region.nominal, region.ceiling, region.weight) =
                    (set.nominal, set.ceiling, set.weight);
            }
            Change::RemoveRegion { pool, name } => {
                let draft = self.pool(state, pool)?;
                draft.region(pool, name)?;
                draft.regions.remove(name);
                draft
                    .hosts
                    .values_mut()
                    .for_each(|it| _ = it.regions.remove(name));
                draft.drop_orphaned_overrides();
                draft.drop_layers_of(name);
            }
            Change::SetRules { pool, rules } => self.pool(state, pool)?.set_rules(rules.clone()),
            Change::SetMode {
                pool,
                region,
                class,
                mode,
                reason,
            } => {
                let draft = self.pool(state, pool)?;
                if let Some(class) = class {
                    draft.check_class("set_mode.class", class)?;
                }
                let modes = match region {
                    None => &mut draft.modes,
                    Some(place) => match draft.hosts.contains_key(place) {
                        true => &mut draft.hosts.entry(place.clone()).or_default().modes,
                        false => &mut draft.region(pool, place)?.modes,
                    },
                };
                let status = modes.get_mut(class.as_deref());
                status.set(*mode, reason, state.now.second());
            }
            Change::SetCapacity { pool, capacity } => self.pool(state, pool)?.capacity = *capacity,
            Change::SetZone { pool, region, zone } => {
                let draft = self.pool(state, pool)?.region(pool, region)?;
                draft.zone.clone_from(zone);
            }
            Change::SetPortal {
                pool,
                region,
                portal,
            } => self.pool(state, pool)?.region(pool, region)?.portal = *portal,
            Change::SetOption {
                pool,
                region,
                option,
            } => {
                let draft = self.pool(state, pool)?.region(pool, region)?;
                draft.options.set(*option);
            }
            Change::SetReserve {
                pool,
                region,
                holder,
                slots,
            } => {
                let draft = self.pool(state, pool)?;
                draft.has_new_sums = true;
                let region = draft.region(pool, region)?;
                set_reserve(&mut region.reserves, holder.as_deref(), *slots)?;
            }
            Change::SetCalendar {
                pool,
                entries,
                since_s,
            } => {
                let now_s = self.now_s;
                let draft = self.pool(state, pool)?;
                let since_s = match *since_s {
                    // The protocol promises these 12 hours to a caller without a clock.
                    0 if draft.layers.is_some() => now_s - 12 * 60 * 60,
                    since_s => since_s,
                };
                let mut calendar = replaced(&draft.calendar, entries, since_s);
                if draft.layers.is_some() {
                    keep_dates(&draft.calendar, &mut calendar);
                }
                draft.calendar = calendar;
            }
            Change::SetTerm { pool, term } => {
                let draft = self.pool(state, pool)?;
                if *term == Term::Usual {
                    // A calendar's capacity may be below the nominals that the request has set.
                    draft.check_sums(state, pool)?;
                    draft.has_new_sums = false;
                }
                (draft.term, draft.sets_own) = (Some(*term), false);
                self.was_signal = draft.layers.is_some();
            }
            Change::SetAccess(entry) => self.access.set(entry),
            Change::RemoveAccess { name } => self.access.remove(&state.access, name)?,
            Change::RecoverPool { name } => {
                let pool = self.pool(state, name)?;
                if !pool.is_new {
                    let expected = "a pool that the same request adds";
                    return Err(invalid("recover_pool.name", format!("{name:?}"), expected));
                }
                pool.recovers = true;
            }
            Change::SetPass { pool, pass } => {
                let draft = self.pool(state, pool)?;
                if let Some(region) = &pass.region {
                    draft.region(pool, region)?;
                }
                draft.check_class("set_pass.pass.class", &pass.class)?;
                passes::set(&mut draft.passes, pass, state.version())?;
            }
            Change::RemovePass { pool, name } => {
                let at = self.removed_pass(state, pool, name)?;
                self.pool(state, pool)?.passes.remove(at);
            }
        }
        Ok(())
    }

    /// Makes an edit, whose fields were checked. Returns the setting that was in force before, and
    /// the edit with the one that is now. An override can keep both from being the request's.
    pub fn edit(
        &mut self,
        state: &State,
        edit: &EditRegion,
    ) -> Result<(RegionSetting, EditRegion), Refusal> {
        let now_s = self.now_s;
        let pool = self.pool(state, &edit.pool)?;
        let setting = match edit.setting.clone() {
            RegionSetting::NewUsersPerMinute(rate) if pool.layers.is_some() => {
                RegionSetting::NewUsersPerMinute(pool.rate_in_layers(&edit.region, rate, now_s))
            }
            RegionSetting::NewUsersPerMinute(rate) => {
                RegionSetting::NewUsersPerMinute(pool.rate_for_term(&edit.region, rate))
            }
            other => other,
        };
        let region = pool.region(&edit.pool, &edit.region)?;
        let before = region.settings.set(setting.clone());
        if !region.settings.is_within_limits() {
            return Err(Refusal::TooMany {
                what: format!("bookings of region {:?}", edit.region),
                most: MAX_BOOKINGS as u64,
            });
        }
        Ok((before, EditRegion::new(&edit.pool, &edit.region, setting)))
    }

    /// Returns the position of the pass that a removal means.
    pub(super) fn removed_pass(
        &mut self,
        state: &State,
        pool: &str,
        name: &str,
    ) -> Result<usize, Refusal> {
        let author = self.author.and_then(|it| state.access.get(it));
        let draft = self.pool(state, pool)?;
        passes::removed(&draft.passes, (pool, name), |region| {
            draft
                .passes_of
                .as_ref()
                .is_none_or(|it| it.as_deref() == region)
                && author.is_none_or(|it| it.has(pool, region))
        })
    }

    /// The draft of a pool, which must exist.
    pub fn pool(&mut self, state: &State, name: &str) -> Result<&mut PoolDraft, Refusal> {
        let pool = self.pools.entry(name.into());
        let pool = pool.or_insert_with(|| drafted(state, name));
        pool.as_mut()
            .ok_or_else(|| Refusal::NoSuchPool { pool: name.into() })
    }
}

impl PoolDraft {
    pub fn new() -> Self {
        Self {
            capacity: 0,
            ttl_ms: DEFAULT_TTL_MS,
            drift_ppm: DEFAULT_DRIFT_PPM,
            rules: Rules::default(),
            modes: Modes::default(),
            calendar: Vec::new(),
            overrides: Overrides::new(),
            term: None,
            layers: None,
            has_caps: false,
            sets_own: false,
            is_lowered: false,
            passes: Vec::new(),
            passes_of: None,
            regions: BTreeMap::new(),
            hosts: BTreeMap::new(),
            is_new: true,
            recovers: false,
            has_new_sums: true,
            has_own_sums: false,
        }
    }

    /// Refuses nominals and reserves that add up to more than the capacity.
    pub fn check_sums(&self, state: &State, name: &str) -> Result<(), Refusal> {
        let nominals: u64 = self.regions.values().map(|region| region.nominal).sum();
        let reserves = self
            .regions
            .values()
            .map(|region| region.reserves.configured());
        let reserves: u64 = reserves.fold(0, u64::saturating_add);
        match self.has_new_sums {
            true => check_sums(name, (nominals, reserves), self.capacity_for_sums(state)),
            false => Ok(()),
        }
    }

    /// Replaces the rules, and forgets the modes of classes that they lack.
    fn set_rules(&mut self, rules: Rules) {
        let regions = self.regions.values_mut().map(|region| &mut region.modes);
        let hosts = self.hosts.values_mut().map(|host| &mut host.modes);
        for modes in regions.chain(hosts).chain([&mut self.modes]) {
            modes.keep_classes_of(&rules);
        }
        self.rules = rules;
        self.drop_orphaned_overrides();
        self.drop_layers_of_classes();
    }

    /// Refuses a booking for a class that the rules don't have, or would no longer have.
    pub fn check_booked_classes(&self) -> Result<(), Refusal> {
        for (name, region) in &self.regions {
            for booking in &region.settings.bookings {
                let lacking = booking
                    .class
                    .as_ref()
                    .filter(|it| !self.rules.has_class(&it.name));
                if let Some(class) = lacking {
                    let field = format!("class of booking {:?} in region {name:?}", booking.name);
                    return self.check_class(&field, &class.name);
                }
            }
        }
        Ok(())
    }

    /// Returns the sum of all nominals and reserves.
    pub fn owned(&self) -> u64 {
        let regions = self.regions.values();
        let owned = regions.flat_map(|it| [it.nominal, it.reserves.configured()]);
        owned.fold(0, u64::saturating_add)
    }

    /// Returns the places whose mode was ever set, or has an entry in the calendar.
    pub fn places(&self) -> impl Iterator<Item = Place> {
        let regions = self
            .regions
            .iter()
            .map(|(name, it)| (Some(name), &it.modes));
        let set = regions
            .chain([(None, &self.modes)])
            .flat_map(|(region, modes)| {
                let classes = modes.classes.keys().map(Some).chain([None]);
                classes.map(move |class| Place::new(region.cloned(), class.cloned()))
            });
        set.chain(self.calendar.iter().map(|it| it.entry.place()))
    }

    /// Refuses a class that the rules don't have.
    pub fn check_class(&self, field: &str, class: &str) -> Result<(), Refusal> {
        if self.rules.has_class(class) {
            return Ok(());
        }
        let names = self.rules.class_names();
        let expected = format!("a class of the pool's rules: {names:?}");
        Err(invalid(field, format!("{class:?}"), expected))
    }

    /// Returns the modes of a region or host, or else those of the pool.
    pub fn modes_at(&self, place: Option<&str>) -> Option<&Modes> {
        let Some(place) = place else {
            return Some(&self.modes);
        };
        let host = self.hosts.get(place).map(|it| &it.modes);
        host.or_else(|| Some(&self.regions.get(place)?.modes))
    }

    /// The draft of a region, which must exist.
    pub fn region(&mut self, pool: &str, name: &str) -> Result<&mut RegionDraft, Refusal> {
        self.regions
            .get_mut(name)
            .ok_or_else(|| Refusal::NoSuchRegion {
                pool: pool.into(),
                region: name.into(),
            })
    }
}

/// The draft of a pool before any change.
pub(crate) fn drafted(state: &State, name: &str) -> Option<PoolDraft> {
    let pool: &Pool = state.find_pool(name)?;
    let region = |r: &Region| RegionDraft {
        nominal: r.nominal,
        ceiling: r.ceiling,
        weight: r.weight,
        modes: r.modes.clone(),
        zone: r.zone.clone(),
        portal: r.portal,
        options: r.options.clone(),
        settings: r.settings.clone(),
        reserves: r.reserves.clone(),
    };
    let regions = pool
        .regions_by_name()
        .map(|r| (r.name.to_string(), region(r)));
    let (mut layers, has_caps) = (pool.layers.clone(), state.version() >= 7);
    // Limits from before the upgrade follow, as far as that changes nothing in force.
    let stacks = layers.iter_mut().flat_map(Layers::values_mut);
    let caps = stacks.filter(|it| has_caps && !it.is_above_usual());
    caps.for_each(Stack::make_cap);
    Some(PoolDraft {
        capacity: pool.capacity,
        ttl_ms: pool.ttl_ms,
        drift_ppm: pool.drift_ppm,
        rules: pool.rules.without_twins(),
        modes: pool.modes.clone(),
        calendar: pool.calendar.clone(),
        overrides: pool.overrides.clone(),
        term: None,
        layers,
        has_caps,
        sets_own: false,
        is_lowered: false,
        passes: pool.passes.clone(),
        passes_of: None,
        regions: regions.collect(),
        hosts: pool
            .hosts
            .all
            .iter()
            .map(|it| (it.place.clone(), it.terms.clone()))
            .collect(),
        is_new: false,
        recovers: false,
        has_new_sums: false,
        has_own_sums: false,
    })
}

fn set_reserve(reserves: &mut Reserves, holder: Option<&str>, slots: u64) -> Result<(), Refusal> {
    match holder {
        None => reserves.shared = slots,
        Some(holder) if slots == 0 => {
            reserves.by_holder.remove(holder);
        }
        Some(holder)
            if !reserves.by_holder.contains_key(holder)
                && reserves.by_holder.len() >= MAX_RESERVES =>
        {
            return Err(Refusal::TooMany {
                what: "reserves of one region".into(),
                most: MAX_RESERVES as u64,
            });
        }
        Some(holder) => {
            reserves.by_holder.insert(SmolStr::from(holder), slots);
        }
    }
    Ok(())
}
