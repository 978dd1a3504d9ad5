//! Names of the régions of France.

use std::collections::BTreeMap;
use std::sync::LazyLock;

const REGIONS: &str = include_str!("../../../../deploy/data/regions.csv");

/// Returns the real name of each région, by its name in budget files.
pub fn region_names() -> &'static BTreeMap<&'static str, String> {
    static NAMES: LazyLock<BTreeMap<&str, String>> = LazyLock::new(|| {
        let names = REGIONS.lines().skip(1).filter_map(|line| {
            let mut columns = line.split(',').skip(1);
            Some((columns.next()?, columns.next()?.replace('\'', "’")))
        });
        names.collect()
    });
    &NAMES
}

/// Returns `Île-de-France` for `ile-de-france`. Any other name stays as the operator typed it.
pub fn region_name(region: &str) -> &str {
    let name = quota::Place::host_in(region).unwrap_or(region);
    region_names().get(region).map_or(name, String::as_str)
}
