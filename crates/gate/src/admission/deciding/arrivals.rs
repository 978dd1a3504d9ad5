//! Gives a place or a session to users who show an invitation, or a token whose place is gone.

use std::time::{Duration, Instant};

use client::queue::NoEntry;
use client::tokens::TokenError;
use client::{FrontEnd, QueueAnswer};

use super::lending::HOLD;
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
        // A user with a name finds their place without a ticket.
        let is_unseen = user.is_script || !user.gets_ticket() && user.is_nameless();
        let before = is_unseen.then(|| found.clone());
        let mut unseen = None;
        let answer = self.arrive_with(user, found, |front_end, ticket| {
            unseen = before.and_then(|it| Some((self.unseen.add(front_end, ticket)?, it)));
        });
        if answer.is_known_here()
            && !answer.is_in()
            && let Some(front_end) = self.front_end.get()
            && let Some(ticket) = answer.new_token().or(shown.as_ref())
            && let Some(seat) = self.await_seat(front_end, ticket, deadline).await
        {
            return self.statuses.for_queue_answer(seat, None);
        }
        // An unseen place ends here, so the user stands as before.
        unseen.map_or(answer, |(_place, before)| before.into_answer())
    }

    async fn await_seat(
        &self,
        front_end: &FrontEnd,
        ticket: &str,
        deadline: Instant,
    ) -> Option<QueueAnswer> {
        let entry = |is_first| {
            self.lender
                .await_entry(front_end, ticket, deadline, is_first)
        };
        match entry(true).await? {
            QueueAnswer::Checking => {
                self.spread_seat(front_end, ticket).await;
                entry(false).await
            }
            seat => Some(seat),
        }
    }

    fn arrive(&self, user: &User, found: Found) -> Answer {
        self.arrive_with(user, found, |_, _| ())
    }

    /// `on_new_ticket` runs before another request can find the new place.
    fn arrive_with<'a>(
        &'a self,
        user: &User,
        found: Found,
        on_new_ticket: impl FnOnce(&'a FrontEnd, &str),
    ) -> Answer {
        let Some(front_end) = self.front_end.get() else {
            return found.into_answer();
        };
        let queue = |invitation| {
            let answer = self.queue_by_class(front_end, user, invitation)?;
            if let QueueAnswer::Waiting { ticket, .. } = &answer {
                on_new_ticket(front_end, ticket);
            }
            Ok(answer)
        };
        let poll = |token: &str| {
            if user.gets_ticket() {
                self.unseen.keep(token);
            }
            front_end.poll(token)
        };
        let queue_answer = match found {
            Found::Invitation(id, invitation) => {
                let id = redemption_id(id, user);
                if self.invitations.token(id).is_none() && !self.admits_newcomer(&invitation, user)
                {
                    return self.statuses.working(&invitation).into();
                }
                self.invitations.redeem(id, || queue(Some(id)), poll)
            }
            // A portal has vouched for this user, so they need neither invitation nor work.
            Found::Nothing if user.key.is_some() => queue(None),
            Found::Gone(answer, Some(id)) => {
                if let Err(wait) = self.count_stranger(user) {
                    return self.statuses.rate_limited(wait).into();
                }
                if !self.admits_newcomer("", user) {
                    return answer;
                }
                let place = self.succeed(redemption_id(id, user), || queue(None), poll);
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
    fn succeed(
        &self,
        id: u64,
        arrive: impl FnOnce() -> Result<QueueAnswer, NoEntry>,
        poll: impl FnOnce(&str) -> Result<QueueAnswer, TokenError>,
    ) -> Result<QueueAnswer, NoEntry> {
        self.successors.update(id.into(), |successor| {
            if let Some(Ok(answer)) = successor.as_deref().map(poll) {
                return Ok(answer);
            }
            let answer = arrive()?;
            if let QueueAnswer::Seated { seat: token, .. }
            | QueueAnswer::Waiting { ticket: token, .. } = &answer
            {
                *successor = Some(token.clone());
            }
            Ok(answer)
        })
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
            .is_some_and(|it| it.shared().inspect(|it| it.rules.proof_of_work));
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
