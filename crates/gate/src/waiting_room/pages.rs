//! The answers to users who aren't in, and the gate's own pages.

use std::net::IpAddr;

use api::reference::Reference;
use axum::http::StatusCode;
use axum::http::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderMap, HeaderValue, REFERRER_POLICY, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::response::{IntoResponse as _, Response};

use super::WaitingRoom;
use crate::admission::{Answer, Reply};
use crate::config::Action;
use crate::metrics::EntryPoint;
use crate::page::{CodeForm, Submission, Unanswered};
use crate::path_log::{cure_for_server, path_of_server};
use crate::problems::Level::Warning;
use crate::request::{
    PortalRequest, RequestKind, User, accepted_languages, has_browser_name, is_office,
};
use crate::responses::{self, enter_queue, no_store, repeat_request, set_retry_after};
use crate::server::HangUp;
use crate::user_status::{State, UserStatus};

impl WaitingRoom {
    /// Returns the response to a request to the portal if its user isn't in. If the user has been admitted since a
    /// proxy first asked, the browser repeats the request.
    pub fn turn_away(
        &self,
        entry: EntryPoint,
        reply: &Reply,
        user: &User,
        wanted: &PortalRequest,
        headers: &HeaderMap,
    ) -> Response {
        if wanted.is_speculation {
            return responses::refuse_speculation();
        }
        let answer = &reply.answer;
        self.record(entry, answer, user);
        let path = &wanted.path;
        if is_office(headers) && wanted.is_read && user.credential.is_none() && !answer.is_in() {
            // These proxies would take the page for a permission.
            return match entry {
                EntryPoint::Forward => enter_queue(path),
                _ => responses::open_in_browser(),
            };
        }
        let is_program = wanted.is_program() || !has_browser_name(headers);
        let is_stranger = user.tokens.is_empty() && user.credential.is_none() && !user.is_trial;
        if is_program && is_stranger && !answer.is_in() {
            let sender = user
                .address
                .filter(|_| wanted.is_program() && wanted.is_submission);
            self.log_refused(path, sender);
        }
        // If the browser has hidden its cookie, it would do so after a new login too.
        let shows_cookie = !user.skip_cookie || user.cookie_crosses_sites;
        let follows_logout = reply.is_logged_out && wanted.kind == RequestKind::Form;
        // A trial sends its form to whichever page the operator has named.
        let is_login = follows_logout || wanted.is_at_login && !user.is_trial;
        let next_login = || is_login.then(|| wanted.login_page().to_owned());
        let new_login = wanted
            .new_login()
            .or_else(next_login)
            .filter(|_| shows_cookie);
        let page = |status: &UserStatus, submission| {
            let page = self.page.load();
            let language = page.language(None, accepted_languages(headers));
            let reference = answer.id_of(user).map(Reference::of);
            let html = page.html(reference, submission, status, language, path);
            self.page_response(StatusCode::SERVICE_UNAVAILABLE, status.ask_in_s, html)
        };
        let mut response = match (wanted.kind, answer) {
            (_, answer) if answer.is_in() => repeat_request(path),
            // A ticket would replace the ended seat, by which the next attempt goes first.
            (RequestKind::Other, _) if reply.repeats_late.is_some() => {
                return match reply.repeats_late == Some(true) {
                    true => repeat_request(path),
                    false => responses::turn_away(&self.admission, answer),
                };
            }
            (RequestKind::Other, answer) => responses::turn_away(&self.admission, answer),
            // The answer would expire in the queue, but the user's login at the provider lasts.
            _ if new_login.is_some() => enter_queue(new_login.as_deref().unwrap_or(path)),
            (RequestKind::Page, Answer::Invitation(_)) => enter_queue(path),
            (RequestKind::Page, Answer::Status(status, _)) => {
                let is_logout =
                    wanted.action == Some(Action::Logout) || wanted.logout_sign.is_some();
                let news = [
                    (is_logout, Submission::RefusedLogout),
                    (reply.is_logged_out, Submission::DeliveredLogout),
                ];
                let news = news.into_iter().find_map(|(is_so, it)| is_so.then_some(it));
                let of_form = || {
                    reply
                        .is_delivered
                        .then(|| self.news_of_form(user, headers))?
                };
                page(status, news.or_else(of_form))
            }
            // No redirect: the browser keeps the form for as long as it shows the answer to it.
            (RequestKind::Form, answer) => {
                // The browser gets no receipt, so a reload before its user's turn sends nothing.
                let kept = match reply.receipt {
                    Some(_) => Submission::KeptInDoubt(reply.receipt),
                    None => Submission::kept(wanted),
                };
                self.keep_form(kept, (answer, user), path, headers)
            }
        };
        // Only a request for a page is certain to contain the cookie if there is one. After other requests, an
        // invitation could replace the user's ticket or seat.
        if wanted.kind == RequestKind::Page || !matches!(answer, Answer::Invitation(_)) {
            self.set_cookie(&mut response, answer, user);
        }
        let response = self.unless_unsure(response, user, headers);
        // After a hang-up, another gate answers.
        if response.extensions().get::<HangUp>().is_none() {
            self.watch_refusal(user, answer);
        }
        self.watch_turned_away(entry, (user, wanted), answer, headers);
        response
    }

