//! A budget: the pools, regions and roles of a file.

use std::collections::BTreeMap;

use crate::limits::{DEFAULT_DRIFT_PPM, DEFAULT_TTL_MS};
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::access::AccessEntry;
use crate::messages::settings::calendar::{Action, CalendarEntry, SET_BY_HAND, When};
use crate::messages::settings::host::HostBudget;
use crate::messages::settings::place::Place;
use crate::messages::settings::portal::PortalSettings;
use crate::messages::settings::region::RegionSettings;
use crate::messages::settings::rules::Rules;

/// Pools and roles. A file's reader makes one, `export` prints one, and `apply` compares two.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Budget {
    /// The pools.
    pub pools: Vec<PoolBudget>,
    /// Who has which role. A budget without any leaves a cluster's roles alone.
    pub access: Vec<AccessEntry>,
}

/// A pool. Each [`Setting`](crate::Setting) explains its field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolBudget {
    /// Its name.
    pub name: String,
    /// Slots that it can carry.
    pub capacity: u64,
    /// A lease's lifetime, in milliseconds.
    pub ttl_ms: u64,
    /// The highest clock drift, in parts per million.
    pub drift_ppm: u32,
    /// The rules for its users.
    pub rules: Rules,
    /// Its regions.
    pub regions: Vec<RegionBudget>,
    /// Its hosts, by name.
    pub hosts: Vec<HostBudget>,
    /// By name.
    pub calendar: Vec<CalendarEntry>,
    /// When a cluster got the entries that have a last date, by name. Up to release 0.6.0, an entry
    /// that came after that date had no effect.
    pub since_s: BTreeMap<String, i64>,
    /// The capacity that a command has last set by hand, and when. No export has it, but an undo
    /// takes it back.
    pub by_hand: Option<(u64, i64)>,
}

/// A region. Each [`Setting`](crate::Setting) explains its field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegionBudget {
    /// Its name.
    pub name: String,
    /// Slots guaranteed.
    pub nominal: u64,
    /// Most slots that it may hold.
    pub ceiling: Option<u64>,
    /// Its part in what is lent.
    pub weight: u32,
    /// Its time zone; empty if it has none of its own.
    pub zone: String,
    /// How its portal is judged.
    pub portal: PortalSettings,
    /// Gates that must report.
    pub min_gates: u32,
    /// Slots set aside for all its front-ends together.
    pub reserve: u64,
    /// Slots set aside for one front-end each, by its name.
    pub holders: BTreeMap<String, u64>,
    /// Its bookings and further settings. No booking claims slots here.
    pub settings: RegionSettings,
}

impl Default for PoolBudget {
    fn default() -> Self {
        Self::new("")
    }
}

impl Default for RegionBudget {
    fn default() -> Self {
        Self::new("")
    }
}

impl Budget {
    /// Returns the pool of this name.
    pub fn pool(&self, name: &str) -> Option<&PoolBudget> {
        self.pools.iter().find(|it| it.name == name)
    }
}

impl From<PoolBudget> for Budget {
    fn from(pool: PoolBudget) -> Self {
        Self {
            pools: vec![pool],
            access: Vec::new(),
        }
    }
}

