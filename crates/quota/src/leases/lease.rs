//! A lease: the slots that one front-end may use for a while.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use crate::index::{LeaseId, PoolIndex, RegionIndex};
use crate::leases::holders::HolderId;
use crate::limits::{SILENT_MS, STALE_MS, TTL_MS};
use crate::messages::fence::Fence;
use crate::messages::queue_report::Bucket;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Admission, ClaimState, Grant};
use crate::messages::time::ClusterTime;

/// The slots of one holder. There can be a million of these, so each byte counts.
#[derive(Debug)]
pub(crate) struct Lease {
    pub id: LeaseId,
    pub pool: PoolIndex,
    /// Once the lease has ended, this region may be gone.
    pub region: RegionIndex,
    pub holder: HolderId,
    pub epoch: u64,
    /// Number of the last request that was carried out. Its answer is kept for retries. 0 for reclaimed slots.
    pub seq: u64,
    pub answer: AnswerKind,
    pub granted: Granted,
    pub phase: Phase,
    /// Whether the access list lets the owner renew the lease. Only valid while the lease counts.
    pub is_permitted: bool,
    /// Slots counted against the budget.
    pub slots: u64,
    /// Slots wanted; 0 unless the lease is live.
    pub wanted: u64,
    /// How long a block holder's wish for more slots outlasts its last request, in units of
    /// [`SILENT_MS`]. 0 if no wish is to lapse.
    pub patience: u8,
    /// When the lease expires. Once it has ended: when it ended.
    pub until: ClusterTime,
    /// Since when each renewal has kept more than the lease's share. The end of time if the last one did not.
    pub above_share_since: ClusterTime,
    pub queue: Option<Box<LeaseQueue>>,
}
const _: () = assert!(size_of::<Lease>() <= 128);

/// The queue of a front-end, as its last renewal reported it.
#[derive(Debug, Default)]
pub(crate) struct LeaseQueue {
    pub in_use: u64,
    pub spare: u64,
    /// The part of the lease's `wanted` that is for arrivals: one or two times `spare`.
    pub stock: u64,
    /// Users who wait and were not admitted, by class and arrival second. Empty once the report is stale.
    pub waiting: Vec<Bucket>,
    /// Every user who arrived before this second was reported. `None` once the report is stale.
    pub complete_before_s: Option<u32>,
    pub reported_at: ClusterTime,
    pub answer: QueueAnswer,
    pub gate: Option<Box<LeaseGate>>,
    pub fence: Option<Box<Fence>>,
}

/// The cluster's record of a front-end that is a gate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaseGate {
    pub address: String,
    /// The issuers that may honour its seats.
    pub readers: Vec<u32>,
    /// Set once the gate has stopped.
    pub heir: Option<LeaseId>,
}

/// The part of a [`QueueGrant`](crate::QueueGrant) that a retry gets again. Its slots are in [`Lease::granted`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueueAnswer {
    pub admissions: Box<[Admission]>,
    pub shorten: u64,
    pub reserve: u64,
    pub claims: Box<[(u64, ClaimState)]>,
}

impl LeaseQueue {
    /// Users who wait.
    pub fn users(&self) -> u64 {
        self.waiting
            .iter()
            .map(|bucket| u64::from(bucket.users))
            .sum()
    }
}

/// Whether a lease counts, and can be renewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// The holder can renew it.
    Live,
    /// The holder was removed or has restarted, or the slots were [reclaimed](Lease::is_reclaimed). They count until the
    /// lease expires or is returned.
    Closing,
    /// Its slots no longer count. It is remembered for retries.
    Ended,
}

/// Which [`Reply`](crate::Reply) a lease's last request got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnswerKind {
    Grant,
    Returned,
    QueueGrant,
}

/// Slots and terms of the last answer. For a return: the slots that came free, and nothing else.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Granted {
    pub slots: u64,
    pub target: u64,
    pub ttl_ms: u32,
    pub drift_ppm: u32,
}
const _: () = assert!(*TTL_MS.end() <= u32::MAX as u64);

impl Lease {
    /// Slots that count until they expire, and that no request is about. See [`Lease::is_reclaimed`].
    pub fn reclaimed(
        id: LeaseId,
        (pool, region): (PoolIndex, RegionIndex),
        holder: HolderId,
        epoch: u64,
        slots: u64,
        until: ClusterTime,
    ) -> Self {
        Self {
            id,
            pool,
            region,
            holder,
            epoch,
            seq: 0,
            answer: AnswerKind::Grant,
            granted: Granted::default(),
            phase: Phase::Closing,
            is_permitted: false,
            slots,
            wanted: 0,
            patience: 0,
            until,
            above_share_since: ClusterTime::END,
            queue: None,
        }
    }

