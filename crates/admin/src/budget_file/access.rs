//! The access list in a budget file: who has which role, and where.

use crate::toml_file::TomlTable;
use quota::limits::{MAX_ACCESS_PLACES, MAX_CALLER_BYTES, MAX_NAME_BYTES};
use quota::{AccessEntry, Role};

use super::values::{Values, text};

/// Every role with its name.
pub const ROLES: [(&str, Role); 4] = [
    ("viewer", Role::Viewer),
    ("front-end", Role::FrontEnd),
    ("operator", Role::Operator),
    ("admin", Role::Admin),
];

/// Returns the name of a role.
pub fn role_name(role: Role) -> &'static str {
    let found = ROLES.iter().find(|(_, known)| *known == role);
    found.map_or("unknown", |(name, _)| name)
}

/// Returns the role with this name.
pub fn parse_role(name: &str) -> Option<Role> {
    let found = ROLES
        .iter()
        .find(|(known, _)| *known == input::name::key(name));
    found.map(|(_, role)| *role)
}

/// Takes an entry from its `[[access]]` table.
pub(crate) fn take(table: &mut TomlTable<'_>) -> Result<AccessEntry, String> {
    let expected = format!("1 to {MAX_CALLER_BYTES} bytes without white space");
    let name = table
        .parsed("name", &expected, |name| {
            let name = input::name::of_caller(name);
            let is_valid = (1..=MAX_CALLER_BYTES).contains(&name.len())
                && !name.contains(|c: char| c.is_whitespace() || c.is_control());
            is_valid.then_some(name)
        })?
        .ok_or_else(|| table.missing("name", &expected))?;
    table.set_name(format!("access {name:?}"));
    let expected = ROLES.map(|(name, _)| name).join(", ");
    let role = table
        .parsed("role", &expected, parse_role)?
        .ok_or_else(|| table.missing("role", &expected))?;
    let mut names = |field| table.texts(field, MAX_ACCESS_PLACES, MAX_NAME_BYTES);
    Ok(AccessEntry {
        pools: names("pools")?,
        regions: names("regions")?,
        name,
        role,
    })
}

/// Returns the fields of an entry.
pub(crate) fn values(entry: &AccessEntry) -> Values {
    let mut values = vec![text("role", role_name(entry.role))];
    for (field, names) in [("pools", &entry.pools), ("regions", &entry.regions)] {
        if !names.is_empty() {
            values.push(text(field, names.join(", ")));
        }
    }
    values
}
