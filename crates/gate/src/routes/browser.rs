//! Endpoints for browsers: the waiting page, its polls and its buttons.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, SET_COOKIE};
use axum::http::{HeaderMap, Method, StatusCode, request};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use client::tokens::{Kind, unverified_id};
use front_end::queue::Step;
use serde::Serialize;

use super::link;
use super::parameters::Parameters;
use crate::admission::{Activity, Answer, Question, Reply};
use crate::metrics::EntryPoint;
use crate::page::{Banner, CodeForm, SESSION_JS, SESSION_JS_PATH, StatusText};
use crate::request::{User, accepted_languages, host, is_cross_origin, is_office, is_speculation};
use crate::responses::{
    ENTER_PATH, enter_queue, no_store, open_in_browser, refuse_speculation, repeat_request,
    see_other,
};
use crate::return_path::TO_PORTAL;
use crate::trials::TRIAL_LIFE;
use crate::user_status::{self, PassForm, UserStatus};
use crate::waiting_room::{POLL_PATH, WaitingRoom};

const SESSION_PATH: &str = "/preau/session";
const PASS_PATH: &str = "/preau/pass";
/// Path to which browsers without a cookie come back with one.
const BACK_PATH: &str = "/preau/pass/back";
/// Time within which a browser follows a redirect, in seconds. A later request is from a bookmark.
const REDIRECT_S: u64 = 10;
/// Time for which the page of a trial visit shows, in seconds.
const TRIAL_WAIT_S: u32 = 8;
/// Headers of `session.js`, which no other site can send: the seconds since the last key or click,
/// and that its question has gone unanswered.
const UNUSED: &str = "preau-unused";
const WARNED: &str = "preau-warned";

pub fn router() -> Router<Arc<WaitingRoom>> {
    Router::new()
        .route(ENTER_PATH, get(enter))
        .route(POLL_PATH, get(poll))
        .route("/preau/leave", post(leave))
        .route("/preau/again", post(queue_again))
        .route(PASS_PATH, get(take_pass).post(take_pass))
        .route(BACK_PATH, get(take_pass).post(take_pass))
        .route(SESSION_PATH, get(session))
        .route("/preau/trial", get(begin_trial))
        .route_layer(from_fn(
            async |request: Request, next: Next| match is_speculation(request.headers()) {
                true => refuse_speculation(),
                false => next.run(request).await,
            },
        ))
        .route("/preau/return/{*link}", get(link::back_to_portal))
        .route(SESSION_JS_PATH, get(session_js))
}

/// Returns a request's user, in the class of the path that they want unless a portal has named them.
fn user_of(room: &WaitingRoom, parts: &request::Parts, to: &str) -> User {
    let mut user = room.user(parts);
    if user.key.is_none() {
        user.class = room.requests.load().class(&parts.headers, to);
    }
    user
}

/// Redeems the invitation in the cookie. Then it sends an admitted user on to the portal, and shows the others the
/// page.
async fn enter(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    if is_office(&parts.headers) {
        return open_in_browser();
    }
    let parameters = Parameters::read(&parts, &[]);
    let (to, language) = (parameters.to(), parameters.lang.as_deref());
    let mut user = User {
        work: parameters.work.clone(),
        ..user_of(&room, &parts, to)
    };
    let answer = link::ask(&room, to, &mut user, Question::Enter)
        .await
        .answer;
    room.record(EntryPoint::Page, &answer, &user);
    let page = |status: &UserStatus| {
        room.watch_arrival(&user, status.state);
        let mut status = status.clone();
        // The user's gate may hear of a new pass before this one, which has to check the code.
        let knows_none = || {
            !room
                .status_cache
                .get()
                .is_some_and(|it| it.queue.has_passes)
        };
        status.pass_form.take_if(|_| knows_none());

        if user.is_trial {
            status.ask_in_s = Some(TRIAL_WAIT_S);
        }
        let code = StatusCode::SERVICE_UNAVAILABLE;
        room.page(
            code,
            (&status, answer.id_of(&user)),
            to,
            language,
            &parts.headers,
        )
    };
    let mut response = match &answer {
        // Its next poll says that it is in.
        answer if answer.is_in() && user.is_trial => page(&UserStatus {
            ahead: Some(0),
            ..UserStatus::new(user_status::State::Waiting)
        }),
        Answer::Status(status, _) if answer.is_in() => {
            room.watch_arrival(&user, status.state);
            see_other(to)
        }
        Answer::Status(status, _) => page(status),
        Answer::Invitation(_) if to.starts_with(TO_PORTAL) || user.relay.is_some() => see_other(to),
        // The cookie is there, but its token has expired. The response sets a new one.
        Answer::Invitation(_) if !user.tokens.is_empty() => enter_queue(to),
        Answer::Invitation(_) => {
            let now_s = jiff::Timestamp::now().as_second();
            let tried_s = parameters.tried.as_ref().and_then(|text| text.parse().ok());
            match tried_s.is_some_and(|tried_s| now_s.abs_diff(tried_s) <= REDIRECT_S) {
                true => page(&UserStatus::new(user_status::State::NoCookies)),
                false => parameters.see_other(ENTER_PATH, Some(("tried", &now_s.to_string()))),
            }
        }
    };
    room.set_cookie(&mut response, &answer, &user);
    response
}

