//! Decides for each request whether its user is in, waits in the queue, or has to come back with an invitation. Every
//! way into the gate asks here, so that a user gets the same answer whichever way they come.

mod answer;
mod deciding;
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
use client::{FrontEnd, QueueAnswer, clock};
use front_end::gates::Owner;

use front_end::gates::Gate;
use front_end::queue::Grace;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::config::{Action, Config};
use crate::problems::Problems;
use crate::rate_limits::{AddressLimiter, RateLimiter};
use crate::request::User;
use crate::request::identity::Person;
use crate::user_status::{State, UserStatus};
use deciding::invitations::RedeemedInvitations;
use deciding::lending::Lender;
use deciding::logout_links::LogoutLinks;
use deciding::places::PersonPlaces;
use deciding::token_map::TokenMap;
use deciding::unseen_places::UnseenPlaces;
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

/// A question to the queue about a user.
#[derive(Clone, Copy)]
struct Asks<'a> {
    front_end: &'a FrontEnd,
    activity: Activity,
    /// The user's class now, if it may have changed.
    class: Option<&'a str>,
    /// Whether the question counts as one of the user's polls. A portal's calls don't.
    is_limited: bool,
}

impl Asks<'_> {
    fn poll(self, token: &str) -> Result<QueueAnswer, TokenError> {
        match (self.activity, self.class) {
            (Activity::User, Some(class)) => self.front_end.poll_as(token, class),
            (Activity::User, None) => self.front_end.poll(token),
            (Activity::Background, _) => self.front_end.peek(token),
        }
    }
}

/// Result of looking for a user's place.
#[derive(Clone)]
enum Found {
    /// A place in the queue or a session, and its token.
    Place(Answer, String),
    /// The answer to a user who can't get a place right now.
    NoPlace(Answer),
    /// The answer to a user whose place or session is gone, and the id that it had.
    Gone(Answer, Option<u64>),
    /// An invitation that the user can redeem: its id and the token.
    Invitation(u64, String),
    /// No valid token.
    Nothing,
}

impl Found {
    fn into_answer(self) -> Answer {
        match self {
            Self::Place(answer, _) | Self::NoPlace(answer) | Self::Gone(answer, _) => answer,
            Self::Invitation(_, token) => Answer::Invitation(Some(token)),
            Self::Nothing => Answer::Invitation(None),
        }
    }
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

    async fn find(&self, user: &User, activity: Activity) -> Found {
        if let Some(observer) = &self.observer {
            if activity == Activity::User {
                observer.touch(user);
            }
            return Found::NoPlace(Observer::answer(user));
        }
        let found = self.find_place(user, activity).await;
        self.limit_strangers(user, self.hide_logout(found))
    }

    async fn find_place(&self, user: &User, activity: Activity) -> Found {
        let Some(front_end) = self.front_end.get() else {
            return Found::NoPlace(self.unreachable());
        };
        // Users may log in or take a pass while they wait. They get its class then.
        let class = self.class(front_end, user);
        let asks = Asks {
            front_end,
            activity,
            class: class.as_deref(),
            is_limited: user.key.is_none() || user.address.is_some(),
        };
        let mut found = self.find_by_tokens(asks, user).await;
        if let Some(person) = &user.person {
            found = self.find_by_person(asks, person, found).await;
        }
        found
    }

    /// Finds a place, a session or an invitation by the first token that is valid.
    async fn find_by_tokens(&self, asks: Asks<'_>, user: &User) -> Found {
        let front_end = asks.front_end;
        let mut found = Found::Nothing;
        for token in &user.tokens {
            if Kind::of(token) == Some(Kind::Invitation) {
                if let Ok(id) = front_end.shared().invited(clock::now(), token) {
                    return Found::Invitation(id, token.clone());
                }
                continue;
            }
            // The person who used this browser before may still be in.
            if self.is_taken(front_end, user, token) {
                continue;
            }
            match self.poll(asks, token, Some(token)).await {
                Some(answer) if answer.is_gone() => {
                    let id = unverified_id(token);
                    if let Some(successor) = id.and_then(|id| self.successor(id, user))
                        && let Some(answer) = self.poll_successor(asks, user, &successor).await
                    {
                        return Found::Place(answer, successor);
                    }
                    if matches!(found, Found::Nothing) {
                        found = Found::Gone(answer, id);
                    }
                }
                Some(answer) => return Found::Place(answer, token.clone()),
                None => {}
            }
        }
        found
    }

