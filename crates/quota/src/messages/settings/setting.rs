//! The settings of pools, hosts and regions, each declared once.
//!
//! The budget file, the flags, `export`, the checks, the permissions, the audit trail, the console
//! and the book's reference all follow [`DECLARATIONS`].

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::limits::{
    DRIFT_PPM, MAX_MIN_GATES, MAX_SLOTS, MAX_WEIGHT, NEW_USERS_PER_MINUTE, PRIORITY_AFTER_S,
    RECLAIM_AFTER_S, SESSION_S, SLOW_MS, TTL_MS,
};
use crate::messages::settings::budget::{PoolBudget, RegionBudget};
use crate::messages::settings::host::HostBudget;
use crate::messages::settings::region::RegionSettings;
use crate::messages::settings::value::{Stored, Value};

/// A setting. The log has its position, so a new one goes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "each has its meaning in its declaration")]
pub enum Setting {
    Mode,
    Capacity,
    TtlMs,
    DriftPpm,
    PriorityAfterS,
    Reclaim,
    ReclaimAfterS,
    ProofOfWork,
    MaxS,
    IdleS,
    WhenWaitingS,
    WarningS,
    Classes,
    Nominal,
    Ceiling,
    LendingLimit,
    NewUsersPerMinute,
    Weight,
    Zone,
    Reserve,
    MinGates,
    PortalSlowMs,
    PortalSlots,
    HostCapacity,
    HostRegions,
}

/// The kinds of places that have settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Pool,
    Host,
    Region,
}

/// A text in French and in English.
pub type Words = (&'static str, &'static str);

/// All that there is to know about a setting.
#[derive(Debug)]
pub struct Declaration {
    /// The setting.
    pub setting: Setting,
    /// Its key in a budget file. Its flag has dashes instead of dots and underscores.
    pub name: &'static str,
    /// The values that it takes.
    pub kind: Kind,
    /// Words that files and flags take in place of a number, or of none.
    pub aliases: &'static [(&'static str, Option<u64>)],
    /// Whether a budget must give it. Setting it creates its pool or region.
    pub is_required: bool,
    /// Whether an operator can override it in an emergency.
    pub has_override: bool,
    /// Whether it takes a signal.
    pub has_signal: bool,
    /// Whether it can be set by hand, against the calendar.
    pub has_by_hand: bool,
    /// Whether a region's own operator may set it.
    pub is_regional: bool,
    /// Its name for readers who don't know budget files.
    pub label: Words,
    /// The meaning of no value.
    pub unset: Words,
    /// Its description in `--help` and in the book.
    pub meaning: &'static str,
    /// Its field in a budget, which also gives the default.
    pub(crate) field: Field,
}

/// The type of a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// A whole number.
    Number(Unit, RangeInclusive<u64>),
    /// The position of one of these names.
    Choice(&'static [(&'static str, Words)]),
    /// 0 for off, and 1 for on.
    Flag,
    /// The IANA name of a time zone.
    Zone,
    /// The priority classes.
    Classes,
    /// A mode and its reason.
    Mode,
    /// The names of regions.
    Regions,
}

/// The unit of a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// Slots.
    Slots,
    /// Seconds.
    Seconds,
    /// Milliseconds.
    Millis,
    /// Parts per million.
    Ppm,
    /// Anything else.
    Count,
}

/// Reads and writes a field of a `T`.
pub(crate) type Access<T> = (fn(&T) -> &dyn Stored, fn(&mut T) -> &mut dyn Stored);

#[derive(Debug, Clone, Copy)]
pub(crate) enum Field {
    /// No budget has it.
    None,
    Pool(Access<PoolBudget>),
    Host(Access<HostBudget>),
    Region(Access<RegionBudget>),
    /// Snapshots and listings have it by its tag, so it needs no format of its own.
    Tagged(Access<RegionSettings>),
}

macro_rules! field {
    ($of:ident: $($path:ident).+) => {
        Field::$of((|it| &it.$($path).+, |it| &mut it.$($path).+))
    };
}

const SLOTS: Kind = Kind::Number(Unit::Slots, 0..=MAX_SLOTS);
const UNLIMITED: &[(&str, Option<u64>)] = &[("unlimited", None)];

const fn number(unit: Unit, range: RangeInclusive<u32>) -> Kind {
    Kind::Number(unit, *range.start() as u64..=*range.end() as u64)
}

/// A setting that only the budget holds, and only an operator of all regions sets.
const PLAIN: Declaration = Declaration {
    setting: Setting::Mode,
    name: "",
    kind: SLOTS,
    aliases: &[],
    is_required: false,
    has_override: false,
    has_signal: false,
    has_by_hand: false,
    is_regional: false,
    label: ("", ""),
    unset: ("sans limite", "no limit"),
    meaning: "",
    field: Field::None,
};

