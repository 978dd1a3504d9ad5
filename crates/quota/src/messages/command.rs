//! Commands: what front-ends and operators ask of the state machine.

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::index::LeaseId;
use crate::limits::MAX_NODE_ADDRESS_BYTES;
use crate::messages::check;
use crate::messages::fence::Fence;
use crate::messages::gate::GateReport;
use crate::messages::lessons::{Attend, FollowLessons, SetLessons};
use crate::messages::queue_report::QueueReport;
use crate::messages::refusal::Refusal;
use crate::messages::revocations::Revoke;
use crate::messages::settings::edit::EditBudget;
use crate::messages::settings::layers::FollowCalendar;

/// One request to the state machine. The log has the positions of commands and of their fields, so
/// a new one goes last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Take a lease.
    Take(Take),
    /// Keep and resize a lease, and optionally report a queue.
    Renew(Renew),
    /// Return a lease.
    Return(Return),
    /// Remove a front-end that has stopped.
    RemoveHolder(RemoveHolder),
    /// Change pools, regions and the access list.
    EditBudget(EditBudget),
    /// Run an entry of a calendar.
    RunCalendarEntry(RunCalendarEntry),
    /// Authorise and record a change of the cluster's members.
    RecordMembers(RecordMembers),
    /// Restore a backup, or take a part of one that is larger than a log entry.
    Restore(Restore),
    /// Let all pools recover, because leases that other nodes acknowledged may be missing here.
    RecoverPools,
    /// Raise the [cluster version](crate::State::version), because every member supports this one.
    RaiseVersion(u8),
    /// Take back what calendars have done ahead of time, because a wall clock was wrong.
    RewindCalendars {
        /// The right time, in seconds since 1970 (UTC).
        now_s: i64,
    },
    /// Renew the lease of a gate, and take over the leases that were left to it.
    RenewGate(Box<RenewGate>),
    /// Take a lease for a holder whose earlier runs have stopped, with their slots.
    TakeOver(Take),
    /// Renew the lease of a gate that stops by itself when it is cut off from everything.
    RenewFenced(Box<RenewFenced>),
    /// Bring the effect of a pool's calendar up to date.
    FollowCalendar(Box<FollowCalendar>),
    /// Change lessons.
    SetLessons(Box<SetLessons>),
    /// Set slots aside for lessons.
    FollowLessons(Box<FollowLessons>),
    /// Seat a lesson's user, or note that they are in.
    Attend(Box<Attend>),
    /// Revoke certificates.
    Revoke(Box<Revoke>),
}

impl From<FollowCalendar> for Command {
    fn from(follow: FollowCalendar) -> Self {
        Self::FollowCalendar(Box::new(follow))
    }
}

impl From<Revoke> for Command {
    fn from(revoke: Revoke) -> Self {
        Self::Revoke(Box::new(revoke))
    }
}

impl From<EditBudget> for Command {
    fn from(edit: EditBudget) -> Self {
        Self::EditBudget(edit)
    }
}

/// Takes a lease. A holder has one live lease in a pool: a higher epoch supersedes it, and the same epoch resizes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Take {
    /// The pool's name.
    pub pool: SmolStr,
    /// The region's name.
    pub region: SmolStr,
    /// The holder's name, unique within the pool.
    pub holder: SmolStr,
    /// Number of this run of the holder, at least 1. A restarted front-end takes a higher one.
    pub epoch: u64,
    /// Number of the request within the epoch, at least 1. A retry has the same number.
    pub seq: u64,
    /// Slots wanted, at most [`MAX_SLOTS`](crate::limits::MAX_SLOTS).
    pub wanted: u64,
    /// Slots that the holder still uses from a lease of a cluster whose data is lost. Ignored unless the pool
    /// [recovers](crate::Change::RecoverPool).
    pub kept: u64,
}

/// Keeps a lease for another time to live. Returns the slots above `kept`, and asks for others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renew {
    /// The lease.
    pub lease: LeaseId,
    /// Number of the request within the holder's epoch.
    pub seq: u64,
    /// Slots that the holder keeps, in use or idle: at most those of the lease.
    pub kept: u64,
    /// Slots wanted. With a queue: those in use, one for each waiting user, and spare ones for arrivals.
    pub wanted: u64,
    /// The front-end's queue, if it has one. Once a lease has reported a queue, each renewal has to.
    pub queue: Option<QueueReport>,
}

