//! Settings as people type them, in files and flags.

use input::name::plain;
use input::number;
use quota::{Kind, Setting, Settings, Unit, Value};

use super::time_zones::{ZONE_EXPECTED, zone_name};
use crate::toml_file::TomlTable;

/// Returns a setting's table below `[[pool]]`, which is mostly empty, and its key there.
pub fn split(setting: Setting) -> (&'static str, &'static str) {
    let name = setting.name();
    name.split_once('.').unwrap_or(("", name))
}

/// Returns the settings that are plain keys of one table.
pub fn in_table(
    all: impl Iterator<Item = Setting>,
    table: &'static str,
) -> impl Iterator<Item = Setting> {
    all.filter(move |it| {
        split(*it).0 == table && !matches!(it.declared().kind, Kind::Classes | Kind::Regions)
    })
}

/// Takes settings from a table. Omitted ones keep their values.
pub fn take(
    table: &mut TomlTable<'_>,
    settings: impl Iterator<Item = Setting>,
    into: &mut impl Settings,
) -> Result<(), String> {
    for setting in settings {
        let (it, key, expected) = (setting.declared(), split(setting).1, expected(setting));
        let value = match &it.kind {
            Kind::Flag => Some(Value::Number(table.flag(key)?.into())),
            Kind::Number(_, range) if it.aliases.is_empty() || !table.has_text(key) => {
                table.number(key, range.clone())?.map(Value::Number)
            }
            _ => table.parsed(key, &expected, |text| parse(setting, text))?,
        };
        match value {
            Some(value) => into.set(setting, value),
            None if it.is_required => return Err(table.missing(key, &expected)),
            None => {}
        }
    }
    Ok(())
}

/// Parses the text of a number, a choice or a zone.
pub fn parse(setting: Setting, text: &str) -> Option<Value> {
    let (it, word) = (setting.declared(), plain(text));
    if let Some((_, number)) = it.aliases.iter().find(|it| it.0 == word) {
        return Some((*number).into());
    }
    match &it.kind {
        Kind::Number(_, range) => number::whole(text)
            .filter(|it| range.contains(it))
            .map(Value::Number),
        Kind::Choice(all) => (0..)
            .zip(*all)
            .find(|it| it.1.0 == word)
            .map(|it| Value::Number(it.0)),
        Kind::Zone => zone_name(text).map(Value::Text),
        Kind::Flag | Kind::Classes | Kind::Mode | Kind::Regions => None,
    }
}

/// Says which values a setting takes: `a whole number, 0 to 9, or "all"`.
pub fn expected(setting: Setting) -> String {
    let it = setting.declared();
    let aliases = it.aliases.iter().map(|it| format!(", or {:?}", it.0));
    let own = match &it.kind {
        Kind::Number(_, range) => format!("a whole number, {} to {}", range.start(), range.end()),
        Kind::Choice(all) => {
            Vec::from_iter(all.iter().map(|it| format!("{:?}", it.0))).join(" or ")
        }
        Kind::Zone => ZONE_EXPECTED.into(),
        Kind::Regions => "regions of its pool".into(),
        Kind::Flag | Kind::Classes | Kind::Mode => "true or false".into(),
    };
    own + &String::from_iter(aliases)
}

/// Returns a value as a file has it, or `None` if a file leaves it out.
pub fn toml(setting: Setting, value: &Value) -> Option<toml::Value> {
    let it = setting.declared();
    if let Value::Text(text) = value {
        return Some(text.as_str().into());
    }
    if let Value::Regions(names) = value {
        return (!names.is_empty()).then(|| Vec::from_iter(names.iter().cloned()).into());
    }
    let number = value.number()?;
    let alias = it.aliases.iter().find(|it| it.1 == Some(number));
    Some(match (&it.kind, alias) {
        (_, Some(alias)) => alias.0.into(),
        (Kind::Choice(all), _) => all.get(usize::try_from(number).ok()?)?.0.into(),
        (Kind::Flag, _) => (number == 1).into(),
        _ => number.cast_signed().into(),
    })
}

/// Returns the word for a setting without a value: `unlimited`, `no limit`.
pub fn unset(setting: Setting) -> &'static str {
    let it = setting.declared();
    let alias = it.aliases.iter().find(|it| it.1.is_none());
    alias.map_or(it.unset.1, |it| it.0)
}

/// Returns the symbol of a unit; empty for a plain number.
pub fn symbol(unit: Unit) -> &'static str {
    match unit {
        Unit::Slots => "slots",
        Unit::Seconds => "s",
        Unit::Millis => "ms",
        Unit::Ppm => "ppm",
        Unit::Count => "",
    }
}
