//! Keyed users: the portal names each by a key, so they need no token.
//!
//! The id of such a user begins with a hash of the key. Whatever moves a place or a seat to another
//! gate moves its id, so that gate finds the user by the key too.

use std::ops::RangeInclusive;
use std::time::Duration;

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use super::{Arrival, ForeignToken, NoEntry, Queue, Session, UserState};

/// Bits of an id that tell the sessions of one key apart. Gates remember the ids of ended ones.
const SESSION_BITS: u64 = 0xffff;

/// A portal's name for a user, as 48 bits of its hash. Gates of all releases must agree on them.
///
/// Among a million users, one pair shares a key in one case of 500. Those two share a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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

    pub(super) fn ids(self) -> RangeInclusive<u64> {
        self.0..=self.0 | SESSION_BITS
    }
}

impl Queue {
    /// Returns the users with a key who wait or are in here, and then those in the copies of other
    /// gates' seats. `own` is this front-end's issuer.
    pub(crate) fn find_by_key(
        &self,
        now: Duration,
        key: UserKey,
        own: u32,
    ) -> impl Iterator<Item = ForeignToken> {
        let here = self.claims.indices_within(key.ids());
        let here = here.map(move |at| ForeignToken::of(&self.users[at], own));
        here.chain(self.copied_within(now, key.ids()))
    }

    /// Notes that the user with a key is active, and returns their session. It begins none.
    pub(crate) fn touch(&mut self, now: Duration, key: UserKey) -> Option<Session> {
        let is_in = |user: &ForeignToken| self.is_let_in(now, user.id);
        let id = self.find_by_key(now, key, 0).find(is_in)?.id;
        if let Some((_, session)) = self.honour(now, id, true) {
            return Some(session);
        }
        match self.poll(now, id) {
            UserState::Seated(session) => Some(session),
            _ => None,
        }
    }

    /// Returns for how long a session is sure of its slot, even if its user is idle from now on.
    pub(crate) fn covered_for(&self, now: Duration, id: u64) -> Duration {
        let seated = self.find(id).filter(|_| self.is_seated(id));
        let (Some(at), Some(now_s)) = (seated, self.clock.second(now)) else {
            return self.copy_lasts(now, id);
        };
        // The current second may be almost over.
        let left_s = self.session_end(at).saturating_sub(now_s).saturating_sub(1);
        Duration::from_secs(left_s.into()).min(self.deadline.saturating_sub(now))
    }

    /// Adds the user with a key, unless they are here already. Returns their id.
    pub(crate) fn arrive_by_key(
        &mut self,
        now: Duration,
        class: u8,
        key: UserKey,
    ) -> Result<u64, NoEntry> {
        if let Some(at) = self.claims.indices_within(key.ids()).next() {
            return Ok(self.users[at].id);
        }
        let start = self.random.u64(..);
        let ids = (0..=SESSION_BITS).map(|nth| key.0 | start.wrapping_add(nth) & SESSION_BITS);
        let mut unused = ids.filter(|&id| !self.knows(id) && !self.gates.holds(id));
        let id = unused.next().unwrap_or(key.0);
        match self.arrive_as(now, class, Some(id)) {
            Arrival::Refused(why) => Err(why),
            Arrival::Seated(_) | Arrival::Waiting(..) => Ok(id),
        }
    }
}
