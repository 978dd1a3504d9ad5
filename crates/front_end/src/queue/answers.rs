//! The queue's answers to its users, and events that happen to them.

use std::fmt;

use quota::Wait;
use serde::{Deserialize, Serialize};

/// A user of this queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct User {
    /// Random id, which the user's ticket and seat contain.
    pub id: u64,
    /// Index into the front-end's users. It is small, and reused after the user has left.
    pub index: u32,
}

/// Answer to a user who arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// The user has a seat.
    Seated(User),
    /// The user has joined the queue.
    Waiting(User, Place),
    /// The user can neither enter nor queue.
    Refused(NoEntry),
}

/// Reason why a user can neither enter nor queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoEntry {
    /// The front-end does not know cluster time yet. This lasts a moment.
    NotReady,
    /// The pool, the region or this front-end is draining.
    Draining,
    /// The front-end has [`MAX_USERS`](super::MAX_USERS).
    Full,
    /// The pool's rules have no such class.
    NoSuchClass,
}

impl fmt::Display for NoEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotReady => "the front-end has not heard from the cluster yet; try again shortly",
            Self::Draining => "new users can neither enter nor queue now",
            Self::Full => "the front-end's queue is full; try another front-end",
            Self::NoSuchClass => "class: the pool's rules have no class of this name",
        })
    }
}

/// A place in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Place {
    /// The user's class, by its position in the pool's rules.
    pub class: u8,
    /// Waiting users of the same class who arrived in an earlier second, and all those of classes
    /// with a higher priority. A gate counts those at the other gates too.
    pub ahead: u64,
    /// Predicted wait; `None` while the forecast has too little to go on.
    pub wait: Option<Wait>,
    /// If it is the user's turn: how long they can wait before they enter, in seconds.
    pub enter_within_s: Option<u32>,
}

/// State of a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UserState {
    /// The user waits.
    Waiting(Place),
    /// The user is in.
    Seated(Session),
    /// Another front-end may have the user. The cluster is asking it.
    Checking,
    /// The queue does not know the user: they left, their session ended, or they stopped polling.
    Gone,
}

/// A session, in seconds of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// Second in which the session began.
    pub start_s: u32,
    /// Second in which it ends at the latest; `None` without a limit. The operator may change it.
    pub ends_s: Option<u32>,
    /// Whether the user should see that the session ends soon.
    pub notice: bool,
}

/// Something that happened to a user between their requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// A waiting user may enter. The session begins with their next poll.
    Called(User),
    /// The user's session will end in this second of cluster time. Tell them.
    Notice(User, u32),
    /// The user's session has ended.
    Ended(User, EndReason),
    /// A waiting or called user has stopped polling.
    Abandoned(User),
    /// The user is now at another front-end of the region.
    Moved(User),
    /// The user has come from another front-end.
    Adopted(User),
}

impl Event {
    /// The user that the event is about.
    pub fn user(&self) -> User {
        match *self {
            Self::Called(user)
            | Self::Notice(user, _)
            | Self::Ended(user, _)
            | Self::Abandoned(user)
            | Self::Moved(user)
            | Self::Adopted(user) => user,
        }
    }
}

/// Reason why a session ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndReason {
    /// It reached the time limit.
    Limit,
    /// The user was idle for too long.
    Idle,
    /// Other users wait, or the region has to give slots back.
    Waiting,
    /// No lease covers the session any more.
    Uncovered,
}
