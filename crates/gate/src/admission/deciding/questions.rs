//! The questions about a user that a gate answers: for its own endpoints, and for other gates.

use std::time::SystemTime;

use client::tokens::{Kind, unverified_id};
use client::{FrontEnd, clock};
use front_end::gates::Gate;
use serde::{Deserialize, Serialize};

use super::classes::pass_class;
use crate::admission::hints::Hint;
use crate::admission::{Activity, Admission, Answer, Basis, Decision, around_cuts};
use crate::config::Action;
use crate::request::{PortalRequest, RequestKind, User};

/// A question about a user.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Question {
    /// May a request reach the portal? `explains` says that a refusal goes to the user.
    Decide {
        wanted: PortalRequest,
        explains: bool,
    },
    /// What does the user of a request that was just refused get?
    Explain(PortalRequest),
    /// See [`Admission::check`].
    Check(Activity),
    /// See [`Admission::check_or_arrive`].
    Arrive,
    /// See [`Admission::check_or_enter`].
    Enter,
    /// See [`Admission::check_or_rejoin`]. The browser may be about to repeat another site's form.
    Rejoin { form_path: Option<String> },
    /// See [`Admission::leave`].
    Leave,
}

impl Question {
    /// Whether waiting users repeat the question.
    pub(crate) fn is_poll(&self) -> bool {
        matches!(self, Self::Check(_) | Self::Arrive | Self::Rejoin { .. })
    }

    fn request(&self) -> Option<&PortalRequest> {
        match self {
            Self::Decide { wanted, .. } | Self::Explain(wanted) => Some(wanted),
            _ => None,
        }
    }

    /// Returns the action of the rule that applies to the request, if there is one.
    pub(crate) fn action(&self) -> Option<Action> {
        match self {
            Self::Decide { wanted, .. } => wanted.action,
            _ => None,
        }
    }
}

/// The reply to a [`Question`].
#[derive(Debug, Serialize, Deserialize)]
pub struct Reply {
    /// How the user stands, and their new token.
    pub answer: Answer,
    /// Ground on which a request passes.
    pub basis: Basis,
    /// Set if a refused submission may still get a slot: whether its script should repeat it now.
    pub repeats_late: Option<bool>,
    /// Whether the user has yet to learn that their form went to the portal after their session.
    pub is_delivered: bool,
    /// The same for their logout. For a form: whether it follows a logout, and so is a login.
    pub is_logged_out: bool,
    /// Seconds until the session ends if the user stays idle, and whether to warn them.
    pub idle: Option<(u32, bool)>,
    /// Whether the person has another place than this gate remembered.
    pub is_new_place: bool,
    /// For a user with a key who is in: for how many seconds they are sure of their slot.
    pub covered_s: u64,
    /// For a user with a key who isn't in: whether they have just been.
    pub was_just_in: Option<bool>,
    /// The receipt for a watched form: for this one if it passes, else for an earlier one like it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<u64>,
}

/// The place of a person or an app at this very gate. The best one is the least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Standing {
    /// Whether it is no session yet.
    pub waits: bool,
    /// The arrival second.
    pub second: u32,
    /// Within a second, the place that other devices may be using already wins. Gates whose clocks
    /// differ still agree on the order.
    since: Option<SystemTime>,
    /// Id of the place.
    pub id: u64,
}

impl Standing {
    /// A place that the gate is about to give, or may have passed on. Every real one is better.
    pub(crate) const INTENDED: Self = Self {
        waits: true,
        second: u32::MAX,
        since: None,
        id: 0,
    };
}

impl From<Decision> for Reply {
    fn from(Decision { answer, basis }: Decision) -> Self {
        Self {
            answer,
            basis,
            repeats_late: None,
            is_delivered: false,
            is_logged_out: false,
            idle: None,
            is_new_place: false,
            covered_s: 0,
            was_just_in: None,
            receipt: None,
        }
    }
}

