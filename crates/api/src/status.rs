//! Table of all errors that a call can return.
//!
//! Each error has a gRPC status code and a stable reason that programs can rely on. The reason and its metadata
//! are sent as `google.rpc.ErrorInfo`, the field of an invalid request as `google.rpc.BadRequest`, and a retry
//! delay as `google.rpc.RetryInfo`. Many libraries can't read these, so the reason is also a
//! trailer.

use std::collections::HashMap;
use std::time::Duration;

use quota::Refusal;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

/// Domain of every `ErrorInfo`.
pub(crate) const DOMAIN: &str = "preau";

/// Name of the trailer that has the reason as plain text.
pub const REASON_TRAILER: &str = "preau-reason";

/// Part of the message of a leader without a majority. Released nodes send no separate reason
/// for this, so the words must stay.
pub const NO_QUORUM: &str = "no quorum confirms that this node still leads";

/// A row of the error table.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// The error.
    pub reason: Reason,
    /// Reason in the `ErrorInfo`.
    pub name: &'static str,
    /// gRPC status code.
    pub code: Code,
    /// Keys of the `ErrorInfo`'s metadata.
    pub metadata: &'static [&'static str],
    /// Meaning of the error.
    pub meaning: &'static str,
    /// Advice for the caller.
    pub action: &'static str,
}

macro_rules! table {
    ($($reason:ident $name:literal $code:ident [$($key:literal),*] $meaning:literal $action:literal;)+) => {
        /// Reason why a call failed.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[allow(missing_docs, reason = "each has its row in the table")]
        pub enum Reason {
            $($reason,)+
        }

        /// All errors, in the order of [`Reason`].
        pub const TABLE: &[Row] = &[$(Row {
            reason: Reason::$reason,
            name: $name,
            code: Code::$code,
            metadata: &[$($key),*],
            meaning: $meaning,
            action: $action,
        },)+];
    };
}

