//! Hosts as the cluster reports them. The field names are those of the JSON output.

use api::v1;
use quota::limits::MAX_SLOTS;
use serde::Serialize;

use super::pools::{ClassMode, Pool};
use super::{table, thousands};
use crate::terminal::modes::mode_name;

/// A host; `HostStatus` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Serialize)]
pub struct Host {
    pub name: String,
    pub capacity: u64,
    pub regions: Vec<String>,
    pub held: u64,
    /// Slots held above the capacity.
    pub over_by: u64,
    pub reserved: u64,
    pub mode: &'static str,
    pub reason: String,
    pub class_modes: Vec<ClassMode>,
}

impl From<v1::HostStatus> for Host {
    fn from(it: v1::HostStatus) -> Self {
        Self {
            mode: mode_name(it.mode()),
            name: it.name,
            capacity: it.capacity,
            regions: it.regions,
            held: it.held,
            over_by: it.held.saturating_sub(it.capacity),
            reserved: it.reserved,
            reason: it.reason,
            class_modes: it.class_modes.into_iter().map(Into::into).collect(),
        }
    }
}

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
