//! Everything that the endpoints share: admission, the waiting page, and the answers to users who aren't in.

mod balancer;
mod forms;
mod inspection;
mod polled_paths;
mod scripts;
mod stamp;
mod watch;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use api::reference::Reference;
use arc_swap::{ArcSwap, ArcSwapOption};
use axum::http::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, COOKIE, HeaderMap, HeaderValue, REFERRER_POLICY,
    SET_COOKIE, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{StatusCode, request};
use axum::response::{IntoResponse as _, Response};
use client::tokens::{INVITATION_LIFE_S, TOKEN_LIFE_S};

use crate::access_log::AccessLog;
use crate::address::truncated;
use crate::admission::{
    Admission, Answer, Basis, Decision, Question, Reply, StatusCache, TokenChange,
};
use crate::config::{Action, Config};
use crate::metrics::{AnswerCounts, EntryPoint};
use crate::newcomers::Newcomers;
use crate::page::{CodeForm, Page, Submission, Unanswered};
use crate::path_log::{PathLog, cure_for_server, path_of_server};
use crate::problems::Level::Warning;
use crate::readiness::Readiness;
use crate::region::{Carrier, Region};
use crate::request::{
    Outcome, PortalRequest, Receipt, RequestKind, RequestReader, Target, User, X_FORWARDED_HOST,
    accepted_languages, across_sites, has_browser_name, host, is_office, only_over_https, peer,
};
use crate::responses::{self, enter_queue, no_store, repeat_request, set_retry_after};
use crate::server::HangUp;
use crate::trials::Trials;
use crate::user_status::{State, UserStatus};
use polled_paths::PolledPaths;

pub use forms::outcome_of;

/// Path at which a waiting page asks for its turn.
pub const POLL_PATH: &str = "/preau/turn";
/// Everything that the endpoints share.
#[derive(Debug)]
pub struct WaitingRoom {
    /// Name of the pool.
    pub pool: String,
    /// Name of the region.
    pub region_name: String,
    /// Answers questions about the users of all gates.
    pub region: Arc<Region>,
    /// Decides about the users of this gate.
    pub admission: Arc<Admission>,
    /// Latest status of the lease and the queue.
    pub status_cache: Arc<StatusCache>,
    /// The page that users see.
    pub page: ArcSwap<Page>,
    /// Reads requests.
    pub requests: ArcSwap<RequestReader>,
    /// Answers to users, for the metrics.
    pub answers: AnswerCounts,
    /// Whether the gate is about to stop.
    pub readiness: Readiness,
    pub newcomers: Newcomers,
    pub trials: Trials,
    pub polled_paths: PolledPaths,
    /// Whether every page of the portal gets `session.js`.
    pub adds_script: bool,
    /// The origin of the waiting page and that of its portal, if they differ.
    apart: Option<(String, String)>,
    /// Why the gate has no lease yet, and whether the cluster has refused it.
    pub lease_failure: ArcSwapOption<(String, bool)>,
    access_log: ArcSwapOption<AccessLog>,
    refused_paths: PathLog,
    started: Instant,
}

impl WaitingRoom {
    /// Creates a waiting room without a lease.
    pub fn new(
        config: &Config,
        page: Page,
        requests: RequestReader,
        carrier: Option<Arc<dyn Carrier>>,
    ) -> Arc<Self> {
        let status_cache = Arc::default();
        let admission = Arc::new(Admission::new(config, Arc::clone(&status_cache)));
        Arc::new(Self {
            pool: config.pool.clone(),
            region_name: config.region.clone(),
            region: Arc::new(Region::new(config, Arc::clone(&admission), carrier)),
            admission,
            status_cache,
            page: ArcSwap::from_pointee(page),
            requests: ArcSwap::from_pointee(requests),
            answers: AnswerCounts::default(),
            readiness: Readiness::new(config.drain_s),
            newcomers: Newcomers::default(),
            trials: Trials::default(),
            polled_paths: PolledPaths::default(),
            adds_script: config.add_script != Some(false)
                && config.upstream.is_some()
                && !config.observe,
            apart: config
                .session_api
                .as_ref()
                .filter(|_| config.upstream.is_none())
                .and_then(|api| {
                    let portal = api.portals.first()?.url.clone();
                    api.public_url.clone().zip(portal)
                }),
            lease_failure: ArcSwapOption::empty(),
            access_log: ArcSwapOption::empty(),
            refused_paths: PathLog::default(),
            started: Instant::now(),
        })
    }

