//! The budget as `pool list --output json` printed it before the first release.

use std::collections::BTreeSet;

use api::v1;
use api::v1::change::Change;
use quota::limits::MAX_SLOTS;
use serde::Deserialize;

use super::calendar::Entry;

#[derive(Debug, Deserialize)]
pub struct Export {
    pub pools: Vec<Pool>,
}

#[derive(Debug, Deserialize)]
pub struct Pool {
    pub name: String,
    capacity: u64,
    ttl_ms: u64,
    drift_ppm: u32,
    mode: Mode,
    reason: String,
    rules: Rules,
    pub calendar: Vec<Entry>,
    pub regions: Vec<Region>,
}

#[derive(Debug, Deserialize)]
pub struct Region {
    name: String,
    nominal: u64,
    ceiling: Option<u64>,
    weight: u32,
    mode: Mode,
    reason: String,
    zone: String,
    floors: Vec<Reserve>,
}

#[derive(Debug, Deserialize)]
struct Reserve {
    holder: Option<String>,
    slots: u64,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Mode {
    Open,
    Paused,
    Draining,
    Frozen,
    Closed,
}

#[derive(Debug, Deserialize)]
struct Rules {
    overtake_s: u32,
    reclaim: Reclaim,
    limit_s: Option<u32>,
    idle_s: Option<u32>,
    when_waiting_s: Option<u32>,
    notice_s: u32,
    least_s: u32,
    classes: Vec<Class>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Reclaim {
    Drain,
    Shorten,
}

#[derive(Debug, Deserialize)]
struct Class {
    name: String,
    weight: u32,
    first: bool,
}

impl Export {
    pub fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected the output of the old `preau pool list --output json`";
        match serde_json::from_str::<Self>(text.trim_start_matches('\u{feff}')) {
            Ok(export) if export.pools.is_empty() => Err(format!("it has no pool; {EXPECTED}")),
            Ok(export) => Ok(export),
            Err(why) => Err(format!(
                "{:.200}; {EXPECTED}",
                why.to_string().escape_debug().to_string()
            )),
        }
    }

    /// Returns the changes that make this budget in a cluster without pools.
    pub fn changes(&self, now_s: i64) -> Result<Vec<Change>, String> {
        let pools: Result<Vec<_>, _> = self.pools.iter().map(|pool| pool.changes(now_s)).collect();
        Ok(pools?.concat())
    }

    /// Returns the changes that follow once the calendars are in force: lowered capacities, and the
    /// openings that an operator has made outside the hours.
    pub fn later_changes(&self, now_s: i64) -> Vec<Change> {
        let lowered = self
            .pools
            .iter()
            .filter(|pool| pool.capacity < pool.first_capacity());
        let change = |pool: &Pool| v1::SetCapacity {
            pool: pool.name.clone(),
            capacity: pool.capacity,
        };
        let with_hours = self.pools.iter().filter(|pool| !pool.calendar.is_empty());
        let modes = with_hours.flat_map(|pool| pool.modes(now_s));
        lowered
            .map(change)
            .map(Change::SetCapacity)
            .chain(modes)
            .collect()
    }
}

impl Pool {
    /// A new pool needs room for its nominals and reserves. An operator may have lowered it since.
    fn first_capacity(&self) -> u64 {
        let slots = self.regions.iter().flat_map(|region| {
            let reserves = region.floors.iter().map(|reserve| reserve.slots);
            reserves.chain([region.nominal])
        });
        let needed = slots.fold(0, u64::saturating_add).min(MAX_SLOTS);
        self.capacity.max(needed)
    }

