//! Lets a user hand in work after their session has ended.

use std::time::Instant;

use client::tokens::{Kind, unverified_id};
use client::{FrontEnd, Loan};

use super::lending::Borrowed;
use crate::admission::hints::Hint;
use crate::admission::{Admission, redemption_id};
use crate::config::Action;
use crate::request::{PortalRequest, Repeat, RequestKind, User};

/// Redirects by which a script's submission keeps waiting for a slot. Browsers follow 20.
const MAX_REPEATS: u64 = 7;

impl Admission {
    /// Lends the next free slot to a late submission, if it comes in time.
    pub(in crate::admission) async fn lend_late(
        &self,
        front_end: &FrontEnd,
        user: &User,
        wanted: &PortalRequest,
        deadline: Instant,
    ) -> Option<Borrowed> {
        let seat = &self.late_seat(user, wanted)?;
        if wanted.history.repeat == Repeat::Yes || self.missed_receipt(user, wanted).is_some() {
            return None;
        }
        self.hints.take(Hint::Delivered { seat });
        let slot = self.lender.lend_late(front_end, seat, deadline).await?;
        self.hints.take(Hint::Repeats { seat });
        if wanted.kind == RequestKind::Form {
            self.hints.set(Hint::Delivered { seat }, 1);
            self.issue_receipt(user, wanted);
        }
        Some(slot)
    }

    /// Lets a user's new ticket stand for their ended seat with this id: who joins the queue again
    /// from a page may still save that page.
    pub(in crate::admission) fn pass_on_late_seat(&self, user: &User, id: u64, ticket: &str) {
        // `session.js` has seen them type, so their next form may be work although it is short.
        if user.step.is_some() && self.has_logged_out(user) {
            return;
        }
        let mut seats = user
            .tokens
            .iter()
            .filter(|it| unverified_id(it) == Some(id));
        let seat = seats.find(|it| Kind::of(it) == Some(Kind::Seat));
        if let Some((seat, new)) = seat.zip(unverified_id(ticket)) {
            let key = redemption_id(new, user).into();
            self.ended_seats.update(key, |it| *it = Some(seat.clone()));
        }
    }

    /// Whether a refused submission may still get a slot if its client keeps its token.
    pub(in crate::admission) fn may_submit_late(
        &self,
        user: &User,
        wanted: &PortalRequest,
    ) -> bool {
        let both = self.front_end.get().zip(self.late_seat(user, wanted));
        both.is_some_and(|(front_end, seat)| Loan::may_be_late(front_end.shared(), &seat))
    }

    /// Counts a redirect that lets a script's submission wait longer; `false` after too many.
    pub(in crate::admission) fn count_repeat(&self, user: &User, wanted: &PortalRequest) -> bool {
        let Some(seat) = &self
            .late_seat(user, wanted)
            .filter(|_| wanted.is_same_origin)
        else {
            return false;
        };
        let repeats = self.hints.take(Hint::Repeats { seat }).unwrap_or(0);
        if repeats < MAX_REPEATS {
            self.hints.set(Hint::Repeats { seat }, repeats + 1);
        }
        repeats < MAX_REPEATS
    }

    /// Whether the user has yet to learn that their form went to the portal after the session's end.
    pub(in crate::admission) fn take_delivery(&self, user: &User) -> bool {
        let seat = self.last_seat(user);
        seat.is_some_and(|seat| self.hints.take(Hint::Delivered { seat: &seat }).is_some())
    }

    /// Returns the seat with which a request hands in work, or logs out of a shared computer.
    fn late_seat(&self, user: &User, wanted: &PortalRequest) -> Option<String> {
        let is_urgent = wanted
            .action
            .map_or(wanted.is_submission, |action| action == Action::Logout);
        // Only a rule can tell a start from a hand-in: a quiz may be open in another tab.
        if !is_urgent || wanted.is_start || wanted.is_login {
            return None;
        }
        // After a logout there is no work to save. But the user may have cancelled it, and written.
        let may_be_work = wanted.action.is_some()
            || wanted.step.is_some()
            || wanted.kind == RequestKind::Form && !wanted.is_by_user;
        let seat = self.last_seat(user)?;
        (may_be_work || !self.has_logged_out(user)).then_some(seat)
    }

    pub(super) fn last_seat(&self, user: &User) -> Option<String> {
        let token = user.tokens.first()?;
        match Kind::of(token)? {
            Kind::Seat => Some(token.clone()),
            Kind::Ticket => {
                let id = self.front_end.get()?.id(token).ok()?;
                self.ended_seats.get(redemption_id(id, user).into())
            }
            Kind::Invitation => None,
        }
    }
}
