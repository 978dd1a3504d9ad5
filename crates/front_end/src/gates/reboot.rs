//! Continues the sessions from before a reboot, once the cluster has confirmed their lease.
//!
//! A reboot starts the monotonic clock over, so the saved deadline says nothing, and no slot may be
//! used. But the cluster answers the first request with the same lease, if that has lasted.

use std::time::Duration;

use quota::LeaseId;

use super::promises::PROMISE;
use super::{Gate, SavedSeats};
use crate::lease::SavedLease;

/// A lease from before a reboot, and its sessions.
#[derive(Debug)]
pub struct Unconfirmed {
    /// Its deadline is an estimate. It only keeps last night's sessions from coming back.
    lease: SavedLease,
    since: Duration,
    in_use: u64,
    pub seats: Option<SavedSeats>,
}

impl Gate {
    /// Sets the last process's sessions aside until the cluster grants this lease again. Call this
    /// between [`Gate::resume_gate`] and [`Gate::resume_seats`].
    pub fn await_lease(&mut self, now: Duration, lease: SavedLease) {
        self.unconfirmed = Some(Unconfirmed {
            lease,
            since: now,
            in_use: self.queue.resumed.awaited(),
            seats: None,
        });
    }

    /// Returns the lease from before a reboot, for as long as its sessions may come back.
    pub fn unconfirmed_lease(&self, now: Duration) -> Option<SavedLease> {
        Some(self.unconfirmed.as_ref()?.lease).filter(|it| now < it.deadline)
    }

    /// Whether the sessions may be back any moment. Other gates keep their copies for as long, but
    /// not for a whole outage of the cluster: they then need to see this gate's queue.
    pub fn awaits_lease(&self, now: Duration) -> bool {
        self.unconfirmed.iter().any(|it| now < it.since + PROMISE)
    }

    /// Continues the sessions that were set aside, if the queue has just taken their lease.
    pub(crate) fn confirm_lease(&mut self, now: Duration, id: LeaseId) {
        let slots = &self.queue.slots;
        let goes_on = |it: &SavedLease| it.id == id && now < it.deadline.min(slots.deadline);
        let Some(last) = self.unconfirmed.take().filter(|it| goes_on(&it.lease)) else {
            return;
        };
        // Sessions that have begun on the reserve stay there.
        let on_lease = slots.seats.usage().in_use.saturating_sub(slots.reserve);
        let free = slots.leased.saturating_sub(on_lease);
        // A gate that has begun to use its reserve has given up the kept slots.
        let kept = self.queue.resumed.awaited();
        let lacking = last.in_use.min(free).saturating_sub(kept);
        self.queue.await_seats(now, lacking);
        self.doubt_readers();
        // Without a token, a user who is in may have been given a place meanwhile.
        let users = &self.queue.users;
        let early = Vec::from_iter(users.indices().map(|at| users[at].id));
        if let Some(seats) = &last.seats {
            self.continue_sessions(now, seats);
        }
        for id in early {
            self.end_twins(now, id);
        }
    }
}
