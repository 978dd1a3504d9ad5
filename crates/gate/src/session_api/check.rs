//! `Check`: the whole decision about a portal's request, so that a library holds no rule.

use std::convert::Infallible;
use std::pin::pin;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{Request, StatusCode, Uri};
use axum::response::{Html, IntoResponse as _, Response};
use client::tokens::{Kind, TOKEN_LIFE_S, unverified_id};
use client::{FrontEnd, UserKey};
use front_end::queue::{JUST_IN_S, Step};
use tonic::Status;
use tower::ServiceExt as _;

use super::calls::{Calls, UNSEEN_PART, key, origin, step, unsure};
use super::portals::Caller;
use super::proof::Proof;
use super::relay;
use super::v1::{CheckRequest, CheckResponse};
use crate::admission::{Activity, Answer, Decision, Question, Reply};
use crate::config::Action;
use crate::metrics::EntryPoint;
use crate::page::Submission;
use crate::request::{
    Content, Outcome, PortalRequest, Receipt, Relay, RequestKind, Target, User, host, peer,
};
use crate::responses::{self, no_store, refuse_speculation, see_other, set_retry_after};
use crate::routes::link::Link;
use crate::user_status::{State, UserStatus};

/// Longest time for which a user passes without a call, in seconds. A logout on another device
/// goes unnoticed for as long.
const MAX_CACHE_S: u32 = 15;
const MAX_SESSION_BYTES: usize = 256;
/// For a form whose waiting page is on another host. After a redirect, the browser would forget it.
const KEPT_PAGE: &str = include_str!("../../templates/kept.html");

/// One call, once it is read.
struct Call<'a> {
    caller: &'a Caller,
    request: &'a CheckRequest,
    head: Parts,
    last: Proof,
    may_wait: bool,
}

impl Calls {
    /// Decides about a request. Unless the portal `waits` gladly, one call of it at a time may.
    pub async fn check(
        &self,
        caller: &Caller,
        request: CheckRequest,
        waits: bool,
    ) -> Result<CheckResponse, Status> {
        if request.session.len() > MAX_SESSION_BYTES {
            let bytes = request.session.len();
            return Err(Status::invalid_argument(format!(
                "session: {bytes} bytes given, expected at most {MAX_SESSION_BYTES}, such as a hash"
            )));
        }
        let is_named = !request.user.is_empty() || request.uri.is_empty();
        let key = is_named.then(|| key(|| "user".into(), &request.user));
        let names = (&*request.user, &*request.session);
        let last = caller.signer.open(names, &request.proof, request.unix_s);
        let last = last.unwrap_or_default();
        // A user who is in would only keep a newcomer from the turn.
        let both = self
            .room
            .admission
            .front_end()
            .zip(unverified_id(&last.token));
        let is_in = || both.is_some_and(|(it, id)| it.shared().is_let_in(id));
        let turn = (!request.uri.is_empty() && !is_in())
            .then(|| caller.turn.try_acquire().ok())
            .flatten();
        let call = Call {
            caller,
            request: &request,
            head: relay::head(&request)?,
            last,
            may_wait: waits || turn.is_some(),
        };
        match (relay::own_page(&request), key.transpose()?) {
            (Some(path), key) => Ok(Box::pin(self.show_page(call, path, key)).await),
            (None, None) => Ok(passes()),
            (None, Some(key)) => match self.front_end().await? {
                Some(front_end) => self.decide(front_end, call, key).await,
                None => Ok(passes()),
            },
        }
    }

    async fn show_page(&self, call: Call<'_>, path: &str, key: Option<UserKey>) -> CheckResponse {
        let mut user = self.room.user(&call.head);
        if let Some(key) = key {
            user = call.named(user, key);
        }
        let (may_wait, over_https) = (call.may_wait, user.over_https);
        user.relay = Some(Relay { may_wait });
        let mut request = Request::from_parts(call.head, Body::from(call.request.body.clone()));
        *request.uri_mut() = path.parse::<Uri>().unwrap_or_default();
        request.extensions_mut().insert(user);
        let is_leaving = request.uri().path() == "/preau/leave";
        let Ok::<_, Infallible>(response) = self.pages.clone().oneshot(request).await;
        let has_left = is_leaving && response.status().is_redirection();
        let mut verdict = relay::verdict(response, &call.request.base).await;
        if has_left {
            let deletion = call.caller.signer.set_cookie("", over_https);
            verdict.headers.push(deletion);
        }
        verdict
    }

