//! Finds the gate that has a user, and asks it.

use std::borrow::Cow;
use std::ops::Range;
use std::time::Duration;

use client::FrontEnd;
use client::tokens::{Kind, unverified_id};
use front_end::gates::{Route, Target};
use tokio::time::{Instant, sleep};

use super::messages::{Message, Response};
use super::{LOOK_EVERY, Region};
use crate::admission::{Answer, Basis, Decision, Question, Reply, Standing};
use crate::request::{RequestKind, User};
use crate::user_status::State;

/// Pauses before asking again about a user whom no gate has. They may be on their way from a gate
/// that retires, or from one that this gate has yet to hear of.
const MOVING_PAUSES: [Duration; 2] = [Duration::from_millis(200), Duration::from_millis(600)];
/// Proxies try another gate after about 5 s.
const PROXY_RETRIES: Range<Duration> = Duration::from_secs(4)..Duration::from_secs(6);

impl Region {
    /// Answers a question at the gate that has the user.
    pub(super) async fn route(
        &self,
        front_end: &FrontEnd,
        user: &mut User,
        mut question: &Question<'_>,
    ) -> Reply {
        let (started, mut pauses) = (Instant::now(), MOVING_PAUSES.into_iter());
        let (mut intent, mut silent) = (None, None);
        let (owner, reply) = loop {
            let owner = self.find_owner(front_end, user).await;
            let target = match (owner, user.key) {
                (Some(owner), _) => owner,
                (None, Some(key)) => self.find_by_key(front_end, key, user, &mut intent).await,
                // That gate may remember a place of the user's, which has moved on since.
                (None, None) => Target {
                    gate: self.find_home(front_end, user).await,
                    is_final: false,
                },
            };
            let other = target.gate.filter(|&gate| Some(gate) != silent);
            let asked = self.ask_other(front_end, other, target.is_final, user, question);
            let reply = match asked.await {
                Some(reply) => reply,
                // The remaining gates must agree on one, or each would give the user a place.
                None if other.is_some() && silent.is_none() => {
                    silent = other;
                    if owner.is_none() && !Box::pin(self.may_place_anew(front_end, started)).await {
                        return self.leave_to_others(started).await;
                    }
                    // No time is left to hold the request.
                    if user.key.is_none() && matches!(question, Question::Enter) {
                        question = &Question::Arrive;
                    }
                    continue;
                }
                None => Box::pin(self.admission.reply(user, question)).await,
            };
            let is_moving = reply.answer.state_name() == State::Checking.name();
            match pauses.next() {
                Some(pause) if is_moving && started.elapsed() < pause => sleep(pause).await,
                _ => break (owner, reply),
            }
        };
        let has_lost_place = owner.is_some() && !reply.answer.is_known_here();
        let may_have_other = reply.is_new_place || has_lost_place;
        if user.person.is_some() && may_have_other && !matches!(question, Question::Leave) {
            return Box::pin(self.keep_one_place(front_end, user, question, reply)).await;
        }
        if let (Question::Decide { wanted, .. }, Answer::Invitation(_)) = (question, &reply.answer)
            && user.tokens.is_empty()
            && (wanted.is_anonymous_part || wanted.kind == RequestKind::Form)
        {
            let vouch = Message::Vouch(Cow::Borrowed(user), Cow::Borrowed(wanted));
            if self.first_to_agree(front_end, &vouch).await.is_some() {
                return Decision::pass(Basis::SameDevice).into();
            }
        }
        reply
    }

    /// Whether a newcomer whose gate fell silent may get another place. Not if this gate is the one
    /// that is cut off, or if the proxy is about to retry: the spare place would hold a slot.
    async fn may_place_anew(&self, front_end: &FrontEnd, started: Instant) -> bool {
        // Any question shows which gates still answer.
        self.call_all(front_end, &Message::AwaitsSeats).await;
        let peers = front_end.peers().list();
        let has_contact = peers.iter().any(|it| it.is_reachable || it.is_retiring);
        (has_contact || peers.is_empty()) && started.elapsed() < PROXY_RETRIES.start
    }

    /// Waits until the proxy has taken a request to another gate.
    async fn leave_to_others(&self, started: Instant) -> Reply {
        while !self.is_cut() && started.elapsed() < PROXY_RETRIES.end {
            sleep(LOOK_EVERY).await;
        }
        Decision::from(self.admission.unreachable()).into()
    }

    /// Returns the gate of a user's ticket or seat; `None` if they have neither.
    pub(super) async fn find_owner(&self, front_end: &FrontEnd, user: &User) -> Option<Target> {
        let (peers, remembered) = (front_end.peers(), self.admission.remembered(user));
        let mut tokens = user.tokens.iter().chain(&remembered);
        let mut route = tokens.find_map(|token| peers.route(token))?;
        loop {
            let search = match route {
                Route::Found(target) => return Some(target),
                Route::Ask(search) => search,
            };
            let agreed = self.first_to_agree(front_end, &search.query.into()).await;
            route = peers.search_on(search, agreed);
        }
    }

    /// Returns the gate for a user without a ticket or seat. All gates choose the same one, so that
    /// requests that come at once get one place.
    async fn find_home(&self, front_end: &FrontEnd, user: &User) -> Option<u32> {
        let peers = front_end.peers();
        let person = user.person.as_ref().map(|it| u128::from_be_bytes(it.key));
        let known = person.or(user.credential).map(|key| key as u64);
        let invited = || user.tokens.iter().find_map(|it| front_end.invited(it).ok());
        let Some(key) = known.or_else(invited).filter(|_| self.may_ask_for(user)) else {
            return peers
                .home(fastrand::u64(..))
                .filter(|_| peers.is_retiring());
        };
        // The place stays where it is when gates come and go.
        match known.is_some() {
            true => self
                .places(front_end, user)
                .await
                .first()
                .map_or(peers.home(key), |it| it.1),
            false => peers.home(key),
        }
    }