    fn log_refused(&self, path: &str, sender: Option<IpAddr>) {
        if let Some(path) = path_of_server(path, sender) {
            let cure = cure_for_server(&path);
            let text = format!(
                "a program without cookies is refused at {path}; if a server of yours calls this \
                 path, {cure}"
            );
            self.admission
                .problems
                .note(Warning, "program_refused", text);
        }
        if let Some(path) = self.refused_paths.due(path, self.started.elapsed()) {
            let cure = cure_for_server(&path);
            tracing::warn!(
                path,
                "refused a program without cookies; if a server of yours calls this path, {cure}"
            );
        }
    }

    /// Returns the status of a user whose page is about to get them a place.
    pub fn joining() -> UserStatus {
        UserStatus {
            ask_in_s: Some(responses::INVITATION_PAUSE_S),
            ..UserStatus::new(State::Checking)
        }
    }

    /// Returns the page that shows the status of the place with an id. It leads on to `path`.
    pub fn page(
        &self,
        code: StatusCode,
        (status, id): (&UserStatus, Option<u64>),
        path: &str,
        language: Option<&str>,
        headers: &HeaderMap,
    ) -> Response {
        let page = self.page.load();
        let language = page.language(language, accepted_languages(headers));
        let is_logout = self.requests.load().is_logout(headers, path) && !status.state.is_in();
        let news = match self.admission.is_on_last_page(status, id) {
            true => Some(Submission::LastPage),
            false => is_logout.then_some(Submission::RefusedLogout),
        };
        self.page_response(
            code,
            status.ask_in_s,
            page.html(id.map(Reference::of), news, status, language, path),
        )
    }

    /// Returns the page that tells a user who is in that the portal doesn't answer.
    pub fn outage(
        &self,
        code: StatusCode,
        request: Unanswered<'_>,
        headers: &HeaderMap,
    ) -> Response {
        let page = self.page.load();
        let language = page.language(None, accepted_languages(headers));
        let idle_s = self.admission.idle_s();
        self.page_response(code, None, page.outage(request, idle_s, language))
    }

    /// Returns the page on which a user gives the code of a pass.
    pub fn pass_page(
        &self,
        headers: &HeaderMap,
        language: Option<&str>,
        form: CodeForm<'_>,
    ) -> Response {
        let page = self.page.load();
        let language = page.language(language, accepted_languages(headers));
        self.page_response(StatusCode::OK, None, page.pass(language, form))
    }

    pub(super) fn page_response(
        &self,
        code: StatusCode,
        ask_in_s: Option<u32>,
        html: String,
    ) -> Response {
        let mut response = (code, html).into_response();
        let headers = response.headers_mut();
        for (name, value) in [
            (CONTENT_TYPE, "text/html; charset=utf-8"),
            (X_CONTENT_TYPE_OPTIONS, "nosniff"),
            // Portals return to the `Referer` after a login. `no-referrer` would hide `Origin` too.
            (REFERRER_POLICY, "strict-origin"),
            (VARY, "Accept-Language, Cookie"),
        ] {
            headers.insert(name, HeaderValue::from_static(value));
        }
        headers.insert(CONTENT_SECURITY_POLICY, self.page.load().csp());
        set_retry_after(&mut response, ask_in_s);
        no_store(response)
    }
}
