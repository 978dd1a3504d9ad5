//! Reports of gates, and the directory from which they learn of each other.

use serde::{Deserialize, Serialize};

use crate::index::LeaseId;
use crate::limits::{MAX_GATES, MAX_NODE_ADDRESS_BYTES};
use crate::messages::check;
use crate::messages::refusal::Refusal;

/// A gate's addition to a renewal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GateReport {
    /// Address at which other gates reach it.
    pub address: String,
    /// The [issuers](crate::issuer) that may honour its seats, the best heir first.
    pub readers: Vec<u32>,
    /// Leases that were left to this gate, and that it takes over now.
    pub inherit: Vec<LeaseId>,
}

/// The gates of a region.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Directory {
    /// Gates whose lease counts, by lease id.
    pub gates: Vec<ListedGate>,
    /// Whether the region also has front-ends with a queue that only know claims.
    pub has_others: bool,
}

/// One lease of a gate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ListedGate {
    /// The lease.
    pub lease: LeaseId,
    /// The gate's [fingerprint](crate::issuer) in its tokens.
    pub issuer: u32,
    /// Address at which other gates reach it.
    pub address: String,
    /// The issuers that may honour its seats.
    pub readers: Vec<u32>,
    /// Whether the gate has not reported for a while, or can't renew this lease any more.
    pub is_silent: bool,
    /// If the gate has stopped: the lease to which it has left its slots.
    pub heir: Option<LeaseId>,
    /// Slots of the lease.
    pub slots: u64,
    /// Time until the lease expires, in milliseconds.
    pub expires_in_ms: u64,
}

impl GateReport {
    /// Refuses invalid values.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check::word("address", &self.address, MAX_NODE_ADDRESS_BYTES)?;
        check::number("readers", self.readers.len(), &(0..=MAX_GATES))?;
        check::number("inherit", self.inherit.len(), &(0..=MAX_GATES))
    }
}