/// Renews the lease of a gate: a front-end with a queue whose seats other gates honour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewGate {
    /// The renewal, with a queue. Its slots include those of the inherited leases.
    pub renew: Renew,
    /// The gate's own part.
    pub gate: GateReport,
}

/// Renews the lease of a gate, and replaces its fence. Any other renewal removes the fence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewFenced {
    /// The renewal.
    pub renewal: RenewGate,
    /// The gate's terms from now on.
    pub fence: Fence,
}

impl RenewFenced {
    /// Combines a renewal and a fence.
    pub fn new(renewal: RenewGate, fence: Fence) -> Self {
        Self { renewal, fence }
    }
}

/// Returns a lease with all of its slots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Return {
    /// The lease.
    pub lease: LeaseId,
    /// Number of the request within the holder's epoch.
    pub seq: u64,
}

/// Removes a front-end. The slots of its leases count until these expire, unless it has stopped for certain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveHolder {
    /// Identifies the request, so that a retry has no second effect.
    pub request_id: String,
    /// The holder's name.
    pub holder: String,
    /// One pool; all pools if `None`.
    pub pool: Option<String>,
    /// Whether the operator knows that the front-end has stopped. Its slots are then free at once.
    pub is_stopped: bool,
}

/// Runs a calendar entry. Each of its occurrences takes effect once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunCalendarEntry {
    /// The pool's name.
    pub pool: String,
    /// The entry's name.
    pub entry: String,
    /// When the entry was due, in seconds since 1970 (UTC). An occurrence that is
    /// not after the last one has no effect.
    pub occurrence_s: i64,
}

/// Authorises and records a change of the cluster's members. The leader makes the change once this command is applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordMembers {
    /// Identifies the request, so that a retry leaves no second record.
    pub request_id: String,
    /// The change.
    pub change: MemberChange,
}

/// Replaces the budget and the access list by those of a [backup](crate::State::backup), which comes in parts. All pools
/// then [recover](crate::Change::RecoverPool).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    /// Identifies the restore. All its parts have the same id.
    pub request_id: String,
    /// Position of the part in the backup. A part at 0 starts over.
    pub offset: u64,
    /// At most [`MAX_RESTORE_PART_BYTES`](crate::limits::MAX_RESTORE_PART_BYTES).
    pub part: Vec<u8>,
    /// Whether this is the last part. The backup then takes effect.
    pub is_last: bool,
    /// Whether to replace the pools that the cluster has. Otherwise it may have none.
    pub replaces: bool,
}

/// A change of the cluster's members or of its leader. Nodes are named by their id, at least 1.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberChange {
    /// Add a node as a learner.
    Add {
        /// The new node.
        node_id: u64,
        /// Its host:port.
        address: String,
    },
    /// Make a learner a voter.
    Promote {
        /// The learner.
        node_id: u64,
    },
    /// Remove a voter or learner.
    Remove {
        /// The member.
        node_id: u64,
    },
    /// Hand leadership to another voter.
    TransferLeadership {
        /// The new leader; `None` leaves the choice to the old one.
        node_id: Option<u64>,
    },
    /// A node has become the leader. The node records this itself.
    Lead {
        /// The leader.
        node_id: u64,
    },
}

impl Renew {
    /// Lowers `kept` to `slots`. Sessions above it no longer count as in use or wanted.
    pub(crate) fn keeping(mut self, slots: u64) -> Self {
        self.kept = slots;
        if let Some(queue) = &mut self.queue {
            let others = queue.in_use.saturating_sub(slots);
            queue.in_use -= others;
            self.wanted = self.wanted.saturating_sub(others);
        }
        self
    }
}

impl Take {
    /// Refuses invalid values.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check::name("pool", &self.pool)?;
        check::name("region", &self.region)?;
        check::name("holder", &self.holder)?;
        check::positive("epoch", self.epoch)?;
        check::positive("seq", self.seq)?;
        check::slots("wanted", self.wanted)?;
        check::slots("kept", self.kept)
    }
}

impl MemberChange {
    /// Refuses invalid values.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let node_id = match self {
            Self::Add { node_id, address } => {
                check::word("address", address, MAX_NODE_ADDRESS_BYTES)?;
                *node_id
            }
            Self::Promote { node_id } | Self::Remove { node_id } | Self::Lead { node_id } => {
                *node_id
            }
            Self::TransferLeadership { node_id } => node_id.unwrap_or(1),
        };
        check::positive("node_id", node_id)
    }
}
