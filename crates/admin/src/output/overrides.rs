//! Settings that operators override. The field names here are those of the JSON output.

use api::v1;
use api::v1::change::Change;
use serde::Serialize;

use super::modes::mode_name;
use super::table::table;
use super::thousands;
use super::time::zoned_text;

/// A setting that an operator overrides until `preau pool reset`.
#[derive(Debug, Clone, Serialize)]
pub struct Override {
    /// `mode`, `capacity`, `ceiling`, `portal_slots`, `session` or `new_users_per_minute`.
    pub setting: &'static str,
    /// Null for the whole pool.
    pub region: Option<String>,
    /// Null for all users.
    pub class: Option<String>,
    /// The value that comes back, in words.
    pub usual: String,
    /// When it comes back by itself; null for never.
    pub until_unix_s: Option<i64>,
}

impl Override {
    /// Returns the override of a region's rate, if it has one.
    pub fn of_rate(region: &v1::RegionDetails) -> Option<Self> {
        let it = region.rate_override?;
        Some(Self {
            setting: "new_users_per_minute",
            region: Some(region.name.clone()),
            class: None,
            usual: it.usual.map_or("unlimited".into(), thousands),
            until_unix_s: it.until_unix_s,
        })
    }

    /// Converts an override, unless only a newer release knows its setting.
    pub fn of(message: &v1::Override) -> Option<Self> {
        let slots = |slots: Option<u64>, none: &str| slots.map_or(none.into(), thousands);
        let (setting, region, class, usual) = match message.change()? {
            Change::SetMode(it) => ("mode", &*it.region, &*it.class, mode_name(it.mode()).into()),
            Change::SetCapacity(it) => ("capacity", "", "", thousands(it.capacity)),
            Change::SetRegion(it) => ("ceiling", &*it.name, "", slots(it.ceiling, "none")),
            Change::SetPortal(it) => (
                "portal_slots",
                &*it.region,
                "",
                slots(it.portal?.slots, "auto"),
            ),
            Change::SetRules(it) => {
                let max_s = it.rules.as_ref()?.session.and_then(|it| it.max_s);
                (
                    "session",
                    "",
                    "",
                    format!("max_s {}", slots(max_s.map(u64::from), "none")),
                )
            }
            _ => return None,
        };
        let given = |name: &str| (!name.is_empty()).then(|| name.to_owned());
        let (region, class) = (given(region), given(class));
        Some(Self {
            setting,
            region,
            class,
            usual,
            until_unix_s: message.until_unix_s,
        })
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
