//! Field values that `preau apply` and `preau audit` compare and print.

use std::collections::BTreeMap;

use quota::{Action, CalendarEntry, Kind, RegionSetting, Setting};

use super::{booking, class_options, keys};
use crate::terminal::calendar::{action_text, when_text};
use crate::terminal::thousands;

/// The field of a capacity that a command has set by hand.
pub(crate) const BY_HAND: &str = "capacity by hand";

/// The value of a field.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[serde(untagged)]
pub enum Value {
    Number(u64),
    Text(String),
}

/// The fields of a pool or region by name. `None` is a field that can be unset and is.
pub type Values = Vec<(String, Option<Value>)>;

/// A field that changes. `None` is a field that is not set.
#[derive(Debug, PartialEq, Eq, serde::Serialize)]
pub struct Field {
    pub field: String,
    pub from: Option<Value>,
    pub to: Option<Value>,
}

/// Returns the fields that differ.
pub(crate) fn differences(before: Values, after: Values) -> Vec<Field> {
    let mut before: BTreeMap<String, Option<Value>> = before.into_iter().collect();
    let mut fields: Vec<Field> = after
        .into_iter()
        .map(|(field, to)| Field {
            from: before.remove(&field).flatten(),
            field,
            to,
        })
        .collect();
    fields.extend(before.into_iter().map(|(field, from)| Field {
        field,
        from,
        to: None,
    }));
    fields.retain(|field| field.from != field.to);
    fields
}

/// Returns a value for people.
pub(crate) fn value_text(value: Option<&Value>) -> String {
    match value {
        Some(Value::Number(number)) => thousands(*number),
        Some(Value::Text(text)) => text.clone(),
        None => "none".into(),
    }
}

/// Returns a field with a number.
pub fn number(field: &str, value: impl Into<Option<u64>>) -> (String, Option<Value>) {
    (field.to_owned(), value.into().map(Value::Number))
}

/// Returns a field with a text.
pub fn text(field: impl Into<String>, value: impl Into<String>) -> (String, Option<Value>) {
    (field.into(), Some(Value::Text(value.into())))
}

/// Returns the fields of a setting. Each class is one.
pub fn of_setting(setting: Setting, value: &quota::Value) -> Values {
    if let quota::Value::Classes(all) = value {
        return Vec::from_iter(all.iter().zip(1..).map(|(class, number)| {
            let options = class_options::in_words(class, |it| it.1, |it| it.to_string());
            let value = format!("(number {number}, {options})");
            text(format!("class {:?}", class.name), value)
        }));
    }
    let value = match (&setting.declared().kind, keys::toml(setting, value)) {
        (Kind::Flag, Some(toml::Value::Boolean(true))) => Some(Value::Text("on".into())),
        (Kind::Flag, _) => Some(Value::Text("off".into())),
        (_, Some(_)) if let quota::Value::Regions(names) = value => Some(Value::Text(
            Vec::from_iter(names.iter().cloned()).join(" + "),
        )),
        (_, Some(toml::Value::String(text))) => Some(Value::Text(text)),
        _ => value.number().map(Value::Number),
    };
    vec![(setting.name().trim_start_matches("host.").into(), value)]
}

/// Returns the field of a calendar entry.
pub(crate) fn of_entry(entry: &CalendarEntry) -> (String, Option<Value>) {
    if let (quota::SET_BY_HAND, Action::SetCapacity(slots)) = (&*entry.name, &entry.action) {
        return number(BY_HAND, *slots);
    }
    let value = format!("{}: {}", when_text(entry), action_text(entry));
    text(format!("calendar {:?}", entry.name), value)
}

/// Returns the field that an edit of a region sets.
pub(crate) fn of_edit(setting: &RegionSetting) -> Values {
    vec![match setting {
        RegionSetting::Booked(slots) => number("booked", *slots),
        RegionSetting::NoBooking(name) => (format!("booking {name:?}"), None),
        RegionSetting::Booking(it) => {
            let owner = if it.stays() { "; of the operators" } else { "" };
            text(
                format!("booking {:?}", it.name),
                booking::text(it, "") + owner,
            )
        }
        RegionSetting::ClassSlots(name, it) => (
            format!("slots of booking {name:?}"),
            it.as_ref().map(|it| Value::Text(booking::use_text(it))),
        ),
        other => {
            let value = other.as_value().into_iter();
            return value.flat_map(|it| of_setting(it.0, &it.1)).collect();
        }
    }]
}