    /// Chooses the place of a person who may have two: the one that the gate remembers, and the one that their tokens
    /// have `found`. The remembered one counts, unless only the other one is a session. The gate gives up the one that
    /// doesn't count.
    async fn find_by_person(&self, asks: Asks<'_>, person: &Person, found: Found) -> Found {
        let front_end = asks.front_end;
        let shown = match &found {
            Found::Place(answer, token) => front_end.id(token).ok().map(|id| (id, answer.is_in())),
            _ => None,
        };
        let remembered = self.places.get(person);
        let remembered = remembered.filter(|(id, _)| shown.is_none_or(|shown| shown.0 != *id));
        // Another gate answers for its own users.
        let is_elsewhere =
            |token: &str| matches!(front_end.shared().owner(token), Some((_, Owner::Gate(_))));
        let found = if let Some((_, token)) = remembered
            && !is_elsewhere(&token)
            && let Some(answer) = self.poll(asks, &token, None).await
        {
            // Gates that are cut from each other might each end another of two sessions.
            let is_shown_in = shown.is_some_and(|shown| shown.1);
            let is_cut = is_shown_in && front_end.shared().with(|it, now| it.is_any_overdue(now));
            if let Some((id, _)) = shown.filter(|_| is_cut) {
                let shared = front_end.shared();
                shared.with(|gate, now| gate.note_person(now, id, person.number()));
            }
            let (kept, given_up) = match found {
                Found::Place(..) if is_shown_in && !answer.is_in() => (found, Some(token)),
                Found::Place(_, other) if answer.is_known_here() && !is_cut => {
                    (Found::Place(answer, token), Some(other))
                }
                _ => (Found::Place(answer, token), None),
            };
            if let Some(id) = given_up.and_then(|it| unverified_id(&it)) {
                front_end.shared().with(|gate, now| give_way(gate, now, id));
            }
            kept
        } else {
            found
        };
        if let Found::Place(answer, token) = &found
            && answer.is_known_here()
        {
            self.remember(front_end, person, answer.new_token().unwrap_or(token));
        }
        found
    }

    /// Returns how the user with a ticket or a seat stands; `None` if the token is worthless. `in_browser` is the token
    /// that the user's browser has. It is `None` if the gate remembers the token by the person.
    async fn poll(
        &self,
        asks: Asks<'_>,
        token: &str,
        in_browser: Option<&String>,
    ) -> Option<Answer> {
        let is_seat = Kind::of(token)? == Kind::Seat;
        // A client can be in by its ticket, if no answer could give it the seat yet.
        if !is_seat
            && asks.is_limited
            && let Err(wait) = self.tickets.acquire(token, self.started.elapsed())
            && !unverified_id(token).is_some_and(|id| asks.front_end.shared().is_let_in(id))
        {
            return Some(self.statuses.rate_limited(wait).into());
        }
        // A user with a seat gets a slot before everyone in the queue, as soon as the coordinator has confirmed the
        // seat.
        // The seat of a loan that has ended is as good as a ticket.
        let is_new = |id| {
            asks.front_end
                .shared()
                .inspect(|it| it.gate.queue.awaits_new_session(id))
        };
        let is_on_hold = || is_seat && !unverified_id(token).is_some_and(is_new);
        let is_pending = |answer: &_| match answer {
            Ok(QueueAnswer::Checking) => is_seat,
            Ok(QueueAnswer::Waiting { .. }) => is_on_hold(),
            _ => false,
        };
        let mut answer = retry_while(asks.front_end, is_pending, || asks.poll(token)).await;
        if !is_seat
            && matches!(answer, Ok(QueueAnswer::Checking))
            && self.spread_seat(asks.front_end, token).await
        {
            answer = asks.poll(token);
        }
        let status = match answer {
            // No slot is free yet, for example because the lease of a gate that has died hasn't expired. The user keeps
            // the seat, and the session continues later.
            Ok(QueueAnswer::Waiting { place, .. }) if is_on_hold() => {
                self.statuses.seat_on_hold(place)
            }
            Ok(answer) => {
                let in_browser = in_browser.map(String::as_str);
                return Some(self.statuses.for_queue_answer(answer, in_browser));
            }
            Err(TokenError::NotYet) => self.statuses.unreachable(),
            Err(TokenError::AlreadyUsed | TokenError::Expired) if in_browser.is_none() => {
                return None;
            }
            Err(TokenError::Expired) if is_seat => UserStatus::new(State::Over),
            // The coordinator may know better, but can't be asked.
            Err(TokenError::AlreadyUsed) if self.status_cache.is_stranded() => {
                self.statuses.unreachable()
            }
            Err(TokenError::AlreadyUsed) if is_seat => UserStatus::new(State::Over),
            Err(TokenError::AlreadyUsed) => UserStatus::new(State::Lost),
            Err(_) => return None,
        };
        Some(status.into())
    }

    async fn poll_successor(&self, mut asks: Asks<'_>, user: &User, token: &str) -> Option<Answer> {
        if user.gets_ticket() {
            self.unseen.keep(token);
        }
        // The parts of one page would use up the polls before the browser has the ticket.
        asks.is_limited = false;
        self.poll(asks, token, None).await
    }

    /// Returns the token that a user got after the place with this id was gone.
    fn successor(&self, id: u64, user: &User) -> Option<String> {
        self.successors.get(redemption_id(id, user).into())
    }

    fn remember(&self, front_end: &FrontEnd, person: &Person, token: &str) {
        if let Ok(id) = front_end.id(token) {
            let replaced = self.places.set(person, id, token);
            front_end.shared().with(|gate, now| {
                // No device would take that place's turn. Of two sessions, the gates end one.
                if let Some(place) = replaced.filter(|&it| it != id && !gate.is_let_in(now, it)) {
                    give_way(gate, now, place);
                }
                gate.note_person(now, id, person.number());
            });
        }
    }

    /// Whether a token belongs to another person than the one who shows it.
    fn is_taken(&self, front_end: &FrontEnd, user: &User, token: &str) -> bool {
        user.person.as_ref().is_some_and(|person| {
            let id = front_end.id(token);
            id.is_ok_and(|id| self.places.is_taken(person, id))
        })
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
