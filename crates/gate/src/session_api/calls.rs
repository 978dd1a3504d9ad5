//! The calls, whichever way they come. `check` has that call.

use std::sync::Arc;

use axum::Router;
use axum::http::HeaderMap;
use client::tokens::Kind;
use client::{FrontEnd, UserKey};
use front_end::queue::Step;
use tonic::{Request, Response, Status};

use super::local::LocalPortals;
use super::portals::Caller;
use super::v1::session_service_server::SessionService;
use super::v1::{
    AcquireRequest, AcquireResponse, CheckRequest, CheckResponse, EndingSession, ReleaseRequest,
    ReleaseResponse, TouchRequest, TouchResponse,
};
use crate::admission::{Answer, Question};
use crate::config::SessionApi;
use crate::metrics::EntryPoint;
use crate::request::User;
use crate::routes::link::Link;
use crate::user_status::{State, UserStatus};
use crate::waiting_room::WaitingRoom;

const MAX_KEY_BYTES: usize = 256;
const MAX_USERS: usize = 1_000;
/// Longest time for which a portal needn't ask about a user who is in, in seconds.
const MAX_ASK_IN_S: u64 = 60;
/// The gate sees no activity meanwhile, so that time is at most a quarter of the idle limit.
pub const UNSEEN_PART: u64 = 4;
/// Most characters of a caller's text in an error.
const QUOTED_CHARS: usize = 200;

/// Carries out the calls.
pub struct Calls {
    pub room: Arc<WaitingRoom>,
    /// Origin of the waiting page; empty if it is that of the portal.
    pub public_url: String,
    /// The pages that portals relay.
    pub pages: Router,
    /// The portals of a local gate.
    pub local: Option<Arc<LocalPortals>>,
}

impl Calls {
    pub fn new(
        room: Arc<WaitingRoom>,
        config: &SessionApi,
        local: Option<Arc<LocalPortals>>,
    ) -> Self {
        let public_url = origin(config.public_url.as_deref()).to_owned();
        Self {
            pages: crate::routes::for_portals(&room),
            room,
            public_url,
            local,
        }
    }

    pub async fn acquire(
        &self,
        Caller { portal, .. }: &Caller,
        request: AcquireRequest,
        waits: bool,
    ) -> Result<AcquireResponse, Status> {
        let key = key(|| "user".into(), &request.user)?;
        let Some(front_end) = self.front_end().await? else {
            return Ok(describe(&UserStatus::new(State::Seated), u64::MAX));
        };
        let had_seat = Kind::of(&request.token) == Some(Kind::Seat);
        let mut user = User {
            step: request.at_work.map(step),
            class: class(front_end, request.class)?,
            tokens: vec![request.token],
            ..User::default()
        };
        let region = &self.room.region;
        let question = match waits {
            true => Question::Enter,
            false => Question::Arrive,
        };
        let reply = region.ask_by_key(front_end, key, &mut user, question).await;
        self.room.record(EntryPoint::Portal, &reply.answer, &user);
        // After "unavailable", the portal asks another gate.
        if reply.answer.state_name() != State::Unreachable.name() {
            self.room.watch_refusal(&user, &reply.answer);
        }
        let state = reply.answer.state_name();
        tracing::debug!(portal = portal.name, state, "a portal asked for a session");
        let status = match &reply.answer {
            Answer::Status(status, _) if status.state != State::Unreachable => status,
            _ => return Err(unsure()),
        };
        let mut response = describe(status, reply.covered_s);
        response.may_submit |= had_seat || reply.was_just_in.unwrap_or(true);
        let token = reply.answer.token_of(&user);
        if !response.admitted {
            let portal = origin(portal.url.as_deref());
            let link = Link::new(key, token.cloned(), user.class.clone(), portal);
            let page = link.page(front_end, &request.return_path);
            let page = page.ok_or_else(|| Status::unavailable("the gate has no random bytes"))?;
            response.wait_url = format!("{}{page}", self.public_url);
        }
        response.token = token.cloned().unwrap_or_default();
        Ok(response)
    }

