//! The answers to a form that comes without a session, or that the gate watches.

use api::reference::Reference;
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use client::tokens::TOKEN_LIFE_S;

use super::WaitingRoom;
use crate::admission::{Answer, Basis};
use crate::page::Submission;
use crate::request::{
    KEPT_COOKIE, Outcome, PortalRequest, Receipt, User, accepted_languages, is_login_address,
};
use crate::user_status::State;

/// A form on its way through the gate to the portal, whose answer must bring a receipt.
pub struct WatchedForm {
    number: u64,
    /// Whether its user has no session, and so can't reload an error page.
    is_late: bool,
    user: User,
    path: String,
    headers: HeaderMap,
}

impl WatchedForm {
    /// Takes the receipt from a user, if their request is such a form.
    pub fn new(
        (user, wanted): (&mut User, &PortalRequest),
        basis: &Basis,
        headers: &HeaderMap,
    ) -> Option<Box<Self>> {
        Some(Box::new(Self {
            number: user.receipt.take()?.number,
            is_late: !matches!(basis, Basis::Session),
            user: user.clone(),
            path: wanted.path.clone(),
            headers: headers.clone(),
        }))
    }

    /// Adds the receipt to the portal's answer. A late form that the portal hasn't taken stays in
    /// its tab instead.
    pub fn answer(&self, room: &WaitingRoom, mut answer: Response) -> Response {
        let (number, user, outcome) = (self.number, &self.user, outcome_of(&answer));
        if outcome.is_none() && self.is_late {
            let kept = Submission::KeptInDoubt(Some(number));
            let has_no_place = Answer::Invitation(None);
            return room.keep_form(kept, (&has_no_place, user), &self.path, &self.headers);
        }
        let outcome = outcome.unwrap_or(Outcome::Unknown);
        for cookie in room.receipt_cookies(Receipt { number, outcome }, user) {
            answer.headers_mut().append(SET_COOKIE, cookie);
        }
        answer
    }
}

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
        // The refusal of a repeated form says nothing of its user's place. The first poll does.
        let has_place = !answer.is_gone() && answer.state_name() != State::TooMany.name();
        let status = match answer {
            Answer::Status(status, _) if has_place => status,
            _ => &joining,
        };
        let page = self.page.load();
        let language = page.language(None, accepted_languages(headers));
        let reference = answer.id_of(user).map(Reference::of);
        let html = page.html(reference, Some(kept), status, language, to);
        let mut response =
            self.page_response(StatusCode::SERVICE_UNAVAILABLE, status.ask_in_s, html);
        // A library passes cookies on, although its user has no token in them.
        let is_watched = user.key.is_some() || !user.skip_cookie;
        if let Some(cookie) = kept_cookie(TOKEN_LIFE_S).filter(|_| is_watched) {
            response.headers_mut().append(SET_COOKIE, cookie);
        }
        response
    }

    /// Returns the `Set-Cookie` headers of the answer to a watched form.
    pub(crate) fn receipt_cookies(&self, receipt: Receipt, user: &User) -> Vec<HeaderValue> {
        let cookies = &self.requests.load().cookies;
        let receipt = cookies.set_receipt(receipt, &user.jar, &|it| self.owner(it));
        let receipt = Self::for_browser(receipt, user);
        receipt.into_iter().chain(kept_cookie(0)).collect()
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

/// Returns the `Set-Cookie` header that has the gate watch a kept form for some seconds.
fn kept_cookie(max_age_s: u32) -> Option<HeaderValue> {
    let cookie = format!("{KEPT_COOKIE}=0; SameSite=Lax; Max-Age={max_age_s}");
    cookie.try_into().ok()
}

/// Reads the portal's answer to a form; `None` if the portal has failed, or wants a login first.
fn outcome_of(answer: &Response) -> Option<Outcome> {
    let next = answer
        .headers()
        .get(LOCATION)
        .and_then(|it| it.to_str().ok());
    match (answer.status().as_u16(), next) {
        (301..=303, Some(next)) if is_login_address(next) => None,
        (301..=303, Some(_)) => Some(Outcome::Accepted),
        (429 | 500.., _) => None,
        // The portal asks the browser for the same form again.
        (307 | 308 | 401, _) => Some(Outcome::Unknown),
        _ => Some(Outcome::Shown),
    }
}
