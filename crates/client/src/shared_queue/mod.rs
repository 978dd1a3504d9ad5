//! The queue that a running front-end shares between its users' requests and the lease task: the queue behind a lock,
//! with signed tokens that identify its users.

mod keyed_users;
mod loan;
mod passes;
mod peers;
mod rules;
mod seat_table;
mod signing_keys;
#[cfg(test)]
mod tests;

use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use front_end::gates::{Gate, Shown, Visit};
use tokio::sync::{Notify, broadcast};

use crate::clock;
use crate::queue::{
    Arrival, Event, NoEntry, Phase, Place, Queue, SavedQueue, Session, Settings, Step, UserState,
};
use crate::tokens::keys::KeysError;
use crate::tokens::seal::Sealer;
use crate::tokens::{Scope, SeatTerm, Token, TokenError, unverified_id};
use seat_table::SeatTable;
use signing_keys::SigningKeys;

pub use loan::Loan;
pub use peers::{Peer, PendingPull};
pub use rules::KnownRules;
pub use seat_table::SeatRequest;

/// A user who shows a token older than this gets a new one, in seconds.
const REISSUE_S: u32 = 60;
/// Events kept for subscribers that fall behind.
const EVENTS: usize = 16_384;

/// The queue's answer to a user, with the token to show next time.
///
/// The token is new if the old one is over a minute old or no longer says everything. The old one stays valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QueueAnswer {
    /// The user is in.
    Seated {
        /// Token of the session, valid at every front-end of the region.
        seat: String,
        /// Start and end of the session.
        session: Session,
    },
    /// The user waits.
    Waiting {
        /// Token of the place in the queue.
        ticket: String,
        /// The place, and the predicted wait.
        place: Place,
    },
    /// Another front-end issued the token, and the cluster is asking it. Poll again in a second.
    Checking,
}

/// The queue of a running front-end.
#[derive(Debug)]
pub struct SharedQueue {
    inner: Mutex<Inner>,
    /// Outside the lock, so that verifying signatures does not block the queue.
    pub(crate) keys: SigningKeys,
    pub(crate) seats: SeatTable,
    scope: Scope,
    issuer: AtomicU32,
    pub(crate) events: broadcast::Sender<Event>,
    /// Notified when the cluster has answered, or time has advanced.
    pub has_advanced: Notify,
    /// Notified when the lease file was written.
    pub has_saved: Notify,
    pub(crate) has_errand: Notify,
}

/// The part behind the lock.
#[derive(Debug)]
pub struct Inner {
    pub gate: Gate,
    pub rules: KnownRules,
    /// Why the cluster has refused the last request, if only an operator can mend that.
    pub refusal: Option<String>,
    /// The issuers of stopped runs that had superseded this one.
    pub outlasted: Vec<u32>,
}

impl Inner {
    /// Returns the one of these classes whose users enter first; `None` if the pool has none.
    pub fn best_class<'a>(&self, names: impl Iterator<Item = &'a String>) -> Option<&'a String> {
        let known = names.filter_map(|name| Some((self.rules.class(name)?, name)));
        let best = known.min_by_key(|&(class, _)| (self.gate.queue.rank(class), class));
        best.map(|(_, name)| name)
    }

    /// Whether a newcomer of this class may get a slot without queueing. If the region is nearly
    /// full, only an attempt can tell for sure.
    pub fn may_have_room(&self, class: &str) -> bool {
        let class = self.rules.class(class);
        class.is_some_and(|class| self.gate.may_have_room(clock::now(), class))
    }
}

/// The locked queue. The table of seats follows its changes before anyone else can see them.
#[derive(Debug)]
pub struct Locked<'a>(MutexGuard<'a, Inner>, &'a SeatTable);

impl Deref for Locked<'_> {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.0
    }
}

impl DerefMut for Locked<'_> {
    fn deref_mut(&mut self) -> &mut Inner {
        &mut self.0
    }
}

impl Drop for Locked<'_> {
    fn drop(&mut self) {
        self.1.follow(&mut self.0.gate);
    }
}

