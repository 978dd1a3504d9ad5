//! Lets a time limit take effect at the user's next page, and not while they work on one.

use client::FrontEnd;
use client::tokens::unverified_id;
use front_end::queue::{Phase, Step};

use super::next_users::is_next_visit;
use crate::admission::hints::Hint;
use crate::admission::{Activity, Admission, Found};
use crate::request::{PortalRequest, RequestKind, User};
use crate::user_status::{State, UserStatus};

/// Time for the further redirects from a form to the page that answers it, in seconds.
const REDIRECTS_S: u64 = 3;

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
        let has_ended = is_next_visit(wanted, &found) && self.end_logout(front_end, id)
            || wanted.step == Some(Step::Page)
                && front_end.shared().take_step(id, Step::Page) == Some(Phase::Overtime)
                && !self.answers_form(id)
                && front_end
                    .shared()
                    .with(|it, now| it.queue.end_overtime(now, id));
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
        let is_browser =
            wanted.kind != RequestKind::Other || wanted.is_browser && user.credential.is_none();
        // A browser's session may also begin with a form, a frame or a script.
        if is_browser
            && wanted.step != Some(Step::Page)
            && front_end.shared().phase(id) != Some(Phase::LoggingOut)
        {
            front_end.shared().take_step(id, Step::Page);
        }
        if let Some(step) = wanted.step {
            front_end.shared().take_step(id, step);
        }
        if wanted.kind == RequestKind::Form && !is_far_from_limit(front_end.shared().phase(id)) {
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
            && both.is_some_and(|(it, id)| it.shared().phase(id) == Some(Phase::Overtime))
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
}

impl Found {
    pub(super) fn session_id(&self) -> Option<u64> {
        match self {
            Self::Place(answer, token) if answer.is_in() => unverified_id(token),
            _ => None,
        }
    }
}

/// Whether any gate may let a request pass on a session. Near the limit, one gate has to see both a
/// form and the page that answers it. One gate also has to see all attempts to send a kept form.
pub fn passes_anywhere(front_end: &FrontEnd, id: u64, wanted: &PortalRequest) -> bool {
    wanted.kind == RequestKind::Other
        || !wanted.history.was_kept && is_far_from_limit(front_end.shared().phase(id))
}

pub(super) fn is_far_from_limit(phase: Option<Phase>) -> bool {
    matches!(phase, Some(Phase::Open | Phase::LoggingOut))
}
