//! Decides for each request whether its user is in, waits in the queue, or has to come back with an invitation. Every
//! way into the gate asks here, so that a user gets the same answer whichever way they come.

mod answer;
mod deciding;
mod finding;
mod hints;
mod observing;
mod polls;
mod proof_of_work;
mod rhythm;
mod waits;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use client::tokens::{Kind, TokenError, unverified_id};
use client::{FrontEnd, clock};

use front_end::gates::Gate;
use front_end::queue::Grace;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::config::{Action, Config};
use crate::problems::Problems;
use crate::rate_limits::{AddressLimiter, RateLimiter};
use crate::request::User;
use crate::user_status::{State, UserStatus};
use deciding::invitations::RedeemedInvitations;
use deciding::lending::Lender;
use deciding::logout_links::LogoutLinks;
use deciding::places::PersonPlaces;
use deciding::token_map::TokenMap;
use deciding::unseen_places::UnseenPlaces;
use finding::Found;
use hints::Hints;
use polls::schedule::PollSchedule;
use polls::statuses::Statuses;
use proof_of_work::ProofOfWork;
use waits::retry_while;

pub use answer::{Answer, TokenChange};
pub use deciding::decision::{Basis, Decision};
pub use deciding::lending::HOLD;

pub use deciding::overtime::passes_anywhere;
pub use deciding::questions::{Question, Reply, Standing};
pub use observing::observer::{Observed, Observer};
pub use polls::schedule::max_pause_s;
pub use polls::status_cache::{CachedStatus, Openings, StatusCache};
pub use waits::around_cuts;

/// Longest time that a request with a seat from before a restart is held, until the coordinator confirms the seat.
/// Proxies wait longer than this for an answer.
const CONFIRM_WITHIN: Duration = Duration::from_millis(1_500);

/// Requests without cookies that pass on one session: per second, and at once.
const PARTS: (u32, u32) = (10, 200);
/// The same for the health checks of one address.
const CHECKS: (u32, u32) = (5, 10);

/// Decides who may use the portal.
#[derive(Debug)]
pub struct Admission {
    /// The queue and its lease; empty until the coordinator has granted the first one.
    front_end: OnceLock<FrontEnd>,
    opened: OnceLock<Instant>,
    status_cache: Arc<StatusCache>,
    statuses: Statuses,
    default_class: ArcSwapOption<String>,
    /// Limits users without a valid token.
    new_users: AddressLimiter,
    /// Limits the polls of each ticket.
    tickets: RateLimiter,
    /// Limits the pages by which each user shows how fast the portal is.
    pages: RateLimiter,
    proof_of_work: ProofOfWork,
    invitations: RedeemedInvitations,
    places: PersonPlaces,
    /// Limits the requests without cookies that pass on each session.
    parts: RateLimiter,
    /// Limits the health checks of each address.
    checks: RateLimiter,
    logout_links: LogoutLinks,
    /// The new token of each user whose place was gone, by the old id.
    successors: TokenMap,
    /// The ended seat that each such ticket has replaced, by the new id.
    ended_seats: TokenMap,
    /// The tokens that have logged out without a session, by their id.
    logouts: TokenMap,
    /// The token of each app, by the hash of its credential.
    by_credential: TokenMap,
    /// The receipt of each session's last watched form to a path, and when the form passed.
    receipts: TokenMap<(u64, Duration)>,
    unseen: UnseenPlaces,
    hints: Hints,
    devices: deciding::devices::Devices,
    pub lessons: deciding::lessons::Lessons,
    lender: Lender,
    grace: Grace,
    /// Set if the gate blocks nothing.
    pub observer: Option<Observer>,
    /// Whatever the gate knows to be wrong.
    pub problems: Problems,
    /// A logout or a new seat waits for the next pulls, and a pull in either direction has ended.
    pub has_news: Notify,
    pub has_pulled: Notify,
    /// A form has come that may be held.
    has_form: Notify,
    started: Instant,
}