    /// Opens the access log again, as after its file was rotated.
    pub fn open_access_log(&self, config: &Config) {
        let open = |path: &_| Arc::new(AccessLog::open(path, &self.admission));
        self.access_log
            .store(config.access_log.as_deref().map(open));
    }

    /// Returns the user who makes a request.
    pub fn user(&self, parts: &request::Parts) -> User {
        // The portal has named the user of a request that it relays.
        if let Some(user) = parts.extensions.get::<User>() {
            return user.clone();
        }
        let mut user = self.requests.load().user(peer(parts), &parts.headers);
        self.trials.mark(&mut user, &parts.headers, None);
        // Any host may have got a trial's tag, so it marks only a poll that takes no place.
        user.is_trial |= user.tokens.is_empty()
            && parts.uri.path() == POLL_PATH
            && parts.uri.query().is_none()
            && self.trials.of(&parts.headers).is_some();
        user
    }

    /// Returns the origin of the portal, if a request has come to a host that has only the waiting
    /// page.
    pub fn portal_apart(&self, headers: &HeaderMap) -> Option<&str> {
        let (page, portal) = self.apart.as_ref()?;
        let named = headers
            .get(X_FORWARDED_HOST)
            .and_then(|it| it.to_str().ok());
        let own = page.trim_end_matches('/').split_once("://")?.1;
        let is_here = own.eq_ignore_ascii_case(named.unwrap_or_else(|| host(headers)));
        (is_here && page != portal).then(|| portal.trim_end_matches('/'))
    }

    /// Reads a request to the portal: who makes it, and for what.
    pub fn portal_request(
        &self,
        entry: EntryPoint,
        peer: Option<SocketAddr>,
        target: Option<&Target<'_>>,
        headers: &HeaderMap,
    ) -> (User, PortalRequest) {
        let (reader, admission) = (self.requests.load(), &self.admission);
        let (mut user, mut wanted) = reader.portal_request(peer, target, headers);
        self.trials
            .mark(&mut user, headers, wanted.rule.map(|it| it.1));
        if user.is_trial {
            // The visit has a seat meanwhile, and only leaves its cookies out.
            if !headers.contains_key(COOKIE) {
                wanted.action = Some(Action::Bypass);
            }
        } else if reader.is_logout_link(&wanted)
            || wanted.logout_sign.is_some() && !admission.has_steady_seat(&user)
        {
            let has_others = reader.cookies.has_others(headers, user.over_https);
            admission.allow_logout(&user, &mut wanted, has_others, entry == EntryPoint::Proxy);
        } else if let Some(target) = target.filter(|_| wanted.is_script()) {
            self.mark_script(&user, &mut wanted, target);
        } else if let Some(sign) = target.and_then(|_| reader.check_sign(&user, &wanted, headers))
            && admission.passes_as_check(&user, &wanted, sign)
            && self.can_serve().is_ok()
        {
            wanted.action = Some(Action::Bypass);
        }
        (user, wanted)
    }

    /// Counts and logs an answer, and books the poll that it asks for.
    pub fn record(&self, entry: EntryPoint, answer: &Answer, user: &User) {
        self.record_as(entry, answer.state_name(), answer, user);
    }

