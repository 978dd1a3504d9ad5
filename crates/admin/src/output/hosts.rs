//! The table of a pool's hosts.

use quota::limits::MAX_SLOTS;

use super::pools::{Host, Pool};
use super::{table, thousands};

impl Pool {
    /// Returns a region's host.
    pub fn host_of(&self, region: &str) -> Option<&Host> {
        let has_it = |host: &&Host| host.regions.iter().any(|it| it == region);
        self.hosts.iter().find(has_it)
    }

    /// Users who wait in the regions of a host.
    pub fn queued_in(&self, host: &Host) -> u64 {
        let own = self
            .regions
            .iter()
            .filter(|it| host.regions.contains(&it.name));
        own.map(|it| it.queued()).sum()
    }
}

/// Returns a table of the pools' hosts, or nothing if they have none.
pub fn hosts_text(pools: &[Pool]) -> String {
    let mut rows = table(&[
        "POOL",
        "HOST",
        "MODE",
        ">CAPACITY",
        ">HELD",
        ">QUEUED",
        ">OVER BY",
        "REGIONS",
    ]);
    for pool in pools {
        for host in &pool.hosts {
            rows.add_row([
                pool.name.clone(),
                host.name.clone(),
                host.mode.into(),
                match host.capacity {
                    MAX_SLOTS => "no limit".into(),
                    capacity => thousands(capacity),
                },
                thousands(host.held),
                thousands(pool.queued_in(host)),
                thousands(host.over_by),
                host.regions.join(", "),
            ]);
        }
    }
    match rows.is_empty() {
        true => String::new(),
        false => rows.trim_fmt(),
    }
}
