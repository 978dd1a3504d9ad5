//! Refusals: why a command was not carried out.

use serde::{Deserialize, Serialize};

use crate::index::LeaseId;

/// Why a command was refused. It has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// A field has an invalid value.
    #[error("{field}: {value} given, expected {expected}")]
    Invalid {
        /// The field's path, such as `changes[2].set_region.weight`.
        field: String,
        /// The value given; texts are quoted.
        value: String,
        /// The valid values.
        expected: String,
    },
    /// The pool does not exist.
    #[error("pool {pool:?} does not exist")]
    NoSuchPool {
        /// The name given.
        pool: String,
    },
    /// The region does not exist.
    #[error("region {region:?} does not exist in pool {pool:?}")]
    NoSuchRegion {
        /// The pool's name.
        pool: String,
        /// The name given.
        region: String,
    },
    /// The holder has no lease and no reserve.
    #[error("holder {holder:?} has no lease")]
    NoSuchHolder {
        /// The name given.
        holder: String,
    },
    /// The lease never existed, or ended more than [`REMEMBER_ENDED_MS`](crate::limits::REMEMBER_ENDED_MS) ago.
    #[error("lease {lease} is not known: it ended, or never was; take a new one")]
    NoSuchLease {
        /// The id given.
        lease: LeaseId,
    },
    /// The lease has expired or was returned.
    #[error("lease {lease} has ended; take a new one")]
    LeaseEnded {
        /// The id given.
        lease: LeaseId,
    },
    /// A higher epoch has superseded the lease, or its holder was removed. It can only be returned.
    #[error(
        "lease {lease} is closing: its holder was removed or has restarted; return it, or take a new one"
    )]
    LeaseClosing {
        /// The id given.
        lease: LeaseId,
    },
    /// The holder has restarted with a higher epoch.
    #[error("epoch: {given} given, and the holder is at {current}; take a lease with a higher one")]
    StaleEpoch {
        /// The epoch given.
        given: u64,
        /// The holder's epoch.
        current: u64,
    },
    /// A later request of the same epoch was carried out already.
    #[error(
        "seq: {given} given, and the holder is at {current}; the answer to it is no longer known"
    )]
    StaleSeq {
        /// The sequence number given.
        given: u64,
        /// The last one carried out.
        current: u64,
    },
    /// The nominals add up to more than the capacity.
    #[error(
        "pool {pool:?}: the nominals of its regions add up to {nominals}, over its capacity of {capacity}"
    )]
    NominalsOverCapacity {
        /// The pool's name.
        pool: String,
        /// The sum.
        nominals: u64,
        /// The capacity.
        capacity: u64,
    },
    /// Front-ends still have slots of it.
    #[error(
        "{what} has {} out; set its {lower} to 0, wait until they have drained, then remove it",
        slots_text(*.slots)
    )]
    InUse {
        /// Such as `pool "ent"`.
        what: String,
        /// Slots that front-ends have.
        slots: u64,
        /// Settings to lower to 0, such as `nominal and ceiling`.
        lower: String,
    },
    /// A limit of the state machine is reached.
    #[error("too many {what}: the limit is {most}")]
    TooMany {
        /// Such as `pools`.
        what: String,
        /// The limit.
        most: u64,
    },
    /// The budget has changed since the operator read it.
    #[error("expected_revision: {expected} given, and the budget is at {current}; read it again")]
    RevisionMismatch {
        /// The revision given.
        expected: u64,
        /// The revision now.
        current: u64,
    },
    /// The nominals and reserves add up to more than the capacity.
    #[error(
        "pool {pool:?}: nominals of {nominals} and reserves of {reserves} are over its capacity of {capacity}"
    )]
    ReservesOverCapacity {
        /// The pool's name.
        pool: String,
        /// The sum of the nominals.
        nominals: u64,
        /// The sum of the reserves.
        reserves: u64,
        /// The capacity.
        capacity: u64,
    },
    /// The calendar entry does not exist.
    #[error("entry {entry:?} does not exist in the calendar of pool {pool:?}")]
    NoSuchEntry {
        /// The pool's name.
        pool: String,
        /// The name given.
        entry: String,
    },
    /// The lease has reported a queue before, and this renewal does not.
    #[error(
        "queue: nothing given, and lease {lease} had one; report it, or take a lease with a higher epoch"
    )]
    QueueMissing {
        /// The id given.
        lease: LeaseId,
    },
    /// The caller is not in the access list. Its name may have been removed since it made the call.
    #[error("the caller is not in the access list; an admin can add its name")]
    NoAccess,
    /// The caller's role does not allow the command.
    #[error("{caller:?} may not {action}: only {who} may")]
    NotAllowed {
        /// The caller's name.
        caller: String,
        /// The forbidden action, such as `take leases`.
        action: String,
        /// Who may, with the role needed, such as `an admin`.
        who: String,
    },
    /// The lease belongs to another caller.
    #[error("lease {lease} belongs to another caller; take a new one")]
    NotOwner {
        /// The id given.
        lease: LeaseId,
    },
    /// The name to remove is not in the access list.
    #[error("{caller:?} is not in the access list")]
    NoSuchCaller {
        /// The name given.
        caller: String,
    },
    /// The access list has an admin now, and would have none.
    #[error("the access list would have no admin left; add another one first")]
    LastAdmin,
    /// The pass does not exist.
    #[error("pass {pass:?} does not exist in pool {pool:?}")]
    NoSuchPass {
        /// The pool's name.
        pool: String,
        /// The name given.
        pass: String,
    },
}

pub(crate) fn slots_text(slots: u64) -> String {
    format!("{slots} slot{}", if slots == 1 { "" } else { "s" })
}
