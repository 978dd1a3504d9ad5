//! The link by which a portal sends one of its users to the waiting page, and the way back.
//!
//! The page may be on another site than the portal, so no cookie names the user. The path to which
//! the page leads does: `/preau/return/SEALED/the/portal/path`. Every address of the page carries
//! that path anyway.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use client::tokens::TOKEN_LIFE_S;
use client::{FrontEnd, UserKey};
use serde::{Deserialize, Serialize};

use crate::admission::{Activity, Answer, Decision, Question, Reply};
use crate::request::{User, local_path};
use crate::responses::{ENTER_PATH, no_store, see_other};
use crate::return_path::{TO_PORTAL, address};
use crate::user_status;
use crate::waiting_room::WaitingRoom;

const UNREADABLE: &str = "Ce lien n’est plus valable. Rouvrez votre portail.\n\
                          This link is no longer valid. Open your portal again.\n";

/// The sealed part of a link.
#[derive(Debug, Serialize, Deserialize)]
pub struct Link {
    key: UserKey,
    /// The user's ticket. If they have none yet, the page gets them a place in `class`.
    token: Option<String>,
    class: Option<String>,
    /// Origin of the portal; empty if it is that of the page.
    portal: String,
    /// A link in the history of a shared computer must not act for its user for ever.
    expires_unix_s: i64,
}

impl Link {
    /// Makes the link for a user of a portal.
    pub fn new(key: UserKey, token: Option<String>, class: Option<String>, portal: &str) -> Self {
        Self {
            key,
            class: class.filter(|_| token.is_none()),
            token,
            portal: portal.to_owned(),
            expires_unix_s: now_unix_s() + i64::from(TOKEN_LIFE_S),
        }
    }

    /// Returns the path of the waiting page, which leads on to a path of the portal.
    pub fn page(&self, front_end: &FrontEnd, path: &str) -> Option<String> {
        Some(address(
            &format!("{ENTER_PATH}?"),
            &self.way_back(front_end, path)?,
            &[],
        ))
    }

    /// Returns the path that names the user, and leads to a path of the portal.
    pub fn way_back(&self, front_end: &FrontEnd, path: &str) -> Option<String> {
        let sealed = front_end
            .shared()
            .seal_link(&serde_json::to_vec(self).ok()?)?;
        let to = |path: &str| format!("{TO_PORTAL}{sealed}{path}");
        let whole = local_path(path).map(to);
        let whole = whole.filter(|whole| local_path(whole).is_some());
        Some(whole.unwrap_or_else(|| to("/")))
    }

    /// Reads the link in a path, and returns it with the portal's path.
    fn read<'a>(front_end: &FrontEnd, to: &'a str) -> Option<(Self, &'a str)> {
        let rest = to.strip_prefix(TO_PORTAL)?;
        let (sealed, path) = rest.split_at(rest.find('/')?);
        let link = serde_json::from_slice(&front_end.shared().open_link(sealed)?).ok()?;
        Some((link, local_path(path)?))
    }
}

/// Answers a question about the user of a page that leads on to `to`. If a link has expired or is
/// invalid, the answer is an invitation: the portal has to name the user again.
pub async fn ask(room: &WaitingRoom, to: &str, user: &mut User, question: Question) -> Reply {
    let may_wait = user.relay.is_none_or(|it| it.may_wait);
    let enter = || {
        if may_wait {
            Question::Enter
        } else {
            Question::Arrive
        }
    };
    if !to.starts_with(TO_PORTAL) {
        return match (user.relay, user.key) {
            (None, _) => room.region.ask(user, question).await,
            // A place of the browser's own would be a second one, once its user has logged in.
            (Some(_), None) => Decision::from(Answer::Invitation(None)).into(),
            (Some(_), Some(key)) => {
                let Some(front_end) = front_end(room).await else {
                    return Decision::from(room.admission.unreachable()).into();
                };
                let question = if matches!(question, Question::Enter) {
                    enter()
                } else {
                    question
                };
                room.region.ask_by_key(front_end, key, user, question).await
            }
        };
    }
    *user = User {
        address: user.address,
        pass: user.pass.take(),
        relay: user.relay,
        skip_cookie: true,
        ..User::default()
    };
    let Some(front_end) = front_end(room).await else {
        return Decision::from(room.admission.unreachable()).into();
    };
    let link = Link::read(front_end, to).filter(|(link, _)| now_unix_s() < link.expires_unix_s);
    let Some((link, _)) = link else {
        return Decision::from(Answer::Invitation(None)).into();
    };
    let enters = may_wait && matches!(question, Question::Enter) && link.token.is_some();
    let question = match question {
        Question::Enter if link.token.is_none() => enter(),
        // A tab that was left open must not queue a user who has logged out.
        Question::Enter | Question::Rejoin { .. } => Question::Check(Activity::User),
        question => question,
    };
    (user.tokens, user.class) = (Vec::from_iter(link.token), link.class);
    let region = &room.region;
    let reply = region.ask_by_key(front_end, link.key, user, question).await;
    // The browser waits here for a slot that is moments away, so that the portal needn't.
    match enters && reply.answer.state_name() == user_status::State::Waiting.name() {
        true => Box::pin(region.ask_by_key(front_end, link.key, user, Question::Enter)).await,
        false => reply,
    }
}

/// Sends a browser back to its portal, which decides whether the user is in.
pub async fn back_to_portal(State(room): State<Arc<WaitingRoom>>, uri: Uri) -> Response {
    let to = uri.path_and_query().map_or("", |to| to.as_str());
    match front_end(&room).await.and_then(|it| Link::read(it, to)) {
        Some((link, path)) => see_other(&format!("{}{path}", link.portal)),
        None => no_store((StatusCode::NOT_FOUND, UNREADABLE).into_response()),
    }
}

/// Returns the queue, whose keys open a link. A gate that has just started may yet get it.
async fn front_end(room: &WaitingRoom) -> Option<&FrontEnd> {
    room.region.takes_users().await;
    room.admission.front_end()
}

fn now_unix_s() -> i64 {
    jiff::Timestamp::now().as_second()
}
