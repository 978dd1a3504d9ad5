//! Warns of changes whose harm the difference doesn't show.

use admin::budget_file::warnings;
use admin::output::{counted, warn};
use quota::Budget;
use quota::limits::MAX_SLOTS;

pub fn print(now: &Budget, budget: &Budget) {
    warnings::of(budget).iter().for_each(|it| warn(it));
    for pool in &budget.pools {
        let before = now.pool(&pool.name);
        if pool.capacity == MAX_SLOTS && before.is_some_and(|it| it.capacity < MAX_SLOTS) {
            warn(&format!(
                "pool {:?} has no limit with this file, and `preau pool reset` won't bring one \
                 back. Was it exported during --everyone?",
                pool.name
            ));
        }
    }
}

/// Warns that the front-ends of a region lose it. They may be cut off, and come back.
pub fn warn_of_removal(pool: &str, region: &str, leases: u64) {
    warn(&format!(
        "region {region:?} of pool {pool:?} has {} connected. Without the region, its gates refuse \
         every user: restart them with another `region`, or stop them",
        counted(leases, "front-end")
    ));
}