#[derive(Debug, Serialize)]
struct PollBody {
    state: &'static str,
    ask_in_s: Option<u32>,
    left_s: Option<u32>,
    /// Time until the session ends if the user stays idle.
    #[serde(skip_serializing_if = "Option::is_none")]
    idle_left_s: Option<u32>,
    page: StatusText,
    /// Message that `session.js` shows instead of the page's title.
    #[serde(skip_serializing_if = "Option::is_none")]
    banner: Option<Banner>,
}

/// Answers a poll of the page with the user's status as text.
pub async fn poll(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    let parameters = Parameters::read(&parts, &[]);
    let mut user = user_of(&room, &parts, parameters.to());
    let activity = match parameters.look {
        Some(_) => Activity::Background,
        None => Activity::User,
    };
    let joins = parameters.join.is_some() && !is_cross_origin(&parts.headers);
    // A page of the portal has queued its user, and they go on with that page.
    user.step = joins.then_some(Step::Page);
    let is_elsewhere = parameters.join.as_deref() == Some("elsewhere");
    let form_path = is_elsewhere.then(|| parameters.to().to_owned());
    let question = match joins {
        true => Question::Rejoin { form_path },
        false => Question::Check(activity),
    };
    let mut reply = link::ask(&room, parameters.to(), &mut user, question).await;
    let former = user.tokens.first().and_then(|it| unverified_id(it));
    let ids = former.zip(reply.answer.id_of(&user));
    if let Some((former, id)) = ids.filter(|it| joins && it.0 != it.1) {
        room.admission.note_rejoined(former, id);
    }
    if room.adds_script {
        hear_script(&room, &mut user, &mut reply, &parts.headers).await;
    }
    let Reply { answer, idle, .. } = reply;
    room.record(EntryPoint::Page, &answer, &user);
    let status = match &answer {
        Answer::Status(status, _) => status.clone(),
        Answer::Invitation(_) => WaitingRoom::joining(),
    };
    if status.state.is_queued_here() && !user.is_trial {
        room.newcomers.count_poll();
    } else if !user.shows_seat() {
        // A page that keeps a seat's session in view is no request to the portal.
        room.watch_refusal(&user, &answer);
    }
    let accepted = accepted_languages(&parts.headers);
    let page = room.page.load();
    let (lang, banner) = (parameters.lang.as_deref(), parameters.banner.as_deref());
    // Many templates declare English, whatever their page's language is.
    let is_english = |tag: &str| {
        tag.split('-')
            .next()
            .is_some_and(|it| it.eq_ignore_ascii_case("en"))
    };
    let language = match lang.filter(|it| banner.is_some() && is_english(it)) {
        Some(_) => page.language(None, &format!("{accepted},en")),
        None => page.language(lang, accepted),
    };
    let mut text = page.status_text(parameters.zone.as_deref(), &status, language);
    if room.admission.is_on_last_page(&status, answer.id_of(&user)) {
        page.say_last_page(&mut text, &status, language);
    }
    let body = PollBody {
        state: answer.state_name(),
        ask_in_s: status.ask_in_s,
        left_s: status.left_s,
        idle_left_s: idle.map(|(left_s, _)| left_s),
        page: text,
        banner: banner.and_then(|it| page.banner(status.state, idle, it == "out", language)),
    };
    let mut response = Json(body).into_response();
    room.set_cookie(&mut response, &answer, &user);
    no_store(response)
}

