//! Answers a user who shows a token, whichever front-end has issued it.

use std::time::Duration;

use quota::KEPT_BY_CLAIMER;

use super::Gate;
use crate::queue::slab::State;
use crate::queue::{ForeignToken, UserState};
use crate::tokens::Token;

/// The kind of a user's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Visit {
    /// The user is there, and moves to this class if there is one.
    Poll(Option<u8>),
    /// A page polls while its user is away.
    Peek,
}

/// The answer to a user, and the content of their next token.
#[derive(Debug, Clone, Copy)]
pub struct Shown {
    /// The user's state.
    pub state: UserState,
    /// The front-end that has the user.
    pub issuer: u32,
    /// The user's class and arrival second, if they have a place or a session.
    pub arrival: Option<(u8, u32)>,
}

impl Gate {
    /// Answers a user who shows a verified token. `own` is this front-end's issuer.
    pub fn show(&mut self, now: Duration, token: &Token, own: u32, visit: Visit) -> Shown {
        let (id, was_seated) = (token.id, self.queue.is_seated(token.id));
        let is_copy = || self.is_let_in(now, id) && !was_seated;
        if self.queue.is_lapsed(now)
            || token.seat.is_none() && is_copy() && self.is_withheld(now, id)
        {
            return self.describe(id, own, UserState::Checking);
        }
        if let Some((user, session)) = self.honour(now, id, visit != Visit::Peek) {
            return Shown {
                state: UserState::Seated(session),
                issuer: user.issuer,
                arrival: Some((user.class, user.second)),
            };
        }
        if token.seat.is_none() || visit != Visit::Peek {
            self.queue.rejoin(now, token);
        }
        if token.seat.is_some() || visit != Visit::Peek {
            self.queue.return_slot(now, token);
        }
        let is_own = token.issuer == own && !self.gave_up(id);
        let state = if is_own && self.queue.may_be_resumed(id, token.issued_s) {
            self.claim(now, foreign(token, KEPT_BY_CLAIMER))
        } else if !is_own && self.queue.arrival(id).is_none() {
            self.claim(now, foreign(token, token.issuer))
        } else if let Visit::Poll(class) = visit {
            if let Some(class) = class {
                self.queue.set_class(now, id, class);
            }
            if self.fencing.is_some() && token.seat.is_none() && self.queue.is_called(id) {
                self.withhold(now, id);
            }
            self.queue.poll(now, id)
        } else {
            self.queue.peek(now, id)
        };
        let is_in = matches!(state, UserState::Seated(_));
        let shown = if is_in && token.seat.is_none() && self.is_withheld(now, id) {
            self.describe(id, own, UserState::Checking)
        } else {
            self.make_known(id);
            self.describe(id, own, state)
        };
        if is_in && !was_seated {
            self.end_twins(now, id);
        }
        shown
    }

    /// Completes the queue's answer to a user: their place is one in the whole region's queue.
    pub fn describe(&self, id: u64, own: u32, mut state: UserState) -> Shown {
        let user = self.queue.users.get(id);
        if let (UserState::Waiting(place), Some(user)) = (&mut state, user)
            && user.state != State::Called
        {
            let elsewhere = self.ahead(user.class, user.second);
            place.ahead = place.ahead.saturating_add(elsewhere);
        }
        Shown {
            state,
            issuer: own,
            arrival: user.map(|user| (user.class, user.second)),
        }
    }

    /// Like [`Queue::may_have_room`](crate::queue::Queue::may_have_room), by the queues of all
    /// gates. A wrong yes gives a stray request a place, whose turn then holds a slot in vain.
    pub fn may_have_room(&self, now: Duration, class: u8) -> bool {
        let (queue, now_s) = (&self.queue, self.second(now));
        // The queue of a gate that is out of reach may have emptied, which the cluster would know.
        let peers = self.peers.values().filter(|_| queue.limits.others_wait);
        let curves = peers.flat_map(|it| (0..).zip(&it.waiting).take(queue.users.waiting.len()));
        // A curve may be a second old.
        let mut heads = curves.filter_map(|(of, it)| Some((of, it.first()?.0.saturating_add(1))));
        let knows_its_slots = queue.slots.is_cut_off || queue.calls.opens();
        queue.may_have_room(now, class)
            && (knows_its_slots || !heads.any(|it| queue.is_refused_before(now_s, class, it)))
    }

    /// Like [`Queue::claim`](crate::queue::Queue::claim). Among gates, it needs no cluster.
    pub(crate) fn claim(&mut self, now: Duration, token: ForeignToken) -> UserState {
        let is_new = self.queue.users.find(token.id).is_none() && self.queue.second(now).is_some();
        let state = is_new.then(|| self.claim_as_gate(now, token)).flatten();
        state.unwrap_or_else(|| self.queue.claim(now, token))
    }

    /// Whether another front-end may have taken over this user lately.
    pub(super) fn gave_up(&self, id: u64) -> bool {
        self.queue.gave_up(id) || self.is_retiring && self.queue.users.find(id).is_none()
    }
}

/// Converts a token for the queue, which claims it from `issuer`.
fn foreign(token: &Token, issuer: u32) -> ForeignToken {
    ForeignToken {
        id: token.id,
        issuer,
        class: token.class,
        second: token.second,
        start_s: token.seat.map(|seat| seat.start_s),
    }
}