    pub async fn touch(
        &self,
        Caller { portal, .. }: &Caller,
        TouchRequest { users }: TouchRequest,
    ) -> Result<TouchResponse, Status> {
        if users.len() > MAX_USERS {
            let why = format!("{} given, expected at most {MAX_USERS}", users.len());
            return Err(Status::invalid_argument(format!("users: {why}")));
        }
        let keys = users.iter().enumerate();
        let keys = keys.map(|(at, user)| key(|| format!("users[{at}]"), user));
        let keys = keys.collect::<Result<Vec<_>, _>>()?;
        let Some(front_end) = self.front_end().await? else {
            return Ok(TouchResponse::default());
        };
        // A gate behind a cut may have sessions that the other gates don't know.
        let was_sure = reaches_all(front_end);
        let sessions = self.room.region.touch(front_end, &keys).await;
        tracing::debug!(portal = portal.name, users = keys.len(), "users are active");
        let now_s = front_end.status().second;
        let unknown_ends_s = (was_sure && reaches_all(front_end)).then_some(now_s);
        let ending = users
            .into_iter()
            .zip(sessions)
            .filter_map(|(user, session)| {
                let ends_s =
                    session.map_or(unknown_ends_s, |it| it.ends_s.filter(|_| it.notice))?;
                let left_s = ends_s.saturating_sub(now_s);
                Some(EndingSession { user, left_s })
            });
        let ending = ending.collect();
        Ok(TouchResponse { ending })
    }

    pub async fn release(
        &self,
        Caller { portal, .. }: &Caller,
        request: ReleaseRequest,
    ) -> Result<ReleaseResponse, Status> {
        let key = key(|| "user".into(), &request.user)?;
        if let Some(front_end) = self.front_end().await?
            && !self.room.region.release(front_end, key).await
        {
            return Err(cut_from_region());
        }
        if let Some(local) = &self.local {
            local.note_logout(request.user, key);
        }
        tracing::debug!(portal = portal.name, "a user has left");
        Ok(ReleaseResponse {})
    }

    /// Returns the queue; `None` if the gate only observes, and lets all users in.
    pub async fn front_end(&self) -> Result<Option<&FrontEnd>, Status> {
        if !self.room.region.takes_users().await {
            return Err(cut_from_region());
        }
        let admission = &self.room.admission;
        match admission.front_end() {
            None if admission.observer.is_none() => {
                Err(no_lease(self.room.lease_failure.load().as_deref()))
            }
            front_end => Ok(front_end),
        }
    }
}

#[tonic::async_trait]
impl SessionService for Calls {
    async fn check(
        &self,
        request: Request<CheckRequest>,
    ) -> Result<Response<CheckResponse>, Status> {
        let waits = may_wait(request.metadata().as_ref());
        let (portal, request) = with_caller(request)?;
        Self::check(self, &portal, request, waits)
            .await
            .map(Into::into)
    }

    async fn acquire(
        &self,
        request: Request<AcquireRequest>,
    ) -> Result<Response<AcquireResponse>, Status> {
        let waits = may_wait(request.metadata().as_ref());
        let (portal, request) = with_caller(request)?;
        Self::acquire(self, &portal, request, waits)
            .await
            .map(Into::into)
    }

    async fn touch(
        &self,
        request: Request<TouchRequest>,
    ) -> Result<Response<TouchResponse>, Status> {
        let (portal, request) = with_caller(request)?;
        Self::touch(self, &portal, request).await.map(Into::into)
    }

    async fn release(
        &self,
        request: Request<ReleaseRequest>,
    ) -> Result<Response<ReleaseResponse>, Status> {
        let (portal, request) = with_caller(request)?;
        Self::release(self, &portal, request).await.map(Into::into)
    }
}

