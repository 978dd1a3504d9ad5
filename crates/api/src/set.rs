//! Converts changes of settings. The protocol names a setting by its key, so a new one needs no
//! new field.

use quota::{Layer, Place, Refusal, Set, Setting, Value};

use crate::class::class;
use crate::names::non_empty;
use crate::queue::mode;
use crate::status::invalid;
use crate::v1;
use crate::v1::setting_value::Value as Said;

/// Converts a change. `field` is its path for error messages.
pub(crate) fn set(field: &str, message: v1::Set) -> Result<Set, Refusal> {
    let layer = match message.layer() {
        v1::Layer::Budget => Layer::Budget,
        v1::Layer::Signal => Layer::Signal,
        v1::Layer::ByHand => Layer::ByHand,
        v1::Layer::Override => Layer::Override {
            until_s: message.until_unix_s,
        },
        v1::Layer::Unspecified => {
            let expected = "LAYER_BUDGET, LAYER_SIGNAL, LAYER_BY_HAND or LAYER_OVERRIDE";
            return Err(invalid(&format!("{field}.layer"), message.layer, expected));
        }
    };
    let values = message.values.into_iter().enumerate();
    let values = values.map(|(at, it)| value(&format!("{field}.values[{at}]"), it));
    Ok(Set {
        pool: message.pool,
        place: Place::new(non_empty(message.region), non_empty(message.class)),
        layer,
        values: values.collect::<Result<_, _>>()?,
    })
}

fn value(field: &str, message: v1::SettingValue) -> Result<(Setting, Option<Value>), Refusal> {
    let setting = Setting::named(&message.setting).ok_or_else(|| {
        let expected = "a setting that this node knows; for a newer one, upgrade all nodes";
        let given = format!("{:.64?}", message.setting);
        invalid(&format!("{field}.setting"), given, expected)
    })?;
    let convert = |said| {
        Ok(match said {
            Said::Unset(_) => Value::Unset,
            Said::Number(it) => Value::Number(it),
            Said::Text(it) => Value::Text(it),
            Said::Regions(it) => Value::Regions(it.names.into_iter().collect()),
            Said::Mode(it) => Value::Mode(mode(&format!("{field}.mode"), it.mode)?, it.reason),
            Said::Classes(it) => {
                let all = it.classes.into_iter();
                let all = all.map(|it| class(&format!("{field}.classes"), it));
                Value::Classes(all.collect::<Result<_, _>>()?)
            }
        })
    };
    Ok((setting, message.value.map(convert).transpose()?))
}

impl v1::Set {
    /// Returns the change, without the settings that only a newer release knows.
    pub fn known(mut self) -> Option<Set> {
        self.values
            .retain(|it| Setting::named(&it.setting).is_some());
        set("set", self).ok()
    }
}

impl v1::SettingValue {
    /// Returns the message for a value. `None` clears the setting.
    pub fn new(setting: Setting, value: Option<Value>) -> Self {
        let value = value.map(|value| match value {
            Value::Unset => Said::Unset(v1::Flag {}),
            Value::Number(it) => Said::Number(it),
            Value::Text(it) => Said::Text(it),
            Value::Regions(it) => Said::Regions(v1::RegionNames {
                names: it.into_iter().collect(),
            }),
            Value::Mode(mode, reason) => Said::Mode(v1::ModeValue {
                mode: v1::Mode::from(mode).into(),
                reason,
            }),
            Value::Classes(all) => Said::Classes(v1::Classes {
                classes: all.iter().map(Into::into).collect(),
            }),
        });
        let setting = setting.name().into();
        Self { setting, value }
    }

    /// Returns the setting and its value, unless it has none or only a newer release knows it.
    pub fn known(self) -> Option<(Setting, Value)> {
        let (setting, value) = value("value", self).ok()?;
        Some((setting, value?))
    }
}

impl From<Set> for v1::Set {
    fn from(set: Set) -> Self {
        let layer = match set.layer {
            Layer::Budget => v1::Layer::Budget,
            Layer::Signal => v1::Layer::Signal,
            Layer::ByHand => v1::Layer::ByHand,
            Layer::Override { .. } => v1::Layer::Override,
        };
        let values = set.values.into_iter();
        Self {
            pool: set.pool,
            region: set.place.region.unwrap_or_default(),
            class: set.place.class.unwrap_or_default(),
            layer: layer.into(),
            until_unix_s: set.layer.until_s(),
            values: values.map(|it| v1::SettingValue::new(it.0, it.1)).collect(),
        }
    }
}
