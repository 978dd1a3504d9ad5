//! Tells users how they stand and when to poll again.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use client::QueueAnswer;
use client::queue::{Place, Session};
use client::tokens::TOKEN_LIFE_S;
use quota::Mode;

use super::schedule::PollSchedule;
use super::status_cache::StatusCache;
use crate::admission::answer::{Answer, TokenChange};
use crate::admission::proof_of_work::challenge;
use crate::rate_limits::RateLimiter;
use crate::user_status::{PassForm, State, UserStatus};

/// Pauses between two polls, in seconds: while the gate asks about a token, while the coordinator is out of reach, and
/// while only the operator can change anything.
const CHECKING_PAUSE_S: u32 = 1;
const UNREACHABLE_PAUSE_S: u32 = 10;
/// Time after which a browser that can't work tries again, in seconds. Slow telephones need half of it for the work.
const WORKING_PAUSE_S: u32 = 40;
const NO_ENTRY_PAUSE_S: u32 = 30;
/// Pauses between two polls of the session's page, in seconds: usually, and when the session ends soon.
const SEATED_PAUSE_S: u32 = 60;
const ENDING_PAUSE_S: u32 = 10;
/// Pause between two polls while a user whose turn it is is away, in seconds.
const CALLED_PAUSE_S: u32 = 10;
/// Users at the head of a class, other than the first, who poll often while they have no figure.
const NEAR_IN_CLASS: u64 = 500;
/// Time for which a browser keeps its seat after the session's end, in seconds. By the seat, the gate recognizes the
/// user and says that the session is over.
const KEEP_SEAT_S: u32 = 600;

/// Tells users how they stand and when to poll again.
#[derive(Debug)]
pub struct Statuses {
    cache: Arc<StatusCache>,
    pub polls: PollSchedule,
    /// Books one poll per token and second, however often the user polls.
    bookings: RateLimiter,
    /// Longest time by which a session can outlast the end that its user knows of, in seconds.
    overtime_s: AtomicU32,
    started: Instant,
}

impl Statuses {
    /// Creates statuses that follow the lease and the queue.
    pub fn new(cache: Arc<StatusCache>, polls: PollSchedule) -> Self {
        Self {
            cache,
            polls,
            bookings: RateLimiter::new(1, 1),
            overtime_s: AtomicU32::new(0),
            started: Instant::now(),
        }
    }

    /// Sets the budget of polls, and the longest time by which a session can outlast its end.
    pub fn set(&self, polls_per_s: u32, overtime_s: u32) {
        self.polls.polls_per_s.store(polls_per_s, Relaxed);
        self.overtime_s.store(overtime_s, Relaxed);
    }

    /// Tells a user what the queue has answered. `token` is the one that the user's browser has.
    pub fn for_queue_answer(&self, answer: QueueAnswer, token: Option<&str>) -> Answer {
        let change = |new: String, max_age_s| match Some(new.as_str()) == token {
            true => TokenChange::Keep,
            false => TokenChange::Replace {
                token: new,
                max_age_s,
            },
        };
        match answer {
            QueueAnswer::Seated { seat, session } => {
                let status = self.seated(session);
                let after_s = self.overtime_s.load(Relaxed) + KEEP_SEAT_S;
                let keep_s = status.left_s.map(|left| left.saturating_add(after_s));
                let keep_s = keep_s.unwrap_or(TOKEN_LIFE_S).min(TOKEN_LIFE_S);
                Answer::Status(status, change(seat, keep_s))
            }
            QueueAnswer::Waiting { ticket, place } => {
                Answer::Status(self.waiting(place), change(ticket, TOKEN_LIFE_S))
            }
            QueueAnswer::Checking => self.checking().into(),
        }
    }

    fn waiting(&self, place: Place) -> UserStatus {
        if let Some(left_s) = place.enter_within_s {
            return UserStatus {
                left_s: Some(left_s),
                ..self.polls_again(State::Called, CALLED_PAUSE_S)
            };
        }
        let Some(cached) = self.cache.get() else {
            return self.unreachable();
        };
        let queue = &cached.queue;
        let (mode, reason) = queue.modes.of(place.class);
        let now = Instant::now();
        let state = match mode {
            // While its lease lives, a gate that is cut off lets the next user in whenever a session ends.
            _ if cached.is_cut_off(now) && !cached.has_lease(now) => State::Unreachable,
            Mode::Draining => return self.closed(),
            Mode::Paused => State::Paused,
            Mode::Closed => State::Before,
            Mode::Open | Mode::Frozen => State::Waiting,
        };
        let is_shut = matches!(state, State::Before | State::Paused);
        let opens_unix_s = self.cache.opens_unix_s(place.class).filter(|_| is_shut);
        // An estimate makes sense only while the gate admits users.
        let wait = place.wait.filter(|_| state == State::Waiting);
        let (now, random) = (self.started.elapsed(), fastrand::f64());
        let pace = cached
            .pace
            .filter(|_| wait.is_none() && opens_unix_s.is_none());
        let ask_in_s = match (pace, is_shut) {
            (Some(pace), _) => self.polls.pause_at_pace_s(place.ahead, pace, now, random),
            (None, true) => {
                let left_s = opens_unix_s.map(seconds_until);
                self.polls.pause_before_opening_s(left_s, now, random)
            }
            (None, false) => {
                // After a surge there is no figure, but a small class may have booked its slots.
                let is_near = place.class > 0 && place.ahead < NEAR_IN_CLASS;
                let ahead = if is_near { 0 } else { place.ahead };
                self.polls.pause_in_queue_s(ahead, wait, now, random)
            }
        };
        UserStatus {
            // Before the opening, there is no order yet.
            ahead: (state != State::Before).then_some(place.ahead),
            wait,
            reason: reason.to_owned(),
            fewer: queue.lease.target < queue.lease.in_use,
            ask_in_s: Some(ask_in_s),
            opens_unix_s,
            pass_form: queue.has_passes.then_some(PassForm::Link),
            ..UserStatus::new(state)
        }
    }

