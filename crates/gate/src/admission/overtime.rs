//! Lets a time limit take effect at the user's next page, and not while they work on one.

use client::FrontEnd;
use client::tokens::unverified_id;
use front_end::queue::{Phase, Step};

use super::hints::Hint;
use super::{Activity, Admission, Answer, Found};
use crate::request::{PortalRequest, RequestKind, User};
use crate::user_status::{State, UserStatus};

/// Time for the further redirects from a form to the page that answers it, in seconds.
const REDIRECTS_S: u64 = 3;

impl Admission {
    /// Finds the place of a user who asks for the portal. A page ends a session in overtime.
    pub(super) async fn find_for(
        &self,
        user: &User,
        wanted: &PortalRequest,
        activity: Activity,
    ) -> Found {
        let found = self.find_place(user, activity).await;
        let seated = self.front_end.get().zip(found.session_id());
        let Some((front_end, id)) = seated.filter(|_| wanted.step == Some(Step::Page)) else {
            return found;
        };
        let has_room = || {
            let class = self.arrival_class(front_end, user);
            !front_end.others_wait() && front_end.may_have_room(&class)
        };
        match front_end.take_step(id, Step::Page) {
            Some(Phase::Open | Phase::NearLimit | Phase::LoggingOut) | None => found,
            Some(_) if self.answers_form(id) => found,
            Some(Phase::Overtime) if front_end.end_overtime(id) => {
                self.find_place(user, activity).await
            }
            Some(_) if has_room() => found,
            // The work may be open in another tab, or the session's gate is out of reach.
            Some(_) => Found::NoPlace(UserStatus::new(State::Over).into()),
        }
    }

    /// Notes a request that passes on a session.
    pub(super) fn note_request(&self, front_end: &FrontEnd, id: u64, wanted: &PortalRequest) {
        if let Some(step) = wanted.step {
            front_end.take_step(id, step);
        }
        if wanted.kind == RequestKind::Form && !is_far_from_limit(front_end.phase(id)) {
            self.hints.set(Hint::Submitted { id }, u64::MAX);
        }
        // Such a page passes anyway. If it answers a form, no later one does.
        let is_of_work = matches!(wanted.step, Some(Step::Work | Step::EndOfWork));
        if wanted.kind == RequestKind::Page && is_of_work {
            self.hints.take(Hint::Submitted { id });
        }
    }

    /// Whether a page is the one that tells its user what has become of their form.
    fn answers_form(&self, id: u64) -> bool {
        let (hint, now_s) = (Hint::Submitted { id }, self.started.elapsed().as_secs());
        let until_s = self.hints.get(hint).filter(|&until_s| now_s <= until_s);
        if let Some(until_s) = until_s {
            self.hints.set(hint, until_s.min(now_s + REDIRECTS_S));
        }
        until_s.is_some()
    }

    /// Whether the seat that a user shows is past its time limit, and still in.
    pub(super) fn is_in_overtime(&self, user: &User) -> bool {
        let both = self.front_end.get().zip(user.tokens.first());
        let phase = both.and_then(|(front_end, seat)| front_end.phase(front_end.id(seat).ok()?));
        matches!(phase, Some(Phase::Overtime | Phase::OvertimeAtWork))
    }

    /// Tells a user who has logged out that their session is over. Only the portal's pages go on.
    pub(super) fn hide_logout(&self, found: Found) -> Found {
        let is_ending =
            matches!(&found, Found::Place(Answer::Status(it, _), _) if it.state == State::Ending);
        let ending = self
            .front_end
            .get()
            .zip(found.session_id())
            .filter(|_| is_ending);
        match ending.filter(|&(front_end, id)| front_end.phase(id) == Some(Phase::LoggingOut)) {
            Some((_, id)) => Found::Gone(UserStatus::new(State::Over).into(), Some(id)),
            None => found,
        }
    }
}

impl Found {
    fn session_id(&self) -> Option<u64> {
        match self {
            Self::Place(answer, token) if answer.is_in() => unverified_id(token),
            _ => None,
        }
    }
}

/// Whether any gate may let a request pass on a session. Near the limit, one gate has to see both a
/// form and the page that answers it.
pub fn passes_anywhere(front_end: &FrontEnd, id: u64, wanted: &PortalRequest) -> bool {
    wanted.kind == RequestKind::Other || is_far_from_limit(front_end.phase(id))
}

fn is_far_from_limit(phase: Option<Phase>) -> bool {
    matches!(phase, Some(Phase::Open | Phase::LoggingOut))
}