    async fn decide(
        &self,
        front_end: &FrontEnd,
        call: Call<'_>,
        key: UserKey,
    ) -> Result<CheckResponse, Status> {
        let (room, request, headers) = (&self.room, call.request, &call.head.headers);
        let target = Target {
            method: call.head.method.clone(),
            host: host(headers),
            uri: request.uri.as_bytes(),
            content: Content::Unseen,
        };
        let reader = room.requests.load_full();
        let (user, mut wanted) =
            reader.portal_request(peer(&call.head), Some(&target), headers, &|it| {
                room.owner(it)
            });
        wanted.is_start |= request.starts_work;
        // A portal has vouched for this user, so the limits by address don't apply.
        let mut user = User {
            address: None,
            step: request.at_work.map(step).or(wanted.step),
            ..call.named(user, key)
        };
        match wanted.action {
            Some(Action::Bypass) => return Ok(passes()),
            Some(Action::Logout) if !wanted.is_cross_site => {
                // The page passes anyway: an open account is worse than an idle slot.
                let looked = Box::pin(self.ask(front_end, &mut user, LOOK)).await?;
                let was_in = looked.answer.is_in();
                if was_in || wanted.is_logout_page {
                    Box::pin(room.region.release(front_end, key)).await;
                    return Ok(call.with_proof(passes(), None, &user));
                }
            }
            _ if wanted.is_speculation && request.at_work.is_some() => {
                return Ok(relay::verdict(refuse_speculation(), "").await);
            }
            _ => {}
        }
        let question = match request.was_active {
            Some(true) => Question::Check(Activity::User),
            Some(false) => LOOK,
            None if wanted.is_speculation || wanted.action == Some(Action::Background) => LOOK,
            None if call.may_wait => Question::Enter,
            None => Question::Arrive,
        };
        let begins = !matches!(question, Question::Check(_));
        let asked = {
            // By reference, or this future would hold that large one three times.
            let asked = pin!(self.ask(front_end, &mut user, question.clone()));
            room.admission
                .unless_sent_again(Some(&request.user), &wanted, asked)
                .await
        };
        let mut reply = match asked {
            Ok(reply) => reply?,
            Err(refusal) => Decision::from(*refusal).into(),
        };
        let is_ending = reply.answer.state_name() == State::Ending.name();
        if begins && is_ending && wanted.kind != RequestKind::Other {
            // A limit takes effect at the next page, unless that answers a form.
            wanted.step = user.step;
            let (wanted, explains) = (wanted.clone(), false);
            let mut seated = user.clone();
            seated.tokens = Vec::from_iter(reply.answer.token_of(&user).cloned());
            Box::pin(
                room.region
                    .ask(&mut seated, Question::Decide { wanted, explains }),
            )
            .await;
            reply = Box::pin(self.ask(front_end, &mut user, question)).await?;
        }
        if begins {
            room.record(EntryPoint::Portal, &reply.answer, &user);
            room.watch_refusal(&user, &reply.answer);
        }
        if !request.uri.is_empty() {
            room.log_decision(EntryPoint::Portal, &user, &wanted, &reply);
        }
        let mut proof = Proof {
            made_s: request.unix_s,
            token: reply.answer.token_of(&user).cloned().unwrap_or_default(),
            late_until_s: call.late_until_s(),
            ..Proof::default()
        };
        let mut verdict = match &reply.answer {
            Answer::Status(status, _) if status.state.is_in() => {
                let at_work = match user.step {
                    Some(Step::Work) => Some(true),
                    Some(Step::EndOfWork) => Some(false),
                    _ => call.last.at_work,
                };
                proof.fresh_for_s = fresh_for_s(front_end, status, &reply);
                // The user's gate may be another one, whose copy has yet to list the seat.
                proof.kept_for_s = kept_for_s(front_end, &proof.token).max(proof.fresh_for_s);
                (proof.at_work, proof.late_until_s) = (at_work, 0);
                if !request.uri.is_empty() && reader.has_steps(target.host) {
                    proof.fresh_for_s = 0;
                }
                if let Some(local) = &self.local {
                    local.note_user(key, request.uri.is_empty());
                }
                CheckResponse {
                    cache_s: proof.fresh_for_s,
                    ends_in_s: status.left_s.filter(|_| status.state == State::Ending),
                    ..passes()
                }
            }
            _ if request.uri.is_empty() => CheckResponse::default(),
            _ if wanted.is_speculation => return Ok(relay::verdict(refuse_speculation(), "").await),
            _ if call.is_late_work(&wanted, &reply) && begins => passes(),
            _ => {
                let response = self.turn_away(front_end, &call, (&user, &wanted), &reply.answer);
                let verdict = relay::verdict(response.ok_or_else(unsure)?, &request.base).await;
                // The ended seat still has to let a form pass.
                if !begins {
                    return Ok(verdict);
                }
                verdict
            }
        };
        // With a `public_url`, the portal may not relay the page that keeps a repeated form.
        if verdict.passes && begins && self.public_url.is_empty() {
            let is_hurried = is_ending || !reply.answer.is_in();
            match room.admission.pass_named_once(key, &wanted, is_hurried) {
                Ok(None) => {}
                Ok(Some(number)) => {
                    let outcome = Outcome::Unknown;
                    for cookie in room.receipt_cookies(Receipt { number, outcome }, &user) {
                        let cookie = String::from_utf8_lossy(cookie.as_bytes());
                        verdict.headers.push(format!("set-cookie: {cookie}"));
                    }
                    // A cached verdict would let the same form pass again.
                    (proof.fresh_for_s, verdict.cache_s) = (0, 0);
                }
                Err(missed) => {
                    let kept = Submission::KeptInDoubt(Some(missed));
                    let page = self.keep_form(front_end, &call, kept, (&reply.answer, &user));
                    verdict = relay::verdict(page.ok_or_else(unsure)?, &request.base).await;
                    proof.fresh_for_s = 0;
                }
            }
        }
        Ok(call.with_proof(verdict, Some(proof), &user))
    }

