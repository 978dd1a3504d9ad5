//! The formats of a snapshot.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::admission::claims::Token;
use crate::admission::portal_health::PortalHealth;
use crate::admission::queue::SavedClass;
use crate::admission::sessions::Lifetimes;
use crate::admission::walk_in::WalkIn;
use crate::budget::calendar::Scheduled;
use crate::budget::mode::Modes;
use crate::codec::DecodeError;
use crate::index::{CallerId, LeaseId, PoolIndex, RegionIndex};
use crate::leases::lease::{Phase, QueueAnswer};
use crate::messages::queue_report::Bucket;
use crate::messages::settings::access::AccessEntry;
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::portal::PortalSettings;
use crate::messages::settings::rules::Rules;
use crate::messages::time::ClusterTime;
use crate::state::audit::Recorded;
use crate::state::requests::Request;
use crate::state::restore_parts::RestoreParts;

pub(crate) const MAGIC: &str = "PREAUQ";
/// Format of cluster version 1: a [`StateV1`].
pub(crate) const POSITIONAL: u8 = 1;
/// Format of later versions: the version, a [`StateV1`], and [tagged fields](super::fields).
/// Builds before the first release wrote formats 2 and 3. A number is never used twice.
pub(crate) const TAGGED: u8 = 4;

#[derive(Serialize, Deserialize)]
pub(crate) struct StateV1<'a> {
    pub now: ClusterTime,
    pub revision: u64,
    pub next_number: u64,
    /// The number of the next new name in the access list.
    pub next_caller: CallerId,
    /// The access list, by number.
    pub access: Vec<(CallerId, Cow<'a, AccessEntry>)>,
    /// Number of the newest record in the audit trail.
    pub last_audit: u64,
    /// The audit trail, oldest record first.
    pub audit: Vec<Cow<'a, Recorded>>,
    /// Oldest first.
    #[serde(borrow)]
    pub requests: Vec<Request<'a>>,
    pub restore_parts: Cow<'a, RestoreParts>,
    /// By index.
    #[serde(borrow)]
    pub pools: Vec<PoolV1<'a>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PoolV1<'a> {
    pub index: PoolIndex,
    #[serde(borrow)]
    pub name: Cow<'a, str>,
    pub capacity: u64,
    pub ttl_ms: u64,
    pub drift_ppm: u32,
    pub is_unbalanced: bool,
    pub rebalanced_at: ClusterTime,
    pub rules: Cow<'a, Rules>,
    pub rules_revision: u64,
    pub modes: Cow<'a, Modes>,
    pub calendar: Cow<'a, [Scheduled]>,
    pub passes: Cow<'a, [PassStatus]>,
    pub lifetimes: Cow<'a, Lifetimes>,
    /// By index.
    #[serde(borrow)]
    pub regions: Vec<RegionV1<'a>>,
    /// By name and then owner.
    #[serde(borrow)]
    pub holders: Vec<HolderV1<'a>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct RegionV1<'a> {
    pub index: RegionIndex,
    #[serde(borrow)]
    pub name: Cow<'a, str>,
    pub nominal: u64,
    pub ceiling: Option<u64>,
    pub weight: u32,
    pub share: u64,
    pub walk_in: WalkIn,
    pub portal: PortalSettings,
    pub health: Cow<'a, PortalHealth>,
    pub modes: Cow<'a, Modes>,
    #[serde(borrow)]
    pub zone: Cow<'a, str>,
    #[serde(borrow)]
    pub reserves: ReservesV1<'a>,
    /// The last window in which a front-end has reported.
    pub window: u32,
    /// By class.
    pub classes: Vec<SavedClass>,
    /// By id.
    pub tokens: Vec<(u64, Token)>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ReservesV1<'a> {
    pub shared: u64,
    /// Slots by holder.
    #[serde(borrow)]
    pub by_holder: Vec<(Cow<'a, str>, u64)>,
    /// By holder, owner and epoch.
    #[serde(borrow)]
    pub promises: Vec<PromiseV1<'a>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PromiseV1<'a> {
    #[serde(borrow)]
    pub holder: Cow<'a, str>,
    pub owner: CallerId,
    pub epoch: u64,
    pub slots: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HolderV1<'a> {
    #[serde(borrow)]
    pub name: Cow<'a, str>,
    pub owner: CallerId,
    pub epoch: u64,
    /// At least one, the newest last.
    #[serde(borrow)]
    pub leases: Vec<LeaseV1<'a>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct LeaseV1<'a> {
    pub id: LeaseId,
    /// Once the lease has ended, this region may be gone.
    pub region: RegionIndex,
    pub epoch: u64,
    pub seq: u64,
    pub answer: AnswerV1,
    pub phase: Phase,
    pub slots: u64,
    pub wanted: u64,
    pub until: ClusterTime,
    pub above_share_since: Option<ClusterTime>,
    #[serde(borrow)]
    pub queue: Option<QueueV1<'a>>,
}

/// The answer to the last request.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum AnswerV1 {
    Grant(GrantV1),
    Returned { slots: u64 },
    QueueGrant(GrantV1),
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct GrantV1 {
    pub slots: u64,
    pub target: u64,
    pub ttl_ms: u64,
    pub drift_ppm: u32,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct QueueV1<'a> {
    pub in_use: u64,
    pub spare: u64,
    pub waiting: Cow<'a, [Bucket]>,
    pub complete_before_s: Option<u32>,
    pub reported_at: ClusterTime,
    pub answer: Cow<'a, QueueAnswer>,
}

/// Names the bytes in errors.
pub(crate) const SNAPSHOT: &str = "snapshot";

/// An error that names what is wrong with a snapshot.
pub(crate) fn damaged(why: impl Into<String>) -> DecodeError {
    let why = why.into();
    DecodeError::Damaged {
        what: SNAPSHOT,
        why,
    }
}

/// Refuses a snapshot unless the condition holds.
pub(crate) fn ensure(holds: bool, why: impl FnOnce() -> String) -> Result<(), DecodeError> {
    if holds { Ok(()) } else { Err(damaged(why())) }
}
