//! Everything that the endpoints share: it reads a request, asks admission, and records the answer.

mod balancer;
mod cookie;
mod forms;
mod inspection;
mod pages;
mod polled_paths;
mod scripts;
mod stamp;
mod watch;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use arc_swap::{ArcSwap, ArcSwapOption};
use axum::http::header::{COOKIE, HeaderMap};
use axum::http::request;
use client::tokens::unverified_id;

use crate::access_log::AccessLog;
use crate::address::truncated;
use crate::admission::{
    Admission, Answer, Basis, Decision, Question, Reply, StatusCache, TokenChange,
};
use crate::config::{Action, Config};
use crate::metrics::{AnswerCounts, EntryPoint};
use crate::newcomers::Newcomers;
use crate::page::Page;
use crate::path_log::PathLog;
use crate::readiness::Readiness;
use crate::region::{Carrier, Region};
use crate::request::{
    Outcome, PortalRequest, Receipt, RequestKind, RequestReader, Target, User, X_FORWARDED_HOST,
    host, peer,
};
use crate::trials::Trials;
use crate::user_status::State;
use polled_paths::PolledPaths;

pub use forms::WatchedForm;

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
        let reader = self.requests.load();
        let mut user = reader.user(peer(parts), &parts.headers, &|it| self.owner(it));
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
        let owner = |it: &str| self.owner(it);
        let (mut user, mut wanted) = reader.portal_request(peer, target, headers, &owner);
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
        let shown = user.tokens.first().filter(|_| user.shows_seat());
        let shown = shown.and_then(|it| unverified_id(it));
        // Boxed, so that the requests of seated users don't carry its large state.
        let mut reply = Box::pin(self.ask(entry, user, wanted)).await;
        if reply.answer.is_in() {
            self.record_as(entry, reply.basis.name(&reply.answer), &reply.answer, user);
            if matches!(reply.basis, Basis::Session) {
                self.admission.remember_seated(user, &reply.answer);
            }
            let outcome = Outcome::Unknown;
            user.receipt = reply.receipt.map(|number| Receipt { number, outcome });
            // A proxy passes on only one cookie, and the next request can renew the seat.
            if user.receipt.is_some()
                && reply.answer.id_of(user) == shown
                && let Answer::Status(_, change) = &mut reply.answer
            {
                *change = TokenChange::Keep;
            }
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
}

#[cfg(test)]
impl WaitingRoom {
    /// Creates a waiting room for tests.
    pub fn for_test(config: &Config) -> Arc<Self> {
        let page = Page::new(&config.page, config.poll_timeout_s).unwrap();
        Self::new(config, page, RequestReader::new(config).unwrap(), None)
    }
}
