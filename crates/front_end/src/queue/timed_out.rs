//! Users whose place or session ran out of time, and what they may still do.
//!
//! A ticket whose telephone was locked rejoins the queue, and so does a loan whose browser was away
//! for a login. A session that ended may hand in its work. Only users in these lists may do so, so
//! a token that was given up or used is worth nothing.

use std::time::Duration;

use quota::limits::MAX_CLASSES;

use super::recent::Recent;
use super::slab::{Entry, NONE, State};
use super::{MAX_USERS, Queue, UserKey};
use crate::tokens::{TOKEN_LIFE_S, Token};

/// Submissions for which an ended session may borrow a slot ahead of later arrivals.
const LATE_SUBMISSIONS: u8 = 3;
/// Time for which a portal takes a user's submissions after it has learnt of their session's end.
pub const JUST_IN_S: u32 = 600;
/// Time for which the seat of an ended loan keeps its arrival second.
const LOAN_RETURNS_S: u32 = 1_800;
/// Users in each of the two generations of a list.
const GENERATION: usize = 1 << 19;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Right {
    /// With the class in which the user has counted as one who gave up.
    Rejoin(Option<u8>),
    /// Number of submissions that are left.
    Submit(u8),
    /// For a user with a key: any submissions before this second.
    SubmitUntil(u32),
}

/// Users whose place or session ran out of time.
#[derive(Debug, Default)]
pub(super) struct TimedOut {
    is_enabled: bool,
    users: Recent<Right, GENERATION, TOKEN_LIFE_S>,
    /// Apart from the users, so that a flood pushes none of them out.
    loans: Recent<(), GENERATION, LOAN_RETURNS_S>,
    returned: [u64; MAX_CLASSES],
}

impl TimedOut {
    pub fn note_ticket(&mut self, user: &Entry, now_s: u32) {
        self.note(
            user,
            Right::Rejoin(user.is_counted.then_some(user.class)),
            now_s,
        );
    }

    pub fn note_session(&mut self, user: &Entry, now_s: u32) {
        self.note(user, Right::Submit(LATE_SUBMISSIONS), now_s);
    }

    fn note(&mut self, user: &Entry, right: Right, now_s: u32) {
        if self.is_enabled && !user.is_loan {
            self.users.insert(user.id, right, now_s);
        }
    }

    fn submissions(&mut self, id: u64) -> Option<&mut u8> {
        match self.users.get_mut(id)? {
            Right::Submit(left) => Some(left),
            Right::Rejoin(_) | Right::SubmitUntil(_) => None,
        }
    }

    /// Removes a user who may rejoin the queue, and returns whether there was one.
    fn take_place(&mut self, id: u64) -> bool {
        let Some(&mut Right::Rejoin(class)) = self.users.get_mut(id) else {
            return false;
        };
        if let Some(returned) = class.and_then(|it| self.returned.get_mut(usize::from(it))) {
            *returned += 1;
        }
        self.users.remove(id)
    }

    /// Removes a ticket or a loan from its list, and returns whether it was there.
    pub fn take_ticket(&mut self, id: u64) -> bool {
        self.take_place(id) || self.loans.remove(id)
    }

    /// Forgets all tickets and loans, because other front-ends may have taken them without asking.
    pub fn forget_tickets(&mut self) {
        self.users
            .retain(|right| !matches!(right, Right::Rejoin(_)));
        self.loans = Recent::default();
    }
}

impl Queue {
    /// Returns how many users have come back after they counted as having given up, by class.
    pub fn returned(&self) -> &[u64] {
        &self.timed_out.returned
    }

    /// Begins to remember users whose place or session runs out of time.
    pub fn remember_timed_out(&mut self) {
        self.timed_out.is_enabled = true;
    }

    /// Lets the seat of a loan that is about to end keep its arrival second.
    pub fn remember_loan(&mut self, id: u64) {
        let user = self.users.find(id).map(|at| &self.users[at]);
        if let Some(user) = user.filter(|it| it.is_loan && it.state == State::Seated) {
            self.timed_out.loans.note(id, user.seen);
        }
    }

    /// Puts a user who had stopped polling, or whose loan has ended, into the queue by their
    /// token's arrival second. The user keeps their id, so all copies of the token share one place.
    pub(crate) fn rejoin(&mut self, now: Duration, token: &Token) {
        let fits =
            usize::from(token.class) < self.users.waiting.len() && self.users.len() < MAX_USERS;
        let is_unknown = fits && self.users.find(token.id).is_none();
        let Some(now_s) = self.clock.second(now).filter(|_| is_unknown) else {
            return;
        };
        let is_recent = now_s.saturating_sub(token.issued_s) < LOAN_RETURNS_S;
        let may_rejoin = match token.seat {
            None => self.timed_out.take_place(token.id),
            Some(_) => is_recent && self.timed_out.loans.remove(token.id),
        };
        if may_rejoin {
            self.reports.tally.count_arrived(token.class);
            self.users.set_index(token.id, self.users.next());
            let entry = Entry::new(token.id, token.class, token.second, now_s);
            self.insert_waiting(now, entry);
        }
    }

    /// Whether a user waits for a new session, and not to go on with one.
    pub fn awaits_new_session(&self, id: u64) -> bool {
        let user = self.users.find(id).map(|at| &self.users[at]);
        user.is_some_and(|user| user.start == NONE)
    }

    /// Whether a portal should still take the submissions of a user who is no longer in. The time
    /// for them begins with the first such question: until then, the user knew of no end.
    pub fn was_just_in(&mut self, now: Duration, key: UserKey) -> bool {
        let now_s = self.clock.second(now).unwrap_or(0);
        let mut was_in = false;
        for right in self.timed_out.users.range_mut(key.ids()) {
            if let Right::Submit(_) = right {
                *right = Right::SubmitUntil(now_s.saturating_add(JUST_IN_S));
            }
            was_in |= matches!(*right, Right::SubmitUntil(until_s) if now_s < until_s);
        }
        was_in
    }

    /// Lets a user hand in work here, whose session ran out at a process that has stopped.
    pub(crate) fn allow_late_submissions(&mut self, now: Duration, id: u64) {
        let (list, now_s) = (&mut self.timed_out, self.clock.second(now).unwrap_or(0));
        if list.is_enabled && !list.users.contains(id) {
            list.users
                .insert(id, Right::Submit(LATE_SUBMISSIONS), now_s);
        }
    }

    /// Whether the user of an ended session can ask for a slot to hand in work.
    pub fn may_submit_late(&mut self, seat: &Token) -> bool {
        let left = self.timed_out.submissions(seat.id);
        left.is_some_and(|left| *left > 0) && self.modes.admit(seat.class)
    }

    /// Asks for a loan by the arrival second of an ended session, and returns the loan's id.
    pub fn borrow_late(&mut self, now: Duration, seat: &Token) -> Option<u64> {
        let left = self.timed_out.submissions(seat.id)?.checked_sub(1)?;
        let loan = self.borrow_since(now, seat.class, seat.second)?;
        *self.timed_out.submissions(seat.id)? = left;
        Some(loan)
    }

    /// Takes back the count of [`Queue::borrow_late`], because the loan never got a slot.
    pub fn refund_late(&mut self, seat_id: u64) {
        if let Some(left) = self.timed_out.submissions(seat_id) {
            *left = LATE_SUBMISSIONS.min(*left + 1);
        }
    }
}