/// In the order of [`Setting`].
static DECLARATIONS: &[Declaration] = &[
    Declaration {
        setting: Setting::Mode,
        name: "mode",
        kind: Kind::Mode,
        has_override: true,
        has_by_hand: true,
        is_regional: true,
        label: ("mode", "mode"),
        meaning: "Whether users are admitted.",
        ..PLAIN
    },
    Declaration {
        setting: Setting::Capacity,
        name: "capacity",
        is_required: true,
        has_override: true,
        has_by_hand: true,
        label: ("capacité", "capacity"),
        meaning: "Most sessions at the same time. At least the sum of all nominals and reserves.",
        field: field!(Pool: capacity),
        ..PLAIN
    },
    Declaration {
        setting: Setting::TtlMs,
        name: "ttl_ms",
        kind: Kind::Number(Unit::Millis, TTL_MS),
        label: ("durée des baux", "lease length"),
        meaning: "Lifetime of a lease without renewal. A front-end that is cut off goes on for \
                  this long, and a dead one blocks its slots, unless other gates take them over.",
        field: field!(Pool: ttl_ms),
        ..PLAIN
    },
    Declaration {
        setting: Setting::DriftPpm,
        name: "drift_ppm",
        kind: number(Unit::Ppm, DRIFT_PPM),
        label: ("dérive tolérée des horloges", "allowed clock drift"),
        meaning: "Largest difference between the rates of two clocks.",
        field: field!(Pool: drift_ppm),
        ..PLAIN
    },
    Declaration {
        setting: Setting::PriorityAfterS,
        name: "priority_after_s",
        kind: number(Unit::Seconds, PRIORITY_AFTER_S),
        label: ("attente donnant la priorité", "wait that gives priority"),
        meaning: "Wait after which a user goes before all later arrivals, unless their own class \
                  goes last.",
        field: field!(Pool: rules.priority_after_s),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Reclaim,
        name: "reclaim",
        kind: Kind::Choice(&[
            ("wait", ("à la fin des sessions", "as sessions end")),
            (
                "shorten",
                ("en écourtant les sessions", "by shortening sessions"),
            ),
        ]),
        has_override: true,
        label: ("restitution des places", "return of slots"),
        meaning: "How a region gives borrowed slots back: as sessions end, or by applying \
                  `when_waiting_s` to its newest sessions.",
        field: field!(Pool: rules.reclaim),
        ..PLAIN
    },
    Declaration {
        setting: Setting::ReclaimAfterS,
        name: "reclaim_after_s",
        kind: number(Unit::Seconds, RECLAIM_AFTER_S),
        label: ("délai de restitution des places", "time to return slots"),
        unset: ("par défaut", "automatic"),
        meaning: "How long a front-end may keep slots that others need, before the cluster takes \
                  them back. If automatic, it is `max_s`, or 3,600 s without one.",
        field: field!(Pool: rules.reclaim_after_s),
        ..PLAIN
    },
    Declaration {
        setting: Setting::ProofOfWork,
        name: "proof_of_work",
        kind: Kind::Flag,
        label: ("contrôle anti-robots", "bot check"),
        meaning: "Whether newcomers' browsers compute for a moment before they get a place. That \
                  slows down a flood of bots, but also apps and browsers without JavaScript.",
        field: field!(Pool: rules.proof_of_work),
        ..PLAIN
    },
    Declaration {
        setting: Setting::MaxS,
        name: "session.max_s",
        kind: number(Unit::Seconds, SESSION_S),
        has_override: true,
        label: ("durée maximale d’une session", "longest session"),
        meaning: "Maximum length of a session.",
        field: field!(Pool: rules.session.max_s),
        ..PLAIN
    },
    Declaration {
        setting: Setting::IdleS,
        name: "session.idle_s",
        kind: number(Unit::Seconds, SESSION_S),
        label: ("inactivité maximale", "longest idle time"),
        unset: ("par défaut", "automatic"),
        meaning: "A session ends after this time without a request from the user. At most \
                  `max_s`. If automatic, it is 1,200 s at a gate.",
        field: field!(Pool: rules.session.idle_s),
        ..PLAIN
    },
    Declaration {
        setting: Setting::WhenWaitingS,
        name: "session.when_waiting_s",
        kind: number(Unit::Seconds, SESSION_S),
        has_override: true,
        label: (
            "durée d’une session en cas d’attente",
            "longest session while users wait",
        ),
        meaning: "Maximum length of a session while other users of the region wait. At most \
                  `max_s`. Required to reclaim slots by `shorten`.",
        field: field!(Pool: rules.session.when_waiting_s),
        ..PLAIN
    },
    Declaration {
        setting: Setting::WarningS,
        name: "session.warning_s",
        kind: number(Unit::Seconds, 0..=*SESSION_S.end()),
        label: ("préavis de fin de session", "warning before a session ends"),
        meaning: "How long before the end of their session users are warned. 0 stands for 120 s \
                  at a gate, or half of a shorter limit.",
        field: field!(Pool: rules.session.warning_s),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Classes,
        name: "class",
        kind: Kind::Classes,
        label: ("classe", "class"),
        meaning: "Priority classes.",
        field: field!(Pool: rules.classes),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Nominal,
        name: "nominal",
        is_required: true,
        label: ("part garantie", "guaranteed share"),
        meaning: "Slots guaranteed to the region.",
        field: field!(Region: nominal),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Ceiling,
        name: "ceiling",
        has_override: true,
        label: ("plafond", "ceiling"),
        meaning: "Most slots that the region may hold, borrowed ones included. At least its \
                  nominal.",
        field: field!(Region: ceiling),
        ..PLAIN
    },
    Declaration {
        setting: Setting::LendingLimit,
        name: "lending_limit",
        aliases: UNLIMITED,
        label: ("prêt maximal", "lending limit"),
        meaning: "Most slots of its nominal that other regions may borrow.",
        field: field!(Tagged: lending_limit),
        ..PLAIN
    },
    Declaration {
        setting: Setting::NewUsersPerMinute,
        name: "new_users_per_minute",
        kind: Kind::Number(Unit::Count, NEW_USERS_PER_MINUTE),
        aliases: UNLIMITED,
        has_override: true,
        is_regional: true,
        label: ("entrées par minute", "new users per minute"),
        meaning: "Most users who enter in a minute, at all its front-ends together.",
        field: field!(Tagged: new_users_per_minute),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Weight,
        name: "weight",
        kind: number(Unit::Count, 1..=MAX_WEIGHT),
        label: ("poids dans le partage", "sharing weight"),
        meaning: "Its part of the slots that are lent. A region of weight 2 gets twice as many as \
                  one of weight 1.",
        field: field!(Region: weight),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Zone,
        name: "zone",
        kind: Kind::Zone,
        label: ("fuseau horaire", "time zone"),
        unset: ("par défaut", "automatic"),
        meaning: "Time zone for the calendar. If automatic, it is that of the overseas région in \
                  its name, or else Europe/Paris.",
        field: field!(Region: zone),
        ..PLAIN
    },
    Declaration {
        setting: Setting::Reserve,
        name: "reserve",
        label: ("réserve", "reserve"),
        meaning: "Slots that the region's front-ends share while they are cut off from the \
                  cluster.",
        field: field!(Region: reserve),
        ..PLAIN
    },
    Declaration {
        setting: Setting::MinGates,
        name: "min_gates",
        kind: number(Unit::Count, 0..=MAX_MIN_GATES),
        is_regional: true,
        label: ("minimum de salles d’attente", "minimum of gates"),
        meaning: "Gates that the region should have. With fewer, `preau doctor` reports it and an \
                  alert fires.",
        field: field!(Region: min_gates),
        ..PLAIN
    },
    Declaration {
        setting: Setting::PortalSlowMs,
        name: "portal_slow_ms",
        kind: number(Unit::Millis, SLOW_MS),
        is_regional: true,
        label: ("seuil de lenteur du portail", "portal’s slowness threshold"),
        meaning: "An answer of the portal that takes longer is slow.",
        field: field!(Region: portal.slow_ms),
        ..PLAIN
    },
    Declaration {
        setting: Setting::PortalSlots,
        name: "portal_slots",
        aliases: &[("all", Some(MAX_SLOTS)), ("auto", None)],
        has_override: true,
        has_signal: true,
        is_regional: true,
        label: ("limite du portail", "portal’s limit"),
        unset: ("automatique", "automatic"),
        meaning: "A fixed portal limit. With `auto`, the limit follows the portal's health, and \
                  `all` turns it off.",
        field: field!(Region: portal.slots),
        ..PLAIN
    },
    Declaration {
        setting: Setting::HostCapacity,
        name: "host.capacity",
        is_required: true,
        has_override: true,
        label: ("capacité de l’hébergement", "host’s capacity"),
        meaning: "Most sessions of its regions together. At least the sum of their nominals and \
                  reserves.",
        field: field!(Host: capacity),
        ..PLAIN
    },
    Declaration {
        setting: Setting::HostRegions,
        name: "host.regions",
        kind: Kind::Regions,
        label: ("régions hébergées", "hosted regions"),
        meaning: "The regions that share its servers. A region has at most one host.",
        field: field!(Host: regions),
        ..PLAIN
    },
];