table! {
    InvalidField "INVALID_FIELD" InvalidArgument ["field"]
        "A field has an invalid value. The message names the field, the value and what was expected."
        "Correct the field. A retry of the same request fails again.";
    NoSuchPool "NO_SUCH_POOL" NotFound ["pool"]
        "The pool does not exist."
        "Correct the name, or create the pool: `preau pool set`.";
    NoSuchRegion "NO_SUCH_REGION" NotFound ["pool", "region"]
        "The pool has no region of this name."
        "Correct the name, or create the region: `preau region set`.";
    NoSuchHolder "NO_SUCH_HOLDER" NotFound ["holder"]
        "The holder has no lease, and had none in the last hour."
        "Look up its name: `preau holder list`.";
    NoSuchLease "NO_SUCH_LEASE" NotFound ["lease_id"]
        "The lease does not exist, or ended more than an hour ago."
        "Take a new lease. If yours has not expired, keep its slots as `kept` and `wanted`.";
    LeaseEnded "LEASE_ENDED" FailedPrecondition ["lease_id"]
        "The lease has expired or was returned. The holder may no longer use its slots."
        "Take a new lease.";
    LeaseClosing "LEASE_CLOSING" FailedPrecondition ["lease_id"]
        "The holder was removed or has restarted. The lease counts until it expires."
        "Return the lease when its sessions have ended, or take a new one.";
    StaleEpoch "STALE_EPOCH" FailedPrecondition ["current_epoch"]
        "The holder has restarted with a higher epoch."
        "If another process has taken over, stop. If not, take a lease with a higher epoch.";
    StaleSeq "STALE_SEQ" FailedPrecondition ["current_seq"]
        "The cluster has already carried out a later request of this epoch. It no longer knows the answer to this one."
        "Continue with higher sequence numbers, or take a lease with a higher epoch.";
    SeqReused "SEQ_REUSED" FailedPrecondition []
        "The cluster has already carried out a different request with this sequence number."
        "Give each new request a higher number. Only a retry keeps its number.";
    NominalsOverCapacity "NOMINALS_OVER_CAPACITY" FailedPrecondition ["pool"]
        "The nominals of the pool's regions would exceed its capacity."
        "Raise the capacity or lower nominals. To change both, use one request.";
    ReservesOverCapacity "RESERVES_OVER_CAPACITY" FailedPrecondition ["pool"]
        "The nominals and reserves of the pool's regions would exceed its capacity."
        "Raise the capacity, or lower nominals or reserves. To change several of them, use one request.";
    QueueMissing "QUEUE_MISSING" FailedPrecondition ["lease_id"]
        "Earlier renewals of this lease had a queue, and this one has none."
        "Renew the lease with a queue, or take a lease with a higher epoch.";
    InUse "IN_USE" FailedPrecondition ["slots"]
        "The pool or region to remove still has slots in use."
        "Set its capacity or ceiling to 0, wait until all slots have come back, then remove it.";
    TooMany "TOO_MANY" ResourceExhausted ["most"]
        "A limit of the budget is reached, such as the number of pools or leases."
        "Remove what you no longer need. A retry alone does not help.";
    RevisionMismatch "REVISION_MISMATCH" Aborted ["current_revision"]
        "The budget has changed since you read it."
        "Read the budget again, then decide again what to change.";
    NotLeader "NOT_LEADER" Unavailable ["leader_id", "leader_address"]
        "This node is not the leader. It did not forward the call, because another node had forwarded it already."
        "Send the same request to the leader's address.";
    NoLeader "NO_LEADER" Unavailable []
        "No node leads: an election is in progress, or a majority of the nodes can't be reached."
        "Send the same request again, to any node. An election takes a second or two.";
    LeaderUnreachable "LEADER_UNREACHABLE" Unavailable ["leader_id"]
        "This node forwarded the call to the leader and got no answer. The leader may have carried it out."
        "Send the same request again, to any node. It takes effect only once.";
    NoCluster "NO_CLUSTER" Unavailable []
        "This node belongs to no cluster yet."
        "Create a cluster (`preau init`), or add the node to one (`preau member add`).";
    OutcomeUnknown "OUTCOME_UNKNOWN" Unavailable []
        "The leader changed during the call. The cluster may have carried it out."
        "Send the same request again, to any node. It takes effect only once.";
    ShuttingDown "SHUTTING_DOWN" Unavailable []
        "This node is shutting down. It did not carry out the call."
        "Send the same request to another node.";
    NodeStopped "NODE_STOPPED" Unavailable []
        "This node has stopped after a failure, such as a full disk."
        "Send the same request to another node. The message and the node's log say how to repair this one.";
    TooBusy "TOO_BUSY" ResourceExhausted ["limit"]
        "The node has too many requests in progress. It did not carry out this one."
        "Wait as long as the RetryInfo says, with jitter, then send the same request again.";
    DeadlineExceeded "DEADLINE_EXCEEDED" DeadlineExceeded []
        "The call timed out. The cluster may have carried it out."
        "Send the same request again. It takes effect only once.";
    NoSuchMember "NO_SUCH_MEMBER" NotFound ["node_id"]
        "The cluster has no member with this id."
        "Look up the members: `preau member list`.";
    MembershipRefused "MEMBERSHIP_REFUSED" FailedPrecondition []
        "The cluster or the node is not ready for this change. The message says why: for example, the node belongs to another cluster, has not caught up or is the only voter."
        "Follow the message, then send the request again.";
    MemberUnreachable "MEMBER_UNREACHABLE" FailedPrecondition []
        "A node that the request names, or that a majority would need, does not answer."
        "Check that the node runs and that its address is right, then send the request again.";
    NoAccess "NO_ACCESS" PermissionDenied []
        "The caller's name has no role in this cluster."
        "Ask an admin for one: `preau access grant`.";
    NotAllowed "NOT_ALLOWED" PermissionDenied []
        "The caller's role does not allow the request. The message says which role does."
        "Ask an admin for that role, or send the request as a caller who has it.";
    NotOwner "NOT_OWNER" PermissionDenied ["lease_id"]
        "The lease belongs to another caller."
        "Take a new lease.";
    WrongCluster "WRONG_CLUSTER" FailedPrecondition ["cluster"]
        "The caller means another cluster than the one that the node belongs to."
        "Correct the nodes' addresses, or the name of the cluster.";
    NoSuchCaller "NO_SUCH_CALLER" NotFound ["caller"]
        "The name to remove is not in the access list."
        "Correct the name.";
    LastAdmin "LAST_ADMIN" FailedPrecondition []
        "The request would leave the access list without an admin, or take the caller's own role as one."
        "Let another admin make the request.";
    NoSuchPass "NO_SUCH_PASS" NotFound ["pass", "pool"]
        "The pool has no pass of this name."
        "Look up its name: `preau pass list`.";
    NotANode "NOT_A_NODE" PermissionDenied []
        "Only nodes of the cluster may make this call. The caller's certificate lacks the name that their certificates share."
        "If the caller is a node, give it a certificate with the nodes' tls.peer_name: `preau cert new --node`.";
    AmbiguousName "AMBIGUOUS_NAME" Unauthenticated []
        "The caller's certificate has several names, and the caller does not say which one it uses."
        "Send the name as metadata `preau-name`, or use a certificate with a single name.";
    Internal "INTERNAL" Internal []
        "The node has run into a bug."
        "Report it, with the node's log.";
}

