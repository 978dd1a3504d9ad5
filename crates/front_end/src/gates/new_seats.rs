//! Tells a user who has queued of their seat only once the other gates have a copy of it.
//!
//! Otherwise a gate that is out of reach would turn them away, and their seat would die with its
//! issuer.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Gate;
use super::peers::Peer;
use super::promises::PROMISE;
use crate::queue::ms;

/// A gate that is within reach answers a pull at least this often.
const PULLED_EVERY: Duration = Duration::from_millis(500);

/// The seats whose users have yet to hear of them, each with the time at which it began.
pub type NewSeats = BTreeMap<u64, Duration>;

impl Gate {
    /// Whether every gate that may let this user through knows the state of their seat.
    pub(super) fn is_copied_by_all(&self, id: u64) -> bool {
        self.queue.readers.all.values().all(|it| it.has_applied(id))
    }

    /// Whether a seat of this gate is new, and some gate that takes users lacks it.
    pub(super) fn is_withheld(&self, now: Duration, id: u64) -> bool {
        let is_new = self
            .new_seats
            .get(&id)
            .is_some_and(|&began| now < began + PROMISE);
        is_new
            && self.queue.readers.all.iter().any(|(issuer, reader)| {
                let is_there = self.peers.get(issuer).is_some_and(takes_users)
                    && ms(now) < reader.applied_ms + ms(PROMISE);
                is_there && reader.is_tracked && !reader.has_applied(id)
            })
    }

    /// Whether a seat of another gate, which began in this second, may be withheld there.
    pub(super) fn may_be_withheld(&self, now: Duration, start_s: u32) -> bool {
        let age_s = self
            .queue
            .second(now)
            .map(|now_s| now_s.saturating_sub(start_s));
        let is_overdue = |at: Duration| (at + PULLED_EVERY..at + PROMISE).contains(&now);
        let is_missed = |peer: &Peer| takes_users(peer) && peer.reached.is_some_and(is_overdue);
        age_s.is_some_and(|age_s| u64::from(age_s) < PROMISE.as_secs())
            && self.peers.values().any(is_missed)
    }

    /// Forgets the seats that are no longer withheld.
    pub(super) fn forget_new_seats(&mut self, now: Duration) {
        let is_over = |id: &u64| !self.queue.is_seated(*id) || !self.is_withheld(now, *id);
        for id in Vec::from_iter(self.new_seats.keys().copied().filter(is_over)) {
            self.new_seats.remove(&id);
        }
    }
}

fn takes_users(peer: &Peer) -> bool {
    peer.is_reporting && !peer.is_retiring && !peer.is_joining
}