impl Admission {
    /// Answers a question at this gate.
    pub async fn reply(&self, user: &mut User, question: &Question) -> Reply {
        let place = |user: &User| Some(self.places.get(user.person.as_ref()?)?.0);
        if user.pass.is_some() && user.person.is_some() {
            Box::pin(self.note_login(user)).await;
        }
        let before = place(user);
        let is_new_key = user.tokens.is_empty() && self.token_by_key(user).is_none();
        // The decision may replace the user's ended seat.
        let sender = question.request().and_then(|it| self.sender(user, it));
        let mut reply = match question {
            Question::Decide { wanted, .. } => Reply::from(self.decide(user, wanted).await),
            // Boxed, so that other requests don't carry its large state.
            question => Box::pin(self.reply_with_status(user, question)).await,
        };
        if let Question::Explain(wanted)
        | Question::Decide {
            wanted,
            explains: true,
        } = question
            && !reply.answer.is_in()
        {
            match (wanted.kind, &reply.answer) {
                (RequestKind::Other, _) if self.may_submit_late(user, wanted) => {
                    reply.repeats_late = Some(self.count_repeat(user, wanted));
                }
                (RequestKind::Page, Answer::Status(..)) => {
                    reply.is_delivered = self.take_delivery(user);
                    let logout = Hint::logout_of(user).and_then(|it| self.hints.take(it));
                    reply.is_logged_out = logout.is_some();
                }
                (RequestKind::Form, _) => reply.is_logged_out = self.is_next_login(user, wanted),
                _ => {}
            }
        }
        if let Some(wanted) = question.request() {
            if matches!(reply.basis, Basis::Loan(_)) || !reply.answer.is_in() {
                reply.receipt = self.missed_receipt(user, wanted);
            } else if matches!(reply.basis, Basis::Session) {
                self.pass_once((user, sender), (question, wanted), &mut reply);
            }
        }
        if let Answer::Status(status, _) = &mut reply.answer
            && status.state.is_queued_here()
        {
            status.has_pass = self
                .front_end()
                .and_then(|it| pass_class(it, user))
                .is_some();
        }
        if user.pass.is_some() && reply.answer.is_in() && !matches!(reply.basis, Basis::Bypass) {
            self.note_entry(user);
        }
        reply.is_new_place = place(user).is_some_and(|after| Some(after) != before);
        let is_new = reply.is_new_place || is_new_key && user.key.is_some();
        if let Some(front_end) = self.front_end().filter(|_| is_new && reply.answer.is_in()) {
            // The next request may be a logout or another device's, on the other side of a cut.
            around_cuts(front_end).await;
        }
        reply
    }

    /// Answers again if news from behind a cut show that a named user is in.
    pub async fn reconsider(&self, user: &mut User, question: &Question, refusal: Reply) -> Reply {
        let Some(front_end) = self.front_end() else {
            return refusal;
        };
        let would_queue = match &refusal.answer {
            Answer::Status(status, _) => status.state.is_queued_here(),
            Answer::Invitation(_) => true,
        };
        let is_in = |it: Standing| {
            !it.waits
                && !front_end
                    .shared()
                    .with(|gate, now| gate.is_withheld(now, it.id))
        };
        if !would_queue || !self.standing(front_end, user).is_some_and(is_in) {
            return refusal;
        }
        user.tokens.clear();
        self.reply(user, question).await
    }

    /// Answers the poll of a user who has only a ticket and goes on waiting, as most polls are.
    /// The answer needs no other gate.
    pub fn reply_to_waiting(&self, user: &User, question: &Question) -> Option<Reply> {
        let is_plain =
            user.is_nameless() && user.pass.is_none() && matches!(question, Question::Check(_));
        let ticket = match &user.tokens[..] {
            [token] if is_plain && Kind::of(token) == Some(Kind::Ticket) => token,
            _ => return None,
        };
        let front_end = self.front_end.get()?;
        let answer = front_end.shared().poll_waiting(clock::now(), ticket)?;
        let answer: Answer = match self.tickets.acquire(ticket, self.started.elapsed()) {
            Ok(()) => self.statuses.for_queue_answer(answer, Some(ticket)),
            Err(wait) => self.statuses.rate_limited(wait).into(),
        };
        Some(Decision::from(answer).into())
    }

    async fn reply_with_status(&self, user: &mut User, question: &Question) -> Reply {
        if user.tokens.is_empty() {
            user.tokens.extend(self.token_by_key(user));
        }
        let mut answer = match question {
            Question::Explain(wanted) | Question::Decide { wanted, .. } => {
                self.explain(user, wanted).await
            }
            Question::Check(activity) => self.check(user, *activity).await,
            Question::Arrive => self.check_or_arrive(user).await,
            Question::Enter => self.check_or_enter(user).await,
            Question::Rejoin { form_path } => {
                let seat = user.tokens.first().filter(|_| user.shows_seat());
                if let Some((front_end, seat)) = self.front_end.get().zip(seat)
                    && let Ok(id) = front_end.id(seat)
                {
                    self.end_logout(front_end, id);
                }
                let answer = self.check_or_rejoin(user).await;
                if let Some(path) = form_path {
                    self.expect_form(user, &answer, path);
                }
                answer
            }
            Question::Leave => self.leave(user).await.into(),
        };
        if let Some((front_end, step)) = self.front_end.get().zip(user.step)
            && let Some(id) = self.session_id(user, &answer)
        {
            front_end.shared().take_step(id, step);
            // The step may have moved the session's end.
            if let Some(token) = answer.new_token() {
                user.set_token(token.clone());
            }
            answer = self.check(user, Activity::User).await;
        }
        // Only a page's script asks for this.
        let is_portals =
            user.key.is_some() && matches!(question, Question::Enter | Question::Arrive);
        let idle = (!is_portals)
            .then(|| self.idle_left(user, &answer))
            .flatten();
        let covered_s = user
            .key
            .and_then(|_| self.covered_s(user, &answer))
            .unwrap_or(0);
        let keyed = self.front_end.get().zip(user.key);
        let keyed = keyed.filter(|_| is_portals && !answer.is_in());
        Reply {
            idle,
            covered_s,
            was_just_in: keyed.map(|(front_end, key)| {
                front_end
                    .shared()
                    .with(|it, now| it.queue.was_just_in(now, key))
            }),
            ..Decision::from(answer).into()
        }
    }

