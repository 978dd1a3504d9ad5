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
mod arrival_rate;
mod buckets;
mod claims;
mod clock;
pub(crate) mod gates;
mod keyed_users;
mod loans;
mod modes;
mod portal;
mod renewal;
mod resumed_sessions;
mod sessions;
mod slab;
mod tally;
#[cfg(test)]
mod tests;
mod timed_out;
mod users;
mod wait;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::seats::SeatCounter;
use arrival_rate::ArrivalRate;
use clock::ClusterClock;
use quota::limits::{DEFAULT_SLOW_MS, LOTTERY_S, MAX_CLASSES};
use quota::{ClassPriority, Mode, RegionForecast, Schedule, SessionRules, Step};
use slab::{BySecond, Entry, NONE, Slab, State};
use tally::Tally;

pub use claims::ForeignToken;
#[doc(hidden)]
pub use gates::ReplayGate;
pub use keyed_users::UserKey;
pub use modes::Modes;
pub use renewal::Report;
pub use resumed_sessions::{BACK_WITHIN_S, SavedQueue};
pub use users::{Arrival, EndReason, Event, NoEntry, Place, Session, User, UserState};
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
    random: fastrand::Rng,
    clock: ClusterClock,
    /// Time of the last report.
    reported: Duration,
    seats: SeatCounter,
    users: Slab,
    /// Waiting users of each class, by arrival second.
    waiting: Vec<BySecond<0>>,
    /// Priority of each class.
    priorities: Vec<ClassPriority>,
    /// Seated users, by the second in which their session began.
    sessions: BySecond<0>,
    /// Users to check again, by the second of their poll timeout or of the end of their session.
    deadlines: BySecond<1>,
    claims: claims::Claims,
    pub(crate) gates: gates::Gates,
    resumed: resumed_sessions::ResumedSessions,
    loans: loans::Loans,
    timed_out: timed_out::TimedOut,
    events: Vec<Event>,
    /// Slots that the cluster granted, less those given back since.
    slots: u64,
    /// The slots are usable before this time.
    deadline: Duration,
    /// Whether this lease has reported its users. From then on, the cluster tells this front-end when another one claims a
    /// user.
    registered: bool,
    /// Slots usable without a lease. While sessions run on an earlier, larger reserve, it stays larger than the one
    /// last granted.
    reserve: u64,
    reserve_granted: u64,
    /// Whether the region is open: arrivals get a free slot at once.
    open: bool,
    /// When arrivals may enter without queueing, by the last grant.
    walk_in: Schedule,
    /// Admitted users who are called later, by cluster time.
    admitted: BTreeMap<Duration, Vec<u64>>,
    /// Whether no node answers, so that this front-end lets its own queue in.
    cut_off: bool,
    /// Whether the front-end is closing and admits no users.
    stopping: bool,
    modes: Modes,
    session_rules: SessionRules,
    others_wait: bool,
    /// Users whose session began before this second have been told that others wait.
    noticed_until: u32,
    /// Sessions to which [`QueueGrant::shorten`](quota::QueueGrant::shorten) applies.
    shortened: u64,
    /// An answer of the portal that takes longer is slow, in milliseconds.
    slow_ms: u32,
    /// When the region's waiting users can expect to enter.
    forecast: Arc<RegionForecast>,
    /// Second in which the users ahead of each second were last counted.
    counted_s: u32,
    accuracy: Accuracy,
    arrivals: ArrivalRate,
    /// Events since the last answered report.
    tally: Tally,
    /// The part of `tally` that the last report contains.
    reported_tally: Tally,
}

impl Queue {
    /// An empty queue with one class. All random choices follow from `seed`.
    pub fn new(settings: Settings, seed: u64) -> Self {
        Self {
            settings,
            random: fastrand::Rng::with_seed(seed),
            clock: ClusterClock::default(),
            reported: Duration::ZERO,
            seats: SeatCounter::default(),
            users: Slab::default(),
            waiting: vec![BySecond::default()],
            priorities: vec![ClassPriority::Normal],
            sessions: BySecond::default(),
            deadlines: BySecond::default(),
            claims: claims::Claims::default(),
            gates: gates::Gates::default(),
            resumed: resumed_sessions::ResumedSessions::default(),
            loans: loans::Loans::default(),
            timed_out: timed_out::TimedOut::default(),
            events: Vec::new(),
            slots: 0,
            deadline: Duration::ZERO,
            registered: false,
            reserve: 0,
            reserve_granted: 0,
            open: false,
            walk_in: Schedule::default(),
            admitted: BTreeMap::new(),
            cut_off: false,
            stopping: false,
            modes: Modes::default(),
            session_rules: SessionRules::default(),
            others_wait: false,
            noticed_until: 0,
            shortened: 0,
            slow_ms: DEFAULT_SLOW_MS,
            forecast: Arc::default(),
            counted_s: NONE,
            accuracy: Accuracy::default(),
            arrivals: ArrivalRate::default(),
            tally: Tally::default(),
            reported_tally: Tally::default(),
        }
    }

