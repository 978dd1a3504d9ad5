//! Keeps one queue in a region while gates lack the cluster.
//!
//! Only the cluster moves slots, so the users move instead. A gate that is cut off fetches the
//! region's next user for each free slot. A gate that has the cluster fetches the users of one that
//! is cut off, as their turn comes.
//!
//! The old gate keeps a user until the next pull says that they were taken. A lost message thus
//! loses no place.

use std::time::Duration;

use super::Gate;
use super::messages::{Changes, Fetch, Head, MAX_ROWS, Pull};
use super::promises::IN_TOUCH;
use crate::queue::readers::OVERDUE;
use crate::queue::slab::{Entry, NONE};
use crate::queue::{ForeignToken, Turn};

impl Gate {
    /// Returns the users to ask of a gate, if the region's next one waits there.
    pub(super) fn fetch_from(&self, now: Duration, issuer: u32) -> Option<Fetch> {
        let users = match self.queue.slots.is_cut_off {
            true => self.queue.slots.free().min(self.queue.slots.tokens(now)),
            false if now < self.listed_at + IN_TOUCH => MAX_ROWS as u64,
            false => 0,
        };
        let heads = self.heads_elsewhere();
        let &(turn, gate, class) = heads.first()?;
        let own = self.queue.next_turn();
        let takes_users = users > 0 && self.stopping.is_none() && self.obstacle(now).is_none();
        if gate != issuer || !takes_users || own.is_some_and(|own| own <= turn) {
            return None;
        }
        let next = heads.get(1).map(|it| it.0).into_iter().chain(own).min();
        let next = next.filter(|&next| next < self.queue.turn(class, NONE));
        Some(Fetch {
            class,
            last_s: next.map_or(NONE, |next| next.second),
            users,
        })
    }

    /// Adds the front of this gate's queue to an answer, and the users that are to move.
    pub(super) fn offer_users(&mut self, now: Duration, pull: &Pull, changes: &mut Changes) {
        if self.is_retiring {
            let is_theirs = |it: &ForeignToken| self.home(it.id) == Some(pull.from);
            changes.users = self.unseated().filter(is_theirs).take(MAX_ROWS).collect();
            return;
        }
        self.offered
            .take_if(|&mut (to, until)| to == pull.from || now >= until);
        let is_cut_off = self.queue.slots.is_cut_off;
        if !(is_cut_off || pull.is_cut_off) || !self.queue.claims.is_among_gates {
            return;
        }
        // The gate that has the cluster knows better which classes may enter.
        let classes = (0..).take(self.queue.users.waiting.len());
        for class in classes.filter(|&it| is_cut_off || self.queue.modes().admit(it)) {
            let fetch = pull.fetch.filter(|it| it.class == class);
            let mut users = self.movable(class).peekable();
            if let Some(fetch) = fetch.filter(|_| self.offered.is_none()) {
                let next = |_| users.next_if(|user| user.second <= fetch.last_s);
                let offered = (0..fetch.users.min(MAX_ROWS as u64)).map_while(next);
                changes.users = offered
                    .map(|it| ForeignToken::of(it, self.issuer))
                    .collect();
            }
            let head = users.next().map(|user| Head(class, user.second));
            changes.said.heads.extend(head);
        }
        if !changes.users.is_empty() {
            // Meanwhile, other gates would get the same users.
            self.offered = Some((pull.from, now + OVERDUE));
        }
    }

    /// Takes over the users in an answer, and keeps free slots for earlier users of other gates.
    pub(super) fn take_offered(&mut self, now: Duration, users: &[ForeignToken]) {
        for &user in users.iter().take(MAX_ROWS) {
            self.add_taken(now, user);
        }
        self.queue.calls.next_elsewhere = self.heads_elsewhere().first().map(|it| it.0);
        self.queue.call_waiting(now);
    }

    /// Returns the first user of each class at each other gate, in the order of their turns.
    fn heads_elsewhere(&self) -> Vec<(Turn, u32, u8)> {
        let mut heads = Vec::new();
        for (issuer, peer) in self.peers().filter(|it| it.1.is_serving()) {
            for &Head(class, second) in &peer.said.heads {
                let is_known = usize::from(class) < self.queue.users.waiting.len();
                if is_known && self.queue.modes().admit(class) {
                    heads.push((self.queue.turn(class, second), issuer, class));
                }
            }
        }
        heads.sort_unstable();
        heads
    }

    /// Returns the first waiting users of a class. A loan stays with its request, and a session on
    /// hold at the gate that hears of its activity.
    fn movable(&self, class: u8) -> impl Iterator<Item = &Entry> {
        let first = self.queue.users.waiting_in(class).take(2 * MAX_ROWS);
        // Their last gate has yet to give them up, and would then drop them if they went back.
        let is_new = |id| {
            self.peers()
                .any(|it| it.1.is_serving() && it.1.taken.contains(&id))
        };
        first.filter(move |user| !user.is_loan && user.start == NONE && !is_new(user.id))
    }
}