impl SharedQueue {
    /// An empty queue. Users can arrive once the cluster has answered. `keys` is the key file, if there is one.
    pub(crate) fn new(
        scope: Scope,
        settings: Settings,
        keys: Option<PathBuf>,
    ) -> Result<Self, KeysError> {
        Ok(Self {
            inner: Mutex::new(Inner {
                // Ids may be guessable, because the signature protects the tokens.
                gate: Gate::new(Queue::new(settings, fastrand::u64(..))),
                rules: KnownRules::default(),
                refusal: None,
                outlasted: Vec::new(),
            }),
            keys: SigningKeys::new(keys)?,
            seats: SeatTable::new(),
            scope,
            issuer: AtomicU32::new(0),
            events: broadcast::Sender::new(EVENTS),
            has_advanced: Notify::new(),
            has_saved: Notify::new(),
            has_errand: Notify::new(),
        })
    }

    /// Calls the gate's state machine, with the time. The queue is locked meanwhile.
    pub fn with<R>(&self, f: impl FnOnce(&mut Gate, Duration) -> R) -> R {
        f(&mut self.lock().gate, clock::now())
    }

    /// Lets the lease's task look at once whether a report or a write is due: a request waits for it.
    pub fn hurry(&self) {
        self.has_errand.notify_one();
    }

    /// Reads the part behind the lock.
    pub fn inspect<R>(&self, f: impl FnOnce(&Inner) -> R) -> R {
        f(&self.lock())
    }

    /// Whether the user with this id is in.
    pub fn is_let_in(&self, id: u64) -> bool {
        self.with(|gate, now| gate.is_let_in(now, id))
    }

    /// Returns how a session stands to its time limit; `None` if its user isn't in.
    pub fn phase(&self, id: u64) -> Option<Phase> {
        self.with(|gate, now| gate.phase(now, id))
    }

    /// Notes a step of a user who is in, and returns the session's phase after it.
    pub fn take_step(&self, id: u64, step: Step) -> Option<Phase> {
        self.with(|gate, now| gate.take_step(now, id, step))
    }

    /// Returns the id of a remembered seat if a request passes on it. This takes no lock that all
    /// users share. After `None`, [`FrontEnd::poll`](crate::FrontEnd::poll) decides.
    pub fn pass_seated(&self, request: SeatRequest<'_>) -> Option<u64> {
        unverified_id(request.seat).filter(|&id| self.seats.passes(clock::now(), id, request))
    }

    pub(crate) fn arrive(&self, now: Duration, class: &str) -> Result<QueueAnswer, NoEntry> {
        self.add(now, class, |gate, it| gate.arrive(now, it, None))
    }

    /// Signs the first token of the user whom `arrive` adds to a class.
    ///
    /// # Errors
    /// If the front-end accepts no users now, or the pool's rules have no such class.
    pub fn add(
        &self,
        now: Duration,
        class: &str,
        arrive: impl FnOnce(&mut Gate, u8) -> Arrival,
    ) -> Result<QueueAnswer, NoEntry> {
        let inner = &mut *self.lock();
        let class = inner.rules.class(class).ok_or(NoEntry::NoSuchClass)?;
        let (user, state) = match arrive(&mut inner.gate, class) {
            Arrival::Refused(why) => return Err(why),
            Arrival::Waiting(user, place) => (user, UserState::Waiting(place)),
            Arrival::Seated(user) => (user, inner.gate.queue.poll(now, user.id)),
        };
        self.answer(inner, now, user.id, state)
            .map_err(|_| NoEntry::NotReady)
    }

    /// Issues an invitation: a token for a user who has none yet. The queue remembers nothing.
    ///
    /// # Errors
    /// [`NoEntry::NotReady`] until the cluster has answered for the first time.
    pub fn invite(&self, now: Duration) -> Result<String, NoEntry> {
        let now_s = self.second(now).ok_or(NoEntry::NotReady)?;
        let id = fastrand::u64(..);
        Ok(self.keys.with(|keys| self.scope.invite(keys, id, now_s)))
    }

