//! Keyed users: the portal names each by a key, so they need no token.
//!
//! The id of such a user begins with a hash of the key. Whatever moves a place or a seat to another
//! gate moves its id, so that gate finds the user by the key too.

use std::ops::RangeInclusive;

use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// Bits of an id that tell the sessions of one key apart. Gates remember the ids of ended ones.
const SESSION_BITS: u64 = 0xffff;

/// A portal's name for a user, as 48 bits of its hash. Gates of all releases must agree on them.
///
/// Among a million users, one pair shares a key in one case of 500. Those two share a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct UserKey(u64);

impl UserKey {
    /// Returns the key for a name.
    pub fn new(name: &str) -> Self {
        let hash = digest(&SHA256, name.as_bytes());
        let first = hash.as_ref().first_chunk().copied().unwrap_or_default();
        Self::of(u64::from_be_bytes(first))
    }

    /// Returns the key that the user with this id has, if they have one.
    pub fn of(id: u64) -> Self {
        Self(id & !SESSION_BITS)
    }

    /// Returns the key as a number, by which gates choose the user's gate.
    pub fn number(self) -> u64 {
        self.0
    }

    /// Returns the ids for this key's sessions, from the one that a random number picks. The key's
    /// number is not among them: it names the key's own tombstone.
    pub(crate) fn ids_from(self, start: u64) -> impl Iterator<Item = u64> {
        let all = (0..=SESSION_BITS).map(move |nth| start.wrapping_add(nth) & SESSION_BITS);
        all.filter(|&it| it != 0).map(move |it| self.0 | it)
    }

    pub(crate) fn ids(self) -> RangeInclusive<u64> {
        self.0..=self.0 | SESSION_BITS
    }
}
