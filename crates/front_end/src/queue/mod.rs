//! The users who wait at one front-end, and their sessions. This module has no I/O and no clock: every call gets the
//! time. [`Queue::report`] makes the front-end's next report to the cluster, and [`Queue::granted`] takes the answer.
//!
//! If the region is *open*, arrivals get a free slot at once. If it queues, only the cluster's admissions seat users, and
//! each report gives idle slots back. Between a report and its answer, the queue uses no more slots than the report
//! kept. Within a class, users are admitted by arrival second.
//!
//! A million users wait in 64 MB: each takes 56 bytes, plus at most 56 bytes for each second and class in which users
//! arrived. Every operation takes constant time, or the logarithm of the number of those seconds.

mod admission;
mod answers;
mod arrival_rate;
mod buckets;
mod calls;
mod claims;
mod clock;
mod grace;
mod keyed_users;
mod limits;
mod loans;
mod look_up;
mod modes;
mod portal;
pub(crate) mod readers;
pub(crate) mod recent;
pub(crate) mod records;
mod renewal;
mod resumed_sessions;
pub(crate) mod saved_places;
mod sessions;
pub(crate) mod slab;
mod slots;
mod tally;
#[cfg(test)]
mod tests;
mod timed_out;
mod unsettled;
mod usage;
mod users;
mod wait;

use std::ops::Range;
use std::time::Duration;

use quota::limits::LOTTERY_S;
use quota::{ClassPriority, Mode};
use slab::{BySecond, Entry, NONE, State};

pub use answers::{Arrival, EndReason, Event, NoEntry, Place, Session, User, UserState};
pub(crate) use calls::Turn;
pub(crate) use calls::ms;
pub use claims::ForeignToken;
pub use grace::{Grace, LOGOUT_PAGE_S, Phase, Step};
pub(crate) use grace::{Hold, Stay};
pub use keyed_users::UserKey;
pub use look_up::Whereabouts;
pub use modes::Modes;
pub use renewal::Report;
pub(crate) use resumed_sessions::AtWork;
pub use resumed_sessions::{BACK_WITHIN_S, SavedQueue};
pub use timed_out::JUST_IN_S;
pub use unsettled::Unsettled;
pub use usage::Unused;
pub use wait::Accuracy;

/// Maximum number of users of one front-end, waiting and seated.
pub const MAX_USERS: u32 = 1 << INDEX_BITS;
/// Bits of a user's id that contain their index. The other bits are random.
const INDEX_BITS: u32 = 24;

/// Options of a queue.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    /// Seconds without a poll after which the queue drops a waiting or called user; `None` for never.
    pub poll_timeout_s: Option<u32>,
    /// Free slots to keep ready for arrivals while the region is open.
    pub spare: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            poll_timeout_s: Some(60),
            spare: 16,
        }
    }
}

/// The waiting users and the sessions of one front-end.
#[derive(Debug)]
pub struct Queue {
    settings: Settings,
    pub(crate) random: fastrand::Rng,
    pub(crate) clock: clock::ClusterClock,
    pub(crate) users: users::Users,
    pub(crate) slots: slots::Slots,
    pub(crate) calls: calls::Calls,
    modes: Modes,
    pub(crate) limits: limits::SessionLimits,
    waits: wait::Waits,
    pub(crate) reports: tally::Reports,
    pub(crate) claims: claims::Claims,
    pub(crate) readers: readers::Readers,
    pub(crate) records: records::Records,
    pub(crate) resumed: resumed_sessions::ResumedSessions,
    loans: loans::Loans,
    timed_out: timed_out::TimedOut,
    events: Vec<Event>,
    pub(crate) unsettled: Unsettled,
    /// Whether the front-end is closing and admits no users.
    pub(crate) stopping: bool,
    /// Whether its gate has yet to meet the others, and so needs no spare slots.
    pub(crate) is_joining: bool,
    /// The time in which its gate has slots but no promise, and so lets no user through.
    pub(crate) lapse: Range<Duration>,
}

impl Default for Queue {
    fn default() -> Self {
        Self::new(Settings::default(), 0)
    }
}

impl Queue {
    /// An empty queue with one class. All random choices follow from `seed`.
    pub fn new(settings: Settings, seed: u64) -> Self {
        Self {
            settings,
            random: fastrand::Rng::with_seed(seed),
            clock: Default::default(),
            users: Default::default(),
            slots: Default::default(),
            calls: Default::default(),
            modes: Default::default(),
            limits: Default::default(),
            waits: Default::default(),
            reports: Default::default(),
            claims: Default::default(),
            readers: Default::default(),
            records: Default::default(),
            resumed: Default::default(),
            loans: Default::default(),
            timed_out: Default::default(),
            events: Vec::new(),
            unsettled: Unsettled::default(),
            stopping: false,
            is_joining: false,
            lapse: Duration::MAX..Duration::ZERO,
        }
    }