/// Whether every gate that may let users in has answered its last pull, and this one has its own
/// sessions.
fn reaches_all(front_end: &FrontEnd) -> bool {
    front_end.shared().with(|gate, now| {
        let mut awaited = gate.peers().filter(|it| it.1.is_awaited());
        awaited.all(|it| it.1.is_reachable()) && gate.unconfirmed_lease(now).is_none()
    })
}

pub const fn step(is_at_work: bool) -> Step {
    if is_at_work {
        Step::Work
    } else {
        Step::EndOfWork
    }
}

/// Reads the caller's preference (RFC 7240).
pub fn may_wait(headers: &HeaderMap) -> bool {
    headers.get("prefer").is_none_or(|it| it != "wait=0")
}

fn with_caller<T>(request: Request<T>) -> Result<(Arc<Caller>, T), Status> {
    let (_, mut extensions, message) = request.into_parts();
    let portal = extensions.remove();
    let portal = portal.ok_or_else(|| Status::unauthenticated("the call has no portal"))?;
    Ok((portal, message))
}

/// `covered_s` is the time for which a user who is in is sure of their slot.
fn describe(status: &UserStatus, covered_s: u64) -> AcquireResponse {
    let admitted = status.state.is_in();
    AcquireResponse {
        admitted,
        may_submit: admitted,
        state: status.state.name().into(),
        ask_in_s: match admitted {
            true => (covered_s / UNSEEN_PART).min(MAX_ASK_IN_S) as u32,
            false => status.ask_in_s.unwrap_or(1),
        },
        left_s: status.left_s.filter(|_| admitted),
        ahead: status.ahead.map(|it| it.try_into().unwrap_or(u32::MAX)),
        wait_p50_s: status.wait.map(|wait| wait.p50_s),
        wait_p90_s: status.wait.map(|wait| wait.p90_s),
        reason: status.reason.clone(),
        ..AcquireResponse::default()
    }
}

pub fn key(field: impl FnOnce() -> String, user: &str) -> Result<UserKey, Status> {
    if (1..=MAX_KEY_BYTES).contains(&user.len()) {
        return Ok(UserKey::new(user));
    }
    let (field, bytes) = (field(), user.len());
    Err(Status::invalid_argument(format!(
        "{field}: {bytes} bytes given, expected 1 to {MAX_KEY_BYTES}, such as a hash of the id"
    )))
}

fn class(front_end: &FrontEnd, class: String) -> Result<Option<String>, Status> {
    if class.is_empty()
        || front_end
            .shared()
            .inspect(|it| it.best_class(std::iter::once(&class)))
            .is_some()
    {
        return Ok(Some(class).filter(|class| !class.is_empty()));
    }
    let (given, known) = (shortened(&class), front_end.classes().join(", "));
    Err(Status::invalid_argument(format!(
        "class: \"{given}\" given, expected none or one of the pool's: {known}"
    )))
}

fn cut_from_region() -> Status {
    Status::unavailable("the gate is cut from its region; ask another gate, and see its /readyz")
}

pub fn unsure() -> Status {
    Status::unavailable(
        "this gate is cut from the user's gate or from the cluster, and can't tell whether the \
         user is in; call another one",
    )
}

fn no_lease(failure: Option<&(String, bool)>) -> Status {
    let why = failure.map_or_else(String::new, |it| format!(" ({})", it.0));
    Status::unavailable(format!(
        "this gate has no lease from the cluster{why}; call another one"
    ))
}

pub fn origin(url: Option<&str>) -> &str {
    url.unwrap_or_default().trim_end_matches('/')
}

/// Returns the start of a caller's text, fit for an error that the portal will log.
pub fn shortened(text: &str) -> String {
    let start = text.chars().take(QUOTED_CHARS);
    start
        .map(|c| if c.is_control() { '\u{fffd}' } else { c })
        .collect()
}
