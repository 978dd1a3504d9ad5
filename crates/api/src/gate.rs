//! Converts the directory of a region's gates.

use quota::{Directory, LeaseId, ListedGate};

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