    fn token_by_key(&self, user: &User) -> Option<String> {
        let (shared, key) = (self.front_end.get()?.shared(), user.key?);
        shared.token_by_key(clock::now(), key)
    }

    fn covered_s(&self, user: &User, answer: &Answer) -> Option<u64> {
        let id = unverified_id(answer.token_of(user).filter(|_| answer.is_in())?)?;
        let shared = self.front_end.get()?.shared();
        Some(shared.with(|gate, now| gate.covered_for(now, id)).as_secs())
    }

    /// Returns the queue and its lease; `None` before the first lease.
    pub fn front_end(&self) -> Option<&FrontEnd> {
        self.front_end.get()
    }

    /// Whether a user's best token is a seat that this gate honours, and knows to be theirs. The
    /// signature is verified later.
    pub fn is_plainly_in(&self, front_end: &FrontEnd, user: &User) -> bool {
        let kept = || self.by_credential.get(user.credential?);
        let id = match user.tokens.first() {
            Some(token) => unverified_id(token),
            None => kept().and_then(|token| unverified_id(&token)),
        };
        let is_theirs = |id, person| self.places.get(person).is_some_and(|place| place.0 == id);
        id.is_some_and(|id| {
            let is_in = |gate: &mut Gate, now| {
                gate.is_let_in(now, id) && (user.shows_seat() || !gate.is_withheld(now, id))
            };
            front_end.shared().with(is_in)
                && user.person.as_ref().is_none_or(|who| is_theirs(id, who))
        })
    }

    /// Remembers the session that a user's person has by the records, at whichever gate.
    pub fn recall(&self, front_end: &FrontEnd, user: &User) {
        let Some(person) = &user.person else {
            return;
        };
        let known = self.places.get(person).map(|it| it.0);
        let (now, number) = (clock::now(), person.number());
        let find = |gate: &Gate| {
            gate.find_by_person(now, number)
                .filter(|&id| Some(id) != known)
        };
        if let Some(seat) = front_end.shared().token_of(now, find) {
            self.remember(front_end, person, &seat);
        }
    }

    /// Returns the token that this gate remembers for a user's person, credential or key.
    pub fn remembered(&self, user: &User) -> Option<String> {
        let place = user.person.as_ref().and_then(|who| self.places.get(who));
        let kept = || self.by_credential.get(user.credential?);
        let token = place.map(|(_, token)| token).or_else(kept);
        token.or_else(|| self.token_by_key(user))
    }

    /// Returns that token for another gate, unless its user has logged out. A gate that has just
    /// restarted doesn't know of the logout, and would give up the user's new place for the seat.
    pub fn remembered_for_others(&self, front_end: &FrontEnd, user: &User) -> Option<String> {
        let shared = front_end.shared();
        let has_left = |id| shared.with(|gate, _| gate.record(id).is_logged_out());
        let token = self.remembered(user);
        token.filter(|token| !unverified_id(token).is_some_and(has_left))
    }

    /// Remembers a token for a user's person and credential.
    pub fn remember_for(&self, front_end: &FrontEnd, user: &User, token: &str) {
        if let Some(person) = &user.person {
            self.remember(front_end, person, token);
        }
        if let Some(credential) = user.credential {
            self.by_credential
                .update(credential, |kept| *kept = Some(token.to_owned()));
        }
    }

    /// Returns the place that a user's person or credential has here, or their copied seat.
    pub fn standing(&self, front_end: &FrontEnd, user: &User) -> Option<Standing> {
        self.recall(front_end, user);
        let token = self.remembered(user);
        let id = unverified_id(&token.filter(|token| Kind::of(token) != Some(Kind::Invitation))?)?;
        let find = |gate: &mut Gate, now| {
            Some((!gate.is_let_in(now, id), gate.token_of(now, id, 0)?.second))
        };
        let (waits, second) = front_end.shared().with(find)?;
        let since = user.person.as_ref().and_then(|who| self.places.since(who));
        Some(Standing {
            waits,
            second,
            since,
            id,
        })
    }
}
