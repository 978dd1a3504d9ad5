//! The gates of a region, as each of them learns them with its renewals.

use crate::index::LeaseId;
use crate::messages::fence::ListedFence;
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

    /// Returns the fence of each gate in [`State::directory`]. It is empty if the lease has none.
    pub fn fences(&self, lease: LeaseId) -> Vec<ListedFence> {
        let index = self.leases.find(lease).ok();
        let Some(index) = index.filter(|&index| self.leases[index].fence().is_some()) else {
            return Vec::new();
        };
        let gates = self.gates_of(self.region_of(index)).into_iter();
        let fences = gates.map(|(index, _)| {
            let lease = &self.leases[index];
            ListedFence {
                lease: lease.id,
                quiet_ms: self
                    .now
                    .0
                    .saturating_sub(lease.expect_queue().reported_at.0),
                fence: lease.fence().cloned(),
            }
        });
        fences.collect()
    }
}