    fn seated(&self, session: Session) -> UserStatus {
        let cached = self.cache.get();
        // A user who begins to wait can start the warning, and the page must poll within it.
        let warning_s = cached.as_ref().map(|it| it.warning_s).filter(|&it| it > 0);
        let seated_s = warning_s.map_or(SEATED_PAUSE_S, |it| it / 2);
        let (state, pause_s) = match session.notice {
            true => (State::Ending, ENDING_PAUSE_S),
            false => (
                State::Seated,
                seated_s.clamp(ENDING_PAUSE_S, SEATED_PAUSE_S),
            ),
        };
        let now_s = cached.map(|cached| cached.cluster_second());
        let ends_and_now = session.ends_s.zip(now_s);
        UserStatus {
            ask_in_s: Some(pause_s),
            left_s: ends_and_now.map(|(ends, now)| ends.saturating_sub(now)),
            ..UserStatus::new(state)
        }
    }

    /// Status of a user with a valid seat for which there is no slot yet. `place` is their place in the queue meanwhile.
    pub fn seat_on_hold(&self, place: Place) -> UserStatus {
        let cached = self.cache.get();
        let Some(cached) = cached.filter(|cached| !cached.is_cut_off(Instant::now())) else {
            return self.unreachable();
        };
        let (mode, reason) = cached.queue.modes.of(place.class);
        match mode {
            Mode::Open | Mode::Frozen => self.checking(),
            Mode::Paused | Mode::Draining | Mode::Closed => UserStatus {
                reason: reason.to_owned(),
                opens_unix_s: self.cache.opens_unix_s(place.class),
                ..self.polls_again(State::Paused, NO_ENTRY_PAUSE_S)
            },
        }
    }

    /// Status of a user while the gate asks the coordinator or other gates about their token.
    pub fn checking(&self) -> UserStatus {
        match self.cache.is_stranded() {
            true => self.unreachable(),
            false => self.polls_again(State::Checking, CHECKING_PAUSE_S),
        }
    }

    /// Status of a newcomer whose browser has to work for its invitation first.
    pub fn working(&self, invitation: &str) -> UserStatus {
        UserStatus {
            work: Some(challenge(invitation)),
            ..self.polls_again(State::Working, WORKING_PAUSE_S)
        }
    }

    /// Status of a user if the queue is full.
    pub fn full(&self) -> UserStatus {
        self.polls_again(State::Full, NO_ENTRY_PAUSE_S)
    }

    /// Status of a user who can neither enter nor queue.
    pub fn closed(&self) -> UserStatus {
        let cached = self.cache.get();
        UserStatus {
            reason: cached.map_or_else(String::new, |cached| cached.queue.modes.reason.clone()),
            ..self.polls_again(State::NoEntry, NO_ENTRY_PAUSE_S)
        }
    }

    /// Status of a user if the gate can't admit them because it is cut off from the coordinator.
    pub fn unreachable(&self) -> UserStatus {
        self.polls_again(State::Unreachable, UNREACHABLE_PAUSE_S)
    }

    /// Status of a user if a rate limit refuses them for another `wait`.
    pub fn rate_limited(&self, wait: Duration) -> UserStatus {
        let pause_s = self.polls.pause_after_rate_limit_s(wait, fastrand::f64());
        UserStatus {
            ask_in_s: Some(pause_s),
            ..UserStatus::new(State::TooMany)
        }
    }

    fn polls_again(&self, state: State, usual_s: u32) -> UserStatus {
        let now = self.started.elapsed();
        UserStatus {
            ask_in_s: Some(self.polls.pause_s(usual_s, now, fastrand::f64())),
            ..UserStatus::new(state)
        }
    }

    /// Books the poll that a status asks for, if its user is in the queue.
    pub fn book_poll(&self, token: &str, status: &UserStatus) {
        if status.state.is_in() || status.state == State::TooMany {
            return;
        }
        let now = self.started.elapsed();
        if let Some(pause_s) = status.ask_in_s
            && self.bookings.acquire(token, now).is_ok()
        {
            self.polls.book(pause_s, now);
        }
    }
}

fn seconds_until(unix_s: i64) -> u32 {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let now_s = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    u32::try_from(unix_s.saturating_sub(now_s).max(0)).unwrap_or(u32::MAX)
}
