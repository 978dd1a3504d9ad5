//! Users whose place or session ran out of time, and what they may still do.
//!
//! A ticket whose telephone was locked rejoins the queue. A session that ended may hand in its
//! work. Only users in this list may do so, so a token that was given up or used is worth nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use super::slab::Entry;
use super::{MAX_USERS, Queue};
use crate::tokens::{TOKEN_LIFE_S, Token};

/// Submissions for which an ended session may borrow a slot ahead of later arrivals.
const LATE_SUBMISSIONS: u8 = 3;
/// Users in each of the two generations of the list.
const GENERATION: usize = 1 << 19;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Right {
    Rejoin,
    /// Number of submissions that are left.
    Submit(u8),
}

/// Users whose place or session ran out of time.
#[derive(Debug, Default)]
pub(super) struct TimedOut {
    is_enabled: bool,
    newer: BTreeMap<u64, Right>,
    older: BTreeMap<u64, Right>,
    /// Second in which `newer` began.
    since_s: u32,
}

impl TimedOut {
    pub fn note_ticket(&mut self, user: &Entry, now_s: u32) {
        self.note(user, Right::Rejoin, now_s);
    }

    pub fn note_session(&mut self, user: &Entry, now_s: u32) {
        self.note(user, Right::Submit(LATE_SUBMISSIONS), now_s);
    }

    fn note(&mut self, user: &Entry, right: Right, now_s: u32) {
        if !self.is_enabled || user.is_loan {
            return;
        }
        if self.newer.len() >= GENERATION || now_s.saturating_sub(self.since_s) >= TOKEN_LIFE_S {
            self.older = std::mem::take(&mut self.newer);
            self.since_s = now_s;
        }
        self.newer.insert(user.id, right);
    }

    fn right(&mut self, id: u64) -> Option<&mut Right> {
        self.newer.get_mut(&id).or_else(|| self.older.get_mut(&id))
    }

    fn submissions(&mut self, id: u64) -> Option<&mut u8> {
        match self.right(id)? {
            Right::Submit(left) => Some(left),
            Right::Rejoin => None,
        }
    }

    /// Removes a ticket from the list, and returns whether it was there.
    pub fn take_ticket(&mut self, id: u64) -> bool {
        let may_rejoin = self.right(id).is_some_and(|right| *right == Right::Rejoin);
        if may_rejoin {
            self.newer.remove(&id);
            self.older.remove(&id);
        }
        may_rejoin
    }

    /// Forgets all tickets, because other front-ends may have taken them without asking.
    pub fn forget_tickets(&mut self) {
        for generation in [&mut self.newer, &mut self.older] {
            generation.retain(|_, right| *right != Right::Rejoin);
        }
    }
}

impl Queue {
    /// Begins to remember users whose place or session runs out of time.
    #[doc(hidden)]
    pub fn remember_timed_out(&mut self) {
        self.timed_out.is_enabled = true;
    }

    /// Puts a user who had stopped polling back into the queue, by the ticket's arrival second.
    /// The user keeps their id, so all copies of the ticket share one place.
    pub(crate) fn rejoin(&mut self, now: Duration, ticket: &Token) {
        let fits =
            usize::from(ticket.class) < self.users.waiting.len() && self.users.len() < MAX_USERS;
        if ticket.seat.is_none()
            && self.users.find(ticket.id).is_none()
            && let Some(now_s) = self.clock.second(now).filter(|_| fits)
            && self.timed_out.take_ticket(ticket.id)
        {
            self.reports.tally.count_arrived(ticket.class);
            self.users.set_index(ticket.id, self.users.next());
            let entry = Entry::new(ticket.id, ticket.class, ticket.second, now_s);
            self.insert_waiting(now, entry);
        }
    }

    /// Whether the user of an ended session can ask for a slot to hand in work.
    #[doc(hidden)]
    pub fn may_submit_late(&mut self, seat: &Token) -> bool {
        let left = self.timed_out.submissions(seat.id);
        left.is_some_and(|left| *left > 0) && self.modes.admit(seat.class)
    }

    /// Asks for a loan by the arrival second of an ended session, and returns the loan's id.
    #[doc(hidden)]
    pub fn borrow_late(&mut self, now: Duration, seat: &Token) -> Option<u64> {
        let left = self.timed_out.submissions(seat.id)?.checked_sub(1)?;
        let loan = self.borrow_since(now, seat.class, seat.second)?;
        *self.timed_out.submissions(seat.id)? = left;
        Some(loan)
    }

    /// Takes back the count of [`Queue::borrow_late`], because the loan never got a slot.
    #[doc(hidden)]
    pub fn refund_late(&mut self, seat_id: u64) {
        if let Some(left) = self.timed_out.submissions(seat_id) {
            *left = LATE_SUBMISSIONS.min(*left + 1);
        }
    }
}