    async fn ask(
        &self,
        front_end: &FrontEnd,
        user: &mut User,
        question: Question,
    ) -> Result<Reply, Status> {
        let (region, key) = (&self.room.region, user.key.ok_or_else(unsure)?);
        // Only a request that may begin a session is a step in it.
        user.step = user
            .step
            .filter(|_| !matches!(question, Question::Check(_)));
        let reply = region.ask_by_key(front_end, key, user, question).await;
        // The portal keeps its users in while no gate answers, so the only gate must say no.
        let is_unsure = reply.answer.state_name() == State::Unreachable.name();
        match is_unsure && region.is_shared() && !region.is_only_gate() {
            true => Err(unsure()),
            false => Ok(reply),
        }
    }

    /// Returns the response for a user who isn't in; `None` if the gate has no random bytes.
    fn turn_away(
        &self,
        front_end: &FrontEnd,
        call: &Call<'_>,
        (user, wanted): (&User, &PortalRequest),
        answer: &Answer,
    ) -> Option<Response> {
        let room = &self.room;
        if wanted.kind == RequestKind::Other || wanted.action == Some(Action::Background) {
            // Without its token: an app would take that for one to send.
            let status = match answer {
                Answer::Status(status, _) => status.clone(),
                Answer::Invitation(_) => UserStatus::new(State::Over),
            };
            return Some(responses::turn_away(&room.admission, &status.into()));
        }
        if wanted.kind == RequestKind::Form && self.public_url.is_empty() {
            return self.keep_form(front_end, call, Submission::kept(wanted), (answer, user));
        }
        let link = call.link(answer, user)?;
        if wanted.kind == RequestKind::Page {
            let page = link.page(front_end, &wanted.path)?;
            return Some(see_other(&format!("{}{page}", self.public_url)));
        }
        let url = format!("{}{}", self.public_url, link.page(front_end, &call.home())?);
        let page = KEPT_PAGE.replace("{url}", &url.replace('&', "&amp;"));
        let mut response = (StatusCode::SERVICE_UNAVAILABLE, Html(page)).into_response();
        if let Answer::Status(status, _) = answer {
            set_retry_after(&mut response, status.ask_in_s);
        }
        Some(no_store(response))
    }

