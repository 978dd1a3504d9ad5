//! Settings that operators override. The field names here are those of the JSON output.

use quota::{LivePool, Place, Setting, Value};
use serde::Serialize;

use super::modes::mode_name;
use super::table::table;
use super::thousands;
use super::time::zoned_text;
use crate::budget_file::keys;

/// A setting that an operator overrides until `preau pool reset`.
#[derive(Debug, Clone, Serialize)]
pub struct Override {
    /// `mode`, `capacity`, `ceiling`, `portal_slots`, `session` or `new_users_per_minute`.
    pub setting: &'static str,
    /// Null for the whole pool, and `host:NAME` for a host.
    pub region: Option<String>,
    /// Null for all users.
    pub class: Option<String>,
    /// The value that comes back, in words.
    pub usual: String,
    /// When it comes back by itself; null for never.
    pub until_unix_s: Option<i64>,
}

impl Override {
    /// Returns the overrides of a pool.
    pub fn all(pool: &LivePool) -> Vec<Self> {
        pool.overrides
            .iter()
            .map(|(key, it)| Self::new(key, it))
            .collect()
    }

    pub fn new((setting, place): &(Setting, Place), it: &quota::Override) -> Self {
        let usual = match (&it.usual, setting) {
            (Value::Mode(mode, _), _) => mode_name(*mode).into(),
            (Value::Number(quota::limits::MAX_SLOTS), _) => "no limit".into(),
            (Value::Number(number), _) => thousands(*number),
            (_, Setting::Ceiling | Setting::MaxS) => "none".into(),
            _ => keys::unset(*setting).into(),
        };
        let (setting, usual) = match keys::split(*setting) {
            ("" | "host", key) => (key, usual),
            (table, key) => (table, format!("{key} {usual}")),
        };
        Self {
            setting,
            region: place.region.clone(),
            class: place.class.clone(),
            usual,
            until_unix_s: it.until_s,
        }
    }
}

/// Returns a table of overrides, or nothing if there is none.
pub fn overrides_text(overrides: &[Override]) -> String {
    let mut rows = table(&["OVERRIDE", "REGION", "CLASS", "USUALLY", "UNTIL"]);
    for it in overrides {
        let name = |name: &Option<String>| name.clone().unwrap_or("-".into());
        let until = it.until_unix_s.map_or("reset".into(), zoned_text);
        rows.add_row([
            it.setting.into(),
            name(&it.region),
            name(&it.class),
            it.usual.clone(),
            until,
        ]);
    }
    if overrides.is_empty() {
        String::new()
    } else {
        rows.trim_fmt()
    }
}