    /// Verifies an invitation from any front-end of the region, and returns its id. It can be
    /// shown again: if it is to admit its user only once, the caller has to remember the id.
    ///
    /// # Errors
    /// If the invitation is invalid or has expired.
    pub fn invited(&self, now: Duration, invitation: &str) -> Result<u64, TokenError> {
        let now_s = self.second(now).ok_or(TokenError::NotYet)?;
        self.keys
            .with(|keys| self.scope.invited(keys, invitation, now_s))
    }

    pub(crate) fn poll(&self, now: Duration, token: &str) -> Result<QueueAnswer, TokenError> {
        self.answer_token(now, token, Visit::Poll(None))
    }

    /// Like [`SharedQueue::poll`], for a user who has this class now.
    pub(crate) fn poll_as(
        &self,
        now: Duration,
        token: &str,
        class: &str,
    ) -> Result<QueueAnswer, TokenError> {
        let class = self.lock().rules.class(class);
        self.answer_token(now, token, Visit::Poll(class))
    }

    /// Like [`SharedQueue::poll`], but does not count as activity of the user.
    pub(crate) fn peek(&self, now: Duration, token: &str) -> Result<QueueAnswer, TokenError> {
        self.answer_token(now, token, Visit::Peek)
    }

    fn answer_token(
        &self,
        now: Duration,
        text: &str,
        visit: Visit,
    ) -> Result<QueueAnswer, TokenError> {
        let (token, mut inner) = self.verify(now, text)?;
        let shown = inner.gate.show(now, &token, self.issuer(), visit);
        self.sign_answer(&inner, now, token.id, shown, Some((text, &token)))
    }

    /// Answers a user who goes on waiting, at whichever gate. After `None`, their own one decides.
    pub fn poll_waiting(&self, now: Duration, text: &str) -> Option<QueueAnswer> {
        let (token, mut inner) = self.verify(now, text).ok()?;
        let shown = inner.gate.poll_waiting(now, &token, self.issuer())?;
        // A gate that has restarted tells its earlier users by the age of their tickets.
        if let UserState::Waiting(place) = shown.state
            && shown.issuer != self.issuer()
        {
            let ticket = text.to_owned();
            return Some(QueueAnswer::Waiting { ticket, place });
        }
        self.sign_answer(&inner, now, token.id, shown, Some((text, &token)))
            .ok()
    }

    /// Lets a seat pass without the lock, until it changes or its token is due for renewal.
    pub fn remember_seat(&self, now: Duration, text: &str, person: Option<&[u8]>) -> Option<()> {
        let (token, mut inner) = self.verify(now, text).ok()?;
        let mut seat = token.seat.and_then(|_| inner.gate.steady(now, token.id))?;
        let age_s = inner.gate.queue.second(now)?.saturating_sub(token.issued_s);
        let left = Duration::from_secs(REISSUE_S.checked_sub(age_s)?.into());
        seat.until = seat.until.min(now + left);
        self.seats.insert(token.id, (text, person), seat);
        Some(())
    }

    pub(crate) fn leave(&self, now: Duration, token: &str) -> Result<(), TokenError> {
        let (token, mut inner) = self.verify(now, token)?;
        if inner.gate.leave(now, token.id) {
            Ok(())
        } else {
            Err(TokenError::AlreadyUsed)
        }
    }

    pub(crate) fn id(&self, now: Duration, token: &str) -> Result<u64, TokenError> {
        Ok(self.verify(now, token)?.0.id)
    }

