//! Puts into words why a region's users wait.

use std::collections::BTreeSet;

use quota::LimitedBy;

use super::budget::SHORT_WAIT_S;
use crate::output::counted;
use crate::output::limits::RegionLimits;
use crate::output::pools::{Pool, Region};

/// Returns a sentence for each region that lacks slots. `limits` are sorted by pool and region.
pub fn shortages(pools: &[Pool], limits: &[RegionLimits]) -> Vec<String> {
    let regions = pools
        .iter()
        .flat_map(|pool| pool.regions.iter().map(move |it| (pool, it)));
    Vec::from_iter(regions.filter_map(|(pool, region)| {
        let (what, count) = match region.longest_wait_s() >= SHORT_WAIT_S {
            true => ("Waiting", counted(region.queued(), "user")),
            false => (
                "Short",
                counted(
                    find(limits, &pool.name, &region.name)?
                        .shortage
                        .as_ref()?
                        .slots,
                    "slot",
                ),
            ),
        };
        let why = why_limited(pool, region, None, limits);
        let booked =
            find(limits, &pool.name, &region.name).and_then(RegionLimits::class_slots_text);
        let booked = booked.map_or(String::new(), |it| format!("; {it}"));
        Some(format!(
            "{what} in {} ({}): {count}, because {why}{booked}.",
            region.name, pool.name
        ))
    }))
}

/// Returns a line for each limit that users wait for. Many regions can wait for the same.
pub fn bindings(limits: &[RegionLimits]) -> Vec<String> {
    let short = limits.iter().filter(|it| it.shortage.is_some());
    let lines = short.filter_map(|it| Some(it.binding.as_ref()?.line()));
    BTreeSet::from_iter(lines).into_iter().collect()
}

pub(super) fn find<'a>(
    limits: &'a [RegionLimits],
    pool: &str,
    region: &str,
) -> Option<&'a RegionLimits> {
    let at = limits.binary_search_by_key(&(pool, region), |it| (&it.pool, &it.region));
    limits.get(at.ok()?)
}

/// Returns what keeps a region's users out: those of a class, or of any that is open.
pub fn why_limited(
    pool: &Pool,
    region: &Region,
    class: Option<&str>,
    limits: &[RegionLimits],
) -> String {
    if let Some(text) = mode_text(pool, region, class) {
        return text;
    }
    let own = find(limits, &pool.name, &region.name);
    let Some(shortage) = own.and_then(|it| it.shortage.as_ref()) else {
        return "slots are on their way to the region".into();
    };
    let slots = |count: Option<u64>| counted(count.unwrap_or(region.target), "slot");
    match LimitedBy::named(&shortage.reason) {
        Some(LimitedBy::Mode) if pool.mode_in(region) == "frozen" => {
            format!(
                "the sharing is frozen, and the region has {}",
                slots(Some(region.held))
            )
        }
        Some(LimitedBy::Mode) => {
            let mut shut = region.queues.iter().filter(|it| it.waiting > 0);
            shut.find_map(|it| mode_text(pool, region, Some(&it.class)))
                .unwrap_or("it is not open".into())
        }
        Some(LimitedBy::Ceiling) => format!(
            "the region has reached its ceiling of {}",
            slots(region.ceiling)
        ),
        Some(LimitedBy::Portal) => match region.portal.slots {
            None => format!(
                "the portal was slow, and is limited to {}",
                slots(region.portal.limit)
            ),
            fixed => format!("an operator has limited the portal to {}", slots(fixed)),
        },
        Some(LimitedBy::Rate) => {
            let users = own.and_then(|it| it.new_users_per_minute).unwrap_or(0);
            format!(
                "the region admits at most {} per minute",
                counted(users, "new user")
            )
        }
        Some(LimitedBy::Owed) => format!("the region {}", shortage.debt_text().unwrap_or_default()),
        Some(LimitedBy::Host) if let Some(host) = pool.host_of(&region.name) => format!(
            "its host {:?} is full, and the region's share is {} of the host's {}",
            host.name,
            region.target,
            counted(host.capacity, "slot")
        ),
        Some(LimitedBy::Pool) => full_text(pool, region, limits),
        _ => format!("of the limit {:?}", shortage.reason),
    }
}

fn mode_text(pool: &Pool, region: &Region, class: Option<&str>) -> Option<String> {
    let host = pool.host_of(&region.name);
    let classes = pool
        .class_modes
        .iter()
        .chain(&region.class_modes)
        .chain(host.into_iter().flat_map(|it| &it.class_modes));
    let classes = classes.filter(|it| Some(&*it.class) == class);
    let classes = classes.map(|it| (format!("class {:?}", it.class), it.mode, &it.reason));
    let places = [
        ("the pool".to_owned(), pool.mode, &pool.reason),
        ("the region".to_owned(), region.mode, &region.reason),
    ];
    let host = host.map(|it| (format!("its host {:?}", it.name), it.mode, &it.reason));
    let mut modes = places.into_iter().chain(host).chain(classes);
    let (what, mode, reason) = modes.find(|it| !["open", "frozen"].contains(&it.1))?;
    Some(match reason.is_empty() {
        true => format!("{what} is {mode}"),
        false => format!("{what} is {mode}: {reason:?}"),
    })
}

fn full_text(pool: &Pool, region: &Region, limits: &[RegionLimits]) -> String {
    let others = limits
        .iter()
        .filter(|it| it.pool == pool.name && it.region != region.name);
    let unlent = others.filter_map(|other| {
        let at = pool
            .regions
            .binary_search_by_key(&&other.region, |it| &it.name)
            .ok()?;
        Some((other.unlent.saturating_sub(pool.regions[at].held)).max(other.for_classes))
    });
    let capacity = counted(pool.capacity, "slot");
    // Booked slots are not idle while borrowers still have them.
    let own = find(limits, &pool.name, &region.name).map_or(0, |it| it.for_classes);
    let unheld = pool
        .capacity
        .saturating_sub(pool.held + pool.reserved + own);
    let idle = unlent.sum::<u64>().min(unheld);
    match (idle, pool.regions.len()) {
        (0, 1) => format!("the portal is full, with a capacity of {capacity}"),
        (0, _) if region.held > region.target => format!(
            "the pool is full, and the region is above its share of {}",
            region.target
        ),
        (0, _) => format!(
            "the pool is full, and the region's share is {} of the pool's {capacity}",
            region.target
        ),
        (unlent, _) => format!(
            "the pool is full but for {}, which other regions have booked or don't lend",
            counted(unlent, "slot")
        ),
    }
}
