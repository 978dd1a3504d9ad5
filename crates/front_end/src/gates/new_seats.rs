//! Tells a user who has queued of their seat only once the other gates have a copy of it.
//!
//! Otherwise a gate that is out of reach would turn them away, and their seat would die with its
//! issuer.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Gate;
use super::messages::Changes;
use super::peers::Peer;
use crate::queue::ms;

/// A gate that is within reach answers a pull at least this often.
const PULLED_EVERY: Duration = Duration::from_millis(500);
/// Outlasts a split of the gates into groups. One group's gates step aside in turn, 4 s apart.
const WITHHELD_AT_MOST: Duration = Duration::from_secs(30);

/// The seats whose users have yet to hear of them, each with the time at which it began or came.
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
            .is_some_and(|&began| now < began + WITHHELD_AT_MOST);
        is_new
            && self.queue.readers.all.iter().any(|(issuer, reader)| {
                let is_there = self.peers.get(issuer).is_some_and(takes_users)
                    && ms(now) < reader.applied_ms + ms(WITHHELD_AT_MOST);
                is_there && reader.is_tracked && !reader.has_applied(id)
            })
    }

    /// Notes the seats that another gate's answer brings, if that gate withholds some of them.
    pub(super) fn note_new_copies(&mut self, now: Duration, changes: &Changes) {
        let is_news = |id: &u64| self.copies.issuers_of(*id).next().is_none();
        let ids = changes.seats.iter().map(|row| row.id);
        let ids = ids.filter(|id| changes.has_new_seats && is_news(id));
        self.new_copies.extend(ids.map(|id| (id, now)));
        let peers = self.peers.values().filter(|peer| takes_users(peer));
        let heard = peers.filter_map(|peer| peer.pulled).min().unwrap_or(now);
        self.new_copies
            .retain(|_, came| heard <= *came && now < *came + WITHHELD_AT_MOST);
    }

    /// Whether a seat of another gate may be withheld there, because a gate is overdue that has not
    /// answered since the seat came. A later fault must not turn away a user who is in by a ticket.
    pub(super) fn may_be_withheld(&self, now: Duration, id: u64) -> bool {
        let is_overdue = |at: Duration| (at + PULLED_EVERY..at + WITHHELD_AT_MOST).contains(&now);
        let is_missed = |peer: &Peer| takes_users(peer) && peer.reached.is_some_and(is_overdue);
        self.new_copies.get(&id).is_some_and(|&came| {
            let mut missed = self.peers.values().filter(|peer| is_missed(peer));
            missed.any(|peer| peer.pulled <= Some(came))
        })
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
