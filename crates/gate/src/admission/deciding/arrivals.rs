//! Gives a place or a session to users who show an invitation, or a token whose place is gone.

use std::time::{Duration, Instant};

use client::queue::NoEntry;
use client::tokens::unverified_id;
use client::{FrontEnd, QueueAnswer};
use front_end::gates::Gate;

use super::lending::HOLD;
use crate::admission::hints::Hint;
use crate::admission::{Activity, Admission, Answer, Found, redemption_id};
use crate::request::User;

impl Admission {
    /// Returns how a user stands. A user with an invitation redeems it for a place or a session.
    pub async fn check_or_arrive(&self, user: &User) -> Answer {
        match self.find(user, Activity::User).await {
            Found::Gone(answer, _) => answer,
            found => self.arrive(user, found),
        }
    }

    /// Like [`Admission::check_or_arrive`]. A user whose place or session is gone gets a new one.
    pub async fn check_or_rejoin(&self, user: &User) -> Answer {
        self.arrive(user, self.find(user, Activity::User).await)
    }

    /// Like [`Admission::check_or_arrive`], but waits for a slot that may be moments away.
    pub async fn check_or_enter(&self, user: &User) -> Answer {
        let deadline = Instant::now() + HOLD;
        match self.find(user, Activity::User).await {
            Found::Gone(answer, _) => answer,
            found => self.enter(user, found, deadline).await,
        }
    }

    /// Gives a user a place if they have none, and waits for a slot that may be moments away.
    pub(in crate::admission) async fn enter(
        &self,
        user: &User,
        found: Found,
        deadline: Instant,
    ) -> Answer {
        let shown = match &found {
            Found::Place(_, token) => Some(token.clone()),
            _ => None,
        };
        let answer = self.arrive(user, found);
        if answer.is_known_here()
            && !answer.is_in()
            && let Some(front_end) = self.front_end.get()
            && let Some(ticket) = answer.new_token().or(shown.as_ref())
            && let Some(seat) = self.lender.await_entry(front_end, ticket, deadline).await
        {
            return self.statuses.for_queue_answer(seat, None);
        }
        answer
    }

    fn arrive(&self, user: &User, found: Found) -> Answer {
        let Some(front_end) = self.front_end.get() else {
            return found.into_answer();
        };
        let queue_answer = match found {
            Found::Invitation(id, invitation) => {
                let id = redemption_id(id, user);
                if self.invitations.token(id).is_none() && !self.admits_newcomer(&invitation, user)
                {
                    return self.statuses.working(&invitation).into();
                }
                let arrive = || self.queue_by_class(front_end, user, Some(id));
                self.invitations
                    .redeem(id, arrive, |token| front_end.poll(token))
            }
            // A portal has vouched for this user, so they need neither invitation nor work.
            Found::Nothing if user.key.is_some() => self.queue_by_class(front_end, user, None),
            Found::Gone(answer, Some(id)) => {
                if let Err(wait) = self.count_stranger(user) {
                    return self.statuses.rate_limited(wait).into();
                }
                if !self.admits_newcomer("", user) {
                    return answer;
                }
                let place = self.succeed(front_end, id, user);
                if let Ok(QueueAnswer::Waiting { ticket, .. }) = &place {
                    self.pass_on_late_seat(user, id, ticket);
                }
                place
            }
            found => return found.into_answer(),
        };
        let answer = match queue_answer {
            Ok(answer) => self.statuses.for_queue_answer(answer, None),
            Err(NoEntry::NotReady) => self.unreachable(),
            Err(NoEntry::Full) => self.statuses.full().into(),
            Err(NoEntry::Draining | NoEntry::NoSuchClass) => self.statuses.closed().into(),
        };
        self.remember_new(front_end, user, &answer);
        answer
    }

    /// Gives a user whose place is gone a new one. A page sends many requests with the old token
    /// at once, and they all get the same place.
    fn succeed(&self, front_end: &FrontEnd, id: u64, user: &User) -> Result<QueueAnswer, NoEntry> {
        self.successors
            .update(redemption_id(id, user).into(), |successor| {
                if let Some(Ok(answer)) = successor.as_ref().map(|token| front_end.poll(token)) {
                    return Ok(answer);
                }
                let answer = self.queue_by_class(front_end, user, None)?;
                if let QueueAnswer::Seated { seat: token, .. }
                | QueueAnswer::Waiting { ticket: token, .. } = &answer
                {
                    *successor = Some(token.clone());
                }
                Ok(answer)
            })
    }

    /// Withdraws a new place whose ticket can't reach its user, as with the answer to a picture.
    /// No one would take its turn.
    pub(super) fn withdraw_unseen_place(&self, front_end: &FrontEnd, user: &User, answer: &Answer) {
        let shown = || user.tokens.iter().filter_map(|it| unverified_id(it));
        let is_new = |&id: &u64| user.is_nameless() && shown().all(|it| it != id);
        let Some((id, ticket)) = answer.id_of(user).filter(is_new).zip(answer.new_token()) else {
            return;
        };
        let withdraw = |gate: &mut Gate, now| {
            self.hints.get(Hint::Ticket { id }).is_none() && gate.queue.withdraw(now, id)
        };
        if !user.skip_cookie {
            // Pictures that came along share the place. If one has withdrawn it, this restores it.
            self.hints.set(Hint::Ticket { id }, 1);
            let _ = front_end.peek(ticket);
        } else if front_end.peers().with(withdraw) {
            for old in shown() {
                let key = redemption_id(old, user).into();
                self.successors.update(key, |it| *it = None);
            }
        }
    }

    pub(in crate::admission) fn remember_new(
        &self,
        front_end: &FrontEnd,
        user: &User,
        answer: &Answer,
    ) {
        if let (Some(person), Some(token)) = (&user.person, answer.new_token()) {
            self.remember(front_end, person, token);
        }
    }

    /// Counts a newcomer, and returns whether they have done the work that is wanted now.
    pub(in crate::admission) fn admits_newcomer(&self, invitation: &str, user: &User) -> bool {
        let (work, now) = (user.work.as_deref(), self.started.elapsed());
        let is_wanted = self
            .front_end
            .get()
            .is_some_and(FrontEnd::wants_proof_of_work);
        self.proof_of_work
            .admits(invitation, work, user.address, is_wanted, now)
    }

    /// Refuses a user without a ticket or a seat if too many come from the same address.
    pub(in crate::admission) fn limit_strangers(&self, user: &User, found: Found) -> Found {
        if let Found::Invitation(..) | Found::Nothing = found
            && let Err(wait) = self.count_stranger(user)
        {
            return Found::NoPlace(self.statuses.rate_limited(wait).into());
        }
        found
    }

    pub(in crate::admission) fn count_stranger(&self, user: &User) -> Result<(), Duration> {
        let count = |address| self.new_users.acquire(address, self.started.elapsed());
        user.address.map_or(Ok(()), count)
    }
}
