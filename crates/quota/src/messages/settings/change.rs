//! Changes of the budget and of the access list, which operators make.

use serde::{Deserialize, Serialize};

use crate::limits::{DRIFT_PPM, MAX_WEIGHT, MAX_ZONE_BYTES, TTL_MS};
use crate::messages::check;

use crate::messages::refusal::Refusal;
use crate::messages::settings::access::{AccessEntry, check_caller};
use crate::messages::settings::budget::check_ceiling;
use crate::messages::settings::calendar::{CalendarEntry, check_entries};
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::pass::Pass;
use crate::messages::settings::portal::PortalSettings;
use crate::messages::settings::rules::{Mode, Rules, check_class_mode, check_reason};

/// One change of an [`EditBudget`](crate::EditBudget). The log has the positions of changes and of
/// their fields. Since cluster version 7, a [`Set`](crate::Set) changes settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Add or change a pool.
    SetPool(SetPool),
    /// Remove a pool with its regions. Refused while front-ends have slots of it.
    RemovePool {
        /// The pool's name.
        name: String,
    },
    /// Add or change a region.
    SetRegion(SetRegion),
    /// Remove a region. Refused while front-ends have slots of it.
    RemoveRegion {
        /// The pool's name.
        pool: String,
        /// The region's name.
        name: String,
    },
    /// Set the rules for a pool's users. While any front-end of the pool reports a queue, existing classes keep their
    /// positions, and new ones can only be added after them.
    SetRules {
        /// The pool's name.
        pool: String,
        /// The rules.
        rules: Rules,
    },
    /// Open, close, pause, drain or freeze a pool or one of its regions. A class can be opened, closed and paused.
    SetMode {
        /// The pool's name.
        pool: String,
        /// A region; the whole pool if `None`.
        region: Option<String>,
        /// A class; all users if `None`.
        class: Option<String>,
        /// The mode.
        mode: Mode,
        /// The reason, for users to read. Only [`Mode::Open`] needs none.
        reason: String,
    },
    /// Set a capacity, even one below the sum of the nominals. Each region is then guaranteed its proportional part.
    SetCapacity {
        /// The pool's name.
        pool: String,
        /// Slots.
        capacity: u64,
    },
    /// Set a region's time zone, which its calendar entries use.
    SetZone {
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
        /// IANA name of the time zone; empty for none.
        zone: String,
    },
    /// Set slots aside for front-ends that are cut off from the cluster.
    SetReserve {
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
        /// One holder; if `None`, all front-ends of the region that report a queue share the reserve.
        holder: Option<String>,
        /// Slots; 0 for no reserve.
        slots: u64,
    },
    /// Replace a pool's calendar.
    SetCalendar {
        /// The pool's name.
        pool: String,
        /// At most [`MAX_CALENDAR_ENTRIES`](crate::limits::MAX_CALENDAR_ENTRIES).
        entries: Vec<CalendarEntry>,
        /// The operator's time, in seconds since 1970 (UTC). Earlier occurrences of new
        /// and changed entries have no effect.
        since_s: i64,
    },
    /// Add or change an entry of the access list. Once the list has an admin, it always keeps one.
    SetAccess(AccessEntry),
    /// Remove a name from the access list. The slots of its leases count until these expire.
    RemoveAccess {
        /// The caller's name.
        name: String,
    },
    /// Let a new pool learn from front-ends which slots they have from a cluster whose data is lost. The other slots are
    /// free once the leases of that cluster have expired.
    RecoverPool {
        /// The pool's name. The same request adds the pool.
        name: String,
    },
    /// Set how a region's portal is judged.
    SetPortal {
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
        /// The settings.
        portal: PortalSettings,
    },
    /// Add or change a pass.
    SetPass {
        /// The pool's name.
        pool: String,
        /// The pass.
        pass: Pass,
    },
    /// Remove a pass. Its code is then unknown.
    RemovePass {
        /// The pool's name.
        pool: String,
        /// The pass's name.
        name: String,
    },
    /// Set one option of a region.
    SetOption {
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
        /// The option with its new value.
        option: RegionOption,
    },
    /// Say how long the request's later changes of a pool hold. It concerns modes, the capacity,
    /// ceilings, the slots of portals and session limits.
    SetTerm {
        /// The pool's name.
        pool: String,
        /// The term.
        term: Term,
    },
}

/// How long a change holds. Without a term, it is the new usual value and ends an override; but a
/// pause, drain or freeze is always an override.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Term {
    /// It overrides the usual value, which the cluster remembers. The calendar can't undo it.
    Override {
        /// When the leader brings the usual value back, in seconds since 1970 (UTC).
        until_s: Option<i64>,
    },
    /// It only sets the usual value, as a calendar entry does. An override stays in force.
    Usual,
}

