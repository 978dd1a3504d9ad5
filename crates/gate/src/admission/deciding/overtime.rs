//! Lets a time limit take effect at the user's next page, and not while they work on one.

use client::FrontEnd;
use client::tokens::unverified_id;
use front_end::queue::{LOGOUT_PAGE_S, Phase, Step};

use crate::admission::hints::Hint;
use crate::admission::{Activity, Admission, Answer, Found};
use crate::request::{PortalRequest, RequestKind, User};
use crate::user_status::{State, UserStatus};

/// Time for the further redirects from a form to the page that answers it, in seconds.
const REDIRECTS_S: u64 = 3;
/// Pause after which a page is no redirect of a logout any more, in seconds.
const LOGOUT_PAUSE_S: u32 = 5;

impl Admission {
    /// Finds the place of a user who asks for the portal. A session that has had its time
    /// ends here. If it goes on, the request passes: a refusal would free no slot.
    pub(in crate::admission) async fn find_for(
        &self,
        user: &User,
        wanted: &PortalRequest,
        activity: Activity,
    ) -> Found {
        let found = self.find_place(user, activity).await;
        let Some((front_end, id)) = self.front_end.get().zip(found.session_id()) else {
            return found;
        };
        let has_ended =
            if is_next_visit(wanted, &found) && front_end.phase(id) == Some(Phase::LoggingOut) {
                self.has_news.notify_waiters();
                front_end.peers().with(|gate, now| gate.leave(now, id))
            } else {
                wanted.step == Some(Step::Page)
                    && front_end.take_step(id, Step::Page) == Some(Phase::Overtime)
                    && !self.answers_form(id)
                    && front_end.end_overtime(id)
            };
        match has_ended {
            true => self.find_place(user, activity).await,
            false => found,
        }
    }

    /// Notes a request that passes on a session.
    pub(in crate::admission) fn note_request(
        &self,
        front_end: &FrontEnd,
        id: u64,
        user: &User,
        wanted: &PortalRequest,
    ) {
        let is_browser = wanted.kind != RequestKind::Other
            || wanted.is_browser == Some(true) && user.credential.is_none();
        // A browser's session may also begin with a form, a frame or a script.
        if is_browser
            && wanted.step != Some(Step::Page)
            && front_end.phase(id) != Some(Phase::LoggingOut)
        {
            front_end.take_step(id, Step::Page);
        }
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

    /// Whether the next page would end the session with this status and id.
    pub fn is_on_last_page(&self, status: &UserStatus, id: Option<u64>) -> bool {
        let both = self.front_end.get().zip(id);
        status.state == State::Ending
            && both.is_some_and(|(it, id)| it.phase(id) == Some(Phase::Overtime))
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

    /// Tells a user who has logged out that their session is over. Only the portal's pages go on.
    pub(in crate::admission) fn hide_logout(&self, found: Found) -> Found {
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

/// Whether a request after a logout is from the computer's next user. They need a session of their
/// own, because this one would end while they type. A link may confirm or cancel the logout.
fn is_next_visit(wanted: &PortalRequest, found: &Found) -> bool {
    let Found::Place(Answer::Status(status, _), _) = found else {
        return false;
    };
    let has_paused = status
        .left_s
        .is_some_and(|it| it < LOGOUT_PAGE_S - LOGOUT_PAUSE_S);
    let opens_page = wanted.is_by_user && wanted.step == Some(Step::Page);
    status.state == State::Ending && (opens_page && has_paused || wanted.new_login().is_some())
}

/// Whether any gate may let a request pass on a session. Near the limit, one gate has to see both a
/// form and the page that answers it.
pub fn passes_anywhere(front_end: &FrontEnd, id: u64, wanted: &PortalRequest) -> bool {
    wanted.kind == RequestKind::Other || is_far_from_limit(front_end.phase(id))
}

fn is_far_from_limit(phase: Option<Phase>) -> bool {
    matches!(phase, Some(Phase::Open | Phase::LoggingOut))
}
