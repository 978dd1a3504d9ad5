//! The budget that `preau dev` loads, at the scale and speed of the simulation.

use admin::budget_file;
use admin::failure::Failure;
use quota::Budget;
use quota::limits::NEW_USERS_PER_MINUTE;

const FRANCE: &str = include_str!("../../../../deploy/france.toml");

/// Reads the budget file at `path`, or the budget for France.
pub fn read(path: Option<&str>) -> Result<Budget, Failure> {
    match path {
        Some(path) => budget_file::read(path),
        None => budget_file::parse(FRANCE)
            .map_err(|why| Failure::operation(format!("the built-in budget is wrong: {why}"))),
    }
}

/// Returns the edits that create the budget's pools.
pub fn edits(budget: &Budget) -> Vec<quota::Edit> {
    let pools = budget.pools.iter();
    pools
        .flat_map(|it| it.edits(None, admin::zone::now_s()))
        .collect()
}

/// Says what [`speed_up`] will remove, if anything.
pub fn left_out(budget: &Budget) -> Option<&'static str> {
    let mut regions = budget.pools.iter().flat_map(|it| &it.regions);
    let has_calendar = budget.pools.iter().any(|it| !it.calendar.is_empty());
    (has_calendar || regions.any(|it| !it.settings.bookings.is_empty())).then_some(
        "the demo leaves out the budget's calendar and bookings, which follow the real clock; \
         --no-load keeps them",
    )
}

/// Divides the budget's slots by `scale`. Nominals are rounded down, so that they still fit into the capacity.
pub fn scale_down(budget: &mut Budget, scale: u64) {
    for pool in &mut budget.pools {
        pool.capacity /= scale;
        pool.by_hand = pool.by_hand.map(|it| (it.0 / scale, it.1));
        for region in &mut pool.regions {
            region.nominal /= scale;
            region.ceiling = region.ceiling.map(|most| most.div_ceil(scale));
            let own = &mut region.settings;
            own.lending_limit = own.lending_limit.map(|it| it / scale);
            own.new_users_per_minute = own.new_users_per_minute.map(|it| (it / scale).max(1));
            own.bookings.retain_mut(|it| {
                it.slots = it.slots.map(|slots| slots / scale);
                it.slots != Some(0)
            });
            region.reserve /= scale;
            region
                .holders
                .values_mut()
                .for_each(|reserve| *reserve /= scale);
            region.holders.retain(|_, reserve| *reserve > 0);
        }
    }
}

/// Divides the rules' times by `speed`. Calendars and bookings are removed: they follow the real
/// clock, not the simulated one.
pub fn speed_up(budget: &mut Budget, speed: u64) {
    let faster = |users: u64| (users * speed).min(*NEW_USERS_PER_MINUTE.end());
    let speed = u32::try_from(speed).unwrap_or(u32::MAX);
    for pool in &mut budget.pools {
        pool.calendar.clear();
        for own in pool.regions.iter_mut().map(|it| &mut it.settings) {
            own.new_users_per_minute = own.new_users_per_minute.map(faster);
            own.bookings.clear();
        }
        let limit = |seconds: Option<u32>| seconds.map(|seconds| (seconds / speed).max(1));
        pool.rules.priority_after_s = (pool.rules.priority_after_s / speed).max(1);
        pool.rules.reclaim_after_s = limit(pool.rules.reclaim_after_s);
        let session = &mut pool.rules.session;
        session.max_s = limit(session.max_s);
        session.idle_s = limit(session.idle_s);
        session.when_waiting_s = limit(session.when_waiting_s);
        session.warning_s /= speed;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nominals_and_reserves_fit_the_capacity_at_every_scale() {
        for scale in [1, 7, 1_000, 100_000] {
            let mut budget = read(None).unwrap();
            scale_down(&mut budget, scale);
            let pool = &budget.pools[0];
            assert_eq!(pool.capacity, 4_000_000 / scale);
            let set = pool.regions.iter().map(|r| r.nominal + r.reserves());
            assert!(set.sum::<u64>() <= pool.capacity);
        }
    }
}