impl Reason {
    /// Returns the reason's row in the table.
    pub fn row(self) -> &'static Row {
        &TABLE[self as usize]
    }

    /// Returns an error with this reason. `message` describes the case at hand.
    pub fn error(self, message: impl Into<String>) -> Error {
        Error {
            reason: self,
            message: message.into(),
            metadata: HashMap::new(),
            retry_after: None,
            violation: None,
        }
    }
}

/// An error to be converted to a gRPC status.
#[derive(Debug, Clone)]
pub struct Error {
    reason: Reason,
    message: String,
    metadata: HashMap<String, String>,
    retry_after: Option<Duration>,
    violation: Option<(String, String)>,
}

impl Error {
    /// Adds metadata for programs. The key must be one that the table lists for this error.
    #[must_use]
    pub fn with(mut self, key: &'static str, value: impl ToString) -> Self {
        debug_assert!(self.reason.row().metadata.contains(&key), "{key}");
        self.metadata.insert(key.into(), value.to_string());
        self
    }

    /// Asks the caller to wait this long before a retry.
    #[must_use]
    pub fn retry_after(mut self, pause: Duration) -> Self {
        self.retry_after = Some(pause);
        self
    }

    fn violation(mut self, field: &str, description: String) -> Self {
        self.violation = Some((field.into(), description));
        self
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Self {
        let row = error.reason.row();
        let mut details = ErrorDetails::with_error_info(row.name, DOMAIN, error.metadata);
        if let Some((field, description)) = error.violation {
            details.add_bad_request_violation(field, description);
        }
        if let Some(pause) = error.retry_after {
            details.set_retry_info(Some(pause));
        }
        let mut trailers = MetadataMap::new();
        trailers.insert(REASON_TRAILER, MetadataValue::from_static(row.name));
        Status::with_error_details_and_metadata(row.code, error.message, details, trailers)
    }
}

/// Returns the refusal of an invalid field that was found before the state machine saw the request.
pub fn invalid(field: &str, value: impl std::fmt::Display, expected: impl Into<String>) -> Refusal {
    Refusal::Invalid {
        field: field.into(),
        value: value.to_string(),
        expected: expected.into(),
    }
}

/// Converts a refusal by the state machine to a gRPC status.
pub fn refused(refusal: &Refusal) -> Status {
    let error = |reason: Reason| reason.error(refusal.to_string());
    match refusal {
        Refusal::Invalid {
            field,
            value,
            expected,
        } => error(Reason::InvalidField)
            .with("field", field)
            .violation(field, format!("{value} given, expected {expected}")),
        Refusal::NoSuchPool { pool } => error(Reason::NoSuchPool).with("pool", pool),
        Refusal::NoSuchRegion { pool, region } => error(Reason::NoSuchRegion)
            .with("pool", pool)
            .with("region", region),
        Refusal::NoSuchHolder { holder } => error(Reason::NoSuchHolder).with("holder", holder),
        Refusal::NoSuchLease { lease } => error(Reason::NoSuchLease).with("lease_id", lease),
        Refusal::LeaseEnded { lease } => error(Reason::LeaseEnded).with("lease_id", lease),
        Refusal::LeaseClosing { lease } => error(Reason::LeaseClosing).with("lease_id", lease),
        Refusal::StaleEpoch { current, .. } => {
            error(Reason::StaleEpoch).with("current_epoch", current)
        }
        Refusal::StaleSeq { current, .. } => error(Reason::StaleSeq).with("current_seq", current),
        Refusal::NominalsOverCapacity { pool, .. } => {
            error(Reason::NominalsOverCapacity).with("pool", pool)
        }
        Refusal::ReservesOverCapacity { pool, .. } => {
            error(Reason::ReservesOverCapacity).with("pool", pool)
        }
        Refusal::QueueMissing { lease } => error(Reason::QueueMissing).with("lease_id", lease),
        // Only nodes run calendar entries, and they read the calendar first. No client can cause this.
        Refusal::NoSuchEntry { .. } => error(Reason::Internal),
        Refusal::InUse { slots, .. } => error(Reason::InUse).with("slots", slots),
        Refusal::TooMany { most, .. } => error(Reason::TooMany).with("most", most),
        Refusal::RevisionMismatch { current, .. } => {
            error(Reason::RevisionMismatch).with("current_revision", current)
        }
        Refusal::NoAccess => error(Reason::NoAccess),
        Refusal::NotAllowed { .. } => error(Reason::NotAllowed),
        Refusal::NotOwner { lease } => error(Reason::NotOwner).with("lease_id", lease),
        Refusal::NoSuchCaller { caller } => error(Reason::NoSuchCaller).with("caller", caller),
        Refusal::LastAdmin => error(Reason::LastAdmin),
        Refusal::NoSuchPass { pool, pass } => error(Reason::NoSuchPass)
            .with("pool", pool)
            .with("pass", pass),
    }
    .into()
}

#[cfg(test)]
mod tests;
