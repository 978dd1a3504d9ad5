//! Messages between two gates, several times a second. Gates of different releases meet, so unknown
//! fields are ignored and missing ones have defaults.

use serde::{Deserialize, Serialize};

use crate::queue::{ForeignToken, Hold, Stay, Step};

/// Most seats or ids in one list of a message. The queue is locked while it handles them.
pub const MAX_ROWS: usize = 4_096;

/// Asks a gate for the changes of its seats, and tells it about its users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pull {
    /// The sender.
    pub(super) from: u32,
    /// The last changes that the sender's copy contains.
    pub(super) applied: Option<Version>,
    /// Issuers whose seats the sender honours.
    pub(super) honours: Vec<u32>,
    /// Seated users who made a request.
    pub(super) active: Vec<u64>,
    /// Their requests that change what their limits wait for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) steps: Vec<TakenStep>,
    /// Waiting users whose polls the sender has answered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) polled: Vec<Polled>,
    /// Seated users who logged out while their gate was out of reach.
    pub(super) left: Vec<u64>,
    /// Users in `left` whose seat is the recipient's.
    pub(super) ended: Vec<u64>,
    /// The sender has fetched these users, or took them over while the recipient was out of reach.
    pub(super) taken: Vec<u64>,
    /// After a restart: asks for the sender's own seats, from this id on.
    pub(super) own_from: Option<u64>,
    /// Set if the sender has a fence.
    pub(super) ask: Option<Ask>,
    /// Whether no node answers the sender.
    pub(super) is_cut_off: bool,
    pub(super) fetch: Option<Fetch>,
}

/// Asks for the first waiting users of a class, up to an arrival second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    pub class: u8,
    pub last_s: u32,
    pub users: u64,
}

/// A class, and the arrival second of its first waiting user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head(pub u8, pub u32);

/// A step of a seated user, at a millisecond of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakenStep {
    pub id: u64,
    pub step: Step,
    pub at_ms: u64,
}

/// The id and the arrival second in a ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Polled(pub u64, pub u32);

/// Asks a witness for a promise.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ask {
    /// The sender has given up the pledges of all earlier rounds.
    pub round: u64,
    pub wants_pledge: bool,
}

/// A witness's word that it vouches for the recipient for the length of a promise.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Promise {
    /// Whether it does so until the recipient's next round.
    pub is_pledge: bool,
}

/// Identifies one answer of a gate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Random number of the process.
    pub run: u64,
    /// Number of the answer, from 1.
    pub number: u64,
}

/// The answer to a [`Pull`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Changes {
    pub(super) version: Version,
    /// Whether the copy starts empty again.
    pub(super) resets: bool,
    /// How long the whole copy is valid from the sending of the pull, in milliseconds.
    pub(super) valid_ms: u64,
    pub(super) seats: Vec<Row>,
    pub(super) ended: Vec<u64>,
    /// Ended seats that ran out of time. A new reader gets the region's latest ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) ran_out: Vec<u64>,
    /// Whether the copy has every seat now.
    pub(super) is_complete: bool,
    /// Issuers that have stopped, and whose seats the recipient must honour no longer.
    pub(super) revoked: Vec<u32>,
    /// Whether the gate is about to stop.
    pub(super) is_retiring: bool,
    /// The gate's queue, about once a second.
    pub(super) waiting: Option<Vec<Curve>>,
    /// The recipient's own seats, if it asked for them.
    pub(super) own: Vec<Row>,
    pub(super) promise: Option<Promise>,
    /// Whether the gate has yet to meet the others, and takes no users.
    pub(super) is_joining: bool,
    /// Whether the gate has begun to stop, and so is no heir.
    pub(super) is_stopping: bool,
    /// Whether it may yet decide to retire.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) seeks_heir: bool,
    /// Whether a user waits until the recipient has acknowledged their seat.
    pub(super) has_new_seats: bool,
    /// The time that the gate gives to arrivals, in milliseconds.
    pub(super) arrivals_ms: u64,
    /// The gate's own clock, by which others date their questions to it.
    pub(super) clock_ms: Option<u64>,
    /// Whether the gate reads [`Pull::polled`].
    pub(super) takes_polls: bool,
    /// Waiting users whose polls the recipient must pass on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) void: Vec<u64>,
    /// The answer to [`Pull::fetch`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) users: Vec<ForeignToken>,
    /// The front of the queue behind those users, if one of the two gates lacks the cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) heads: Vec<Head>,
}

impl Changes {
    /// Whether the next pull should follow at once, because a slot or a user waits for it.
    pub fn is_urgent(&self) -> bool {
        let has_more = !self.own.is_empty() || self.seats.len() >= MAX_ROWS;
        !self.ended.is_empty() || !self.users.is_empty() || self.has_new_seats || has_more
    }
}

/// A seat. Seconds are those of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    pub id: u64,
    pub class: u8,
    /// The user's arrival second.
    pub second: u32,
    pub start_s: u32,
    /// The time limit, which may wait for the user's page or for a hold.
    pub ends_s: Option<u32>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_on_page: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// Time until the session ends at the earliest if the user stays idle, in milliseconds.
    pub valid_ms: Option<u32>,
}

impl Row {
    pub fn stay(&self) -> Stay {
        let (is_on_page, hold) = (self.is_on_page, self.hold);
        Stay { is_on_page, hold }
    }
}

/// For some arrival seconds of a class: how many of the waiting users arrived before each.
pub type Curve = Vec<(u32, u64)>;