impl Setting {
    /// Returns all settings.
    pub fn all() -> impl Iterator<Item = Self> + Clone {
        DECLARATIONS.iter().map(|it| it.setting)
    }

    /// Returns the settings that a budget has for each pool.
    pub fn of_pools() -> impl Iterator<Item = Self> + Clone {
        Self::all().filter(|it| matches!(it.declared().field, Field::Pool(_)))
    }

    /// Returns the settings that a budget has for each host.
    pub fn of_hosts() -> impl Iterator<Item = Self> + Clone {
        Self::all().filter(|it| it.scope() == Some(Scope::Host))
    }

    /// Returns the settings that a budget has for each region.
    pub fn of_regions() -> impl Iterator<Item = Self> + Clone {
        Self::all().filter(|it| it.is_of_region())
    }

    /// Returns the settings that snapshots and listings have by their tags.
    pub(crate) fn tagged() -> impl Iterator<Item = Self> {
        Self::all().filter(|it| matches!(it.declared().field, Field::Tagged(_)))
    }

    /// Returns the setting that has this key in a budget file.
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|it| it.name() == name)
    }

    /// Returns its declaration.
    pub fn declared(self) -> &'static Declaration {
        &DECLARATIONS[self as usize]
    }

    /// Returns its key in a budget file.
    pub fn name(self) -> &'static str {
        self.declared().name
    }

    /// Whether each region has it, and the pool doesn't.
    pub fn is_of_region(self) -> bool {
        self.scope() == Some(Scope::Region)
    }

    /// Returns `None` for the mode, which every place has.
    pub(crate) fn scope(self) -> Option<Scope> {
        match self.declared().field {
            Field::None => None,
            Field::Pool(_) => Some(Scope::Pool),
            Field::Host(_) => Some(Scope::Host),
            Field::Region(_) | Field::Tagged(_) => Some(Scope::Region),
        }
    }

    /// Returns the value that it has if a budget doesn't give it.
    pub fn default_value(self) -> Value {
        match self.scope() {
            Some(Scope::Region) => RegionBudget::default().get(self),
            Some(Scope::Host) => HostBudget::default().get(self),
            _ => PoolBudget::default().get(self),
        }
    }
}

