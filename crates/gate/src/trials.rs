//! Trial visits, by which an operator goes a waiting user's way although there is room.
//!
//! The cluster passes the operator's secret on, and a cookie with it marks the visit. The visit has
//! a real place and a real seat. It differs from a user in three ways: it never walks in, it is one
//! person however many browsers share it, and no report counts it.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use axum::http::HeaderMap;

use crate::config::Action;
use crate::request::identity::Person;
use crate::request::{User, cookie_values};

/// Name of the cookie with the secret, and of the header in which visit and gate talk.
pub const TRIAL: &str = "preau-trial";
/// Header with the secret, for a request that must have no cookie.
const KEY: &str = "preau-trial-key";
/// Time for which a secret is good.
pub const TRIAL_LIFE: Duration = Duration::from_secs(15 * 60);
/// Most trials at a time. A further one ends the oldest.
const MAX_TRIALS: usize = 16;
const SHARED_SEAT: &str = "a new browser already has a credential, so users share one seat; \
                           name only secrets in `credentials`";
const NO_SESSION: &str = "its page meets a `background` rule, so users begin no session; give \
                          that rule a longer path";

/// The open trials, the newest first.
#[derive(Debug, Default)]
pub struct Trials(ArcSwap<Vec<Arc<Trial>>>);

#[derive(Debug)]
struct Trial {
    secret: u64,
    until: Instant,
    /// The first thing that one of its requests has lacked.
    fault: OnceLock<String>,
}

impl Trials {
    /// Adds a trial if there is one, and forgets the expired ones.
    pub fn update(&self, new: Option<u64>) {
        let (now, old) = (Instant::now(), self.0.load());
        let new = new.map(|secret| Trial {
            secret,
            until: now + TRIAL_LIFE,
            fault: OnceLock::new(),
        });
        let open = old.iter().filter(|it| now < it.until).cloned();
        let all = new.map(Arc::new).into_iter().chain(open);
        self.0.store(Vec::from_iter(all.take(MAX_TRIALS)).into());
    }

    /// Reads a secret; `None` unless its trial is open.
    pub fn open(&self, text: &str) -> Option<u64> {
        let secret = u64::from_str_radix(text, 16).ok()?;
        let is_it = |it: &Arc<Trial>| it.secret == secret && Instant::now() < it.until;
        self.0.load().iter().any(is_it).then_some(secret)
    }

    /// Returns the secret of the trial to which a request belongs.
    pub fn of(&self, headers: &HeaderMap) -> Option<u64> {
        if self.0.load().is_empty() {
            return None;
        }
        let named = headers.get(KEY).and_then(|it| it.to_str().ok());
        cookie_values(headers, TRIAL)
            .chain(named)
            .find_map(|it| self.open(it))
    }

    /// Whether a request has the secret of an open trial.
    pub fn is_shown(&self, headers: &HeaderMap) -> bool {
        self.of(headers).is_some()
    }

    /// Notes a fault of a trial's request, and returns the trial's first one.
    pub fn keep_fault(&self, secret: u64, new: Option<String>) -> Option<String> {
        let all = self.0.load();
        let fault = &all.iter().find(|it| it.secret == secret)?.fault;
        new.map(|it| fault.set(it));
        fault.get().cloned()
    }

    /// Marks the user of a request that belongs to a trial.
    pub fn mark(&self, user: &mut User, headers: &HeaderMap, action: Option<Action>) {
        let Some(secret) = self.of(headers) else {
            return;
        };
        // These harm users, but not a visit that waits in any case.
        let fault = match action {
            _ if user.credential.is_some() => Some(SHARED_SEAT),
            Some(Action::Background) => Some(NO_SESSION),
            _ => None,
        };
        self.keep_fault(secret, fault.map(Into::into));
        let person = Person {
            key: (u128::from(secret) << 64 | u128::from(secret)).to_be_bytes(),
            ..Person::default()
        };
        // A person needs no cookie, and that would hide a cookie which browsers drop.
        user.person = Some(person).filter(|_| !user.tokens.is_empty());
        (user.is_trial, user.credential) = (true, None);
    }
}
