//! Decides about a request to the portal. While there is room, every client's request passes.

use std::time::{Duration, Instant};

use client::tokens::unverified_id;
use client::{FrontEnd, SeatRequest, clock};

use front_end::queue::Step;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::lending::{Borrowed, HOLD};
use crate::admission::hints::Hint;
use crate::admission::{Activity, Admission, Answer, CONFIRM_WITHIN, Found};
use crate::config::Action;
use crate::request::{PortalRequest, RequestKind, User};
use crate::user_status::{State, UserStatus};

/// Time for which a request keeps a borrowed slot if the gate can't see its end.
const ASSUMED_REQUEST: Duration = Duration::from_secs(1);

/// Decision about a request to the portal. It passes if the answer [is in](Answer::is_in).
#[derive(Debug)]
pub struct Decision {
    /// How the user stands, and their new token.
    pub answer: Answer,
    /// Ground of the decision.
    pub basis: Basis,
}

/// Ground on which a request passes or not.
#[derive(Debug, Serialize, Deserialize)]
pub enum Basis {
    /// The user's session, or the lack of one.
    Session,
    /// A slot for this request.
    #[serde(skip)]
    Loan(Borrowed),
    /// A slot for this request, which is kept for as long as requests usually take.
    DetachedLoan,
    /// The session of the browser that left out its cookie.
    SameDevice,
    /// The request needs no slot.
    Bypass,
}

impl Decision {
    /// Lets a request pass.
    pub(crate) fn pass(basis: Basis) -> Self {
        let answer = UserStatus::new(State::Seated).into();
        Self { answer, basis }
    }
}

impl Basis {
    /// Name of an answer on this basis, in metrics and in the log.
    pub(crate) fn name(&self, answer: &Answer) -> &'static str {
        match self {
            Self::Session => answer.state_name(),
            Self::Loan(_) | Self::DetachedLoan => "borrowed",
            Self::SameDevice => "same-device",
            Self::Bypass => "bypass",
        }
    }

    /// Lets a loan end by itself, because the gate won't see the end of its request.
    pub(crate) fn detach(&mut self) {
        if matches!(self, Self::Loan(_)) {
            let loan = std::mem::replace(self, Self::DetachedLoan);
            tokio::spawn(async move {
                tokio::time::sleep(ASSUMED_REQUEST).await;
                drop(loan);
            });
        }
    }
}

impl From<Answer> for Decision {
    fn from(answer: Answer) -> Self {
        let basis = Basis::Session;
        Self { answer, basis }
    }
}

impl Admission {
    /// Whether a request passes on a seat that has just passed, as most do. This takes no lock that
    /// all users share, and agrees with [`Admission::decide`].
    pub fn pass_seated(&self, user: &User, wanted: &PortalRequest) -> bool {
        let is_plain = matches!(wanted.step, None | Some(Step::Page))
            && (wanted.action.is_none() && !wanted.is_speculation
                || wanted.action == Some(Action::Background))
            && user.credential.is_none()
            && !wanted.history.was_kept;
        let both = self.front_end.get().zip(user.tokens.first());
        let id = both.filter(|_| is_plain).and_then(|(front_end, seat)| {
            front_end.shared().pass_seated(SeatRequest {
                seat,
                person: user.person.as_ref().map(|it| &it.key[..]),
                is_activity: activity(wanted) == Activity::User,
                is_page: wanted.step.is_some(),
            })
        });
        let device = user.device;
        id.map(|id| self.hints.set(Hint::Seat { device }, id))
            .is_some()
    }

    /// Whether a user shows a seat of their own that is far from any end. It changes nothing.
    pub fn has_steady_seat(&self, user: &User) -> bool {
        let seat = user.tokens.first().filter(|_| user.shows_seat());
        let Some((front_end, seat)) = self.front_end.get().zip(seat) else {
            return false;
        };
        let is_steady = |id| {
            front_end
                .shared()
                .with(|it, now| it.steady(now, id).is_some())
        };
        self.is_plainly_in(front_end, user) && front_end.id(seat).is_ok_and(is_steady)
    }

    /// Lets the next requests of a user who is in pass by [`Admission::pass_seated`].
    pub fn remember_seated(&self, user: &User, answer: &Answer) {
        let seat = answer.token_of(user).filter(|_| user.credential.is_none());
        if let Some((front_end, seat)) = self.front_end.get().zip(seat) {
            front_end.shared().remember_seat(
                clock::now(),
                seat,
                user.person.as_ref().map(|it| &it.key[..]),
            );
        }
    }

