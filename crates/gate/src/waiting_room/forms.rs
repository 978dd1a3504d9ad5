//! The answers to a form that comes without a session.

use api::reference::Reference;
use axum::http::header::LOCATION;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;

use super::WaitingRoom;
use crate::admission::Answer;
use crate::page::Submission;
use crate::request::{Outcome, User, accepted_languages, is_login_address};

impl WaitingRoom {
    /// Returns the page that keeps a form until its user's turn. It polls for the user of `to`.
    pub fn keep_form(
        &self,
        kept: Submission,
        (answer, user): (&Answer, &User),
        to: &str,
        headers: &HeaderMap,
    ) -> Response {
        let joining = Self::joining();
        let status = match answer {
            Answer::Status(status, _) if !answer.is_gone() => status,
            _ => &joining,
        };
        let page = self.page.load();
        let language = page.language(None, accepted_languages(headers));
        let reference = answer.id_of(user).map(Reference::of);
        let html = page.html(reference, Some(kept), status, language, to);
        self.page_response(StatusCode::SERVICE_UNAVAILABLE, status.ask_in_s, html)
    }

    /// Returns what to say of a late form, on the page that its user has opened next.
    pub(super) fn news_of_form(&self, user: &User, headers: &HeaderMap) -> Option<Submission> {
        let receipt = self
            .requests
            .load()
            .cookies
            .receipt(headers, &user.jar, &|it| self.owner(it));
        match receipt.map_or(Outcome::Unknown, |it| it.outcome) {
            Outcome::Unknown => Some(Submission::Unconfirmed),
            Outcome::Accepted => Some(Submission::Delivered),
            Outcome::Shown => None,
        }
    }
}

/// Reads the portal's answer to a late form. It is unknown if the portal has failed, or wants a
/// login first.
pub fn outcome_of(answer: &Response) -> Outcome {
    let next = answer
        .headers()
        .get(LOCATION)
        .and_then(|it| it.to_str().ok());
    match (answer.status().as_u16(), next) {
        (301..=303, Some(next)) if is_login_address(next) => Outcome::Unknown,
        (301..=303, Some(_)) => Outcome::Accepted,
        (429 | 500.., _) => Outcome::Unknown,
        _ => Outcome::Shown,
    }
}
