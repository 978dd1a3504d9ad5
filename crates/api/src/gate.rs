//! Converts the directory of a region's gates, and their fences.

use quota::{Directory, Fence, LeaseId, ListedFence, ListedGate};

use crate::v1;

impl From<Directory> for v1::GateDirectory {
    fn from(directory: Directory) -> Self {
        let gates = directory.gates.into_iter().map(|gate| v1::ListedGate {
            lease_id: gate.lease.0,
            issuer: gate.issuer,
            address: gate.address,
            readers: gate.readers,
            silent: gate.is_silent,
            heir: gate.heir.map(|heir| heir.0),
            slots: gate.slots,
            expires_in_ms: gate.expires_in_ms,
        });
        Self {
            gates: gates.collect(),
            has_others: directory.has_others,
        }
    }
}

impl From<v1::GateDirectory> for Directory {
    fn from(directory: v1::GateDirectory) -> Self {
        let gates = directory.gates.into_iter().map(|gate| ListedGate {
            lease: LeaseId(gate.lease_id),
            issuer: gate.issuer,
            address: gate.address,
            readers: gate.readers,
            is_silent: gate.silent,
            heir: gate.heir.map(LeaseId),
            slots: gate.slots,
            expires_in_ms: gate.expires_in_ms,
        });
        Self {
            gates: gates.collect(),
            has_others: directory.has_others,
        }
    }
}

impl From<Fence> for v1::Fence {
    fn from(fence: Fence) -> Self {
        Self {
            witnesses: fence.witnesses,
            needed: fence.needed,
            vouches: fence.vouches,
            unreached: fence.unreached,
            joining: fence.is_joining,
            stopped_epochs: fence.stopped_epochs,
            left: fence.left,
            records: fence.records.into(),
        }
    }
}

impl From<v1::Fence> for Fence {
    fn from(message: v1::Fence) -> Self {
        let mut fence = Self::default();
        (fence.witnesses, fence.needed) = (message.witnesses, message.needed);
        (fence.vouches, fence.unreached) = (message.vouches, message.unreached);
        (fence.is_joining, fence.stopped_epochs) = (message.joining, message.stopped_epochs);
        (fence.left, fence.records) = (message.left, message.records.into());
        fence
    }
}

impl From<ListedFence> for v1::ListedFence {
    fn from(listed: ListedFence) -> Self {
        Self {
            lease_id: listed.lease.0,
            quiet_ms: listed.quiet_ms,
            fence: listed.fence.map(Into::into),
        }
    }
}

impl From<v1::ListedFence> for ListedFence {
    fn from(message: v1::ListedFence) -> Self {
        let mut listed = Self::default();
        (listed.lease, listed.quiet_ms) = (LeaseId(message.lease_id), message.quiet_ms);
        listed.fence = message.fence.map(Into::into);
        listed
    }
}