    pub(crate) fn lock(&self) -> Locked<'_> {
        // After a panic, a queue that may have lost a user serves the others better than no queue.
        let inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        Locked(inner, &self.seats)
    }

    /// Replaces the pool's rules.
    pub(crate) fn set_rules(&self, rules: KnownRules) {
        let inner = &mut *self.lock();
        inner
            .gate
            .queue
            .set_classes(rules.classes.iter().map(|(_, priority)| *priority));
        inner.rules = rules;
    }

    /// Goes on where an earlier process has stopped. `cluster` is the cluster time now.
    pub(crate) fn resume(
        &self,
        now: Duration,
        cluster: Duration,
        saved: SavedQueue,
        rules: KnownRules,
    ) {
        self.set_rules(rules);
        self.lock().gate.queue.resume(now, cluster, saved);
    }

    /// Sends the queue's events to the subscribers. From here on, new tokens name this holder and epoch as issuer.
    pub(crate) fn publish_events(&self, holder: &str, epoch: u64) {
        self.issuer
            .store(quota::issuer(holder, epoch), Ordering::Release);
        let inner = &mut *self.lock();
        for event in inner.gate.queue.events() {
            // Sending fails if there are no subscribers.
            let _ = self.events.send(event);
        }
    }

    fn sealer(&self) -> Sealer {
        Sealer(self.scope)
    }

    pub(crate) fn issuer(&self) -> u32 {
        self.issuer.load(Ordering::Acquire)
    }

    fn second(&self, now: Duration) -> Option<u32> {
        self.lock().gate.queue.second(now)
    }

    /// Verifies a token, whose session may have ended.
    pub(crate) fn read(&self, now: Duration, text: &str) -> Result<Token, TokenError> {
        let now_s = self.second(now).ok_or(TokenError::NotYet)?;
        self.keys
            .with(|keys| self.scope.read_late(keys, text, now_s))
    }

    /// Verifies a token, and locks the queue.
    fn verify(&self, now: Duration, text: &str) -> Result<(Token, Locked<'_>), TokenError> {
        let token = self.read(now, text)?;
        let inner = self.lock();
        let now_s = inner.gate.queue.second(now).ok_or(TokenError::NotYet)?;
        // A session can outlast the end that its token names, because the operator may have raised the limit.
        let (gate, id) = (&inner.gate, token.id);
        let is_known = || {
            gate.queue.arrival(id).is_some()
                || gate.is_let_in(now, id)
                || gate.queue.awaits_work(id)
        };
        if now_s >= token.expires_s() && !is_known() {
            return Err(TokenError::Expired);
        }
        Ok((token, inner))
    }

    /// Makes the answer for a user who has no token yet.
    fn answer(
        &self,
        inner: &Inner,
        now: Duration,
        id: u64,
        state: UserState,
    ) -> Result<QueueAnswer, TokenError> {
        let shown = inner.gate.describe(id, self.issuer(), state);
        self.sign_answer(inner, now, id, shown, None)
    }

    /// Makes the answer for a user, with a token. `current` is the token that the user has.
    fn sign_answer(
        &self,
        inner: &Inner,
        now: Duration,
        id: u64,
        shown: Shown,
        current: Option<(&str, &Token)>,
    ) -> Result<QueueAnswer, TokenError> {
        let issued_s = inner.gate.queue.second(now).ok_or(TokenError::NotYet)?;
        let sign = |seat| {
            let (class, second) = shown.arrival.ok_or(TokenError::AlreadyUsed)?;
            let token = Token {
                issuer: shown.issuer,
                class,
                second,
                issued_s,
                id,
                seat,
            };
            if let Some((text, current)) = current
                && issued_s.saturating_sub(current.issued_s) < REISSUE_S
                && *current
                    == (Token {
                        issued_s: current.issued_s,
                        ..token
                    })
            {
                return Ok(text.to_owned());
            }
            Ok(self.keys.with(|keys| self.scope.sign(keys, &token)))
        };
        match shown.state {
            UserState::Waiting(place) => Ok(QueueAnswer::Waiting {
                ticket: sign(None)?,
                place,
            }),
            UserState::Seated(session) => {
                let end_s = inner.gate.queue.token_end_s(&session);
                let term = SeatTerm {
                    start_s: session.start_s,
                    max_s: end_s.map(|end_s| end_s.saturating_sub(session.start_s)),
                };
                Ok(QueueAnswer::Seated {
                    seat: sign(Some(term))?,
                    session,
                })
            }
            UserState::Checking => Ok(QueueAnswer::Checking),
            UserState::Gone => Err(TokenError::AlreadyUsed),
        }
    }
}
