//! Finds the requests that a page makes without its user. They are no work, or no activity.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use client::tokens::unverified_id;

use super::WaitingRoom;
use crate::config::Action;
use crate::request::{PortalRequest, Target, User};

impl WaitingRoom {
    /// Marks a script's request for which the operator has no rule of work or polls.
    pub(super) fn mark_script(&self, user: &User, wanted: &mut PortalRequest, target: &Target<'_>) {
        let is_plain = wanted.action.is_none() && wanted.step.is_none();
        let token = user.tokens.first().filter(|_| is_plain);
        let Some(id) = token.and_then(|it| unverified_id(it)) else {
            return;
        };
        wanted.tabs = self.some_tabs(user, target.host);
        if self.admission.is_unattended(user, wanted) {
            wanted.action = Some(Action::Background);
        }
        if wanted.is_submission {
            self.admission.mark_poll(id, wanted, target.content);
        }
    }

    /// Returns a hash of a browser and a host, if `session.js` sees only that part of a session.
    pub(crate) fn some_tabs(&self, user: &User, host: &str) -> Option<u64> {
        let has_others = || user.is_named() || self.requests.load().cookies.has_domain();
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        (self.adds_script && has_others()).then(|| hasher.hash_one((user.device, host)))
    }
}