/// Whether a request shows that its user is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// The user is there. This keeps their place or session alive, and begins the session if it is their turn.
    User,
    /// A page polls by itself to show the time that is left.
    Background,
}

impl Admission {
    /// Creates an admission without a lease. It tells all users that the coordinator is out of reach.
    pub fn new(config: &Config, status_cache: Arc<StatusCache>) -> Self {
        let (limits, rates) = (&config.limits, &config.limits.rates);
        let polls = PollSchedule::new(limits.polls_per_s, config.poll_timeout_s);
        let (page_s, work_s) = (config.grace_s, config.work_s);
        let this = Self {
            front_end: OnceLock::new(),
            opened: OnceLock::new(),
            statuses: Statuses::new(Arc::clone(&status_cache), polls),
            status_cache,
            default_class: ArcSwapOption::empty(),
            new_users: AddressLimiter::new(rates),
            tickets: RateLimiter::new(rates.ticket_per_s, rates.ticket_burst),
            pages: RateLimiter::new(1, 1),
            proof_of_work: ProofOfWork::new(limits.work_above_per_s),
            invitations: RedeemedInvitations::default(),
            places: PersonPlaces::default(),
            parts: RateLimiter::new(PARTS.0, PARTS.1),
            checks: RateLimiter::new(CHECKS.0, CHECKS.1),
            logout_links: LogoutLinks::default(),
            successors: TokenMap::default(),
            ended_seats: TokenMap::default(),
            logouts: TokenMap::default(),
            by_credential: TokenMap::default(),
            receipts: TokenMap::default(),
            unseen: UnseenPlaces::default(),
            hints: Hints::default(),
            devices: deciding::devices::Devices::default(),
            lessons: Default::default(),
            lender: Lender::default(),
            grace: Grace { page_s, work_s },
            observer: config.observe.then(|| Observer::new(config.trial)),
            problems: Problems::default(),
            has_news: Notify::new(),
            has_pulled: Notify::new(),
            has_form: Notify::new(),
            started: Instant::now(),
        };
        this.apply(config);
        this
    }

    /// Applies the settings that need no restart.
    pub fn apply(&self, config: &Config) {
        let (limits, rates) = (&config.limits, &config.limits.rates);
        let has = |action| config.rules.iter().any(|rule| rule.action == action);
        let work_s = self.grace.work_s * u32::from(has(Action::Start) || has(Action::Work));
        self.statuses
            .set(limits.polls_per_s, self.grace.page_s.max(work_s));
        self.default_class.store(config.class.clone().map(Arc::new));
        self.new_users.set(rates);
        self.tickets.set(rates.ticket_per_s, rates.ticket_burst);
        self.proof_of_work.set(limits.work_above_per_s);
    }

    /// Begins to admit users, because the coordinator has granted a lease.
    pub fn open(&self, front_end: FrontEnd) -> &FrontEnd {
        front_end.shared().with(|gate, _| {
            gate.queue.remember_timed_out();
            gate.queue.set_grace(self.grace);
        });
        self.opened.get_or_init(Instant::now);
        self.front_end.get_or_init(|| front_end)
    }

    /// Returns the time since [`Admission::open`]; `None` before it.
    pub fn open_for(&self) -> Option<Duration> {
        self.opened.get().map(Instant::elapsed)
    }

    /// Returns the lease, because the gate has stopped. The coordinator gives its slots to others at once.
    pub async fn hand_over(&self) {
        if let Some(front_end) = self.front_end.get() {
            front_end.hand_over().await;
        }
    }

    /// Returns how a user stands. A user without a place gets none, but an invitation to come back with.
    pub async fn check(&self, user: &User, activity: Activity) -> Answer {
        self.find(user, activity).await.into_answer()
    }

    /// Returns the seconds until a user's session ends if they stay idle, and whether to warn them.
    pub fn idle_left(&self, user: &User, answer: &Answer) -> Option<(u32, bool)> {
        let (shared, id) = (
            self.front_end.get()?.shared(),
            self.session_id(user, answer)?,
        );
        shared.with(|gate, now| gate.queue.idle_left(now, id))
    }