    /// Whether a stranger's request may cause calls. A flood stays at the gate that it hits.
    fn may_ask_for(&self, user: &User) -> bool {
        let is_allowed = |address| {
            self.strangers
                .acquire(address, self.started.elapsed())
                .is_ok()
        };
        user.address.is_none_or(is_allowed)
    }

    /// Asks a gate. If it doesn't answer, this one says what it knows.
    pub(super) async fn ask_at(
        &self,
        front_end: &FrontEnd,
        gate: Option<u32>,
        is_final: bool,
        user: &mut User,
        question: &Question<'_>,
    ) -> Reply {
        let asked = self.ask_other(front_end, gate, is_final, user, question);
        match asked.await {
            Some(reply) => reply,
            None => Box::pin(self.admission.reply(user, question)).await,
        }
    }

    /// Returns the reply of a gate; `None` if it is this one, or doesn't answer.
    async fn ask_other(
        &self,
        front_end: &FrontEnd,
        gate: Option<u32>,
        is_final: bool,
        user: &mut User,
        question: &Question<'_>,
    ) -> Option<Reply> {
        let passed = Box::pin(self.pass_on(front_end, (gate?, is_final), user, question));
        let Response::Reply(reply, token) = passed.await? else {
            return None;
        };
        let is_in = reply.answer.is_in() && matches!(reply.basis, Basis::Session);
        let is_seat = |token: &String| is_in && Kind::of(token) == Some(Kind::Seat);
        if let Some(token) = token.filter(|token| is_seat(token) || user.key.is_some()) {
            // From now on, this gate lets the user in by its copy. A portal gets any token.
            self.admission.remember_for(front_end, user, &token);
            user.set_token(token);
        }
        Some(reply)
    }

    async fn pass_on(
        &self,
        front_end: &FrontEnd,
        (gate, is_final): (u32, bool),
        user: &User,
        question: &Question<'_>,
    ) -> Option<Response> {
        let remembered = self.admission.remembered(user);
        // A gate holds a request only for a seat, or for a slot that may be moments away.
        let has_seat =
            user.shows_seat() || remembered.as_deref().and_then(Kind::of) == Some(Kind::Seat);
        let rest = (remembered, is_final, front_end.peers().clock_ms_of(gate));
        match question.as_poll().filter(|_| !has_seat) {
            Some(poll) => {
                let ask = Message::ask(Cow::Owned(user.clone()), Cow::Owned(poll), rest);
                Some(
                    self.call_in_batch(front_end, Some(gate), ask)
                        .await
                        .pop()?
                        .1,
                )
            }
            None => {
                let ask = Message::ask(Cow::Borrowed(user), Cow::Borrowed(question), rest);
                self.call(front_end, gate, &ask).await
            }
        }
    }

    /// Returns the places of a user's person or credential with their gates, the best first.
    pub(super) async fn places(
        &self,
        front_end: &FrontEnd,
        user: &User,
    ) -> Vec<(Standing, Option<u32>)> {
        let ask = || match user
            .key
            .filter(|_| user.person.is_none() && user.credential.is_none())
        {
            Some(key) => Message::StandingOf { key },
            None => Message::Standing(Cow::Owned(user.clone().without_tokens())),
        };
        let responses = self.call_in_batch(front_end, None, ask()).await.into_iter();
        let others = responses.filter_map(|(gate, response)| match response {
            Response::Standing(standing) => Some((standing, Some(gate))),
            _ => None,
        });
        let own = self.admission.standing(front_end, user);
        let mut places: Vec<_> = others.chain(own.map(|own| (own, None))).collect();
        places.sort_unstable();
        places
    }

    /// Gives up all but the best place of a person, and returns the reply for that one. Each gate
    /// remembers a new place before it looks for others, so of two at once, one sees the other.
    async fn keep_one_place(
        &self,
        front_end: &FrontEnd,
        user: &mut User,
        question: &Question<'_>,
        reply: Reply,
    ) -> Reply {
        let places = self.places(front_end, user).await;
        let (Some(&(best, gate)), Some(person)) = (places.first(), &user.person) else {
            return reply;
        };
        for &(place, gate) in places.iter().filter(|(place, _)| place.id != best.id) {
            match gate {
                Some(gate) => {
                    let give_up = Message::GiveUp(person.clone(), place.id);
                    self.call(front_end, gate, &give_up).await;
                }
                None => {
                    self.admission
                        .give_up_place(front_end, person, place.id)
                        .await
                }
            }
        }
        let shown = reply
            .answer
            .token_of(user)
            .and_then(|token| unverified_id(token));
        if shown == Some(best.id) {
            return reply;
        }
        user.tokens.clear();
        self.ask_at(front_end, gate, true, user, question).await
    }

    async fn first_to_agree(&self, front_end: &FrontEnd, message: &Message<'_>) -> Option<u32> {
        let mut responses = Box::pin(self.call_all(front_end, message))
            .await
            .into_iter();
        responses.find_map(|(gate, response)| matches!(response, Response::Yes).then_some(gate))
    }
}
