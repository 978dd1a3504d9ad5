//! Finds a portal's keyed user at any gate of the region.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use client::queue::Session;
use client::tokens::{Kind, unverified_id};
use client::{FrontEnd, UserKey, clock};
use front_end::gates::{Owner, PULL_TIMEOUT};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::intents::Intent;
use super::messages::{Message, Response};
use super::routing::Target;
use super::{LOOK_EVERY, Region};
use crate::admission::{Answer, Question, Reply, Standing, around_cuts};
use crate::request::User;

/// Longest pauses of a gate that has seen another one's intent, in milliseconds.
const BACKOFF_MS: [u64; 6] = [10, 20, 40, 80, 160, 320];

impl Region {
    /// Answers a question about the user with a key. A token of theirs only saves a search, or
    /// brings back a place that a dead gate had: the user may have another place by now.
    pub async fn ask_by_key(
        &self,
        front_end: &FrontEnd,
        key: UserKey,
        user: &mut User,
        question: Question,
    ) -> Reply {
        let is_theirs = |token: &String| unverified_id(token).map(UserKey::of) == Some(key);
        let mut shown = user.tokens.pop().filter(is_theirs);
        user.key = Some(key);
        let mut known = front_end.shared().token_by_key(clock::now(), key);
        if let Some(token) = &shown
            && let Some(id) = in_doubt(front_end, token, &known)
            && let Some((best, _)) = Box::pin(self.keep_one_place(front_end, user)).await
        {
            (known, shown) = (
                front_end.shared().token_by_key(clock::now(), key),
                shown.filter(|_| id == best.id),
            );
        }
        // The user may have heard of their seat before this gate has.
        let seat = shown.as_ref().filter(|it| Kind::of(it) == Some(Kind::Seat));
        let is_seated = |id| seat.is_some_and(|it| front_end.id(it) == Ok(id));
        if known.as_deref().and_then(ticket_id).is_some_and(is_seated) {
            known = None;
        }
        user.tokens = Vec::from_iter(known.or(shown));
        let is_final = user.tokens.is_empty() || matches!(question, Question::Leave);
        let reply = self.ask(user, question.clone()).await;
        if is_final || !reply.answer.is_gone() {
            return reply;
        }
        user.tokens.clear();
        let found = self.ask(user, question).await;
        match found.answer {
            Answer::Invitation(_) => reply,
            Answer::Status(..) => found,
        }
    }

    /// Returns the gate that has the place of a user without a token, or else is to give them one.
    /// If that is this gate, `intent` keeps the others from doing the same.
    pub(super) async fn find_by_key<'a>(
        &'a self,
        front_end: &FrontEnd,
        key: UserKey,
        user: &User,
        intent: &mut Option<Intent<'a>>,
    ) -> Target {
        let shared = front_end.shared();
        // Only one of two rivals withdraws. If both did, they would collide again and again on a
        // link that is slower than their pauses.
        let (mut winner, mut pauses) = (None, BACKOFF_MS.into_iter());
        loop {
            if winner.is_none() {
                *intent = Some(self.intents.note(key));
            }
            let places = self.places(front_end, user).await;
            match places.first() {
                Some((Standing::INTENDED, _)) => {}
                Some(&(_, gate)) => return Target::surely(gate),
                // The rival has given up, and this gate has yet to search with an intent.
                None if winner.is_some() => {}
                None if shared.with(|it, _| it.is_retiring()) => break,
                None => return Target::surely(None),
            }
            let rival = places.iter().filter_map(|it| it.1).max();
            winner = rival.filter(|&gate| shared.with(|it, _| it.yields_to(gate)));
            if winner.is_some() {
                *intent = None;
            }
            let Some(most_ms) = pauses.next() else { break };
            sleep(Duration::from_millis(fastrand::u64(..most_ms))).await;
        }
        Target::surely(winner.or_else(|| shared.home(key.number())))
    }

    /// Notes that users are active, and returns the session of each.
    pub async fn touch(&self, front_end: &FrontEnd, keys: &[UserKey]) -> Vec<Option<Session>> {
        let mut sessions = Vec::from_iter(
            keys.iter()
                .map(|&key| front_end.shared().with(|it, now| it.touch(now, key))),
        );
        // A seat may be too new for this gate's copy.
        let missing = Vec::from_iter((0..keys.len()).filter(|&at| sessions[at].is_none()));
        if missing.is_empty() {
            return sessions;
        }
        let ask = Message::Touch(Cow::from_iter(missing.iter().map(|&at| keys[at])));
        for (_, response) in Box::pin(self.call_all(front_end, &ask)).await {
            if let Response::Sessions(found) = response {
                for (&at, session) in missing.iter().zip(found) {
                    sessions[at] = sessions[at].or(session);
                }
            }
        }
        sessions
    }

    /// Ends a user's session or place. Each tombstone is for one that began before the answer, so
    /// none ends the next. Returns `false` if the portal should tell another gate.
    pub async fn release(&self, front_end: &FrontEnd, key: UserKey) -> bool {
        let (began, shared) = (Instant::now(), front_end.shared());
        // Across a cut, the session in the copy may have ended, and the next one begun.
        around_cuts(front_end).await;
        let (mut ids, mut came_s) = shared.with(|gate, now| gate.release(now, key));
        if came_s.is_some() && self.is_cut() {
            came_s = None;
        }
        self.admission.has_news.notify_waiters();
        let user = User {
            key: Some(key),
            ..User::default()
        };
        // A worker would wait for the disk, only so that a crash right now costs no idle slot.
        if !self.is_shared() {
            return true;
        }
        let lacks_answer = loop {
            let (answered, places) = self.search(front_end, &user).await;
            for (place, _) in places {
                if place != Standing::INTENDED && !ids.contains(&place.id) {
                    shared.with(|gate, now| gate.log_out(now, place.id));
                    ids.push(place.id);
                    came_s = came_s.max(Some(place.second));
                }
            }
            match shared.with(|gate, now| gate.lacks_answer(now, &answered, came_s)) {
                // After this wait, the key's tombstone covers all sessions from before the call.
                true if began.elapsed() < PULL_TIMEOUT => sleep(LOOK_EVERY).await,
                true if self.is_cut() => return false,
                lacks_answer => break lacks_answer,
            }
        };
        // Without any session, the portal may still have the seat of a gate that is lost.
        if lacks_answer || ids.is_empty() {
            shared.with(|gate, now| gate.log_out(now, key.number()));
        }
        if lacks_answer {
            ids.push(key.number());
        }
        let spread = ids.iter().map(|&id| self.admission.spread(front_end, id));
        !join_all(Vec::from_iter(spread)).await.contains(&false) && !self.is_out_of_service()
    }
}

/// Returns the id of a ticket whose user may have a second place: its gate is lost, or this one
/// knows another ticket.
fn in_doubt(front_end: &FrontEnd, shown: &str, known: &Option<String>) -> Option<u64> {
    let (id, owner) = ticket_id(shown).and_then(|_| front_end.shared().owner(shown))?;
    let is_other = |it: &String| ticket_id(it).is_some_and(|it| it != id);
    known
        .as_ref()
        .map_or(owner == Owner::Lost, is_other)
        .then_some(id)
}

fn ticket_id(token: &str) -> Option<u64> {
    unverified_id(token).filter(|_| Kind::of(token) == Some(Kind::Ticket))
}