    pub(crate) fn is_lapsed(&self, now: Duration) -> bool {
        self.lapse.contains(&now)
    }

    /// Whether a user has a slot, and takes the seat with the next poll.
    pub(crate) fn is_called(&self, id: u64) -> bool {
        self.users
            .find(id)
            .is_some_and(|at| self.users[at].state == State::Called)
    }

    /// Sets the priority of each class of the pool's rules, in order. Classes never change their position, and new ones
    /// come at the end.
    pub fn set_classes(&mut self, priorities: impl IntoIterator<Item = ClassPriority>) {
        self.users.set_classes(priorities);
    }

    /// Sets this front-end's part of its region's rate, as the time between two new users. It
    /// applies while no node answers.
    pub fn set_pace(&mut self, pace: Option<Duration>) {
        self.slots.pace = pace;
    }

    /// Returns what [`Queue::set_pace`] has set.
    pub fn pace(&self) -> Option<Duration> {
        self.slots.pace
    }

    /// Adds a user. They get a seat at once if the region is open, a slot is free and no user of the class waits here.
    pub fn arrive(&mut self, now: Duration, class: u8) -> Arrival {
        self.arrive_as(now, class, None)
    }

    /// Adds a user with this id, or with a random one.
    pub(crate) fn arrive_as(&mut self, now: Duration, class: u8, id: Option<u64>) -> Arrival {
        self.add(now, class, id, true)
    }

    /// Adds a user who takes their turn and their slot like any other. No report counts them.
    pub fn arrive_uncounted(&mut self, now: Duration, class: u8) -> Arrival {
        self.add(now, class, None, false)
    }

    fn add(&mut self, now: Duration, class: u8, id: Option<u64>, is_counted: bool) -> Arrival {
        // A request that outlasts its gate's epoch goes on elsewhere, and must leave no place here.
        let is_ready = !self.is_joining && !self.is_lapsed(now);
        let Some(now_s) = self.clock.second(now).filter(|_| is_ready) else {
            return Arrival::Refused(NoEntry::NotReady);
        };
        if usize::from(class) >= self.users.waiting.len() {
            return Arrival::Refused(NoEntry::NoSuchClass);
        }
        if self.stopping || self.modes.mode == Mode::Draining {
            return Arrival::Refused(NoEntry::Draining);
        }
        if self.users.len() >= MAX_USERS {
            return Arrival::Refused(NoEntry::Full);
        }
        self.expire_lease(now);
        self.calls.update(self.clock.time(now));
        self.waits.arrivals.advance(now_s);
        if is_counted {
            self.waits.arrivals.current += u64::from(!self.modes.is_shut(class));
            self.reports.tally.count_arrived(class);
        }
        let second = self.arrival_second(class, now_s);
        let at = self.users.next();
        if let Some(id) = id {
            self.users.set_index(id, at);
        }
        let id = id.unwrap_or_else(|| self.random.u64(..) << INDEX_BITS | u64::from(at));
        self.users.insert(Entry::new(id, class, second, now_s));
        self.users[at].is_counted = is_counted;
        let user = User { id, index: at };
        let first_in_line = self.users.waiting[usize::from(class)].is_empty();
        if self.walks_in(now, class, second) && first_in_line && self.slots.walk_in(now) {
            self.start_session(at, now_s);
            return Arrival::Seated(user);
        }
        self.enqueue(at, now_s);
        Arrival::Waiting(user, self.place(at, now_s))
    }

    /// Returns the arrival second of a user who joins a class now. While the class is closed, it is drawn by lot.
    fn arrival_second(&mut self, class: u8, now_s: u32) -> u32 {
        match self.modes.closed_s(class) {
            // The class may open at any moment, and a second that is still to come can't enter.
            Some(closed) => {
                let last = closed.saturating_add(LOTTERY_S - 1).min(now_s);
                self.random.u32(closed.min(last)..=last).min(NONE - 1)
            }
            None => now_s,
        }
    }

    /// Records that a user polls, and returns their state. A called user takes the seat.
    pub fn poll(&mut self, now: Duration, id: u64) -> UserState {
        self.expire_lease(now);
        let (Some(at), Some(now_s)) = (self.users.find(id), self.clock.second(now)) else {
            return self.claims.user_state(id);
        };
        if self.is_lapsed(now) {
            return UserState::Checking;
        }
        self.confirm_loan(at, now_s);
        self.poll_at(at, now_s)
    }

    fn poll_at(&mut self, at: u32, now_s: u32) -> UserState {
        self.set_seen(at, now_s);
        match self.users[at].state {
            State::Waiting | State::Admitted => UserState::Waiting(self.place(at, now_s)),
            State::Called => {
                self.users.clear_deadline(at);
                self.start_session(at, now_s);
                UserState::Seated(self.limits.session(&self.users[at], now_s))
            }
            State::Seated => UserState::Seated(self.limits.session(&self.users[at], now_s)),
            State::Checking => {
                self.claims.reclaim(&self.users[at]);
                UserState::Checking
            }
            State::Free => UserState::Gone,
        }
    }

