//! Answers the messages of other gates.

use client::tokens::unverified_id;
use client::{FrontEnd, UserKey};
use futures_util::future::join_all;

use super::Region;
use super::messages::{Message, Response};
use super::routing::Target;
use crate::admission::Standing;
use crate::user_status::State;

/// The outcome of another gate's message.
pub struct Answered {
    pub response: Response,
    /// Also true if a later pull has overtaken it, so that the response has no changes.
    pub is_pull: bool,
}

impl Region {
    /// Answers the text of a message; `None` if it is unreadable, unstamped, late or repeated.
    pub async fn respond_to(&self, front_end: &FrontEnd, text: &[u8]) -> Option<Answered> {
        let accepts = |stamp| {
            front_end
                .shared()
                .with(|gate, now| gate.accepts(now, stamp))
        };
        let message = match serde_json::from_slice(text).ok()? {
            Message::Stamped(stamp, message) => accepts(stamp).then_some(*message)?,
            pull @ Message::Pull(_) => pull,
            _ => return None,
        };
        let is_pull = matches!(message, Message::Pull(_));
        let response = match message {
            Message::Batch(messages) => {
                let responses = messages.into_iter().map(|it| self.respond(front_end, it));
                Response::Batch(join_all(Vec::from_iter(responses)).await)
            }
            message => self.respond(front_end, message).await,
        };
        Some(Answered { response, is_pull })
    }

    async fn respond(&self, front_end: &FrontEnd, message: Message<'_>) -> Response {
        let (admission, shared) = (&self.admission, front_end.shared());
        let yes_if = |is_so| if is_so { Response::Yes } else { Response::No };
        match message {
            Message::Pull(pull) => {
                let changes = shared.with(|gate, now| gate.answer_pull(now, &pull));
                if pull.has_new_seats {
                    admission.has_news.notify_waiters();
                }
                admission.has_pulled.notify_waiters();
                changes.map_or(Response::No, Response::Changes)
            }
            Message::Ask {
                user,
                question,
                remembered,
                is_final,
                sent_ms,
            } => {
                let token = user.tokens.first().or(remembered.as_ref());
                let key = (user.key).or_else(|| unverified_id(token?).map(UserKey::of));
                if !shared.with(|gate, now| gate.takes_question(now, sent_ms, key)) {
                    return Response::No;
                }
                let mut user = user.into_owned();
                admission.recall(front_end, &user);
                if let Some(token) = remembered.filter(|_| admission.remembered(&user).is_none()) {
                    admission.remember_for(front_end, &user, &token);
                }
                let mut to = Target::Here;
                if !is_final
                    && let Some(Target::Gate(gate, _)) = self.find_owner(front_end, &user).await
                {
                    to = Target::Gate(gate, true);
                }
                let mut reply = self.ask_at(front_end, to, &mut user, &question).await;
                // The sender has yet to hear that this gate gives no more places.
                let is_refused = reply.answer.state_name() == State::NoEntry.name();
                if is_refused && shared.with(|it, _| it.is_retiring()) {
                    return Response::No;
                }
                reply.basis.detach();
                let token = reply.answer.token_of(&user).cloned();
                Response::Reply(reply, token)
            }
            Message::Knows(id) => yes_if(shared.with(|gate, now| gate.answers_for(now, id))),
            Message::AwaitsSeats => yes_if(shared.inspect(|it| it.gate.awaits_seats())),
            Message::Standing(user) => {
                // The intent first: it ends only after the place has begun.
                let intent = user.key.filter(|&key| self.intents.contains(key));
                let standing = admission.standing(front_end, &user);
                let standing = standing.or(intent.map(|_| Standing::INTENDED));
                let may_have_moved = || yes_if(shared.with(|it, _| it.is_retiring()));
                standing.map_or_else(may_have_moved, Response::Standing)
            }
            Message::Vouch(user, wanted) => {
                yes_if(admission.is_of_seated_device(front_end, &user, &wanted))
            }
            Message::Touch(keys) => Response::Sessions(
                keys.iter()
                    .map(|&key| front_end.shared().with(|it, now| it.touch(now, key)))
                    .collect(),
            ),
            Message::Batch(_) | Message::Stamped(..) | Message::StandingOf { .. } => Response::No,
        }
    }
}