    /// Sets the priority of each class of the pool's rules, in order. Classes never change their position, and new ones
    /// come at the end.
    pub fn set_classes(&mut self, priorities: impl IntoIterator<Item = ClassPriority>) {
        self.priorities = priorities.into_iter().take(MAX_CLASSES).collect();
        let count = self.priorities.len().max(self.waiting.len());
        self.priorities.resize(count, ClassPriority::Normal);
        self.waiting.resize_with(count, BySecond::default);
    }

    /// Adds a user. They get a seat at once if the region is open, a slot is free and no user of the class waits here.
    pub fn arrive(&mut self, now: Duration, class: u8) -> Arrival {
        self.arrive_as(now, class, None)
    }

    /// Adds a user with this id, or with a random one.
    fn arrive_as(&mut self, now: Duration, class: u8, id: Option<u64>) -> Arrival {
        let Some(now_s) = self.clock.second(now) else {
            return Arrival::Refused(NoEntry::NotReady);
        };
        if usize::from(class) >= self.waiting.len() {
            return Arrival::Refused(NoEntry::NoSuchClass);
        }
        if self.stopping || self.modes.mode == Mode::Draining {
            return Arrival::Refused(NoEntry::Draining);
        }
        if self.users.len() >= MAX_USERS {
            return Arrival::Refused(NoEntry::Full);
        }
        self.expire_lease(now);
        self.update_open(now);
        self.arrivals.advance(now_s);
        self.arrivals.current += u64::from(!self.modes.is_shut(class));
        self.tally.count_arrived(class);
        let second = self.arrival_second(class, now_s);
        let at = self.users.next();
        let id = id.inspect(|&id| self.claims.set_index(id, at));
        let id = id.unwrap_or_else(|| self.random.u64(..) << INDEX_BITS | u64::from(at));
        self.users.insert(Entry::new(id, class, second, now_s));
        let user = User { id, index: at };
        let first_in_line = self.waiting[usize::from(class)].is_empty();
        if self.walks_in(now, class, second) && first_in_line && self.seats.admit(|| now) {
            self.start_session(at, now_s);
            return Arrival::Seated(user);
        }
        self.enqueue(at, now_s);
        Arrival::Waiting(user, self.place(at, now_s))
    }

    /// Returns the arrival second of a user who joins a class now. While the class is closed, it is drawn by lot.
    fn arrival_second(&mut self, class: u8, now_s: u32) -> u32 {
        match self.modes.closed_s(class) {
            Some(closed) => closed
                .saturating_add(self.random.u32(..LOTTERY_S))
                .min(NONE - 1),
            None => now_s,
        }
    }

    /// Records that a user polls, and returns their state. A called user takes the seat.
    pub fn poll(&mut self, now: Duration, id: u64) -> UserState {
        self.expire_lease(now);
        let (Some(at), Some(now_s)) = (self.find(id), self.clock.second(now)) else {
            return self.claims.user_state(id);
        };
        self.confirm_loan(at, now_s);
        self.poll_at(at, now_s)
    }