/// Applies the word of `session.js` on how long its tabs have been unused.
async fn hear_script(room: &WaitingRoom, user: &mut User, reply: &mut Reply, headers: &HeaderMap) {
    let unused_s = headers
        .get(UNUSED)
        .and_then(|it| it.to_str().ok()?.parse().ok());
    let (Some(unused_s), Some(id), Some((left_s, _))) =
        (unused_s, reply.answer.id_of(user), reply.idle)
    else {
        return;
    };
    let question = match room.some_tabs(user, host(headers)) {
        Some(tabs) => (room.admission.note_unused((id, tabs), left_s, unused_s))
            .then_some(Question::Check(Activity::User)),
        None => {
            let idle = room.admission.unused_left(id, left_s, unused_s);
            reply.idle = idle.or(reply.idle);
            // Others may have only just begun to wait, and the user must have been asked.
            let is_over = idle.is_some_and(|it| it.0 == 0) && headers.contains_key(WARNED);
            is_over.then_some(Question::Leave)
        }
    };
    if let Some(question) = question {
        *reply = Box::pin(room.region.ask(user, question)).await;
    }
}

/// Gives up the user's place or session.
async fn leave(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    if is_cross_origin(&parts.headers) {
        return cross_origin();
    }
    let (parameters, mut user) = (Parameters::read(&parts, &[]), room.user(&parts));
    let to = parameters.to();
    let answer = link::ask(&room, to, &mut user, Question::Leave)
        .await
        .answer;
    let left = answer.is_gone().then(|| ("left", answer.state_name()));
    let mut response = parameters.see_other(SESSION_PATH, left);
    if to.starts_with(TO_PORTAL) {
        return response;
    }
    if left.is_none() {
        // The gate can't give it up right now. The page of the session says why, and has the same button.
        return room.unless_unsure(response, &user, &parts.headers);
    }
    room.delete_cookie(&mut response, &user);
    response
}

/// Lets a user whose place or session is gone queue again. If they already did so in another tab, they keep that place.
async fn queue_again(
    State(room): State<Arc<WaitingRoom>>,
    parts: request::Parts,
    form: Bytes,
) -> Response {
    let parameters = Parameters::read(&parts, &form);
    if is_cross_origin(&parts.headers) {
        return cross_origin();
    }
    let to = parameters.to();
    let mut user = room.user(&parts);
    if user.relay.is_some() {
        return see_other(to);
    }
    let check = Question::Check(Activity::User);
    let mut answer = room.region.ask(&mut user, check).await.answer;
    let was_gone = answer.is_gone();
    if was_gone {
        user = user.without_tokens();
        answer = room
            .region
            .ask(&mut user, Question::Check(Activity::User))
            .await
            .answer;
    }
    room.record(EntryPoint::Page, &answer, &user);
    let has_place = |status: &UserStatus| status.state.is_in() || status.state.is_queued();
    match &answer {
        Answer::Status(status, _) if was_gone && !has_place(status) => {
            // The user can't queue now. The answer for `to` says why.
            let mut response = see_other(to);
            room.delete_cookie(&mut response, &user);
            response
        }
        answer => {
            let mut response = enter_queue(to);
            room.set_cookie(&mut response, answer, &user);
            response
        }
    }
}

