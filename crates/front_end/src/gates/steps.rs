//! Tells a user's gate of the pages, work and logouts that this one has let through by its copy.
//!
//! A step is kept until the gate that has the seat by then has got it, so it outlasts the death of
//! the one that had it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Gate;
use super::messages::{MAX_ROWS, TakenStep};
use crate::queue::slab::NONE;
use crate::queue::{Phase, Stay, Step, ms};

/// Time for which a step outlasts the last copy of its seat, until an heir lists it.
const UNLISTED_MS: u64 = 60_000;

/// The last step of each user that their gate has yet to get, by id.
pub type Steps = BTreeMap<u64, TakenStep>;

impl Gate {
    /// Returns how a session that this gate has or honours stands to its time limit.
    pub fn phase(&self, now: Duration, id: u64) -> Option<Phase> {
        let (limit_s, stay) = self.limit_and_stay(now, id)?;
        let now_s = self.queue.second(now)?;
        Some(self.queue.limits.grace.phase(limit_s, stay, now_s))
    }

    /// Notes a step of a user who is in, and returns the session's phase after it.
    pub fn take_step(&mut self, now: Duration, id: u64, step: Step) -> Option<Phase> {
        let (limit_s, before) = self.limit_and_stay(now, id)?;
        let (at_ms, grace) = (ms(self.queue.cluster_time(now)?), self.queue.limits.grace);
        let stay = grace.after(before, step, at_ms);
        if step == Step::Logout {
            self.list_age.last_logout = Some(now);
        }
        let is_news = (stay.is_on_page, stay.until_s()) != (before.is_on_page, before.until_s());
        // The copy may lack a step that another gate has just let through.
        let is_news = is_news || step != Step::Page;
        if !self.apply_step(TakenStep { id, step, at_ms }) && is_news {
            self.copies.set_stay(id, stay);
            self.queue.unsettled.note(id);
            // This replaces an earlier step, of which a page must lose nothing.
            let earlier = self.steps.get(&id).map(|it| it.step);
            let step = match earlier.filter(|_| step == Step::Page) {
                _ if stay.is_logging_out() => Step::Logout,
                earlier => earlier.unwrap_or(step),
            };
            self.steps.insert(id, TakenStep { id, step, at_ms });
        }
        Some(grace.phase(limit_s, stay, self.queue.second(now)?))
    }

    pub(super) fn limit_and_stay(&self, now: Duration, id: u64) -> Option<(u32, Stay)> {
        let limits = &self.queue.limits;
        match self.queue.find_seated(id) {
            Some(at) => {
                let user = &self.queue.users[at];
                Some((limits.limit(user), limits.stay(user)))
            }
            None => {
                let (_, row) = self.copies.honoured(now, id)?;
                Some((row.ends_s.unwrap_or(NONE), row.stay()))
            }
        }
    }

    /// Applies a step, and returns whether this gate has the session.
    pub(super) fn apply_step(&mut self, TakenStep { id, step, at_ms }: TakenStep) -> bool {
        let Some(at) = self.queue.find_seated(id) else {
            return false;
        };
        let limits = &self.queue.limits;
        let before = limits.stay(&self.queue.users[at]);
        self.queue
            .set_stay(at, limits.grace.after(before, step, at_ms));
        true
    }

    /// Returns the steps for a pull from a gate.
    pub(super) fn steps_for(&self, issuer: u32) -> Vec<TakenStep> {
        let is_theirs = |step: &&TakenStep| self.copies.issuers_of(step.id).any(|it| it == issuer);
        let theirs = self.steps.values().filter(is_theirs);
        theirs.take(MAX_ROWS).copied().collect()
    }

    /// Forgets the steps that a gate has got.
    pub(super) fn forget_steps(&mut self, told: &[TakenStep]) {
        for step in told {
            if self.steps.get(&step.id) == Some(step) {
                self.steps.remove(&step.id);
            }
        }
    }

    /// Applies the steps of users who have moved here, and forgets the steps of ended sessions.
    pub(super) fn settle_steps(&mut self, now: Duration) {
        let now_ms = self.queue.cluster_time(now).map_or(0, ms);
        let mut steps = std::mem::take(&mut self.steps);
        steps.retain(|&id, step| {
            let is_listed = self.copies.issuers_of(id).next().is_some();
            !self.apply_step(*step) && (is_listed || now_ms < step.at_ms + UNLISTED_MS)
        });
        self.steps = steps;
    }
}
