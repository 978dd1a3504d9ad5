//! Finds a portal's keyed user at any gate of the region.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use client::queue::Session;
use client::tokens::{Kind, unverified_id};
use client::{FrontEnd, UserKey};
use front_end::gates::{Owner, Target};
use tokio::time::sleep;

use super::Region;
use super::intents::Intent;
use super::messages::{Message, Response};
use crate::admission::{Answer, Question, Reply, Standing, is_heard_since};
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
        question: Question<'_>,
    ) -> Reply {
        let is_theirs = |token: &String| unverified_id(token).map(UserKey::of) == Some(key);
        let shown = user.tokens.pop().filter(is_theirs);
        user.key = Some(key);
        let token = match (front_end.token_by_key(key), shown) {
            (None, Some(shown)) if self.is_spare(front_end, user, &shown).await => None,
            (known, shown) => known.or(shown),
        };
        user.tokens = Vec::from_iter(token);
        if user.tokens.is_empty() {
            return self.ask(user, question).await;
        }
        let reply = self.ask(user, question.clone()).await;
        if !reply.answer.is_gone() || matches!(question, Question::Leave) {
            return reply;
        }
        user.tokens.clear();
        let found = self.ask(user, question).await;
        match found.answer {
            Answer::Invitation(_) => reply,
            Answer::Status(..) => found,
        }
    }

    /// Whether a token is the ticket of a lost gate, and its user has another place too.
    async fn is_spare(&self, front_end: &FrontEnd, user: &User, token: &str) -> bool {
        let ticket = Some(token).filter(|it| Kind::of(it) == Some(Kind::Ticket));
        let Some((id, Owner::Lost)) = ticket.and_then(|it| front_end.peers().owner(it)) else {
            return false;
        };
        let places = Box::pin(self.places(front_end, user)).await;
        places
            .first()
            .is_some_and(|(it, _)| *it != Standing::INTENDED && it.id != id)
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
        let peers = front_end.peers();
        for most_ms in BACKOFF_MS {
            *intent = Some(self.intents.note(key));
            match self.places(front_end, user).await.first() {
                Some((Standing::INTENDED, _)) => *intent = None,
                Some(&(_, gate)) => return Target::surely(gate),
                None if peers.is_retiring() => break,
                None => return Target::surely(None),
            }
            sleep(Duration::from_millis(fastrand::u64(..most_ms))).await;
        }
        Target::surely(peers.home(key.number()))
    }

    /// Notes that users are active, and returns the session of each.
    pub async fn touch(&self, front_end: &FrontEnd, keys: &[UserKey]) -> Vec<Option<Session>> {
        let mut sessions = Vec::from_iter(keys.iter().map(|&key| front_end.touch(key)));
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

    /// Ends a user's session or place, and tells all gates now, so that no copy lets the user in.
    /// Returns `false` if this gate is cut off, and the portal should tell another one.
    pub async fn release(&self, front_end: &FrontEnd, key: UserKey) -> bool {
        front_end.leave_by_key(key);
        let began = Instant::now();
        let told = self.call_in_batch(front_end, None, Message::Release(key));
        !told.await.is_empty() || is_heard_since(front_end, began).await
    }
}