/// Lets a user take a pass, by its link or by the code that they typed. The waiting page comes next: there they have their place
/// in the pass's class.
async fn take_pass(
    State(room): State<Arc<WaitingRoom>>,
    parts: request::Parts,
    form: Bytes,
) -> Response {
    let parameters = Parameters::read(&parts, &form);
    let user = room.user(&parts);
    let code = parameters.code.as_deref().unwrap_or_default();
    // Without a link, such a user has no waiting page yet, and only their portal can name them.
    let is_linked = parameters.to().starts_with(TO_PORTAL);
    let has_ticket = user.tokens.first().and_then(|it| Kind::of(it)) == Some(Kind::Ticket);
    let page = |why| {
        let (to, may_wait) = (parameters.to(), has_ticket || is_linked);
        room.pass_page(
            &parts.headers,
            parameters.lang.as_deref(),
            CodeForm {
                why,
                code,
                to,
                may_wait,
            },
        )
    };
    if parameters.code.is_none() && parts.method == Method::GET {
        return page(PassForm::Field);
    }
    let portal = room
        .portal_apart(&parts.headers)
        .or(user.relay.map(|_| ""))
        .filter(|_| !is_linked);
    let go_on = || match portal {
        Some(origin) => see_other(&format!("{origin}{}", parameters.to())),
        None => parameters.see_other(ENTER_PATH, None),
    };
    if user.tokens.is_empty() && user.key.is_none() {
        if parts.uri.path() == BACK_PATH {
            return go_on();
        }
        // Mail programs open links to check them. They keep no cookies, and so don't come back and use up the pass.
        let mut response = match parts.method {
            // A posted code stays out of the address, and so out of the logs of proxies.
            Method::POST => match parts.uri.query() {
                Some(query) => repeat_request(&format!("{BACK_PATH}?{query}")),
                None => repeat_request(BACK_PATH),
            },
            _ => parameters.see_other(BACK_PATH, Some(("code", code))),
        };
        room.set_cookie(&mut response, &Answer::Invitation(None), &user);
        return response;
    }
    room.region.takes_users().await;
    match room.admission.take_pass(code, &user).await {
        Ok((proof, max_age_s)) => {
            let mut response = go_on();
            if let Some(cookie) = room.pass_cookie(&proof, max_age_s, &user) {
                response.headers_mut().append(SET_COOKIE, cookie);
            }
            response
        }
        Err(why) => page(why),
    }
}

/// Refuses a request that another site makes in the user's name.
fn cross_origin() -> Response {
    let why = "Cette demande vient d’un autre site. Revenez en arrière, et rechargez la page.\n\
               This request comes from another site. Go back, and reload the page.\n";
    no_store((StatusCode::FORBIDDEN, why).into_response())
}

/// Shows the page of the session: the time left, and a button to end it.
async fn session(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    let parameters = Parameters::read(&parts, &[]);
    let mut user = room.user(&parts);
    let (to, language) = (parameters.to(), parameters.lang.as_deref());
    let question = Question::Check(Activity::Background);
    let answer = link::ask(&room, to, &mut user, question).await.answer;
    room.record(EntryPoint::Page, &answer, &user);
    let id = answer.id_of(&user);
    let status = match (answer, parameters.left.as_deref()) {
        (Answer::Status(status, _), _) if status.state.is_queued() => return enter_queue(to),
        (Answer::Status(status, _), _) => status,
        (Answer::Invitation(_), Some("over")) => UserStatus::new(user_status::State::Over),
        (Answer::Invitation(_), Some("lost")) => UserStatus::new(user_status::State::Lost),
        (Answer::Invitation(_), _) if to.starts_with(TO_PORTAL) => return see_other(to),
        (Answer::Invitation(_), _) => return see_other("/"),
    };
    room.page(StatusCode::OK, (&status, id), to, language, &parts.headers)
}

/// Makes a browser the visitor of a trial, as a newcomer.
async fn begin_trial(State(room): State<Arc<WaitingRoom>>, parts: request::Parts) -> Response {
    let parameters = Parameters::read(&parts, &[]);
    let Some(secret) = parameters
        .key
        .as_deref()
        .and_then(|it| room.trials.open(it))
    else {
        let why = "Ce lien d’essai n’est plus valable. This trial link is no longer valid.\n\
                   preau doctor --url URL --link\n";
        return no_store((StatusCode::FORBIDDEN, why).into_response());
    };
    let mut response = see_other(parameters.to());
    let life_s = TRIAL_LIFE.as_secs();
    let name = room.trials.cookie_name(&parts.headers);
    // Without `cookie.domain` and `Secure`: the browser must keep it even if those are wrong.
    let cookie = format!("{name}={secret:x}; Path=/; Max-Age={life_s}; HttpOnly; SameSite=Lax");
    response
        .headers_mut()
        .extend(cookie.try_into().ok().map(|it| (SET_COOKIE, it)));
    room.delete_cookie(&mut response, &room.user(&parts));
    response
}

async fn session_js() -> Response {
    let headers = [
        (CONTENT_TYPE, "text/javascript; charset=utf-8"),
        (CACHE_CONTROL, "public, max-age=300"),
    ];
    (headers, SESSION_JS.as_str()).into_response()
}
