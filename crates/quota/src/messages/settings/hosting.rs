//! The hosts of a pool's budget, and their check.

use std::collections::BTreeMap;

use crate::limits::MAX_HOSTS;
use crate::messages::check::{self, invalid};
use crate::messages::refusal::Refusal;
use crate::messages::settings::budget::PoolBudget;
use crate::messages::settings::host::HostBudget;

impl PoolBudget {
    /// Returns the host of this name.
    pub fn host(&self, name: &str) -> Option<&HostBudget> {
        self.hosts.iter().find(|it| it.name == name)
    }

    /// Returns a region's host.
    pub fn host_of(&self, region: &str) -> Option<&HostBudget> {
        self.hosts.iter().find(|it| it.regions.contains(region))
    }

    /// Refuses a region that is unknown or has two hosts, and guarantees that a host can't carry.
    ///
    /// # Errors
    /// Names the host and its key.
    pub fn check_hosts(&self) -> Result<(), Refusal> {
        check::number("hosts", self.hosts.len(), &(0..=MAX_HOSTS))?;
        let (regions, mut hosted) = (self.regions_by_name(), BTreeMap::new());
        for host in &self.hosts {
            let (field, mut promised) = (|key| format!("host {:?}: {key}", host.name), 0_u64);
            for name in &host.regions {
                let refuse = |expected| invalid(&field("regions"), format!("{name:?}"), expected);
                if let Some(other) = hosted.insert(name, &host.name) {
                    return Err(refuse(format!(
                        "a region without another host: {other:?} has it"
                    )));
                }
                let region = regions.get(&**name);
                let region = region.ok_or_else(|| refuse("a region of this pool".into()))?;
                promised =
                    promised.saturating_add(region.nominal.saturating_add(region.reserves()));
            }
            if promised > host.capacity {
                let expected = format!(
                    "at least {promised}, the nominals and reserves of its regions; raise it, or lower theirs"
                );
                return Err(invalid(&field("capacity"), host.capacity, expected));
            }
        }
        Ok(())
    }
}
