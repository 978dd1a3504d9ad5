//! The history of a run: requests and their answers, slots that holders might use, states of the nodes, users
//! who waited, and faults.
//!
//! All times are nanoseconds on one monotonic clock: the true time in a simulation, the machine's monotonic
//! clock in a run on one machine. A history file has one [`Record`] per line as JSON. The first is
//! [`Record::Run`].

use serde::{Deserialize, Serialize};

/// The format version. Readers refuse any other.
pub const FORMAT: u32 = 2;

/// One line of a history. Lines needn't be sorted by time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Record {
    /// Origin of the history: always the first line, and only there.
    Run(Run),
    /// A request and its outcome.
    Operation(Operation),
    /// A change of the slots that a holder may use.
    Use(Use),
    /// A node has applied the log up to an entry.
    Applied(Applied),
    /// A node became leader.
    Leads(Leads),
    /// A node told others up to which entry it holds the log safely.
    Stored(Stored),
    /// A node has started with this on its disk.
    Started(Started),
    /// A user began to wait.
    Waits(Waits),
    /// A user stopped waiting.
    Served(Served),
    /// A class has booked slots, early enough for them to be free.
    Booked(Booked),
    /// The users of a pool's portals, about once a second.
    Census(Census),
    /// A fault began or ended.
    Fault(Fault),
    /// All faults are over and a majority runs. From now on the cluster must serve requests again.
    Healed(Moment),
    /// All holders have stopped: each has returned its leases or died. All slots must become free.
    Drained(Moment),
}

/// Origin of a history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Run {
    /// The format version, [`FORMAT`].
    pub format: u32,
    /// The program that recorded it, such as `chaos` or `simulation`.
    pub by: String,
    /// The seed of all random choices.
    pub seed: u64,
    /// The ids of the first nodes.
    pub nodes: Vec<u64>,
}

/// A point in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Moment {
    /// The time.
    pub at_ns: u64,
}

/// A request and its outcome. A retry is an operation of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// The client. It sends one request at a time.
    pub client: u64,
    /// When the client sent the request.
    pub invoke_ns: u64,
    /// When the client got the answer or gave up. A request with an unknown outcome may still take effect
    /// later.
    pub return_ns: u64,
    /// The request.
    pub call: Call,
    /// The outcome.
    pub answer: Answer,
}

impl Operation {
    /// Whether the request was a change and a majority of the nodes stored it.
    pub fn carried_out(&self) -> bool {
        matches!(
            self.answer,
            Answer::Granted(_)
                | Answer::Returned { .. }
                | Answer::HolderRemoved { .. }
                | Answer::Configured { .. }
        )
    }
}

/// The part of a front-end's queue report that checkers use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Queue {
    /// Slots in use by sessions.
    pub in_use: u64,
    /// The reserve that the holder confirms.
    pub reserve: u64,
}

/// A request.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Take a lease.
    Take {
        /// The pool.
        pool: String,
        /// The region.
        region: String,
        /// The holder.
        holder: String,
        /// The number of the holder's run.
        epoch: u64,
        /// The request's number.
        seq: u64,
        /// Slots wanted.
        wanted: u64,
    },
    /// Keep a lease.
    Renew {
        /// The pool. The real request names only the lease; the checkers need both.
        pool: String,
        /// The lease.
        lease: u64,
        /// The request's number.
        seq: u64,
        /// Slots kept.
        kept: u64,
        /// Slots wanted.
        wanted: u64,
        /// The front-end's queue, if it has one.
        queue: Option<Queue>,
    },
    /// Give a lease back.
    Return {
        /// The pool, as in `Renew`.
        pool: String,
        /// The lease.
        lease: u64,
        /// The request's number.
        seq: u64,
    },
    /// End the leases of a holder.
    RemoveHolder {
        /// Identifies the request across retries.
        request_id: String,
        /// The pool, or `None` for all pools.
        pool: Option<String>,
        /// The holder.
        holder: String,
    },
    /// Change the budget. The history must contain every change that raises the revision, so no pool may have
    /// a calendar entry that comes due during the run.
    Configure {
        /// Identifies the request across retries.
        request_id: String,
        /// Refuse the change at any other revision.
        expected_revision: Option<u64>,
        /// The changes, in the detail that checkers need. A signal, such as a portal's slots, is no
        /// change of the budget. A request with only signals lists none, and must make no revision.
        changes: Vec<Change>,
    },
    /// Read a pool's figures.
    Inspect {
        /// The pool.
        pool: String,
        /// Whether the node may answer from its own state, which may be out of date.
        stale: bool,
    },
    /// Read all leases of a pool that count against its capacity.
    Leases {
        /// The pool.
        pool: String,
        /// Whether the node may answer from its own state.
        stale: bool,
    },
    /// Read the budget's revision and capacities.
    Budget {
        /// Whether the node may answer from its own state.
        stale: bool,
    },
}