    /// Decides about a request to the portal, and records the decision if the request passes.
    pub async fn decide(
        &self,
        entry: EntryPoint,
        user: &mut User,
        wanted: &PortalRequest,
    ) -> Reply {
        if self.admission.pass_seated(user, wanted) {
            let reply = Reply::from(Decision::pass(Basis::Session));
            self.record(entry, &reply.answer, user);
            self.note_decision(entry, user, wanted, &reply);
            return reply;
        }
        // Boxed, so that the requests of seated users don't carry its large state.
        let mut reply = Box::pin(self.ask(entry, user, wanted)).await;
        if reply.answer.is_in() {
            self.record_as(entry, reply.basis.name(&reply.answer), &reply.answer, user);
            if matches!(reply.basis, Basis::Session) {
                self.admission.remember_seated(user, &reply.answer);
            }
            let outcome = Outcome::Unknown;
            user.receipt = reply.receipt.map(|number| Receipt { number, outcome });
        }
        self.note_decision(entry, user, wanted, &reply);
        if entry != EntryPoint::Proxy {
            reply.basis.detach();
        }
        reply
    }

    fn note_decision(&self, entry: EntryPoint, user: &User, wanted: &PortalRequest, reply: &Reply) {
        if !user.is_trial {
            self.watch_page(wanted, reply);
        }
        if reply.answer.is_in() && wanted.kind == RequestKind::Other {
            self.watch_script(user, wanted);
        } else if self.adds_script
            && let Some(id) = reply.answer.id_of(user)
        {
            self.admission.note_page(id);
        }
        self.log_decision(entry, user, wanted, reply);
    }

    /// Adds a decision to the access log.
    pub fn log_decision(
        &self,
        entry: EntryPoint,
        user: &User,
        wanted: &PortalRequest,
        reply: &Reply,
    ) {
        if let Some(log) = &*self.access_log.load() {
            log.add(entry, user, wanted, reply);
        }
    }

    async fn ask(&self, entry: EntryPoint, user: &mut User, wanted: &PortalRequest) -> Reply {
        let explains = entry != EntryPoint::Auth;
        let question = Question::Decide {
            wanted: wanted.clone(),
            explains,
        };
        if wanted.is_speculation && self.admission.observer.is_none() {
            // The browser asks again if its user wants the page, and only that may count as a step.
            if !matches!(wanted.action, Some(Action::Background | Action::Bypass)) {
                return Decision::from(Answer::Invitation(None)).into();
            }
            // The table has a seat only if a request has lately passed on it at this gate.
            if self.admission.has_steady_seat(user) {
                return Decision::pass(Basis::Session).into();
            }
            return self.region.ask(&mut user.as_stranger(), question).await;
        }
        let reply = self.region.ask(user, question).await;
        // An open account on a shared computer is worse than a slot that stays taken.
        let is_cut = reply.answer.state_name() == State::Unreachable.name();
        let is_browser = wanted.step.is_some() || wanted.is_browser;
        match is_cut && wanted.is_logout_page && is_browser {
            true => Decision::pass(Basis::Bypass).into(),
            false => reply,
        }
    }

    /// Returns the reply for a request that [`WaitingRoom::decide`] has just refused.
    pub async fn explain(&self, user: &mut User, wanted: &PortalRequest) -> Reply {
        if wanted.is_speculation {
            return Decision::from(Answer::Invitation(None)).into();
        }
        let question = Question::Explain(wanted.clone());
        self.region.ask(user, question).await
    }

    fn record_as(&self, entry: EntryPoint, state: &'static str, answer: &Answer, user: &User) {
        if !user.is_trial {
            self.answers.count(entry, state);
            self.watch_answer(user, answer);
        }
        // A proxy that reads only the status doesn't tell the user when to poll.
        if entry != EntryPoint::Auth {
            self.admission.book_next_poll(answer, user);
        }
        tracing::debug!(
            entry_point = entry.name(),
            state,
            from = user.address.map(truncated).map(tracing::field::display),
            "answered a user"
        );
    }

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
                let kept = reply
                    .receipt
                    .map_or(Submission::kept(wanted), |_| Submission::KeptInDoubt);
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