    /// Slots that the lease asks for: those wanted, or those it has if they are more.
    pub fn demand(&self) -> u64 {
        match self.phase {
            Phase::Live => self.slots.max(self.wanted),
            Phase::Closing if !self.is_reclaimed() => self.slots,
            Phase::Closing | Phase::Ended => 0,
        }
    }

    /// Whether these slots were reclaimed from a live lease of the same epoch, or granted by a cluster that has lost its
    /// data. No request is about them. They count until they expire, because a holder may still use them.
    pub fn is_reclaimed(&self) -> bool {
        self.seq == 0
    }

    /// Whether a grant leaves the lease above its target, or the last renewal left it above its share.
    pub fn may_hoard(&self, granted: &Granted) -> bool {
        granted.slots > granted.target || self.above_share_since < ClusterTime::END
    }

    /// Whether a request with this number is a retry of the last one.
    ///
    /// Once the lease has ended, a grant is not repeated: its slots may belong to another holder by now.
    pub fn is_retry(&self, seq: u64) -> Result<bool, Refusal> {
        let granted = self.answer != AnswerKind::Returned;
        match seq.cmp(&self.seq) {
            Ordering::Greater => Ok(false),
            Ordering::Equal if self.phase == Phase::Ended && granted => {
                Err(Refusal::LeaseEnded { lease: self.id })
            }
            Ordering::Equal => Ok(true),
            Ordering::Less => Err(Refusal::StaleSeq {
                given: seq,
                current: self.seq,
            }),
        }
    }

    /// The grant of the last answer.
    pub fn grant(&self) -> Grant {
        Grant {
            lease: self.id,
            slots: self.granted.slots,
            target: self.granted.target,
            ttl_ms: self.granted.ttl_ms.into(),
            drift_ppm: self.granted.drift_ppm,
        }
    }

    /// The gate that holds this lease, if the holder is one.
    pub fn gate(&self) -> Option<&LeaseGate> {
        self.queue.as_ref()?.gate.as_deref()
    }

    /// See [`Lease::gate`].
    pub fn gate_mut(&mut self) -> Option<&mut LeaseGate> {
        self.queue.as_mut()?.gate.as_deref_mut()
    }

    /// The terms on which its gate stops by itself.
    pub fn fence(&self) -> Option<&Fence> {
        self.queue.as_ref()?.fence.as_deref()
    }

    /// Whether a lease with a queue gets no reports any more, for now or for good.
    pub fn is_silent(&self, now: ClusterTime) -> bool {
        let is_overdue = |queue: &LeaseQueue| queue.reported_at.plus_ms(SILENT_MS) <= now;
        self.phase != Phase::Live || self.queue.as_deref().is_some_and(is_overdue)
    }

    /// When the lease got its last grant. It reads later if the time to live has been lowered.
    pub fn granted_at(&self) -> ClusterTime {
        ClusterTime(self.until.0.saturating_sub(self.granted.ttl_ms.into()))
    }

    /// Time since that grant, in milliseconds.
    pub fn pause_ms(&self, now: ClusterTime) -> u64 {
        now.0.saturating_sub(self.granted_at().0)
    }

    /// When the last request's waiting users and wishes stop counting; `None` if it has none left.
    pub fn stale_at(&self) -> Option<ClusterTime> {
        let Some(queue) = &self.queue else {
            let patience_ms = u64::from(self.patience) * SILENT_MS;
            return (patience_ms > 0).then(|| self.granted_at().plus_ms(patience_ms));
        };
        queue.complete_before_s?;
        Some(queue.reported_at.plus_ms(STALE_MS))
    }

    /// The queue of a lease that must have one.
    #[expect(
        clippy::expect_used,
        reason = "a lease that has reported a queue has one until it ends"
    )]
    pub fn expect_queue(&self) -> &LeaseQueue {
        self.queue.as_ref().expect("the lease has a queue")
    }

    /// See [`Lease::expect_queue`].
    #[expect(
        clippy::expect_used,
        reason = "a lease that has reported a queue has one until it ends"
    )]
    pub fn expect_queue_mut(&mut self) -> &mut LeaseQueue {
        self.queue.as_mut().expect("the lease has a queue")
    }
}
