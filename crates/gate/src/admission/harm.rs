//! Recognizes the answers that no user should get, whatever their cause.

use api::health::{PLACES_LOST, SEATED_REFUSED};
use client::tokens::{Kind, TokenError, unverified_id};

use super::{Admission, Answer};
use crate::request::User;
use crate::user_status::State;

/// A user who is still refused after this time counts again, in seconds.
const AGAIN_S: u64 = 5;

impl Admission {
    /// Notes an answer that keeps a seated user out, or a newcomer out of the queue.
    pub fn note_refusal(&self, user: &User, answer: &Answer) {
        let (Answer::Status(status, _), Some(token)) = (answer, user.tokens.first()) else {
            return;
        };
        let (symptom, text) = match status.state {
            State::Checking | State::Unreachable if Kind::of(token) == Some(Kind::Seat) => {
                (SEATED_REFUSED, "a gate can't confirm their seats")
            }
            State::Full => (PLACES_LOST, "a gate's queue has no more room"),
            _ => return,
        };
        let period = self.started.elapsed().as_secs() / AGAIN_S;
        let incident = unverified_id(token).unwrap_or(user.device) ^ period.rotate_right(16);
        self.problems.note_harm(symptom, incident, text);
    }

    /// Notes a ticket or seat that this gate takes for worthless.
    pub(super) fn note_invalid(&self, token: &str, error: TokenError) {
        let text = match error {
            TokenError::UnknownKey(_) | TokenError::Forged => "their tokens have other keys",
            TokenError::ForeignPool | TokenError::ForeignRegion => {
                "their tokens are another region's"
            }
            _ => return,
        };
        let symptom = match Kind::of(token) {
            Some(Kind::Seat) => SEATED_REFUSED,
            _ => PLACES_LOST,
        };
        self.problems
            .note_harm(symptom, unverified_id(token).unwrap_or(0), text);
    }
}
