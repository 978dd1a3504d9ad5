//! Hosts in a budget file.

use quota::limits::{MAX_HOSTS, MAX_NAME_BYTES, MAX_REGIONS_PER_POOL};
use quota::{HostBudget, PoolBudget, Setting};

use super::keys;
use crate::toml_file::TomlTable;

/// Takes the `[[pool.host]]` tables of a pool that has its regions.
pub(super) fn take_all(table: &mut TomlTable<'_>, pool: &mut PoolBudget) -> Result<(), String> {
    let names = Vec::from_iter(pool.regions.iter().map(|it| &*it.name));
    let take = |table: &mut TomlTable<'_>| {
        let mut host = HostBudget {
            name: table.required_name()?,
            ..HostBudget::default()
        };
        table.set_name(format!("pool {:?}: host {:?}", pool.name, host.name));
        keys::take(
            table,
            keys::in_table(Setting::of_hosts(), "host"),
            &mut host,
        )?;
        for given in table.texts("regions", MAX_REGIONS_PER_POOL, MAX_NAME_BYTES)? {
            let found = input::name::find(&given, names.iter().copied()).ok_or_else(|| {
                let near = input::name::suggestion(&given, names.iter().copied());
                table.invalid(
                    "regions",
                    &format!("{given:?}"),
                    "a region of this pool in the file",
                ) + &near
            })?;
            host.regions.insert(found.into());
        }
        Ok(host)
    };
    pool.hosts = table.named_tables(("host", MAX_HOSTS), "host of a pool", take, |it| &it.name)?;
    pool.hosts.sort_by(|a, b| a.name.cmp(&b.name));
    pool.check_hosts().map_err(|it| table.refused(&it))
}