    /// Answers a page that polls while its user is away, and returns the user's state. Unlike [`Queue::poll`], this does not
    /// keep a session from becoming idle, and a called user does not take the seat. Waiting users keep their place.
    pub fn peek(&mut self, now: Duration, id: u64) -> UserState {
        self.expire_lease(now);
        let (Some(at), Some(now_s)) = (self.users.find(id), self.clock.second(now)) else {
            return self.claims.user_state(id);
        };
        match self.users[at].state {
            _ if self.is_lapsed(now) => UserState::Checking,
            State::Waiting | State::Admitted => {
                self.users[at].seen = now_s;
                UserState::Waiting(self.place(at, now_s))
            }
            State::Called => {
                let user = &mut self.users[at];
                user.seen = now_s;
                let left_s = Some(user.due).filter(|&due| due != NONE);
                UserState::Waiting(Place {
                    enter_within_s: left_s.map(|due| due.saturating_sub(now_s)),
                    ..Place::default()
                })
            }
            State::Seated => UserState::Seated(self.limits.session(&self.users[at], now_s)),
            State::Checking => UserState::Checking,
            State::Free => UserState::Gone,
        }
    }

    /// Whether another front-end has recently taken over this user. If they come back, call [`Queue::claim`] instead of
    /// [`Queue::poll`].
    pub(crate) fn gave_up(&self, id: u64) -> bool {
        self.users.find(id).is_none() && self.claims.gave_up(id)
    }

    /// Removes a user from the queue or ends their session. Returns whether the queue knew them.
    pub fn leave(&mut self, now: Duration, id: u64) -> bool {
        let Some(at) = self.users.find(id) else {
            return self.claims.withdraw(id) || self.timed_out.take_ticket(id);
        };
        if let Some(now_s) = self.clock.second(now) {
            self.waits.arrivals.advance(now_s);
        }
        self.count_leaving(at);
        self.remove(at);
        self.call_waiting(now);
        true
    }

    /// Advances time: drops users who no longer poll, ends sessions and calls users whose time has come.
    pub fn tick(&mut self, now: Duration) {
        let Some(now_s) = self.clock.second(now) else {
            return;
        };
        self.expire_lease(now);
        self.calls.update(self.clock.time(now));
        self.waits.arrivals.advance(now_s);
        self.expire_resumed(now_s);
        self.call_admitted(now, now_s);
        while let Some(at) = self.users.take_due(now_s) {
            self.check_deadline(at, now_s);
        }
        self.give_notice(now_s);
        self.call_waiting(now);
    }

    /// Counts a user of a pass for the next report.
    pub fn count_pass(&mut self, code_hash: u64) {
        self.reports.tally.count_pass(code_hash);
    }

    /// Removes and returns the events since the last call, in order.
    pub fn events(&mut self) -> std::vec::Drain<'_, Event> {
        self.events.drain(..)
    }

    /// Number of users in the queue.
    pub fn waiting(&self) -> u64 {
        self.users.waiting.iter().map(BySecond::len).sum()
    }

    /// Users in the queue who need slots: those whose class is not shut.
    fn eligible(&self) -> u64 {
        let classes = (0..).zip(&self.users.waiting);
        let open = classes.filter(|&(class, _)| !self.modes.is_shut(class));
        open.map(|(_, users)| users.len()).sum()
    }

    /// Returns the class and arrival second of a user.
    pub fn arrival(&self, id: u64) -> Option<(u8, u32)> {
        let entry = &self.users[self.users.find(id)?];
        Some((entry.class, entry.second))
    }

    /// Slots in use, including those kept for users who have yet to come back after a restart.
    pub fn in_use(&self) -> u64 {
        self.slots.seats.usage().in_use + self.awaited_slots()
    }

    /// Whether the region is open: arrivals get a free slot at once.
    pub fn is_open(&self) -> bool {
        self.calls.is_open
    }

    /// Which users may enter.
    pub fn modes(&self) -> &Modes {
        &self.modes
    }

    /// How well the predicted waits matched the real ones.
    pub fn accuracy(&self) -> &Accuracy {
        &self.waits.accuracy
    }

    /// Slots usable without a lease.
    pub fn reserve(&self) -> u64 {
        self.slots.reserve
    }

    /// Cluster time in seconds; `None` before the first grant.
    pub fn second(&self, now: Duration) -> Option<u32> {
        self.clock.second(now)
    }

    /// Orders the classes for users who arrive together: the lowest rank enters first.
    pub fn rank(&self, class: u8) -> (u8, u32) {
        self.users.rank(class, 0)
    }

    /// Whether the users of a class go neither first nor last.
    pub fn is_normal(&self, class: u8) -> bool {
        self.users.is_normal(class)
    }

    /// Cluster time; `None` before the first grant.
    pub fn cluster_time(&self, now: Duration) -> Option<Duration> {
        self.clock.time(now)
    }
}
