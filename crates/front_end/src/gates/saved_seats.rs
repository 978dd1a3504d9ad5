//! The sessions that a gate leaves to its next process, when no other gate's copy can be relied on.
//!
//! Without this list the next process knows only their number. It must then give a kept slot to
//! any user with a seat, while the slot's user may queue at another gate.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Gate;
use super::messages::Seat;
use crate::queue::records::{End, Record};
use crate::queue::saved_places::SavedPlace;
use crate::queue::{Grace, Hold, Stay, ms};

/// Most sessions in the list of a running gate, which saves it several times a second.
const MOST_RUNNING: usize = 10_000;
/// Most sessions in the list of a gate that has stopped.
const MOST_STOPPED: usize = 500_000;
/// Longest time for which a logout waits for the list. After it, a crash may cost an idle slot.
const WRITTEN_WITHIN: Duration = Duration::from_secs(1);

/// A gate's open and lately ended sessions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedSeats {
    sessions: Vec<SavedSession>,
    /// Empty if other gates may take these users over.
    places: Vec<SavedPlace>,
    /// Slots that count as in use, and for which no user has a seat to show.
    vacant: u64,
    /// The time that the gate gave to arrivals.
    arrivals_ms: u64,
    /// It applies until the next process has set its own: some sessions are past their limit.
    grace: Grace,
    /// Both the newest first.
    logged_out: Vec<u64>,
    ran_out: Vec<u64>,
}

/// Id, class, arrival second, start, idle seconds, whether a page is open, and hold. Names would
/// double the size of the list.
type SavedSession = (u64, u8, u32, u32, u32, bool, Option<Hold>);

/// Whether the list in the file lacks a logout, so that a crash would bring that session back.
#[derive(Debug, Default)]
pub struct ListAge {
    /// The time of the list in the file; `None` without a list.
    pub written: Option<Duration>,
    pub last_logout: Option<Duration>,
}

impl ListAge {
    pub fn lacks_logout(&self) -> bool {
        self.written.is_some() && self.written <= self.last_logout
    }

    pub fn delays_logout(&self, now: Duration, logout: Duration) -> bool {
        self.lacks_logout() && self.written <= Some(logout) && now < logout + WRITTEN_WITHIN
    }
}

impl Gate {
    /// Returns the list of a running gate. It has none if it has readers: after a crash they may
    /// honour a newer seat on the slot of a listed one.
    pub fn saved_seats(&self, now: Duration) -> Option<SavedSeats> {
        let is_alone = self.lists_seats() && self.queue.readers.all.is_empty();
        is_alone.then(|| self.list_seats(now, MOST_RUNNING))
    }

    /// Whether this gate stops without handing over, so that its last list must be saved.
    pub fn keeps_lease(&self) -> bool {
        self.stopping.is_some() && self.lists_seats() && !self.is_gone
    }

    const fn lists_seats(&self) -> bool {
        self.address.is_some() || self.is_private
    }

    /// Returns the last list of this process, which gives out no seat from then on.
    pub fn last_seats(&mut self, now: Duration) -> SavedSeats {
        self.leave_region();
        let seated = self.queue.users.newest_sessions().count() as u64;
        SavedSeats {
            vacant: self.queue.slots.seats.usage().in_use.saturating_sub(seated),
            ..self.list_seats(now, MOST_STOPPED)
        }
    }

    fn list_seats(&self, now: Duration, most: usize) -> SavedSeats {
        let queue = &self.queue;
        let now_s = queue.clock.second(now).unwrap_or(0);
        let users = queue.users.sessions_within(..).map(|at| &queue.users[at]);
        let sessions = users.filter(|it| !it.is_loan).take(most).map(|it| {
            let (idle_s, hold) = (now_s.saturating_sub(it.seen), queue.limits.stay(it).hold);
            let (id, class, is_on_page) = (it.id, it.class, it.is_on_page);
            (id, class, it.second, it.start, idle_s, is_on_page, hold)
        });
        let sessions = match self.unconfirmed.as_ref().and_then(|it| it.seats.as_ref()) {
            Some(set_aside) => set_aside.sessions.iter().copied().take(most).collect(),
            None => sessions.collect(),
        };
        SavedSeats {
            sessions,
            places: match self.peers.is_empty() {
                true => queue.saved_places(),
                false => Vec::new(),
            },
            vacant: 0,
            arrivals_ms: queue.clock.arrivals(now).map_or(0, ms),
            grace: queue.limits.grace,
            logged_out: queue.records.last(End::LoggedOut),
            ran_out: queue.records.last(End::RanOut),
        }
    }

    /// Continues the sessions of the last process. Call this after [`Gate::resume_gate`].
    pub fn resume_seats(&mut self, now: Duration, saved: &SavedSeats) {
        self.take_ends(now, self.issuer, &saved.logged_out, End::LoggedOut);
        self.take_ends(now, self.issuer, &saved.ran_out, End::RanOut);
        let may_go_on = self.unconfirmed.is_some() || now < self.queue.slots.deadline;
        // Other kinds of front-end take users by claims, and this gate would not hear of it.
        if !(self.queue.claims.is_among_gates || self.is_private) {
            return;
        }
        if may_go_on {
            self.queue
                .catch_up(now, Duration::from_millis(saved.arrivals_ms));
            self.resume_sessions(now, saved);
        }
        // A place needs no lease.
        let saved_s = u32::try_from(saved.arrivals_ms / 1_000).unwrap_or(u32::MAX);
        self.queue
            .resume_places(self.second(now), saved_s, &saved.places);
    }

    fn resume_sessions(&mut self, now: Duration, saved: &SavedSeats) {
        self.queue.set_grace(saved.grace);
        let now_s = self.second(now);
        let Some(unconfirmed) = &mut self.unconfirmed else {
            return self.continue_sessions(now, saved);
        };
        unconfirmed.seats = Some(saved.clone());
        // By these, a logout finds its session, and a portal isn't told that there is none.
        for &(id, _, _, _, idle_s, ..) in &saved.sessions {
            let mut record = Record::new(id, now_s.saturating_sub(idle_s));
            record.is_known = true;
            self.queue.records.merge(record);
        }
    }

    pub(super) fn continue_sessions(&mut self, now: Duration, saved: &SavedSeats) {
        let (leased, mut vacant) = (self.queue.slots.leased, saved.vacant);
        for (&session, _) in saved.sessions.iter().zip(0..leased) {
            let (id, class, second, start_s, idle_s, is_on_page, hold) = session;
            if self.record(id).is_logged_out() {
                vacant = vacant.saturating_add(1);
                continue;
            }
            // After a reboot, the user may have asked too early, and tired of waiting.
            if self.queue.users.find(id).is_none() {
                self.queue.claims.taken_over.remove(id);
            }
            let seat = Seat {
                class,
                second,
                start_s,
                ends_s: None,
                valid_ms: None,
            };
            let mut record = Record::new(id, self.second(now).saturating_sub(idle_s));
            record.is_known = true;
            self.restore(now, record.with_stay(Stay { is_on_page, hold }), seat);
        }
        let rest = leased.saturating_sub(self.queue.slots.seats.usage().in_use);
        for _ in 0..vacant.min(rest) {
            self.queue.readers.unexplained += u64::from(self.take_awaited());
        }
    }
}
