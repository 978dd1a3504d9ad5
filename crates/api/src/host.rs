//! Converts hosts.

use quota::State;

use crate::queue::class_modes;
use crate::v1;

/// Returns the hosts of a pool.
pub fn hosts(state: &State, pool: &str) -> Vec<v1::HostStatus> {
    let hosts = state.hosts(pool);
    let rules = hosts.first().and_then(|_| state.pool(pool));
    let rules = rules.map(|it| it.rules).unwrap_or_default();
    Vec::from_iter(hosts.into_iter().map(|it| v1::HostStatus {
        name: it.name,
        capacity: it.capacity,
        regions: it.regions.into_iter().collect(),
        held: it.held,
        reserved: it.reserved,
        mode: v1::Mode::from(it.mode).into(),
        reason: it.reason,
        class_modes: class_modes(it.class_modes, &rules),
        usual_capacity: it.overridden.as_ref().and_then(|it| it.usual.number()),
        until_unix_s: it.overridden.and_then(|it| it.until_s),
    }))
}
