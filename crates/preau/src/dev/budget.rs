//! The budget that `preau dev` loads, at the scale and speed of the simulation.

use admin::failure::Failure;
use admin::output::note;
use budget_file::Budget;

const FRANCE: &str = include_str!("../../../../deploy/france.toml");

/// Reads the budget file at `path`, or the budget for France.
pub fn read(path: Option<&str>) -> Result<Budget, Failure> {
    match path {
        Some(path) => Budget::read(path).inspect(|budget| {
            if budget.settings != Default::default() {
                note("this leaves out lending limits, bookings and rates; `preau apply` adds them");
            }
        }),
        None => Budget::parse(FRANCE)
            .map_err(|why| Failure::operation(format!("the built-in budget is wrong: {why}"))),
    }
}

/// Divides the budget's slots by `scale`. Nominals are rounded down, so that they still fit into the capacity.
pub fn scale_down(budget: &mut Budget, scale: u64) {
    for pool in &mut budget.pools {
        pool.capacity /= scale;
        for region in &mut pool.regions {
            region.terms.nominal /= scale;
            region.terms.ceiling = region.terms.ceiling.map(|most| most.div_ceil(scale));
            region.reserve /= scale;
            region
                .holders
                .values_mut()
                .for_each(|reserve| *reserve /= scale);
            region.holders.retain(|_, reserve| *reserve > 0);
        }
    }
}

/// Divides the rules' times by `speed`. Calendars are removed: they follow the real clock, not the simulated one.
pub fn speed_up(budget: &mut Budget, speed: u64) {
    let speed = u32::try_from(speed).unwrap_or(u32::MAX);
    for pool in &mut budget.pools {
        pool.calendar.clear();
        let limit = |seconds: Option<u32>| seconds.map(|seconds| (seconds / speed).max(1));
        pool.rules.priority_after_s = limit(pool.rules.priority_after_s);
        pool.rules.reclaim_after_s = limit(pool.rules.reclaim_after_s);
        if let Some(session) = &mut pool.rules.session {
            session.max_s = limit(session.max_s);
            session.idle_s = limit(session.idle_s);
            session.when_waiting_s = limit(session.when_waiting_s);
            session.warning_s /= speed;
            session.min_s /= speed;
        }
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
            let set = pool.regions.iter().map(|r| r.terms.nominal + r.reserves());
            assert!(set.sum::<u64>() <= pool.capacity);
        }
    }
}
