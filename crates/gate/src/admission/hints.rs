//! Small facts about recent requests, in a fixed amount of memory and without locks.

use std::hash::{BuildHasher as _, Hasher, RandomState};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use client::tokens::unverified_id;

use crate::request::User;

/// Each cell has 16 bytes, so that the table takes 4 MiB.
const CELLS: usize = 1 << 18;

/// Subject of a hint.
#[derive(Debug, Clone, Copy, Hash)]
pub enum Hint<'a> {
    /// The id of the last session that a device has used.
    Seat { device: u64 },
    /// The id of the session whose device is about to send another site's form again.
    Form { device: u64, path: &'a str },
    /// The id of the last session that a device's script has begun at a path.
    Check { device: u64, path: &'a str },
    /// The second until which pages answer a form of the session with this id.
    Submitted { id: u64 },
    /// How often a script has repeated a submission with this ended seat.
    Repeats { seat: &'a str },
    /// The last of the forms that the user with this token or name has sent to a path.
    Held { user: &'a str, path: &'a str },
    /// The last form with this ended seat has gone on to the portal.
    Delivered { seat: &'a str },
    /// A logout of the user with this id has reached the portal, without a session.
    LoggedOut { id: u64 },
    /// The rhythm in which a device or a session asks for a path.
    Rhythm { sender: u64, path: &'a str },
    /// The second of a balancer's last health check at a path.
    HealthCheck { device: u64, path: &'a str },
    /// The second in which the session with this id last opened a page.
    Page { id: u64 },
    /// The second in which `session.js` last said that a session's tabs of one host are unused.
    Unused { id: u64, tabs: u64 },
    /// The fingerprint of the last submission on a line: one session, path and operation.
    Sent { line: u64 },
    /// The id that a page had before its user queued again.
    Former { id: u64 },
}

impl Hint<'_> {
    /// Returns the subject of a user's logout, if they show a token.
    pub fn logout_of(user: &User) -> Option<Self> {
        unverified_id(user.tokens.first()?).map(|id| Self::LoggedOut { id })
    }
}

/// A cache in which each hint has one cell, where another hint can replace it.
#[derive(Debug)]
pub struct Hints {
    hasher: RandomState,
    /// The value, and its XOR with the hint's hash. Halves of two writes don't fit together.
    cells: Box<[[AtomicU64; 2]]>,
}

impl Default for Hints {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            cells: (0..CELLS).map(|_| Default::default()).collect(),
        }
    }
}

impl Hints {
    pub fn set(&self, hint: Hint<'_>, new: u64) {
        let ([value, check], hash) = self.cell(hint);
        // Most requests repeat a hint, and a write would take its line out of other cores' caches.
        if (value.load(Relaxed), check.load(Relaxed)) != (new, new ^ hash) {
            value.store(new, Relaxed);
            check.store(new ^ hash, Relaxed);
        }
    }

    pub fn get(&self, hint: Hint<'_>) -> Option<u64> {
        let ([value, check], hash) = self.cell(hint);
        Some(value.load(Relaxed)).filter(|value| value ^ hash == check.load(Relaxed))
    }

    /// Removes a hint. Of several callers, one gets its value.
    pub fn take(&self, hint: Hint<'_>) -> Option<u64> {
        let ([value, check], hash) = self.cell(hint);
        let value = value.load(Relaxed);
        let taken = check.compare_exchange(value ^ hash, value, Relaxed, Relaxed);
        taken.is_ok().then_some(value)
    }

    /// Returns a hasher with this process's own key.
    pub fn hasher(&self) -> impl Hasher {
        self.hasher.build_hasher()
    }

    fn cell(&self, hint: Hint<'_>) -> (&[AtomicU64; 2], u64) {
        let hash = self.hasher.hash_one(hint);
        (&self.cells[hash as usize % CELLS], hash)
    }
}