    fn page_response(&self, code: StatusCode, ask_in_s: Option<u32>, html: String) -> Response {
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

    /// Returns the `Set-Cookie` header that gives a user their new token, if there is one.
    pub fn cookie(&self, answer: &Answer, user: &User) -> Option<HeaderValue> {
        if user.skip_cookie {
            return None;
        }
        let cookies = &self.requests.load().cookies;
        let cookie = match answer {
            // Proxies pass on only one cookie. The user's old token is good for the rest.
            _ if user.drops_pass && answer.is_in() => cookies.set_pass("", 0, user.over_https),
            Answer::Invitation(None) => {
                let invitation = self.admission.new_invitation()?;
                cookies.set(&invitation, INVITATION_LIFE_S, user.over_https)
            }
            Answer::Status(_, TokenChange::Replace { token, max_age_s }) => {
                cookies.set(token, *max_age_s, user.over_https)
            }
            Answer::Status(_, TokenChange::Keep) if let Some(receipt) = user.receipt => {
                cookies.set_receipt(receipt, user.over_https)
            }
            // A trial checks at each step that a new cookie would arrive.
            Answer::Status(_, TokenChange::Keep) if user.is_trial => {
                let token = user
                    .tokens
                    .first()
                    .cloned()
                    .or_else(|| self.admission.new_invitation())?;
                cookies.set(&token, TOKEN_LIFE_S, user.over_https)
            }
            Answer::Invitation(Some(_)) | Answer::Status(_, TokenChange::Keep) => None,
        };
        Self::for_browser(cookie, user)
    }

    /// Gives a cookie the attributes that suit a user's browser.
    pub fn for_browser(cookie: Option<HeaderValue>, user: &User) -> Option<HeaderValue> {
        match user.cookie_crosses_sites {
            true => across_sites(cookie?),
            false if user.hides_https => only_over_https(&cookie?),
            false => cookie,
        }
    }

    /// Adds the header of [`WaitingRoom::cookie`] to a response.
    pub fn set_cookie(&self, response: &mut Response, answer: &Answer, user: &User) {
        if let Some(cookie) = self.cookie(answer, user) {
            response.headers_mut().append(SET_COOKIE, cookie);
        }
    }

    /// Lets the browser delete the user's token.
    pub fn delete_cookie(&self, response: &mut Response, user: &User) {
        // A browser keeps a partitioned cookie apart from an ordinary one, and may have both.
        let ordinary = self.requests.load().cookies.delete(user.over_https);
        let partitioned = ordinary.clone().filter(|_| user.cookie_crosses_sites);
        for cookie in ordinary
            .into_iter()
            .chain(partitioned.and_then(across_sites))
        {
            response.headers_mut().append(SET_COOKIE, cookie);
        }
    }
}

#[cfg(test)]
impl WaitingRoom {
    /// Creates a waiting room for tests.
    pub fn for_test(config: &Config) -> Arc<Self> {
        let page = Page::new(&config.page, config.poll_timeout_s).unwrap();
        Self::new(config, page, RequestReader::new(config).unwrap(), None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_get_a_cookie_only_for_a_new_token() {
        let room = WaitingRoom::for_test(&Config::new("ent", "normandie", Vec::new()));
        let (user, status) = (User::default(), UserStatus::new(State::Seated));
        let cookie = |answer: Answer, user: &User| room.cookie(&answer, user);
        assert_eq!(cookie(Answer::Invitation(Some("a".into())), &user), None);
        assert_eq!(cookie(status.clone().into(), &user), None);
        let change = TokenChange::Replace {
            token: "a".into(),
            max_age_s: 60,
        };
        let replaced = Answer::Status(status, change);
        assert!(cookie(replaced.clone(), &user).is_some());
        let image = User {
            skip_cookie: true,
            ..user
        };
        assert_eq!(cookie(replaced, &image), None);
    }
}
