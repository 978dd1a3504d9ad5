//! Says why users wait, from the budget's figures.

use crate::output::counted;
use crate::output::limits::RegionLimits;
use crate::output::pools::{Pool, Region};

/// Returns what keeps a region's users out: those of a class, or of any that is open.
pub fn why_waiting(pool: &Pool, region: &Region, class: Option<&str>) -> String {
    why_limited(pool, region, class, &[])
}

/// The same, if the regions' lending limits, bookings and rates are known.
pub fn why_limited(
    pool: &Pool,
    region: &Region,
    class: Option<&str>,
    limits: &[RegionLimits],
) -> String {
    let classes = pool.class_modes.iter().chain(&region.class_modes);
    let classes = classes.filter(|it| Some(&*it.class) == class);
    let classes = classes.map(|it| (format!("class {:?}", it.class), it.mode, &it.reason));
    let places = [
        ("the pool".to_owned(), pool.mode, &pool.reason),
        ("the region".to_owned(), region.mode, &region.reason),
    ];
    let mut modes = places.into_iter().chain(classes);
    if let Some((what, mode, reason)) = modes.find(|it| !["open", "frozen"].contains(&it.1)) {
        let reason = Some(reason).filter(|it| !it.is_empty());
        return format!(
            "{what} is {mode}{}",
            reason.map_or(String::new(), |it| format!(": {it:?}"))
        );
    }
    let slots = |count| counted(count, "slot");
    let is_reached = |limit: &u64| region.target >= *limit;
    let (portal, capacity) = (&region.portal, slots(pool.capacity));
    let mut limits = limits.iter().filter(|it| it.pool == pool.name);
    // Both lists are sorted by name.
    let others = limits
        .clone()
        .zip(&pool.regions)
        .filter(|(_, it)| it.name != region.name);
    let unlent: u64 = others
        .map(|(limits, it)| limits.unlent.saturating_sub(it.held))
        .sum();
    if let Some(rate) = limits
        .find(|it| it.region == region.name)
        .and_then(RegionLimits::rate_text)
    {
        rate
    } else if let Some(limit) = portal.slots.filter(is_reached) {
        format!("an operator has limited the portal to {}", slots(limit))
    } else if let Some(limit) = portal.limit.filter(is_reached) {
        format!("the portal was slow, and is limited to {}", slots(limit))
    } else if pool.mode == "frozen" || region.mode == "frozen" {
        format!(
            "the sharing is frozen, and the region has {}",
            slots(region.held)
        )
    } else if let Some(ceiling) = region.ceiling.filter(is_reached) {
        format!("the region has reached its ceiling of {}", slots(ceiling))
    } else if let Some((owed, first)) = owed(pool, region) {
        format!(
            "the region is owed {}, which come free as sessions end in {first}",
            slots(owed)
        )
    } else if region.target >= region.wanted {
        "slots are on their way to the region".into()
    } else if unlent > 0 {
        format!(
            "the pool is full but for {}, which other regions have booked or don't lend",
            slots(unlent)
        )
    } else if pool.regions.len() == 1 {
        format!("the portal is full, with a capacity of {capacity}")
    } else {
        format!(
            "the pool is full, and the region has {} of its {capacity}",
            region.target
        )
    }
}

/// Returns the slots that a region lacks, and the region that holds the most above its share.
fn owed<'a>(pool: &'a Pool, region: &Region) -> Option<(u64, &'a str)> {
    let above = pool.regions.iter().filter(|it| it.held > it.target);
    let first = above.max_by_key(|it| it.held - it.target)?;
    (region.held < region.target).then(|| (region.target - region.held, &*first.name))
}