impl Call {
    /// Whether the call raises the budget's revision if it is carried out.
    pub(crate) fn makes_revision(&self) -> bool {
        matches!(self, Self::Configure { changes, .. } if !changes.is_empty())
    }
}

/// One change of the budget.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Change {
    /// Create a pool or change its capacity.
    Capacity {
        /// The pool.
        pool: String,
        /// The new capacity, in slots.
        capacity: u64,
    },
    /// Remove a pool.
    RemovePool {
        /// The pool.
        pool: String,
    },
    /// A description of a change that leaves all capacities as they are.
    Other(String),
}

/// The outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Answer {
    /// Answer to `Take` and `Renew`.
    Granted(Granted),
    /// Answer to `Return`.
    Returned {
        /// Slots freed.
        slots: u64,
    },
    /// Answer to `RemoveHolder`.
    HolderRemoved {
        /// Live leases that it ended.
        leases: u64,
        /// The slots of these leases.
        slots: u64,
    },
    /// Answer to `Configure`.
    Configured {
        /// The budget's revision after the change.
        revision: u64,
    },
    /// Answer to `Inspect`.
    Inspected {
        /// The pool's capacity.
        capacity: u64,
        /// Slots in leases, without reserves.
        held: u64,
        /// Number of leases that count against the capacity.
        leases: u64,
        /// Cluster time.
        cluster_time_ms: u64,
    },
    /// Answer to `Leases`.
    Leases(Vec<Listed>),
    /// Answer to `Budget`.
    Budget {
        /// The revision.
        revision: u64,
        /// Pools and their capacities.
        capacities: Vec<(String, u64)>,
    },
    /// The rules refused the request and nothing changed.
    Refused(Refused),
    /// The request certainly had no effect: it never reached a node, or the node says that it did not propose
    /// it.
    Failed(String),
    /// The request timed out or the connection broke. It may have taken effect, or may do so later.
    Unknown(String),
}

/// A grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Granted {
    /// The lease.
    pub lease: u64,
    /// Slots that the holder may use.
    pub slots: u64,
    /// Slots that the holder should come down to.
    pub target: u64,
    /// How long the grant lasts, in milliseconds.
    pub ttl_ms: u64,
    /// The largest difference between clock rates that the pool allows for, in parts per million.
    pub drift_ppm: u32,
    /// The reserve that the answer announces, or 0.
    pub reserve: u64,
}

/// A refusal by the rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Refused {
    /// The `reason` of the gRPC error's `ErrorInfo`, such as `STALE_EPOCH`.
    pub reason: String,
    /// The message for people.
    pub message: String,
}

/// A lease that counts against the capacity, as a read shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listed {
    /// The lease.
    pub lease: u64,
    /// The holder.
    pub holder: String,
    /// The number of the holder's run.
    pub epoch: u64,
    /// The number of the last request that was carried out.
    pub seq: u64,
    /// Slots in the lease.
    pub slots: u64,
}

