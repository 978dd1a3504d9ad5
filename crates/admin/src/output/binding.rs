//! The limit that binds a place, in words. The field names are those of the JSON output.

use quota::{Layer, Limit, Setting, Value};
use serde::Serialize;

use super::modes::{mode_name, text_of};
use super::{counted, thousands};

/// A [`Limit`].
#[derive(Debug, Clone, Serialize)]
pub struct Binding {
    /// `mode`, or the setting's key in a budget file.
    pub setting: &'static str,
    /// Null if the whole pool has it, and `host:NAME` if a host does.
    pub region: Option<String>,
    /// Null for a mode.
    pub most: Option<u64>,
    /// `budget`, `calendar`, `signal`, `by_hand` or `override`.
    pub layer: &'static str,
    /// The command that lifts it. Capitals stand for a higher number.
    pub lift: String,
    /// The limit and its layer, for people.
    #[serde(skip)]
    what: String,
}

impl Binding {
    pub fn new(pool: &str, limit: Limit) -> Self {
        let what = match (&limit.value, limit.setting) {
            (_, other) if limit.is_hidden => format!("has a looser {} too", other.name()),
            (Value::Number(it), Setting::NewUsersPerMinute) => {
                format!("admits at most {} a minute", counted(*it, "new user"))
            }
            (Value::Number(it), Setting::PortalSlots) => {
                format!("has at most {}", counted(*it, "slot"))
            }
            (Value::Number(it), Setting::HostCapacity) => {
                format!("has a capacity of {}", thousands(*it))
            }
            (Value::Number(it), other) => format!("has a {} of {}", other.name(), thousands(*it)),
            (Value::Mode(mode, _), _) => format!("is {}", mode_name(*mode)),
            (_, other) => format!("has no {}", other.name()),
        };
        let by = match limit.layer {
            None => "the calendar",
            Some(Layer::Budget) => "the budget",
            Some(Layer::Signal) => "a signal",
            Some(Layer::ByHand) => "hand",
            Some(Layer::Override { .. }) => "an override",
        };
        let words = Vec::from_iter(limit.lift.iter().map(|it| shell_word(it)));
        Self {
            setting: limit.setting.name(),
            most: limit.value.number(),
            layer: limit.layer.map_or("calendar", Layer::name),
            lift: format!("preau {}", words.join(" ")),
            what: format!("{} {what}, by {by}", text_of(pool, &limit.place)),
            region: limit.place.region,
        }
    }

    /// Returns the text as a line that stands alone.
    pub fn line(&self) -> String {
        format!("The limit that binds: {}", self.text())
    }

    /// Returns a text such as `pool "ent" has a capacity of 2, by an override; to lift that: …`.
    pub fn text(&self) -> String {
        format!("{}; to lift that: {}", self.what, self.lift)
    }
}

/// Quotes a name that a shell would split or expand.
fn shell_word(name: &str) -> String {
    match name
        .chars()
        .all(|it| it.is_alphanumeric() || "-_./".contains(it))
    {
        true => name.into(),
        false => format!("'{}'", name.replace('\'', r"'\''")),
    }
}
