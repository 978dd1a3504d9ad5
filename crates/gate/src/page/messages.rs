//! Messages about the work of users: a form that they submitted, or a page that they are on.

use serde::Serialize;

use super::texts::Language;
use super::{Page, StatusText};
use crate::request::{PortalRequest, Repeat};
use crate::user_status::{State, UserStatus};

/// The time that a last page has left shows from here on, in seconds. More would seem a promise.
const LAST_CALL_S: u32 = 120;

/// Fate of a form that a user submitted without a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Submission {
    /// The browser keeps it, and the page sends it again when the user is in.
    Kept,
    /// The browser keeps it, and the user sends it again with a button. It may hold a password,
    /// which must not open an account on a computer that its user has left.
    KeptForUser,
    /// The browser keeps it, and the user sends it again with the reload button. A reload by
    /// script would make another site's form look like one of the portal's own.
    KeptFromElsewhere,
    /// The browser keeps it, and the portal may have it. The user checks, and has a button.
    /// The button shows the gate this receipt, which the browser has missed.
    KeptInDoubt(Option<u64>),
    /// The portal has answered it, and the user has reloaded that answer. They have a button.
    KeptAfterAnswer,
    /// The portal has accepted it.
    Delivered,
    /// It has gone to the portal, whose answer the gate hasn't seen.
    Unconfirmed,
    /// It is a logout, which has not reached the portal.
    RefusedLogout,
    /// It is a logout, which has reached the portal.
    DeliveredLogout,
    /// It can still be saved, but the user's next page ends their session.
    LastPage,
}

impl Submission {
    /// Returns how a tab keeps a form that is refused.
    pub(crate) fn kept(wanted: &PortalRequest) -> Self {
        match wanted.history.repeat {
            _ if !wanted.is_same_origin => Self::KeptFromElsewhere,
            Repeat::Yes => Self::KeptAfterAnswer,
            Repeat::Maybe => Self::KeptInDoubt(None),
            Repeat::No if wanted.is_work => Self::Kept,
            Repeat::No => Self::KeptForUser,
        }
    }

    /// Returns the name of the text for a page that keeps no form.
    pub(super) fn news(self) -> Option<&'static str> {
        match self {
            Self::Kept | Self::KeptForUser | Self::KeptFromElsewhere => None,
            Self::KeptInDoubt(_) | Self::KeptAfterAnswer | Self::LastPage => None,
            Self::Unconfirmed => Some("unconfirmed"),
            Self::Delivered => Some("delivered"),
            Self::RefusedLogout => Some("logout-refused"),
            Self::DeliveredLogout => Some("logout-delivered"),
        }
    }
}

/// Texts of a page that keeps a form.
pub(super) struct KeptTexts {
    /// Value of the polls' parameter `join`.
    pub from: &'static str,
    /// The receipt that the browser has missed, or 0.
    pub missed: u64,
    pub waiting: String,
    pub turn: String,
    /// Label of the button that sends the form, unless the page does so by itself.
    pub send: Option<String>,
    /// Label of the link by which the user checks whether the portal has it.
    pub check: Option<String>,
    pub without_script: String,
    pub queue_link: String,
}

/// A message that `session.js` shows on a page of the portal.
#[derive(Debug, Serialize)]
pub struct Banner {
    title: String,
    text: String,
    /// Label of the button that keeps the session, or asks for a new one.
    stay: Option<String>,
    close: String,
}

impl Page {
    pub(super) fn kept_texts(
        &self,
        submission: Submission,
        language: &Language,
    ) -> Option<KeptTexts> {
        let text = |id| self.translator(language).text(id, &[]);
        let (from, waiting, turn) = match submission {
            Submission::Kept => ("here", "kept", "kept-turn"),
            Submission::KeptForUser => ("here", "kept-for-user", "kept-for-user-turn"),
            Submission::KeptFromElsewhere => ("elsewhere", "kept-elsewhere", "kept-elsewhere-turn"),
            Submission::KeptInDoubt(_) => ("here", "kept-in-doubt", "kept-in-doubt-turn"),
            Submission::KeptAfterAnswer => ("here", "kept-answered", "kept-answered-turn"),
            _ => return None,
        };
        let may_be_there = matches!(
            submission,
            Submission::KeptInDoubt(_) | Submission::KeptAfterAnswer
        );
        let has_button = may_be_there || submission == Submission::KeptForUser;
        Some(KeptTexts {
            from,
            missed: match submission {
                Submission::KeptInDoubt(Some(receipt)) => receipt,
                _ => 0,
            },
            waiting: text(waiting),
            turn: text(turn),
            send: has_button.then(|| text("kept-send")),
            check: may_be_there.then(|| text("kept-check")),
            without_script: text("kept-without-script"),
            queue_link: text("kept-queue"),
        })
    }

    /// Corrects the status of a session whose time limit only waits for the next page.
    pub(crate) fn say_last_page(
        &self,
        text: &mut StatusText,
        status: &UserStatus,
        language: &Language,
    ) {
        let translator = self.translator(language);
        text.title = translator.text("last-page-title", &[]);
        text.left = match status.left_s.filter(|&it| it <= LAST_CALL_S) {
            Some(left_s) => {
                translator.text("last-call", &[("time", translator.duration(left_s).into())])
            }
            None => translator.text("last-page", &[]),
        };
        // The link would lead away from the text.
        text.more = None;
    }

    /// Returns the message for a user who is idle, no longer in, or in again. `idle` has the
    /// seconds that an idle user has left, and whether to warn them.
    pub(crate) fn banner(
        &self,
        state: State,
        idle: Option<(u32, bool)>,
        was_out: bool,
        language: &Language,
    ) -> Option<Banner> {
        let translator = self.translator(language);
        let text = |id| translator.text(id, &[]);
        let (title, body, stay) = match (state, idle) {
            (State::Seated, Some((left_s, true))) => {
                let time = [("time", translator.duration(left_s).into())];
                (
                    "idle-title",
                    translator.text("idle-what", &time),
                    Some("idle-stay"),
                )
            }
            (State::Seated, _) if was_out => ("back-title", text("back-what"), None),
            _ if state.is_gone() => {
                let body = ["unsaved", "still-logged-in"].map(text).join(" ");
                ("over-title", body, Some("again"))
            }
            _ if state.is_queued_here() => ("waiting-title", text("unsaved"), None),
            _ => return None,
        };
        Some(Banner {
            title: text(title),
            text: body,
            stay: stay.map(text),
            close: text("close"),
        })
    }
}