    /// Returns the pool's idle limit, in seconds.
    pub fn idle_s(&self) -> Option<u32> {
        self.front_end
            .get()?
            .shared()
            .inspect(|it| it.rules.session.with_defaults().idle_s)
    }

    fn session_id(&self, user: &User, answer: &Answer) -> Option<u64> {
        let front_end = self.front_end.get().filter(|_| answer.is_in())?;
        let tokens = answer.new_token().into_iter().chain(&user.tokens);
        let mut ids = tokens.filter_map(|token| front_end.id(token).ok());
        ids.find(|id| front_end.shared().is_let_in(*id))
    }

    /// Returns the answer to all users before the first lease.
    pub fn unreachable(&self) -> Answer {
        self.statuses.unreachable().into()
    }

    /// Makes an invitation; `None` before the first lease.
    pub fn new_invitation(&self) -> Option<String> {
        self.front_end.get()?.shared().invite(clock::now()).ok()
    }

    /// Gives up a user's place or session. If that isn't possible right now, the state is neither [`State::Over`] nor
    /// [`State::Lost`].
    pub async fn leave(&self, user: &User) -> UserStatus {
        if let Some(observer) = &self.observer {
            observer.leave(user);
            return UserStatus::new(State::Over);
        }
        let Some(front_end) = self.front_end.get() else {
            return self.statuses.unreachable();
        };
        let remembered = user.person.as_ref().and_then(|who| self.places.get(who));
        let remembered = remembered.map(|(_, token)| token);
        let successors = user.tokens.iter().filter_map(|token| {
            let is_signed = matches!(front_end.id(token), Ok(_) | Err(TokenError::Expired));
            self.successor(unverified_id(token).filter(|_| is_signed)?, user)
        });
        let others: Vec<String> = successors.chain(remembered).collect();
        for token in user.tokens.iter().chain(&others) {
            let token = match Kind::of(token) {
                // The user may have redeemed it in another tab.
                Some(Kind::Invitation) => {
                    let id = front_end.shared().invited(clock::now(), token).ok();
                    id.and_then(|id| self.invitations.token(redemption_id(id, user)))
                }
                _ => Some(token.clone()),
            };
            if let Some(token) = token.filter(|token| !self.is_taken(front_end, user, token))
                && !self.give_up(front_end, &token).await
            {
                return self.statuses.checking();
            }
        }
        if let Some(person) = &user.person {
            self.places.remove(person);
        }
        let best = user.tokens.first();
        UserStatus::new(match best.and_then(|token| Kind::of(token)) {
            Some(Kind::Seat) => State::Over,
            _ => State::Lost,
        })
    }

    /// Notes how long requests wait for the processor, so that a busy gate asks for fewer polls.
    pub fn note_lag(&self, lag: Duration) {
        self.statuses.polls.note_lag(lag);
    }

    /// Books the poll that an answer asks for, so that the gate doesn't ask too many users to come in the same second.
    pub fn book_next_poll(&self, answer: &Answer, user: &User) {
        if let Answer::Status(status, _) = answer
            && let Some(token) = answer.token_of(user)
            && self.front_end.get().is_some()
        {
            self.statuses.book_poll(token, status);
        }
    }
}

/// Returns the id under which a redeemed invitation is remembered. It depends on the person, because two people who use
/// the same browser get two places.
fn redemption_id(invitation: u64, user: &User) -> u64 {
    let key = user.person.as_ref().map_or([0; 16], |person| person.key);
    invitation ^ u128::from_be_bytes(key) as u64
}

/// Ends the second session of a person, or a second place that they have at this gate.
fn give_way(gate: &mut Gate, now: Duration, id: u64) {
    if gate.is_let_in(now, id) {
        gate.log_out(now, id);
    } else if gate.queue.leave(now, id) {
        gate.drop_twin(now, id);
    }
}