    fn changes(&self, now_s: i64) -> Result<Vec<Change>, String> {
        let pool = || self.name.clone();
        let entries = self.calendar.iter().map(|entry| entry.convert(&self.name));
        // Entries that were due since the export still take effect.
        let next_s = self.calendar.iter().filter_map(|entry| entry.next_unix_s);
        let since_unix_s = next_s.map(|s| s.saturating_sub(1)).fold(now_s, i64::min);
        let mut changes = vec![
            Change::SetPool(v1::SetPool {
                name: pool(),
                capacity: self.first_capacity(),
                ttl_ms: Some(self.ttl_ms),
                drift_ppm: Some(self.drift_ppm),
            }),
            Change::RecoverPool(v1::RecoverPool { name: pool() }),
            Change::SetRules(v1::SetRules {
                pool: pool(),
                rules: Some(self.rules.convert()),
            }),
        ];
        changes.extend(
            self.regions
                .iter()
                .flat_map(|region| region.changes(&self.name)),
        );
        changes.push(Change::SetCalendar(v1::SetCalendar {
            pool: pool(),
            entries: entries.collect::<Result<_, _>>()?,
            since_unix_s,
        }));
        changes.extend(self.modes(now_s));
        Ok(changes)
    }

    /// Returns the modes, apart from openings and closures that an entry has ended since the
    /// export.
    fn modes(&self, now_s: i64) -> Vec<Change> {
        let due = self
            .calendar
            .iter()
            .filter(|it| it.next_unix_s.is_some_and(|at_s| at_s <= now_s));
        let due = BTreeSet::from_iter(due.map(|it| it.region.as_deref().unwrap_or_default()));
        let regions = self
            .regions
            .iter()
            .map(|it| (&*it.name, it.mode, &it.reason));
        let lasting = regions
            .chain([("", self.mode, &self.reason)])
            .filter(|(region, mode, _)| {
                !(matches!(mode, Mode::Open | Mode::Closed) && due.contains(region))
            });
        lasting
            .map(|(region, mode, reason)| mode.set(&self.name, region, reason))
            .collect()
    }
}

impl Region {
    fn changes(&self, pool: &str) -> Vec<Change> {
        let mut changes = vec![
            Change::SetRegion(v1::SetRegion {
                pool: pool.into(),
                name: self.name.clone(),
                nominal: self.nominal,
                ceiling: self.ceiling,
                weight: Some(self.weight),
            }),
            Change::SetZone(v1::SetZone {
                pool: pool.into(),
                region: self.name.clone(),
                zone: self.zone.clone(),
            }),
        ];
        changes.extend(self.floors.iter().map(|reserve| {
            Change::SetReserve(v1::SetReserve {
                pool: pool.into(),
                region: self.name.clone(),
                holder: reserve.holder.clone().unwrap_or_default(),
                slots: reserve.slots,
            })
        }));
        changes
    }
}

impl Mode {
    fn set(self, pool: &str, region: &str, reason: &str) -> Change {
        let mode = match self {
            Self::Open => v1::Mode::Open,
            Self::Paused => v1::Mode::Paused,
            Self::Draining => v1::Mode::Draining,
            Self::Frozen => v1::Mode::Frozen,
            Self::Closed => v1::Mode::Closed,
        };
        Change::SetMode(v1::SetMode {
            pool: pool.into(),
            region: region.into(),
            class: String::new(),
            mode: mode.into(),
            reason: reason.into(),
        })
    }
}

impl Rules {
    fn convert(&self) -> v1::Rules {
        let classes = self.classes.iter().map(|class| {
            let priority = match class.first {
                true => quota::ClassPriority::First,
                false => quota::ClassPriority::Normal,
            };
            v1::Class::from(&quota::Class::new(&class.name, class.weight, priority))
        });
        let reclaim = match self.reclaim {
            Reclaim::Drain => v1::Reclaim::Wait,
            Reclaim::Shorten => v1::Reclaim::Shorten,
        };
        v1::Rules {
            classes: classes.collect(),
            priority_after_s: Some(self.overtake_s),
            session: Some(v1::SessionRules {
                max_s: self.limit_s,
                idle_s: self.idle_s,
                when_waiting_s: self.when_waiting_s,
                warning_s: self.notice_s,
                min_s: self.least_s,
            }),
            reclaim: reclaim.into(),
            ..v1::Rules::default()
        }
    }
}
