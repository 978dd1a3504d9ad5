//! Makes the end of a session final, whichever gate has the seat by the time the news arrives.
//!
//! A seat is still signed after its end, and an heir's copy may still list it. Every gate therefore
//! remembers the ends that it hears of, and takes none of those seats over.

use std::time::Duration;

use quota::limits::MAX_FENCE_LOGOUTS;

use super::Gate;
use super::messages::MAX_ROWS;
use crate::queue::slab::NONE;
use crate::queue::{Hold, Step};
use crate::tokens::Token;

impl Gate {
    /// Ends a session or a place, here or at another gate. Returns whether there was one.
    pub fn leave(&mut self, now: Duration, id: u64) -> bool {
        self.void_ticket(id);
        // While a seat changes gates, one gate may have its session and another seek a slot for it.
        let user = self.queue.users.find(id).map(|at| &self.queue.users[at]);
        if user.is_some_and(|it| it.start != NONE) && self.address.is_some() {
            self.tell_of_logout(id, self.issuer);
            self.list_age.last_logout = Some(now);
        }
        let copied = self.copies.honoured(now, id);
        if let Some((issuer, _)) = copied {
            self.remove_copy(id);
            self.tell_of_logout(id, issuer);
        }
        self.queue.leave(now, id) || copied.is_some()
    }

    /// Ends a session that no copy has, while its gate is out of reach: that gate may have died in
    /// the middle of this very logout. Returns `false` if the token is no such seat.
    pub fn leave_unlisted(&mut self, token: &Token) -> bool {
        let issuer = self.peers.get(&token.issuer);
        let is_away = issuer.is_some_and(|it| it.has_failed);
        let is_unlisted = token.seat.is_some() && self.queue.users.find(token.id).is_none();
        let applies = is_away && is_unlisted && self.queue.claims.is_among_gates;
        if applies {
            self.tell_of_logout(token.id, token.issuer);
        }
        applies
    }

    fn tell_of_logout(&mut self, id: u64, issuer: u32) {
        self.queue.claims.note_logout(id);
        for (&gate, peer) in &mut self.peers {
            peer.left.insert(id);
            peer.ended.extend((gate == issuer).then_some(id));
        }
    }

    /// Takes another gate's news of a logout.
    pub(super) fn hear_of_logout(&mut self, now: Duration, id: u64) {
        self.queue.claims.note_logout(id);
        // The seat's gate may have missed the news, and without the copy no later logout finds it.
        for issuer in self.copies.issuers_of(id) {
            if let Some(peer) = self.peers.get_mut(&issuer) {
                peer.left.insert(id);
            }
        }
        self.remove_copy(id);
        self.queue.leave(now, id);
    }

    /// Notes the logouts whose end a gate will never report, because its process has stopped.
    pub(super) fn finish_logouts(&mut self, now: Duration, issuer: u32) {
        let copy = self.copies.0.get(&issuer).into_iter();
        for id in copy.flat_map(|copy| copy.logged_out(now)) {
            self.queue.claims.note_logout(id);
        }
    }

    /// Tells a gate that has restarted of the logouts that its last process knew.
    pub(super) fn repeat_logouts(&mut self, issuer: u32) {
        let logouts = Vec::from_iter(self.last_logouts());
        if let Some(peer) = self.peers.get_mut(&issuer) {
            peer.left.extend(logouts);
        }
    }

    /// Returns the logouts for a new gate or the next process, the newest first.
    pub(super) fn last_logouts(&self) -> impl Iterator<Item = u64> {
        let newest = self.queue.claims.logged_out.newest();
        newest.take(MAX_FENCE_LOGOUTS)
    }

    /// Returns the sessions that have run out of time, likewise.
    pub(super) fn last_run_out(&self) -> Vec<u64> {
        self.queue.claims.ran_out.newest().take(MAX_ROWS).collect()
    }

    /// Takes such a list. Unlike a logout, it ends no session: a gate that was cut off may have
    /// taken a user for idle who is in at another one.
    pub(super) fn hear_of_run_out(&mut self, ids: &[u64]) {
        for &id in ids.iter().take(MAX_ROWS).rev() {
            self.queue.claims.note_run_out(id);
        }
    }

    /// Returns the logouts that an heir may not know of. If they are too many, the oldest are lost.
    pub(super) fn untold_logouts(&self, earlier: &[u64]) -> Vec<u64> {
        let readers = &self.queue.readers;
        let own =
            self.queue.limits.holds.iter().filter(|&(&id, hold)| {
                matches!(hold, Hold::Logout { .. }) && readers.is_outdated(id)
            });
        let copied = self.steps.values().filter(|it| it.step == Step::Logout);
        let begun = own.map(|(&id, _)| id).chain(copied.map(|it| it.id));
        let ended = self.queue.claims.logged_out.newest().filter(|id| {
            readers.is_outdated(*id) || self.peers.values().any(|peer| peer.left.contains(id))
        });
        let all = begun.chain(ended).chain(earlier.iter().copied());
        all.take(MAX_FENCE_LOGOUTS).collect()
    }
}
