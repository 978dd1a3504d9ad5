//! Overrides: values that an operator has set for an emergency, and the usual ones behind them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::messages::settings::rules::{Mode, Reclaim, SessionRules};

/// A setting of a pool that can be overridden.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Key {
    Mode {
        region: Option<String>,
        class: Option<String>,
    },
    Capacity,
    Ceiling {
        region: String,
    },
    PortalSlots {
        region: String,
    },
    Sessions,
    /// New users per minute.
    Rate {
        region: String,
    },
}

/// The value of such a setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Value {
    /// With its reason.
    Mode(Mode, String),
    /// `None` is no limit.
    Slots(Option<u64>),
    /// They go together, because shortening needs a limit.
    Sessions(SessionRules, Reclaim),
}

impl Value {
    pub fn limit(&self) -> Option<u64> {
        match self {
            Self::Slots(limit) => *limit,
            Self::Mode(..) | Self::Sessions(..) => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Override {
    /// The operator's value.
    pub own: Value,
    /// The value without the override.
    pub usual: Value,
    /// Seconds since 1970 (UTC).
    pub until_s: Option<i64>,
}

pub(crate) type Overrides = BTreeMap<Key, Override>;

impl Override {
    /// Changes the usual value, and returns the one that is in force then.
    pub fn set_usual(&mut self, usual: Value) -> Value {
        self.usual = usual;
        match (&self.own, &self.usual) {
            // A freeze admits users, so it must not keep the doors open outside the hours.
            (Value::Mode(Mode::Frozen, _), Value::Mode(usual, _)) if *usual != Mode::Open => {
                self.usual.clone()
            }
            _ => self.own.clone(),
        }
    }
}