/// A pool, host or region, read and written by its settings. Other settings have no value.
pub trait Settings {
    /// Returns the value of a setting.
    fn get(&self, setting: Setting) -> Value;

    /// Changes a setting. The value must have been checked.
    fn set(&mut self, setting: Setting, value: Value);
}

impl Settings for PoolBudget {
    fn get(&self, setting: Setting) -> Value {
        match setting.declared().field {
            Field::Pool((read, _)) => read(self).value(),
            _ => Value::Unset,
        }
    }

    fn set(&mut self, setting: Setting, value: Value) {
        if let Field::Pool((_, write)) = setting.declared().field {
            write(self).assign(value);
        }
    }
}

impl Settings for HostBudget {
    fn get(&self, setting: Setting) -> Value {
        match setting.declared().field {
            Field::Host((read, _)) => read(self).value(),
            _ => Value::Unset,
        }
    }

    fn set(&mut self, setting: Setting, value: Value) {
        if let Field::Host((_, write)) = setting.declared().field {
            write(self).assign(value);
        }
    }
}

impl Settings for RegionBudget {
    fn get(&self, setting: Setting) -> Value {
        match setting.declared().field {
            Field::Region((read, _)) => read(self).value(),
            _ => self.settings.get(setting),
        }
    }

    fn set(&mut self, setting: Setting, value: Value) {
        match setting.declared().field {
            Field::Region((_, write)) => write(self).assign(value),
            _ => Settings::set(&mut self.settings, setting, value),
        }
    }
}

impl RegionSettings {
    /// Returns the tagged settings that differ from their defaults.
    pub(crate) fn tagged_values(&self) -> Vec<(Setting, Value)> {
        let (all, default) = (
            Setting::tagged().map(|it| (it, self.get(it))),
            Self::default(),
        );
        all.filter(|it| it.1 != default.get(it.0)).collect()
    }
}

impl Settings for RegionSettings {
    fn get(&self, setting: Setting) -> Value {
        match setting.declared().field {
            Field::Tagged((read, _)) => read(self).value(),
            _ => Value::Unset,
        }
    }

    fn set(&mut self, setting: Setting, value: Value) {
        if let Field::Tagged((_, write)) = setting.declared().field {
            write(self).assign(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_has_its_own_declaration_and_a_valid_default() {
        for (at, it) in DECLARATIONS.iter().enumerate() {
            assert_eq!(it.setting as usize, at, "{}", it.name);
            assert_eq!(Setting::named(it.name), Some(it.setting));
        }
        for it in Setting::all().filter(|it| it.scope().is_some()) {
            assert_eq!(it.check(it.name(), &it.default_value()), Ok(()));
        }
    }
}
