//! The edits of regions' rates that go with the emergency commands' other changes.

use api::v1;
use quota::EditRegion;

/// Whether an operator has limited this region's rate. Only [`everyone`] lifts one.
pub fn is_of_region(region: &v1::RegionDetails) -> bool {
    region.rate_override.is_some() && region.known_settings().new_users_per_minute.is_some()
}

/// Returns the edits that lift the usual rates.
pub fn everyone(regions: &[v1::RegionDetails]) -> Vec<EditRegion> {
    let has_rate = |it: &v1::RegionDetails| {
        it.rate_override.is_some() || it.known_settings().new_users_per_minute.is_some()
    };
    let lifted = regions
        .iter()
        .filter(|it| has_rate(it) && !is_of_region(it));
    Vec::from_iter(lifted.map(|it| EditRegion::rate(&it.pool, &it.name, None)))
}

/// Returns the edits that end the override of a region, or else those of the whole pool.
pub fn reset(regions: &[v1::RegionDetails], region: Option<&str>) -> Vec<EditRegion> {
    let meant = regions
        .iter()
        .filter(|it| region.map_or(!is_of_region(it), |name| it.name == name));
    meant.filter_map(usual).collect()
}

/// Returns the edit that ends a region's override, if it has one.
pub fn usual(it: &v1::RegionDetails) -> Option<EditRegion> {
    Some(EditRegion::rate(
        &it.pool,
        &it.name,
        it.rate_override?.usual,
    ))
}
