//! Messages between two gates, several times a second. Gates of different releases meet, so unknown
//! fields are ignored and missing ones have defaults.

use serde::{Deserialize, Serialize};

use crate::queue::ForeignToken;
use crate::queue::records::Record;

/// Most seats or ids in one list of a message. The queue is locked while it handles them.
pub const MAX_ROWS: usize = 4_096;

/// The protocol that this release and 0.6.0 speak. `old_gates` deals with lower ones.
pub const PROTOCOL: u8 = 2;

/// Asks a gate for the changes of its seats, and tells it about its users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pull {
    /// The sender.
    pub(super) from: u32,
    /// A pull that a later one has overtaken has no effect.
    pub(super) version: Version,
    /// The time of the sending, on the recipient's clock.
    pub(super) sent_ms: Option<u64>,
    /// The last changes that the sender's copy contains.
    pub(super) applied: Option<Version>,
    /// Issuers whose seats the sender honours, or may with an answer that is on its way.
    pub(super) honours: Vec<u32>,
    /// Records that the recipient has yet to acknowledge, and whether there are more.
    pub(super) records: Vec<Record>,
    pub(super) has_more: bool,
    /// Waiting users whose polls the sender has answered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) polled: Vec<Polled>,
    /// The sender has fetched these users, or took them over while the recipient was out of reach.
    pub(super) taken: Vec<u64>,
    /// After a restart: asks for the sender's own seats, from this id on.
    pub(super) own_from: Option<u64>,
    /// Set if the sender has a fence.
    pub(super) ask: Option<Ask>,
    /// Whether no node answers the sender.
    pub(super) is_cut_off: bool,
    pub(super) fetch: Option<Fetch>,
    /// Asks the recipient to pull now, because users of the sender wait until it has their seats.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_new_seats: bool,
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
    /// By how many seconds its fence is longer than the shortest one.
    pub extra_s: u16,
}

/// Identifies one pull or answer of a gate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Random number of the process.
    pub run: u64,
    /// Number of the message, from 1.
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
    /// Whether the copy has every seat now.
    pub(super) is_complete: bool,
    /// Issuers that have stopped, and whose seats the recipient must honour no longer.
    pub(super) revoked: Vec<u32>,
    /// The gate's queue, about once a second.
    pub(super) waiting: Option<Vec<Curve>>,
    /// The recipient's own seats, if it asked for them, and whether their copy is complete.
    pub(super) own: Vec<Row>,
    pub(super) has_own: bool,
    pub(super) promise: Option<Promise>,
    /// Whether a user waits until the recipient has acknowledged their seat.
    pub(super) has_new_seats: bool,
    /// The time that the gate gives to arrivals, in milliseconds.
    pub(super) arrivals_ms: u64,
    /// Waiting users whose polls the recipient must pass on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) void: Vec<u64>,
    /// The answer to [`Pull::fetch`], or waiting users of a gate that retires.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) users: Vec<ForeignToken>,
    #[serde(flatten)]
    pub(super) said: Presence,
}

/// A gate's own state, which each of its answers carries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Presence {
    pub protocol: u8,
    pub stage: Stage,
    pub site: Option<String>,
    pub reaches_portal: bool,
    /// Its own clock, by which others date their messages to it.
    pub clock_ms: Option<u64>,
    /// The front of its queue behind the offered users, if one of the two gates lacks the cluster.
    pub heads: Vec<Head>,
}

/// The stage of a gate's life. The earlier a stage is listed, the better an heir it makes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stage {
    #[default]
    Serving,
    /// It has yet to meet the others, and takes no users.
    Joining,
    Stopping,
    /// It stops, and may yet decide to retire.
    SeekingHeir,
    /// It passes its users on.
    Retiring,
}

impl Changes {
    /// Whether the next pull should follow at once, because a slot or a user waits for it.
    pub(crate) fn is_urgent(&self) -> bool {
        let has_more = !self.own.is_empty() || self.seats.len() >= MAX_ROWS;
        !self.ended.is_empty() || !self.users.is_empty() || has_more
    }
}

/// A session, as its gate lists it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    #[serde(flatten)]
    pub record: Record,
    #[serde(flatten)]
    pub seat: Seat,
}

/// The part of a session that only its gate writes. Seconds are those of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    pub class: u8,
    /// The user's arrival second.
    pub second: u32,
    pub start_s: u32,
    /// The time limit, which may wait for the user's page or for a hold.
    pub ends_s: Option<u32>,
    /// How long a copy of it is valid, in milliseconds.
    pub valid_ms: Option<u32>,
}

/// For some arrival seconds of a class: how many of the waiting users arrived before each.
pub type Curve = Vec<(u32, u64)>;
