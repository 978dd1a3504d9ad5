//! Fences: the terms on which a gate stops by itself, so that the cluster can declare it stopped.

use serde::{Deserialize, Serialize};

use crate::index::LeaseId;
use crate::limits::{MAX_FENCE_LOGOUTS, MAX_GATES};
use crate::messages::check;
use crate::messages::refusal::Refusal;

/// A gate's terms. It lets users through only while it has a promise from the cluster, or from
/// `needed` of its witnesses. Gates are named by their [issuer](crate::issuer).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Fence {
    /// The gates whose promises count for this one.
    pub witnesses: Vec<u32>,
    /// With 0, the gate goes on until its lease expires, and is never declared stopped.
    pub needed: u32,
    /// The gates that have a promise of this one, or may get one.
    pub vouches: Vec<u32>,
    /// The gates that this one has failed to reach for some seconds.
    pub unreached: Vec<u32>,
    /// Whether the gate has yet to reach the others, and takes no users.
    pub is_joining: bool,
    /// Earlier epochs of the same process. They use neither their slots nor their reserve any more.
    pub stopped_epochs: Vec<u64>,
    /// Users who logged out in those epochs. Other gates may have missed it.
    pub left: Vec<u64>,
    /// Records of sessions, for gates that this one can't reach. The leader passes them on from
    /// memory, so they are in no log and no snapshot.
    #[serde(skip)]
    pub records: Vec<u8>,
}

/// The cluster's addition to one [`ListedGate`](crate::ListedGate).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListedFence {
    /// The gate's lease.
    pub lease: LeaseId,
    /// Time since its last renewal, in milliseconds of cluster time.
    pub quiet_ms: u64,
    /// Its terms, if that renewal had some.
    pub fence: Option<Fence>,
}

impl Fence {
    /// Refuses invalid values.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let lengths = [
            ("fence.witnesses", self.witnesses.len()),
            ("fence.vouches", self.vouches.len()),
            ("fence.unreached", self.unreached.len()),
            ("fence.stopped_epochs", self.stopped_epochs.len()),
        ];
        for (field, length) in lengths {
            check::number(field, length, &(0..=MAX_GATES))?;
        }
        check::number("fence.left", self.left.len(), &(0..=MAX_FENCE_LOGOUTS))?;
        check::number("fence.needed", self.needed, &(0..=MAX_GATES as u32))
    }
}
