//! A region in a budget file.

use quota::limits::{MAX_RESERVES, MAX_SLOTS};
use quota::{RegionBudget, Setting};

use super::{keys, time_zones};
use crate::toml_file::TomlTable;

/// The regions of a pool, for the tables that name one.
pub(crate) struct Regions<'a> {
    pub all: &'a [RegionBudget],
    names: Vec<&'a str>,
}

impl<'a> Regions<'a> {
    pub fn new(all: &'a [RegionBudget]) -> Self {
        Self {
            all,
            names: all.iter().map(|it| it.name.as_str()).collect(),
        }
    }

    /// Takes the field `region` from a table.
    pub fn take(&self, table: &mut TomlTable<'_>) -> Result<Option<&'a RegionBudget>, String> {
        let at = table.one_of("region", "a region of this pool in the file", &self.names)?;
        Ok(at.map(|at| &self.all[at]))
    }
}

/// Returns a region with the defaults, and with the time zone that its name implies.
pub fn new_region(name: &str) -> RegionBudget {
    RegionBudget {
        zone: time_zones::by_name(name).into(),
        ..RegionBudget::new(name)
    }
}

/// Takes a region from its `[[pool.region]]` table.
pub(super) fn take(pool: &str, table: &mut TomlTable<'_>) -> Result<RegionBudget, String> {
    let mut region = new_region(&table.required_name()?);
    table.set_name(format!("pool {pool:?}: region {:?}", region.name));
    keys::take(table, Setting::of_regions(), &mut region)?;
    region.check().map_err(|it| table.refused(&it))?;
    if let Some(limit) = region
        .settings
        .lending_limit
        .filter(|it| *it > region.nominal)
    {
        let reading = format!("{limit} is above the nominal, so the region lends all");
        table.note("lending_limit", &reading);
    }
    for mut holder in table.tables("holder", MAX_RESERVES)? {
        let name = holder.required_name()?;
        let reserve = holder.required_number("reserve", 1..=MAX_SLOTS)?;
        if region.holders.insert(name.clone(), reserve).is_some() {
            return Err(holder.duplicate(&name, "holder of a region"));
        }
        holder.finish()?;
    }
    Ok(region)
}