    /// Decides about a request to the portal. This may take a few seconds if few slots are free.
    pub async fn decide(&self, user: &mut User, wanted: &PortalRequest) -> Decision {
        if let Some(observer) = &self.observer {
            let (answer, basis) = (observer.observe(user, wanted), Basis::Bypass);
            return Decision { answer, basis };
        }
        if wanted.action == Some(Action::Bypass) {
            return Decision::pass(Basis::Bypass);
        }
        let deadline = Instant::now() + HOLD;
        user.is_script = is_script(user, wanted);
        let kept = self.add_kept_token(user, wanted);
        user.skip_ticket = self.skips_ticket(user, wanted);
        let found = self.find_for(user, wanted, activity(wanted)).await;
        let decision = match (found, self.front_end.get()) {
            (Found::Place(answer, token), _) if answer.is_in() => {
                user.set_token(token);
                answer.into()
            }
            // Boxed, so that the requests of seated users don't carry its large state.
            (found, Some(front_end)) => {
                let token = user.tokens.first().map(String::as_str);
                let decision = self.without_seat(front_end, user, wanted, found, deadline);
                let decision = Box::pin(self.unless_sent_again(token, wanted, decision)).await;
                decision.unwrap_or_else(|refusal| Decision::from(*refusal))
            }
            (_, None) => self.unreachable().into(),
        };
        self.keep_token(user, kept, &decision.answer);
        let seat = match decision.basis {
            Basis::Session if decision.answer.is_in() => decision.answer.token_of(user),
            Basis::Loan(_) if wanted.kind != RequestKind::Other => decision.answer.new_token(),
            _ => None,
        };
        let id = seat.and_then(|seat| unverified_id(seat));
        if let Some((front_end, id)) = self.front_end.get().zip(id) {
            let device = user.device;
            self.hints.set(Hint::Seat { device }, id);
            self.devices
                .note(device, id, |id| front_end.shared().is_let_in(id));
            self.note_request(front_end, id, user, wanted);
            let logs_out = logs_out(wanted);
            if logs_out && wanted.step.is_none() {
                Box::pin(self.leave(user)).await;
            } else if logs_out {
                // The page passes anyway: an open account is worse than an idle slot.
                let _ = Box::pin(timeout(CONFIRM_WITHIN, self.spread(front_end, id))).await;
            }
        }
        decision
    }

    /// Returns the answer for a request that [`Admission::decide`] has just refused.
    pub async fn explain(&self, user: &mut User, wanted: &PortalRequest) -> Answer {
        user.is_script = is_script(user, wanted);
        self.add_kept_token(user, wanted);
        user.skip_ticket = self.skips_ticket(user, wanted);
        match wanted.kind {
            RequestKind::Form => self.check_or_arrive(user).await,
            RequestKind::Page if self.observer.is_none() => {
                let found = self.find_for(user, wanted, activity(wanted)).await;
                self.limit_strangers(user, found).into_answer()
            }
            _ => self.check(user, activity(wanted)).await,
        }
    }

    /// The portal answers a logout page, and a script keeps its ended seat.
    fn skips_ticket(&self, user: &User, wanted: &PortalRequest) -> bool {
        wanted.is_logout_page
            || user.is_script
            || wanted.kind == RequestKind::Other && self.may_submit_late(user, wanted)
    }