impl PoolBudget {
    /// Returns a pool with the defaults, and without slots.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            capacity: 0,
            ttl_ms: DEFAULT_TTL_MS,
            drift_ppm: DEFAULT_DRIFT_PPM,
            rules: Rules::default(),
            regions: Vec::new(),
            hosts: Vec::new(),
            calendar: Vec::new(),
            since_s: BTreeMap::new(),
            by_hand: None,
        }
    }

    /// Returns the region of this name.
    pub fn region(&self, name: &str) -> Option<&RegionBudget> {
        self.regions.iter().find(|it| it.name == name)
    }

    /// Returns its regions by their names.
    pub fn regions_by_name(&self) -> BTreeMap<&str, &RegionBudget> {
        self.regions.iter().map(|it| (&*it.name, it)).collect()
    }

    /// Returns the sum of all nominals and reserves.
    pub fn promised(&self) -> u64 {
        let (nominals, reserves) = self.sums();
        nominals.saturating_add(reserves)
    }

    fn sums(&self) -> (u64, u64) {
        let sum =
            |of: fn(&RegionBudget) -> u64| self.regions.iter().map(of).fold(0, u64::saturating_add);
        (sum(|it| it.nominal), sum(RegionBudget::reserves))
    }

    /// Refuses rules that contradict each other.
    ///
    /// # Errors
    /// Names the setting by its key.
    pub fn check_rules(&self) -> Result<(), Refusal> {
        self.rules.check(str::to_owned)
    }

    /// Refuses nominals and reserves that exceed the pool's capacity.
    ///
    /// # Errors
    /// Has their sums.
    pub fn check_sums(&self) -> Result<(), Refusal> {
        check_sums(&self.name, self.sums(), self.capacity)
    }

    /// Replaces the calendar by entries as a cluster has them: in any order, and with one for the
    /// capacity by hand.
    pub fn set_entries(&mut self, entries: impl IntoIterator<Item = CalendarEntry>) {
        (self.calendar, self.by_hand) = (Vec::new(), None);
        for entry in entries {
            match (&entry.when, &entry.action) {
                (When::At { unix_s }, Action::SetCapacity(slots)) if entry.name == SET_BY_HAND => {
                    self.by_hand = Some((*slots, *unix_s));
                }
                _ => self.calendar.push(entry),
            }
        }
        self.calendar.sort_by(|a, b| a.name.cmp(&b.name));
    }

    /// Returns the calendar as a cluster has it.
    pub fn entries(&self) -> Vec<CalendarEntry> {
        let mut all = self.calendar.clone();
        if let Some((slots, unix_s)) = self.by_hand {
            all.retain(|it| it.name != SET_BY_HAND);
            let at = all.partition_point(|it| *it.name < *SET_BY_HAND);
            all.insert(at, CalendarEntry::by_hand(slots, unix_s));
        }
        all
    }

    /// Returns the entries that set the pool's capacity.
    pub fn capacities(&self) -> impl Iterator<Item = &CalendarEntry> {
        let all = self.calendar.iter();
        all.filter(|it| it.region.is_none() && matches!(it.action, Action::SetCapacity(_)))
    }

    /// Leaves out what a cluster keeps, but no file can say: entries of removed regions and
    /// classes, the slots that bookings claim now, and `min_s`, which has no effect.
    pub fn tidy(&mut self) {
        let mut calendar = std::mem::take(&mut self.calendar);
        let regions = self.regions_by_name();
        calendar.retain(|it| {
            it.region.iter().all(|it| {
                regions.contains_key(&**it)
                    || Place::host_in(it).is_some_and(|it| self.host(it).is_some())
            }) && it.class.iter().all(|it| self.rules.has_class(it))
        });
        (self.calendar, self.rules.session.min_s) = (calendar, 0);
        for it in &mut self.regions {
            (it.settings.booked, it.settings.class_slots) = Default::default();
        }
    }
}

impl RegionBudget {
    /// Returns a region with the defaults, and without slots.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            nominal: 0,
            ceiling: None,
            weight: 1,
            zone: String::new(),
            portal: PortalSettings::default(),
            min_gates: 0,
            reserve: 0,
            holders: BTreeMap::new(),
            settings: RegionSettings::default(),
        }
    }

    /// Returns the name of its time zone, if it has one of its own.
    pub fn own_zone(&self) -> Option<&str> {
        Some(&*self.zone).filter(|it| !it.is_empty())
    }

    /// Returns the sum of its reserves.
    pub fn reserves(&self) -> u64 {
        let own = self.holders.values();
        own.fold(self.reserve, |sum, it| sum.saturating_add(*it))
    }

    /// Refuses values that contradict each other.
    ///
    /// # Errors
    /// Names the setting by its key.
    pub fn check(&self) -> Result<(), Refusal> {
        check_ceiling("ceiling", self.ceiling, self.nominal)
    }
}

pub(crate) fn check_ceiling(
    field: &str,
    ceiling: Option<u64>,
    nominal: u64,
) -> Result<(), Refusal> {
    let refuse = |it| invalid(field, it, format!("at least the nominal of {nominal}"));
    ceiling
        .filter(|it| *it < nominal)
        .map(refuse)
        .map_or(Ok(()), Err)
}

pub(crate) fn check_sums(
    pool: &str,
    (nominals, reserves): (u64, u64),
    capacity: u64,
) -> Result<(), Refusal> {
    let pool = pool.to_owned();
    match reserves {
        _ if nominals.saturating_add(reserves) <= capacity => Ok(()),
        0 => Err(Refusal::NominalsOverCapacity {
            pool,
            nominals,
            capacity,
        }),
        _ => Err(Refusal::ReservesOverCapacity {
            pool,
            nominals,
            reserves,
            capacity,
        }),
    }
}