    /// Returns the page that keeps a form, at the portal's own address.
    fn keep_form(
        &self,
        front_end: &FrontEnd,
        call: &Call<'_>,
        kept: Submission,
        (answer, user): (&Answer, &User),
    ) -> Option<Response> {
        let to = call.link(answer, user)?.way_back(front_end, &call.home())?;
        let headers = &call.head.headers;
        Some(self.room.keep_form(kept, (answer, user), &to, headers))
    }
}

/// Neither begins a session nor keeps one alive.
const LOOK: Question = Question::Check(Activity::Background);

impl Call<'_> {
    /// Puts the portal's word in place of the cookies and the login that the gate would go by.
    fn named(&self, user: User, key: UserKey) -> User {
        let class = Some(self.request.class.clone()).filter(|it| !it.is_empty());
        User {
            key: Some(key),
            tokens: Vec::from_iter(Some(self.last.token.clone()).filter(|it| !it.is_empty())),
            class: class.or(user.class),
            person: None,
            credential: None,
            skip_cookie: true,
            ..user
        }
    }

    /// Returns the link by which the gate's pages know the user.
    fn link(&self, answer: &Answer, user: &User) -> Option<Link> {
        let portal = origin(self.caller.portal.url.as_deref());
        let token = answer.token_of(user).filter(|_| !answer.is_gone()).cloned();
        Some(Link::new(user.key?, token, user.class.clone(), portal))
    }

    /// Returns where a form's waiting page leads back to. It does so with a GET, which the form's
    /// own address may not take.
    fn home(&self) -> String {
        format!("{}/", self.request.base)
    }

    /// Returns until when a user who isn't in may submit. Only the gate of their session knows that
    /// otherwise, and their ticket may be another one's.
    fn late_until_s(&self) -> u32 {
        match Kind::of(&self.last.token) {
            Some(Kind::Seat) => self.request.unix_s.saturating_add(JUST_IN_S),
            _ => self.last.late_until_s,
        }
    }

    /// Whether a request hands in the work of a session that has just ended.
    fn is_late_work(&self, wanted: &PortalRequest, reply: &Reply) -> bool {
        let was_in = self.request.unix_s < self.late_until_s() || reply.was_just_in == Some(true);
        // A start passes only if the questions after it would.
        was_in && wanted.is_submission && !wanted.is_start && !wanted.is_login
    }

    fn with_proof(
        &self,
        mut to: CheckResponse,
        proof: Option<Proof>,
        user: &User,
    ) -> CheckResponse {
        let (signer, request) = (&self.caller.signer, self.request);
        let names = (&*request.user, &*request.session);
        to.proof = proof.map(|it| signer.sign(names, &it)).unwrap_or_default();
        if !request.uri.is_empty() {
            to.headers
                .push(signer.set_cookie(&to.proof, user.over_https));
        }
        to
    }
}

/// Returns for how long a user who is in passes without a call.
fn fresh_for_s(front_end: &FrontEnd, status: &UserStatus, reply: &Reply) -> u32 {
    let rules = front_end
        .shared()
        .inspect(|it| it.rules.session.with_defaults());
    let left_s = status.left_s.unwrap_or(u32::MAX);
    // Users who begin to wait can end the session after one warning.
    let warning_s = Some(rules.warning_s).filter(|&it| it > 0);
    let sure_s = reply
        .covered_s
        .min(left_s.min(warning_s.unwrap_or(u32::MAX)).into());
    match status.state {
        State::Ending => 0,
        _ => (sure_s / UNSEEN_PART).min(MAX_CACHE_S.into()) as u32,
    }
}

/// Returns for how long the user of a seat passes without any gate. The session's own limits count
/// beside the lease: a gate that only this portal can't reach gives an idle user's slot away.
fn kept_for_s(front_end: &FrontEnd, seat: &str) -> u32 {
    let kept = |id| front_end.shared().with(|gate, now| gate.kept_for(now, id));
    let kept = unverified_id(seat).map(kept).unwrap_or_default();
    kept.as_secs().min(TOKEN_LIFE_S.into()) as u32
}

fn passes() -> CheckResponse {
    CheckResponse {
        passes: true,
        ..CheckResponse::default()
    }
}
