//! The one change of settings: set or clear them, at a place, in a layer.

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_REGIONS_PER_POOL, MAX_ZONE_BYTES};
use crate::messages::check::{self, invalid};
use crate::messages::refusal::Refusal;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::{Mode, check_class_mode, check_classes, check_reason};
use crate::messages::settings::setting::{Kind, Scope, Setting};
use crate::messages::settings::value::Value;

/// Sets or clears settings of one place, in one layer. It needs cluster version 7.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Set {
    /// The pool's name.
    pub pool: String,
    /// Only a mode can have a class.
    pub place: Place,
    /// The layer.
    pub layer: Layer,
    /// `None` clears a setting: the budget gets the default, and a higher layer lets the lower ones
    /// show. The values are checked together, so they may depend on each other.
    pub values: Vec<(Setting, Option<Value>)>,
}

/// A layer that operators write. The calendar's effect lies between the first two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Layer {
    /// All that a file says.
    Budget,
    /// A program's latest value. It lasts until the budget's own value changes.
    Signal,
    /// A value that goes against the calendar, until its next entry. A mode ends its override.
    ByHand,
    /// A value for an emergency. A limit counts only below the usual value.
    Override {
        /// When it ends by itself, in seconds since 1970 (UTC).
        until_s: Option<i64>,
    },
}

impl Layer {
    /// An override without an end.
    pub const OVERRIDE: Self = Self::Override { until_s: None };

    /// Returns the name that the protocol and JSON have.
    pub fn name(self) -> &'static str {
        match self {
            Self::Budget => "budget",
            Self::Signal => "signal",
            Self::ByHand => "by_hand",
            Self::Override { .. } => "override",
        }
    }

    /// Returns when an override ends by itself.
    pub fn until_s(self) -> Option<i64> {
        match self {
            Self::Override { until_s } => until_s,
            _ => None,
        }
    }
}

impl Set {
    /// Returns a change that names no setting yet.
    pub fn new(pool: &str, place: Place, layer: Layer) -> Self {
        Self {
            pool: pool.into(),
            place,
            layer,
            values: Vec::new(),
        }
    }

    /// Adds a value.
    #[must_use]
    pub fn with(mut self, setting: Setting, value: impl Into<Value>) -> Self {
        self.values.push((setting, Some(value.into())));
        self
    }

    /// Adds a setting to clear.
    #[must_use]
    pub fn without(mut self, setting: Setting) -> Self {
        self.values.push((setting, None));
        self
    }

    /// Whether it removes a host, by clearing its capacity in the budget.
    pub(crate) fn removes_host(&self) -> bool {
        self.layer == Layer::Budget && self.values.contains(&(Setting::HostCapacity, None))
    }

    /// Whether it creates its place, if that is missing.
    pub(crate) fn creates(&self) -> bool {
        !self.removes_host()
            && self.layer == Layer::Budget
            && self.values.iter().any(|it| it.0.declared().is_required)
    }

    /// Whether an undo takes it back.
    pub(crate) fn is_of_budget(&self) -> bool {
        let sets_capacity = || self.values.iter().any(|it| it.0 == Setting::Capacity);
        self.layer == Layer::Budget || self.layer == Layer::ByHand && sets_capacity()
    }

    /// Whether the operator of its region may make it.
    pub fn is_regional(&self) -> bool {
        self.values.iter().all(|it| it.0.declared().is_regional)
    }

    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        let Place { region, class } = &self.place;
        check::name(&field("pool"), &self.pool)?;
        for (path, name) in [("region", region), ("class", class)] {
            name.iter()
                .try_for_each(|it| check::name(&field(path), it))?;
        }
        self.place
            .host_name()
            .map_or(Ok(()), |it| check::name(&field("host"), it))?;
        let most = Setting::all().count();
        check::number(&field("values"), self.values.len(), &(0..=most))?;
        for (setting, value) in &self.values {
            let (it, path) = (setting.declared(), field(setting.name()));
            let is_mode = it.kind == Kind::Mode;
            if let Some(scope) = setting
                .scope()
                .filter(|it| class.is_some() || *it != self.place.scope())
            {
                let expected = match scope {
                    Scope::Region => {
                        "a region without a class, whose name doesn't begin with `host:`"
                    }
                    Scope::Host => "a host without a class, as `host:NAME`",
                    Scope::Pool => "a whole pool",
                };
                return Err(invalid(&path, "another place", expected));
            }
            let has_layer = match self.layer {
                Layer::Budget => !is_mode,
                Layer::Signal => it.has_signal,
                // Only an override can stop a place in another way.
                Layer::ByHand => {
                    let mut modes = value.iter().map(Value::mode);
                    it.has_by_hand && modes.all(|it| matches!(it, Mode::Open | Mode::Closed))
                }
                Layer::Override { .. } => it.has_override,
            };
            if !has_layer {
                let given = format!("the layer {}", self.layer.name());
                return Err(invalid(&path, given, "a layer that can hold this value"));
            }
            if let Some(value) = value {
                setting.check(&path, value)?;
                class
                    .iter()
                    .try_for_each(|_| check_class_mode(&path, value.mode()))?;
            }
        }
        Ok(())
    }
}

impl Setting {
    /// Refuses a value that the setting can't have. `field` names it in the refusal.
    pub(crate) fn check(self, field: &str, value: &Value) -> Result<(), Refusal> {
        match (&self.declared().kind, value) {
            (Kind::Mode, Value::Mode(mode, reason)) => {
                check_reason(&format!("{field}.reason"), *mode, reason)
            }
            (Kind::Number(_, range), Value::Number(it)) => check::number(field, *it, range),
            (Kind::Choice(all), Value::Number(it)) => {
                check::number(field, *it, &(0..=all.len() as u64 - 1))
            }
            (Kind::Flag, Value::Number(it)) => check::number(field, *it, &(0..=1)),
            (Kind::Zone, Value::Text(it)) => check::text(field, it, MAX_ZONE_BYTES),
            (Kind::Classes, Value::Classes(all)) => check_classes(field, all),
            (Kind::Regions, Value::Regions(all)) => {
                check::number(field, all.len(), &(0..=MAX_REGIONS_PER_POOL))?;
                all.iter().try_for_each(|it| check::name(field, it))
            }
            (Kind::Number(..) | Kind::Zone, Value::Unset)
                if self.default_value() == Value::Unset =>
            {
                Ok(())
            }
            _ => Err(invalid(field, "another type of value", "the setting's own")),
        }
    }
}
