//! The values of settings.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::messages::settings::rules::{Class, Mode, Reclaim};

/// The value of a [`Setting`](crate::Setting). The log has the position of its variant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Value {
    /// No limit, or an automatic value.
    Unset,
    /// A number, a flag, or the position of a choice.
    Number(u64),
    /// A name.
    Text(String),
    /// A mode, and its reason for users.
    Mode(Mode, String),
    /// Priority classes.
    Classes(Vec<Class>),
    /// Names of regions.
    Regions(BTreeSet<String>),
}

impl Value {
    /// The mode of a place that admits users.
    pub const OPEN: Self = Self::Mode(Mode::Open, String::new());

    /// Returns its number, if it has one.
    pub fn number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// Returns its mode. Any other value keeps no user out.
    pub fn mode(&self) -> Mode {
        match self {
            Self::Mode(mode, _) => *mode,
            _ => Mode::Open,
        }
    }
}

impl From<Option<u64>> for Value {
    fn from(number: Option<u64>) -> Self {
        number.map_or(Self::Unset, Self::Number)
    }
}

/// A field that holds a setting.
pub(crate) trait Stored {
    fn value(&self) -> Value;

    /// Ignores a value of another type.
    fn assign(&mut self, value: Value);
}

impl<T: Copy + Into<u64> + TryFrom<u64>> Stored for Option<T> {
    fn value(&self) -> Value {
        self.map(Into::into).into()
    }

    fn assign(&mut self, value: Value) {
        *self = value.number().and_then(|it| it.try_into().ok());
    }
}

macro_rules! stored_numbers {
    ($($number:ty),+) => {$(
        impl Stored for $number {
            fn value(&self) -> Value {
                Some(*self).value()
            }

            fn assign(&mut self, value: Value) {
                let mut given = None;
                given.assign(value);
                *self = given.unwrap_or(*self);
            }
        }
    )+};
}

stored_numbers!(u32, u64);

impl Stored for bool {
    fn value(&self) -> Value {
        Value::Number((*self).into())
    }

    fn assign(&mut self, value: Value) {
        *self = value == Value::Number(1);
    }
}

impl Stored for Reclaim {
    fn value(&self) -> Value {
        Value::Number(*self as u64)
    }

    fn assign(&mut self, value: Value) {
        *self = match value == Self::Shorten.value() {
            true => Self::Shorten,
            false => Self::Wait,
        };
    }
}

impl Stored for String {
    fn value(&self) -> Value {
        match self.is_empty() {
            true => Value::Unset,
            false => Value::Text(self.clone()),
        }
    }

    fn assign(&mut self, value: Value) {
        *self = match value {
            Value::Text(text) => text,
            _ => Self::new(),
        };
    }
}

impl Stored for Vec<Class> {
    fn value(&self) -> Value {
        Value::Classes(self.clone())
    }

    fn assign(&mut self, value: Value) {
        if let Value::Classes(classes) = value {
            *self = classes;
        }
    }
}

impl Stored for BTreeSet<String> {
    fn value(&self) -> Value {
        Value::Regions(self.clone())
    }

    fn assign(&mut self, value: Value) {
        if let Value::Regions(names) = value {
            *self = names;
        }
    }
}
