//! Trial visits, by which an operator goes a waiting user's way although there is room.
//!
//! The cluster passes the operator's secret on, and a cookie with it marks the visit. The visit has
//! a real place and a real seat. It differs from a user in three ways: it never walks in, it is one
//! person however many browsers share it, and no report counts it.
//!
//! A host that may be a stranger's gets only the secret's *tag*, which opens nothing. A gate that
//! knows the trial answers it with the *proof*.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use aws_lc_rs::digest::{SHA256, digest};
use axum::http::HeaderMap;

use crate::config::Action;
use crate::request::identity::Person;
use crate::request::{NumberedCookies, Owner, User, numbered_name};

/// Name of the cookie with the secret, and of the header in which visit and gate talk.
pub const TRIAL: &str = "preau-trial";
/// Header with the secret, for a request that must have no cookie.
const KEY: &str = "preau-trial-key";
/// Header with the tag.
const TAG: &str = "preau-trial-tag";
/// Time for which a secret is good.
pub const TRIAL_LIFE: Duration = Duration::from_secs(15 * 60);
/// Most trials at a time. A further one ends the oldest.
const MAX_TRIALS: usize = 16;
const SHARED_SEAT: &str = "a new browser already has a credential, so users share one seat; \
                           name only secrets in `credentials`";
const NO_SESSION: &str = "its page meets a `background` rule, so users begin no session; give \
                          that rule a `path` or `query` that only polls have";

/// The open trials, the newest first.
#[derive(Debug, Default)]
pub struct Trials(ArcSwap<Vec<Arc<Trial>>>);

#[derive(Debug)]
struct Trial {
    secret: u64,
    tag: String,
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
            tag: trial_tag(secret),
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

    /// Returns the secret of the trial to which a request belongs, by that secret or by its tag.
    pub fn of(&self, headers: &HeaderMap) -> Option<u64> {
        let all = self.0.load();
        if all.is_empty() {
            return None;
        }
        let is_it = |it: &&Arc<Trial>| {
            headers.get(TAG).is_some_and(|tag| *tag == it.tag) && Instant::now() < it.until
        };
        self.shown(headers)
            .or_else(|| all.iter().find(is_it).map(|it| it.secret))
    }

    /// Returns the secret that a request has, if its trial is open.
    pub fn shown(&self, headers: &HeaderMap) -> Option<u64> {
        if self.0.load().is_empty() {
            return None;
        }
        let named = headers.get(KEY).and_then(|it| it.to_str().ok());
        let cookies = cookies(headers);
        cookies.all().chain(named).find_map(|it| self.open(it))
    }

    /// Returns the name under which a browser keeps a secret, beside those of other gates' trials.
    pub fn cookie_name(&self, headers: &HeaderMap) -> String {
        let owner = |it: &str| self.open(it).map_or(Owner::Unrelated, |_| Owner::Region);
        numbered_name((TRIAL, ""), cookies(headers).number(&owner))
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
        let Some(secret) = self.shown(headers) else {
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
        user.person = (!user.tokens.is_empty()).then_some(person);
        (user.is_trial, user.credential) = (true, None);
    }
}

fn cookies(headers: &HeaderMap) -> NumberedCookies {
    NumberedCookies::read(headers, (TRIAL, ""), |_| true)
}

/// Returns the tag of a trial's secret.
pub fn trial_tag(secret: u64) -> String {
    one_way("tag", secret)
}

/// Returns the answer to the tag of a trial's secret.
pub fn trial_proof(secret: u64) -> String {
    one_way("proof", secret)
}

fn one_way(purpose: &str, secret: u64) -> String {
    let hash = digest(&SHA256, format!("{TRIAL} {purpose} {secret:x}").as_bytes());
    String::from_iter(hash.as_ref().iter().take(16).map(|it| format!("{it:02x}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tag_names_a_trial_and_gives_none_of_its_rights() {
        let (trials, mut user) = (Trials::default(), User::default());
        trials.update(Some(7));
        let with = |name, value: String| {
            HeaderMap::from_iter([(
                axum::http::HeaderName::from_static(name),
                value.parse().unwrap(),
            )])
        };
        assert_eq!(trials.of(&with(TAG, trial_tag(7))), Some(7));
        assert_eq!(trials.of(&with(TAG, trial_tag(8))), None);
        for name in [TAG, KEY] {
            trials.mark(&mut user, &with(name, trial_tag(7)), None);
            assert!(!user.is_trial, "{name}");
        }
    }
}