    async fn without_seat(
        &self,
        front_end: &FrontEnd,
        user: &User,
        wanted: &PortalRequest,
        found: Found,
        deadline: Instant,
    ) -> Decision {
        if self.is_of_seated_device(front_end, user, wanted) {
            return Decision::pass(Basis::SameDevice);
        }
        let found = self.limit_strangers(user, found);
        if matches!(found, Found::NoPlace(_)) {
            return found.into_answer().into();
        }
        if wanted.is_logout_page && logs_out(wanted) && user.shows_seat() {
            let _ = timeout(CONFIRM_WITHIN, self.log_out_unseen(front_end, user)).await;
        }
        let class = self.arrival_class(front_end, user);
        let has_room = front_end.shared().inspect(|it| it.may_have_room(&class)) && !user.is_trial;
        let may_begin = activity(wanted) == Activity::User;
        // An app can't press the button that joins the queue.
        let is_app =
            user.credential.is_some() && wanted.kind == RequestKind::Other && !user.is_script;
        // A new place would spend the form's whole wait behind the users who came since.
        let is_late_form = may_begin
            && wanted.kind == RequestKind::Form
            && self.may_submit_late(user, wanted)
            && !front_end.shared().inspect(|it| it.gate.queue.is_open());
        let answer = match found {
            _ if is_late_form => found.into_answer(),
            Found::Place(..) if may_begin => self.enter(user, found, deadline).await,
            Found::Gone(..) | Found::Invitation(..) if may_begin && (has_room || is_app) => {
                let answer = self.enter(user, found, deadline).await;
                self.watch_robot(front_end, user, wanted, &answer);
                answer
            }
            Found::Gone(..) | Found::Invitation(..) | Found::Nothing if has_room => {
                match self.lend(front_end, user, wanted, &class, deadline).await {
                    Some(loan) => return loan,
                    None => found.into_answer(),
                }
            }
            _ => found.into_answer(),
        };
        if answer.is_in() {
            return answer.into();
        }
        // A pupil who can't log out leaves their account open on a shared computer.
        if wanted.is_logout_page {
            self.note_logout(user, logs_out(wanted));
            return Decision::pass(Basis::Bypass);
        }
        if let Some(slot) = self.lend_late(front_end, user, wanted, deadline).await {
            if logs_out(wanted) {
                self.note_logout(user, true);
            }
            return Decision::pass(Basis::Loan(slot));
        }
        // The browser keeps a form until its user's turn, so the user needs a place.
        match wanted.kind {
            RequestKind::Form if !user.tokens.is_empty() => self.check_or_rejoin(user).await.into(),
            _ => answer.into(),
        }
    }

    async fn lend(
        &self,
        front_end: &FrontEnd,
        user: &User,
        wanted: &PortalRequest,
        class: &str,
        deadline: Instant,
    ) -> Option<Decision> {
        if !self.admits_newcomer("", user)
            || !user.tokens.is_empty() && self.count_stranger(user).is_err()
        {
            return None;
        }
        // The page after a logout would otherwise begin a session that stays.
        let may_begin = activity(wanted) == Activity::User || wanted.step == Some(Step::Logout);
        let gets_cookie = wanted.kind != RequestKind::Other && !user.skip_cookie;
        let is_known = user.credential.is_some() || user.person.is_some();
        let awaits_cookie = may_begin && (gets_cookie || is_known);
        let (slot, seat) = self
            .lender
            .lend(front_end, class, awaits_cookie, deadline)
            .await?;
        let mut decision = Decision::pass(Basis::Loan(slot));
        if may_begin {
            decision.answer = self.statuses.for_queue_answer(seat, None);
            self.remember_new(front_end, user, &decision.answer);
            self.watch_robot(front_end, user, wanted, &decision.answer);
        }
        Some(decision)
    }

    /// Whether a browser that is in has left out its cookie, as it must for some requests.
    pub fn is_of_seated_device(
        &self,
        front_end: &FrontEnd,
        user: &User,
        wanted: &PortalRequest,
    ) -> bool {
        let is_stranger = user.tokens.is_empty();
        let is_anonymous = is_stranger && user.credential.is_none() && user.person.is_none();
        let (device, path) = (user.device, wanted.path.as_str());
        let seat = match wanted.kind {
            RequestKind::Form if is_stranger => self.hints.take(Hint::Form { device, path }),
            _ if is_anonymous && wanted.is_anonymous_part => {
                let is_seated = |id| front_end.shared().is_let_in(id);
                let last = self
                    .hints
                    .get(Hint::Seat { device })
                    .filter(|&id| is_seated(id));
                last.or_else(|| self.devices.find(device, is_seated))
            }
            _ => None,
        };
        let now = self.started.elapsed();
        seat.is_some_and(|id| {
            front_end.shared().is_let_in(id) && self.parts.acquire(id, now).is_ok()
        })
    }

    /// Lets a user who is in send another site's form once, although it comes without the cookie.
    pub fn expect_form(&self, user: &User, answer: &Answer, path: &str) {
        if let Some(id) = self.session_id(user, answer) {
            let device = user.device;
            self.hints.set(Hint::Form { device, path }, id);
        }
    }
}

/// A script goes on when its user has left, so only a page or `session.js` may queue for them.
fn is_script(user: &User, wanted: &PortalRequest) -> bool {
    wanted.is_script() && !wanted.is_cross_site && !user.skip_cookie && user.shows_seat()
}

/// Another site must not send a user back to the queue.
fn logs_out(wanted: &PortalRequest) -> bool {
    wanted.action == Some(Action::Logout) && !wanted.is_cross_site
}

/// Logouts and background requests begin no session.
fn activity(wanted: &PortalRequest) -> Activity {
    match wanted.action {
        None => Activity::User,
        Some(_) => Activity::Background,
    }
}