/// Adds or changes a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetPool {
    /// The pool's name.
    pub name: String,
    /// Slots that the pool can carry.
    pub capacity: u64,
    /// A lease's time to live, in milliseconds. `None` leaves it as it is, or sets the default for a new pool.
    pub ttl_ms: Option<u64>,
    /// The highest clock drift allowed for, in parts per million. `None` leaves it,
    /// or sets the default for a new pool.
    pub drift_ppm: Option<u32>,
}

/// Adds or changes a region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRegion {
    /// The pool's name.
    pub pool: String,
    /// The region's name.
    pub name: String,
    /// Slots guaranteed.
    pub nominal: u64,
    /// The most slots that the region may have, borrowed ones included. No limit if `None`.
    pub ceiling: Option<u64>,
    /// The region's part in what is lent, 1 to [`MAX_WEIGHT`].
    pub weight: u32,
}

impl Change {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        self.check_in(u8::MAX, field)
    }

    /// The same under a cluster version.
    pub(crate) fn check_in(
        &self,
        version: u8,
        field: impl Fn(&str) -> String,
    ) -> Result<(), Refusal> {
        let name = |path: &str, name: &str| check::name(&field(path), name);
        match self {
            Self::SetPool(set) => set.check(|name| field(&format!("set_pool.{name}"))),
            Self::RemovePool { name: pool } => name("remove_pool.name", pool),
            Self::SetRegion(set) => set.check(|name| field(&format!("set_region.{name}"))),
            Self::RemoveRegion { pool, name: region } => {
                name("remove_region.pool", pool)?;
                name("remove_region.name", region)
            }
            Self::SetRules { pool, rules } => {
                name("set_rules.pool", pool)?;
                rules.check(|name| field(&format!("set_rules.rules.{name}")))
            }
            Self::SetMode {
                pool,
                region,
                class,
                mode,
                reason,
            } => {
                name("set_mode.pool", pool)?;
                if let Some(region) = region {
                    name("set_mode.region", region)?;
                }
                if let Some(class) = class {
                    name("set_mode.class", class)?;
                    check_class_mode(&field("set_mode.mode"), *mode)?;
                }
                check_reason(&field("set_mode.reason"), *mode, reason)
            }
            Self::SetCapacity { pool, capacity } => {
                name("set_capacity.pool", pool)?;
                check::slots(&field("set_capacity.capacity"), *capacity)
            }
            Self::SetZone { pool, region, zone } => {
                name("set_zone.pool", pool)?;
                name("set_zone.region", region)?;
                check::optional_text(&field("set_zone.zone"), zone, MAX_ZONE_BYTES)
            }
            Self::SetReserve {
                pool,
                region,
                holder,
                slots,
            } => {
                name("set_reserve.pool", pool)?;
                name("set_reserve.region", region)?;
                if let Some(holder) = holder {
                    name("set_reserve.holder", holder)?;
                }
                check::slots(&field("set_reserve.slots"), *slots)
            }
            Self::SetCalendar { pool, entries, .. } => {
                name("set_calendar.pool", pool)?;
                check_entries(entries, |name| field(&format!("set_calendar.{name}")))
            }
            Self::SetAccess(entry) => entry.check(|name| field(&format!("set_access.{name}"))),
            Self::RemoveAccess { name } => check_caller(&field("remove_access.name"), name),
            Self::RecoverPool { name: pool } => name("recover_pool.name", pool),
            Self::SetPortal {
                pool,
                region,
                portal,
            } => {
                name("set_portal.pool", pool)?;
                name("set_portal.region", region)?;
                let least = u64::from(version < 6);
                portal.check(least, |name| field(&format!("set_portal.portal.{name}")))
            }
            Self::SetOption {
                pool,
                region,
                option,
            } => {
                name("set_option.pool", pool)?;
                name("set_option.region", region)?;
                option.check(|name| field(&format!("set_option.option.{name}")))
            }
            Self::SetTerm { pool, .. } => name("set_term.pool", pool),
            Self::SetPass { pool, pass } => {
                name("set_pass.pool", pool)?;
                pass.check(|name| field(&format!("set_pass.pass.{name}")))
            }
            Self::RemovePass { pool, name: pass } => {
                name("remove_pass.pool", pool)?;
                name("remove_pass.name", pass)
            }
        }
    }
}

impl SetPool {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::name(&field("name"), &self.name)?;
        check::slots(&field("capacity"), self.capacity)?;
        if let Some(ttl_ms) = self.ttl_ms {
            check::number(&field("ttl_ms"), ttl_ms, &TTL_MS)?;
        }
        if let Some(drift_ppm) = self.drift_ppm {
            check::number(&field("drift_ppm"), drift_ppm, &DRIFT_PPM)?;
        }
        Ok(())
    }
}

impl SetRegion {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::name(&field("pool"), &self.pool)?;
        check::name(&field("name"), &self.name)?;
        check::slots(&field("nominal"), self.nominal)?;
        check::number(&field("weight"), self.weight, &(1..=MAX_WEIGHT))?;
        check::slots(&field("ceiling"), self.ceiling.unwrap_or(0))?;
        check_ceiling(&field("ceiling"), self.ceiling, self.nominal)
    }
}