/// Slots that a holder may use by its own clock, from `at_ns` on. Replaces the previous record of the same
/// lease.
///
/// Recorders write one at every change: when a grant arrives, when the lease closes, and *before* the holder
/// sends a request that gives slots back. Two leases of one holder add up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Use {
    /// When this becomes valid.
    pub at_ns: u64,
    /// The pool.
    pub pool: String,
    /// The holder.
    pub holder: String,
    /// The lease.
    pub lease: u64,
    /// Slots that the holder may use until `until_ns`.
    pub slots: u64,
    /// The deadline of the holder's own clock, converted to the history's clock.
    pub until_ns: u64,
    /// The holder's reserve: slots that it may use after `until_ns`.
    pub reserve: u64,
}

/// A node has applied the log up to an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Applied {
    /// When the recorder saw it.
    pub at_ns: u64,
    /// The node.
    pub node: u64,
    /// The entry's index.
    pub index: u64,
    /// The entry's term.
    pub term: u64,
    /// Cluster time then, in milliseconds.
    pub time_ms: u64,
    /// A hash of the state after this entry, for example of its snapshot.
    pub hash: u64,
}

/// A node became leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Leads {
    /// When the recorder saw it.
    pub at_ns: u64,
    /// The node.
    pub node: u64,
    /// The term.
    pub term: u64,
}

/// A node told others up to which entry it holds the log safely.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stored {
    /// When it told them.
    pub at_ns: u64,
    /// The node.
    pub node: u64,
    /// The last entry's index. The entry must be committed: a later leader may remove any other.
    pub index: u64,
    /// The last entry's term.
    pub term: u64,
    /// The latest term in which the node has voted or followed a leader.
    pub vote: u64,
}

/// A node has started with this on its disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Started {
    /// When it started.
    pub at_ns: u64,
    /// The node.
    pub node: u64,
    /// The index of the last entry in the log or the snapshot; 0 if there is none.
    pub index: u64,
    /// The last entry's term.
    pub term: u64,
    /// The latest term in which the node has voted or followed a leader.
    pub vote: u64,
}

/// A user began to wait.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Waits {
    /// When the front-end put the user into its queue.
    pub at_ns: u64,
    /// Identifies the user in this history.
    pub user: u64,
    /// The pool.
    pub pool: String,
    /// The region.
    pub region: String,
    /// The priority class.
    pub class: String,
    /// The front-end where the user waits.
    pub holder: String,
    /// The arrival second on the user's ticket.
    pub second: u32,
    /// The second that the front-end gave to new arrivals then. It is later if the user brought
    /// an older ticket, and earlier if the user has a place by lot. `None` means `second`.
    #[serde(default)]
    pub joined_s: Option<u32>,
}

/// A booking for a class. Each user of the class who enters meanwhile needs a [`Waits`] and a
/// [`Served`], also one who walks in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Booked {
    /// When it begins.
    pub at_ns: u64,
    /// When it ends.
    pub until_ns: u64,
    /// The pool.
    pub pool: String,
    /// The region.
    pub region: String,
    /// The class.
    pub class: String,
    /// Users who may enter on it.
    pub slots: u64,
}

/// A user stopped waiting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Served {
    /// When the user stopped waiting.
    pub at_ns: u64,
    /// The user.
    pub user: u64,
    /// Whether the user was admitted. Otherwise the user left, or the front-end died and the user did not
    /// return with the ticket.
    pub seated: bool,
}

/// A fault began or ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// When it began or ended.
    pub at_ns: u64,
    /// The kind of fault, such as `kill` or `partition`. Summaries count by it.
    pub kind: String,
    /// A description: what is affected, and how.
    pub what: String,
    /// Whether the fault begins. An instantaneous fault has no record of its end.
    pub begins: bool,
}

mod census;
mod file;
pub use census::{Census, Host, RegionCount};
pub use file::{ReadError, Writer, read, read_file};
