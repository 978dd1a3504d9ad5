//! The user who makes a request.

use std::net::IpAddr;

use client::UserKey;
use client::tokens::Kind;
use front_end::queue::Step;
use serde::{Deserialize, Serialize};

use super::identity::Person;
use super::{Jar, Receipt};

/// The user who makes a request, as far as its headers tell.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct User {
    /// Address that the request comes from. If it is unknown, the limits by address don't apply.
    pub address: Option<IpAddr>,
    /// Tokens of the user, the best first: a browser may keep several cookies with the gate's name.
    pub tokens: Vec<String>,
    /// The browser's cookies, which decide the name of a new one.
    #[serde(skip)]
    pub jar: Jar,
    /// The person who uses the browser or app, if the portal's login says so. One person may use several.
    pub person: Option<Person>,
    /// Proof that the user took a pass.
    pub pass: Option<String>,
    /// Class by the address that the user opens. The class of a pass or of the person counts first.
    pub class: Option<String>,
    /// Proof of work that the browser has done for its invitation.
    pub work: Option<String>,
    /// Whether the request came over HTTPS, as far as the gate can tell.
    pub over_https: bool,
    /// Whether the answer must not set a cookie.
    pub skip_cookie: bool,
    /// Whether the browser gets a cookie that it also sends in frames and with other sites' forms.
    pub cookie_crosses_sites: bool,
    /// Whether the browser shows that it has come over HTTPS, although the proxy denies it.
    #[serde(skip)]
    pub hides_https: bool,
    /// Hash of the address and the `User-Agent`. The computers of a classroom share it.
    pub device: u64,
    /// Hash of an app's own credential. A gate keeps only a keyed hash of it.
    pub credential: Option<u128>,
    /// The key by which a portal has named the user in the session API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<UserKey>,
    /// The step of that user, if the portal has named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<Step>,
    /// Whether the request belongs to an operator's trial visit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_trial: bool,
    /// Whether the answer deletes the pass, to which the browser's next user has no right.
    #[serde(skip)]
    pub drops_pass: bool,
    /// The receipt that the answer brings, for a form that the gate watches.
    #[serde(skip)]
    pub receipt: Option<Receipt>,
    /// Whether the answer may set a seat, but no ticket.
    #[serde(skip)]
    pub skip_ticket: bool,
    /// Whether a page's script asks, perhaps in a tab that no one uses.
    #[serde(skip)]
    pub is_script: bool,
    /// Set if a portal's library has passed the request on.
    #[serde(skip)]
    pub relay: Option<Relay>,
}

/// How a portal's library passes on a request for one of the gate's own pages.
#[derive(Debug, Clone, Copy)]
pub struct Relay {
    /// Whether the portal can spare a worker until a slot that is moments away has come.
    pub may_wait: bool,
}

impl User {
    /// Whether a login or a portal names the user, so that any of their devices finds their place.
    pub(crate) fn is_named(&self) -> bool {
        self.person.is_some() || self.key.is_some()
    }

    /// Whether only a token can lead to the user's place or seat.
    pub(crate) fn is_nameless(&self) -> bool {
        !self.is_named() && self.credential.is_none()
    }

    /// Whether the answer would bring the ticket of a new place.
    pub(crate) fn gets_ticket(&self) -> bool {
        !self.skip_cookie && !self.skip_ticket
    }

    /// The same user without any token.
    pub(crate) fn without_tokens(self) -> Self {
        Self {
            tokens: Vec::new(),
            ..self
        }
    }

    /// The same client without any token, person or credential.
    pub(crate) fn as_stranger(&self) -> Self {
        Self {
            person: None,
            credential: None,
            ..self.clone().without_tokens()
        }
    }

    /// Whether one of the tokens claims to be a seat.
    pub(crate) fn shows_seat(&self) -> bool {
        self.tokens
            .iter()
            .any(|it| Kind::of(it) == Some(Kind::Seat))
    }

    /// Replaces the best token.
    pub(crate) fn set_token(&mut self, token: String) {
        match self.tokens.first_mut() {
            Some(best) => *best = token,
            None => self.tokens.push(token),
        }
    }
}
