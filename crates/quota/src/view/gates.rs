//! The gates of a region, as each of them learns them with its renewals.

use crate::index::LeaseId;
use crate::messages::gate::{Directory, ListedGate};
use crate::messages::queue_report::issuer;
use crate::state::State;

impl State {
    /// Returns the gates in the region of a gate's lease; `None` for any other lease.
    pub fn directory(&self, lease: LeaseId) -> Option<Directory> {
        let index = self.leases.find(lease).ok()?;
        self.leases[index].gate()?;
        let region = self.region_of(index);
        let gates = self.gates_of(region).into_iter().map(|(index, gate)| {
            let lease = &self.leases[index];
            ListedGate {
                lease: lease.id,
                issuer: issuer(&lease.holder.name, lease.epoch),
                address: gate.address.clone(),
                readers: gate.readers.clone(),
                is_silent: lease.is_silent(self.now),
                heir: gate.heir,
                slots: lease.slots,
                expires_in_ms: lease.until.0.saturating_sub(self.now.0),
            }
        });
        let gates: Vec<_> = gates.collect();
        let has_others = gates.len() < region.issuers.len();
        Some(Directory { gates, has_others })
    }
}
