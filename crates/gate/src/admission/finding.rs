//! Finds a user's place or session at this gate, by their tokens or their person.

use client::tokens::{Kind, TokenError, unverified_id};
use client::{FrontEnd, QueueAnswer, clock};
use front_end::gates::Owner;

use super::waits::retry_while;
use super::{Activity, Admission, Answer, Observer, give_way, redemption_id};
use crate::request::User;
use crate::request::identity::Person;
use crate::user_status::{State, UserStatus};

/// A question to the queue about a user.
#[derive(Clone, Copy)]
pub(super) struct Asks<'a> {
    pub front_end: &'a FrontEnd,
    pub activity: Activity,
    /// The user's class now, if it may have changed.
    pub class: Option<&'a str>,
    /// Whether the question counts as one of the user's polls. A portal's calls don't.
    pub is_limited: bool,
}

impl Asks<'_> {
    pub fn poll(self, token: &str) -> Result<QueueAnswer, TokenError> {
        match (self.activity, self.class) {
            (Activity::User, Some(class)) => self.front_end.poll_as(token, class),
            (Activity::User, None) => self.front_end.poll(token),
            (Activity::Background, _) => self.front_end.peek(token),
        }
    }
}

/// Result of looking for a user's place.
#[derive(Clone)]
pub(super) enum Found {
    /// A place in the queue or a session, and its token.
    Place(Answer, String),
    /// The answer to a user who can't get a place right now.
    NoPlace(Answer),
    /// The answer to a user whose place or session is gone, and the id that it had.
    Gone(Answer, Option<u64>),
    /// An invitation that the user can redeem: its id and the token.
    Invitation(u64, String),
    /// No valid token.
    Nothing,
}

impl Found {
    pub fn into_answer(self) -> Answer {
        match self {
            Self::Place(answer, _) | Self::NoPlace(answer) | Self::Gone(answer, _) => answer,
            Self::Invitation(_, token) => Answer::Invitation(Some(token)),
            Self::Nothing => Answer::Invitation(None),
        }
    }
}

impl Admission {
    pub(super) async fn find(&self, user: &User, activity: Activity) -> Found {
        if let Some(observer) = &self.observer {
            if activity == Activity::User {
                observer.touch(user);
            }
            return Found::NoPlace(Observer::answer(user));
        }
        let found = self.find_place(user, activity).await;
        self.limit_strangers(user, self.hide_logout(found))
    }

    pub(super) async fn find_place(&self, user: &User, activity: Activity) -> Found {
        let Some(front_end) = self.front_end.get() else {
            return Found::NoPlace(self.unreachable());
        };
        // Users may log in or take a pass while they wait. They get its class then.
        let class = self.class(front_end, user);
        let asks = Asks {
            front_end,
            activity,
            class: class.as_deref(),
            is_limited: user.key.is_none() || user.address.is_some(),
        };
        let mut found = self.find_by_tokens(asks, user).await;
        if let Some(person) = &user.person {
            found = self.find_by_person(asks, person, found).await;
        }
        found
    }

    /// Finds a place, a session or an invitation by the first token that is valid.
    pub(super) async fn find_by_tokens(&self, asks: Asks<'_>, user: &User) -> Found {
        let front_end = asks.front_end;
        let mut found = Found::Nothing;
        for token in &user.tokens {
            if Kind::of(token) == Some(Kind::Invitation) {
                if let Ok(id) = front_end.shared().invited(clock::now(), token) {
                    return Found::Invitation(id, token.clone());
                }
                continue;
            }
            // The person who used this browser before may still be in.
            if self.is_taken(front_end, user, token) {
                continue;
            }
            match self.poll(asks, token, Some(token)).await {
                Some(answer) if answer.is_gone() => {
                    let id = unverified_id(token);
                    if let Some(successor) = id.and_then(|id| self.successor(id, user))
                        && let Some(answer) = self.poll_successor(asks, user, &successor).await
                    {
                        return Found::Place(answer, successor);
                    }
                    if matches!(found, Found::Nothing) {
                        found = Found::Gone(answer, id);
                    }
                }
                Some(answer) => return Found::Place(answer, token.clone()),
                None => {}
            }
        }
        found
    }

    /// Chooses the place of a person who may have two: the one that the gate remembers, and the one that their tokens
    /// have `found`. The remembered one counts, unless only the other one is a session. The gate gives up the one that
    /// doesn't count.
    pub(super) async fn find_by_person(
        &self,
        asks: Asks<'_>,
        person: &Person,
        found: Found,
    ) -> Found {
        let front_end = asks.front_end;
        let shown = match &found {
            Found::Place(answer, token) => front_end.id(token).ok().map(|id| (id, answer.is_in())),
            _ => None,
        };
        let remembered = self.places.get(person);
        let remembered = remembered.filter(|(id, _)| shown.is_none_or(|shown| shown.0 != *id));
        // Another gate answers for its own users.
        let is_elsewhere =
            |token: &str| matches!(front_end.shared().owner(token), Some((_, Owner::Gate(_))));
        let found = if let Some((_, token)) = remembered
            && !is_elsewhere(&token)
            && let Some(answer) = self.poll(asks, &token, None).await
        {
            // Gates that are cut from each other might each end another of two sessions.
            let is_shown_in = shown.is_some_and(|shown| shown.1);
            let is_cut = is_shown_in && front_end.shared().with(|it, now| it.is_any_overdue(now));
            if let Some((id, _)) = shown.filter(|_| is_cut) {
                let shared = front_end.shared();
                shared.with(|gate, now| gate.note_person(now, id, person.number()));
            }
            let (kept, given_up) = match found {
                Found::Place(..) if is_shown_in && !answer.is_in() => (found, Some(token)),
                Found::Place(_, other) if answer.is_known_here() && !is_cut => {
                    (Found::Place(answer, token), Some(other))
                }
                _ => (Found::Place(answer, token), None),
            };
            if let Some(id) = given_up.and_then(|it| unverified_id(&it)) {
                front_end.shared().with(|gate, now| give_way(gate, now, id));
            }
            kept
        } else {
            found
        };
        if let Found::Place(answer, token) = &found
            && answer.is_known_here()
        {
            self.remember(front_end, person, answer.new_token().unwrap_or(token));
        }
        found
    }

