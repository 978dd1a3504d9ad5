//! Tells a user who has queued of their seat only once the other gates have a copy of it.
//!
//! Otherwise a gate that is out of reach would turn them away, and their seat would die with its
//! issuer.

use std::time::Duration;

use super::Gate;
use super::peers::Peer;
use crate::queue::ms;

impl Gate {
    /// Whether the user of a session must not learn of it yet, because some gate may lack it.
    pub fn is_withheld(&self, now: Duration, id: u64) -> bool {
        let Some(&began) = self.new_seats.get(&id).filter(|_| self.queue.is_seated(id)) else {
            return !self.record(id).is_known;
        };
        let mut readers = self.queue.readers.all.iter().filter(|(issuer, it)| {
            let is_recent = ms(now) < it.heard_ms.min(ms(began)) + ms(self.takeover());
            is_recent && it.is_tracked && self.peers.get(issuer).is_some_and(Peer::is_awaited)
        });
        readers.any(|(_, it)| !it.has_confirmed(id))
    }

    /// Withholds a seat that is about to begin.
    pub(super) fn withhold(&mut self, now: Duration, id: u64) {
        self.new_seats.insert(id, now);
        self.peers.values_mut().for_each(|it| it.lacks_seat = true);
    }

    /// Lets the other gates know that a user may have heard of their seat.
    pub(super) fn make_known(&mut self, id: u64) {
        if self.new_seats.remove(&id).is_some() {
            self.queue.records.tell(id, |_| true);
        }
    }

    /// Forgets the seats that are no longer withheld.
    pub(super) fn forget_new_seats(&mut self, now: Duration) {
        let is_over = |id: &u64| !self.queue.is_seated(*id) || !self.is_withheld(now, *id);
        for id in Vec::from_iter(self.new_seats.keys().copied().filter(is_over)) {
            self.make_known(id);
        }
    }
}