    fn poll_at(&mut self, at: u32, now_s: u32) -> UserState {
        self.share_activity(at, now_s);
        self.users[at].seen = now_s;
        match self.users[at].state {
            State::Waiting | State::Admitted => UserState::Waiting(self.place(at, now_s)),
            State::Called => {
                self.clear_deadline(at);
                self.start_session(at, now_s);
                UserState::Seated(self.session(at, now_s))
            }
            State::Seated => UserState::Seated(self.session(at, now_s)),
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
        let (Some(at), Some(now_s)) = (self.find(id), self.clock.second(now)) else {
            return self.claims.user_state(id);
        };
        match self.users[at].state {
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
            State::Seated => UserState::Seated(self.session(at, now_s)),
            State::Checking => UserState::Checking,
            State::Free => UserState::Gone,
        }
    }

    /// Whether another front-end has recently taken over this user. If they come back, call [`Queue::claim`] instead of
    /// [`Queue::poll`].
    pub fn gave_up(&self, id: u64) -> bool {
        self.find(id).is_none() && (self.claims.gave_up(id) || self.gates.is_retiring())
    }

    /// Removes a user from the queue or ends their session. Returns whether the queue knew them.
    pub fn leave(&mut self, now: Duration, id: u64) -> bool {
        let was_elsewhere = self.leave_copies(now, id);
        self.leave_here(now, id) || was_elsewhere
    }

    fn leave_here(&mut self, now: Duration, id: u64) -> bool {
        let Some(at) = self.find(id) else {
            return self.claims.withdraw(id) || self.timed_out.take_ticket(id);
        };
        if let Some(now_s) = self.clock.second(now) {
            self.arrivals.advance(now_s);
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
        self.update_open(now);
        self.arrivals.advance(now_s);
        self.expire_resumed(now_s);
        self.call_admitted(now, now_s);
        while let Some((_, at)) = self.deadlines.first().filter(|&(due, _)| due <= now_s) {
            self.clear_deadline(at);
            self.check_deadline(at, now_s);
        }
        self.give_notice(now_s);
        self.call_waiting(now);
    }

    /// Counts a user of a pass for the next report.
    pub fn count_pass(&mut self, code_hash: u64) {
        self.tally.count_pass(code_hash);
    }

    /// Removes and returns the events since the last call, in order.
    pub fn events(&mut self) -> std::vec::Drain<'_, Event> {
        self.events.drain(..)
    }

    /// Number of users in the queue.
    pub fn waiting(&self) -> u64 {
        self.waiting.iter().map(BySecond::len).sum()
    }

    /// Users in the queue who need slots: those whose class is not shut.
    fn eligible(&self) -> u64 {
        let classes = (0..).zip(&self.waiting);
        let open = classes.filter(|&(class, _)| !self.modes.is_shut(class));
        open.map(|(_, users)| users.len()).sum()
    }

    /// Returns the class and arrival second of a user.
    pub fn arrival(&self, id: u64) -> Option<(u8, u32)> {
        let entry = &self.users[self.find(id)?];
        Some((entry.class, entry.second))
    }

    /// Slots in use, including those kept for users who have yet to come back after a restart.
    pub fn in_use(&self) -> u64 {
        self.seats.usage().in_use + self.awaited_slots()
    }

    /// Slots that this front-end could give to users now.
    fn free_slots(&self) -> u64 {
        let usage = self.seats.usage();
        usage.limit.saturating_sub(usage.in_use)
    }

    /// Whether the region is open: arrivals get a free slot at once.
    pub fn is_open(&self) -> bool {
        self.open
    }

    /// Whether the region is open once the last grant has taken full effect.
    fn opens(&self) -> bool {
        self.walk_in.last_before_s() == Step::EVERYONE
    }

    /// Which users may enter.
    pub fn modes(&self) -> &Modes {
        &self.modes
    }

    /// How well the predicted waits matched the real ones.
    pub fn accuracy(&self) -> &Accuracy {
        &self.accuracy
    }

    /// Slots usable without a lease.
    pub fn reserve(&self) -> u64 {
        self.reserve
    }

    /// Cluster time in seconds; `None` before the first grant.
    pub fn second(&self, now: Duration) -> Option<u32> {
        self.clock.second(now)
    }

    /// Cluster time; `None` before the first grant.
    pub(crate) fn cluster_time(&self, now: Duration) -> Option<Duration> {
        self.clock.time(now)
    }

    /// Counter of the open seats.
    pub(crate) fn seats(&self) -> &SeatCounter {
        &self.seats
    }

    fn find(&self, id: u64) -> Option<u32> {
        let at = id as u32 & (MAX_USERS - 1);
        match self.users.find(at, id) {
            Some(_) => Some(at),
            None => self.claims.index(id),
        }
    }

    fn user(&self, at: u32) -> User {
        User {
            id: self.users[at].id,
            index: at,
        }
    }
}