    /// Returns how the user with a ticket or a seat stands; `None` if the token is worthless. `in_browser` is the token
    /// that the user's browser has. It is `None` if the gate remembers the token by the person.
    pub(super) async fn poll(
        &self,
        asks: Asks<'_>,
        token: &str,
        in_browser: Option<&String>,
    ) -> Option<Answer> {
        let is_seat = Kind::of(token)? == Kind::Seat;
        // A client can be in by its ticket, if no answer could give it the seat yet.
        if !is_seat
            && asks.is_limited
            && let Err(wait) = self.tickets.acquire(token, self.started.elapsed())
            && !unverified_id(token).is_some_and(|id| asks.front_end.shared().is_let_in(id))
        {
            return Some(self.statuses.rate_limited(wait).into());
        }
        // A user with a seat gets a slot before everyone in the queue, as soon as the coordinator has confirmed the
        // seat.
        // The seat of a loan that has ended is as good as a ticket.
        let is_new = |id| {
            asks.front_end
                .shared()
                .inspect(|it| it.gate.queue.awaits_new_session(id))
        };
        let is_on_hold = || is_seat && !unverified_id(token).is_some_and(is_new);
        let is_pending = |answer: &_| match answer {
            Ok(QueueAnswer::Checking) => is_seat,
            Ok(QueueAnswer::Waiting { .. }) => is_on_hold(),
            _ => false,
        };
        let mut answer = retry_while(asks.front_end, is_pending, || asks.poll(token)).await;
        if !is_seat
            && matches!(answer, Ok(QueueAnswer::Checking))
            && self.spread_seat(asks.front_end, token).await
        {
            answer = asks.poll(token);
        }
        let status = match answer {
            // No slot is free yet, for example because the lease of a gate that has died hasn't expired. The user keeps
            // the seat, and the session continues later.
            Ok(QueueAnswer::Waiting { place, .. }) if is_on_hold() => {
                self.statuses.seat_on_hold(place)
            }
            Ok(answer) => {
                let in_browser = in_browser.map(String::as_str);
                return Some(self.statuses.for_queue_answer(answer, in_browser));
            }
            Err(TokenError::NotYet) => self.statuses.unreachable(),
            Err(TokenError::AlreadyUsed | TokenError::Expired) if in_browser.is_none() => {
                return None;
            }
            Err(TokenError::Expired) if is_seat => UserStatus::new(State::Over),
            // The coordinator may know better, but can't be asked.
            Err(TokenError::AlreadyUsed) if self.status_cache.is_stranded() => {
                self.statuses.unreachable()
            }
            Err(TokenError::AlreadyUsed) if is_seat => UserStatus::new(State::Over),
            Err(TokenError::AlreadyUsed) => UserStatus::new(State::Lost),
            Err(_) => return None,
        };
        Some(status.into())
    }

    pub(super) async fn poll_successor(
        &self,
        mut asks: Asks<'_>,
        user: &User,
        token: &str,
    ) -> Option<Answer> {
        if user.gets_ticket() {
            self.unseen.keep(token);
        }
        // The parts of one page would use up the polls before the browser has the ticket.
        asks.is_limited = false;
        self.poll(asks, token, None).await
    }

    /// Returns the token that a user got after the place with this id was gone.
    pub(super) fn successor(&self, id: u64, user: &User) -> Option<String> {
        self.successors.get(redemption_id(id, user).into())
    }

    pub(super) fn remember(&self, front_end: &FrontEnd, person: &Person, token: &str) {
        if let Ok(id) = front_end.id(token) {
            let replaced = self.places.set(person, id, token);
            front_end.shared().with(|gate, now| {
                // No device would take that place's turn. Of two sessions, the gates end one.
                if let Some(place) = replaced.filter(|&it| it != id && !gate.is_let_in(now, it)) {
                    give_way(gate, now, place);
                }
                gate.note_person(now, id, person.number());
            });
        }
    }

    /// Whether a token belongs to another person than the one who shows it.
    pub(super) fn is_taken(&self, front_end: &FrontEnd, user: &User, token: &str) -> bool {
        user.person.as_ref().is_some_and(|person| {
            let id = front_end.id(token);
            id.is_ok_and(|id| self.places.is_taken(person, id))
        })
    }
}
