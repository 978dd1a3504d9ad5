//! A front-end with a queue: users arrive, wait and enter, identified by signed tokens.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{broadcast, watch};

use crate::clock;
use crate::lease::Running;
use crate::queue::{Accuracy, Event, Modes, NoEntry};
use crate::shared_queue::{QueueAnswer, SharedQueue};
use crate::tokens::TokenError;
use front_end::lease::{Admitter, Status};

/// State of a front-end and its queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueStatus {
    /// The lease and its slots.
    pub lease: Status,
    /// Users who wait at this front-end.
    pub waiting: u64,
    /// Whether arrivals get a free slot at once.
    pub walk_in: bool,
    /// Which users may enter.
    pub modes: Modes,
    /// Slots that the front-end may use while it can't reach any node.
    pub reserve: u64,
    /// Cluster time in seconds; 0 before the cluster has answered.
    pub second: u32,
    /// How well the predicted waits matched the real ones.
    pub accuracy: Accuracy,
    /// Whether the pool has passes for users of this region, or has had lessons.
    pub has_passes: bool,
}

/// A front-end with a queue. A background task renews its lease and reports the queue once a second.
///
/// Dropping it stops the task, and the lease expires. Waiting users keep their place: their tickets are valid at every
/// front-end of the region.
#[derive(Debug)]
pub struct FrontEnd {
    queue: Arc<SharedQueue>,
    name: String,
    running: Running,
}

impl FrontEnd {
    pub(crate) fn new(queue: Arc<SharedQueue>, name: String, running: Running) -> Self {
        Self {
            queue,
            name,
            running,
        }
    }

    /// Registers a user who has no token yet. `class` is the name of one of [`FrontEnd::classes`].
    ///
    /// # Errors
    /// If the front-end accepts no users now, or the pool's rules have no such class.
    pub fn arrive(&self, class: &str) -> Result<QueueAnswer, NoEntry> {
        self.queue.arrive(clock::now(), class)
    }

    /// Answers a user who shows a ticket or a seat from any front-end of the region. Waiting users have to poll
    /// regularly, and so do users whose session has an idle limit.
    ///
    /// # Errors
    /// If the token is invalid, has expired or was used up.
    pub fn poll(&self, token: &str) -> Result<QueueAnswer, TokenError> {
        self.queue.poll(clock::now(), token)
    }

    /// Like [`FrontEnd::poll`], for a user whose class has become known, for example by a login. A waiting user moves to this
    /// class, and keeps the place by time of arrival. A class that the pool's rules don't have changes nothing.
    ///
    /// # Errors
    /// If the token is invalid, has expired or was used up.
    pub fn poll_as(&self, token: &str, class: &str) -> Result<QueueAnswer, TokenError> {
        self.queue.poll_as(clock::now(), token, class)
    }

    /// Returns the same answer as [`FrontEnd::poll`] while the user is away: it neither seats a called user nor keeps a
    /// session from becoming idle. Use it for requests that a page sends by itself, such as a countdown.
    ///
    /// # Errors
    /// If the token is invalid, has expired or was used up.
    pub fn peek(&self, token: &str) -> Result<QueueAnswer, TokenError> {
        self.queue.peek(clock::now(), token)
    }

    /// Ends a user's session, or removes the user from the queue.
    ///
    /// # Errors
    /// If the token is invalid, has expired or was used up.
    pub fn leave(&self, token: &str) -> Result<(), TokenError> {
        self.queue.leave(clock::now(), token)
    }

    /// Asks the cluster for the limits of sessions, and when it will reclaim slots.
    ///
    /// # Errors
    /// If no node answers, or the lease has just ended.
    pub async fn terms(&self) -> Result<crate::Terms, tonic::Status> {
        self.running.terms().await
    }

    /// Returns the current state.
    pub fn status(&self) -> QueueStatus {
        let has_passes = self.queue.has_passes(clock::unix_s());
        let inner = self.queue.lock();
        let mut lease = self.running.status();
        lease.in_use = inner.gate.queue.in_use();
        QueueStatus {
            lease,
            waiting: inner.gate.queue.waiting(),
            walk_in: inner.gate.queue.is_open(),
            modes: inner.gate.queue.modes().clone(),
            reserve: inner.gate.queue.reserve(),
            second: inner.gate.queue.second(clock::now()).unwrap_or(0),
            accuracy: *inner.gate.queue.accuracy(),
            has_passes,
        }
    }

    /// Counts an answer of the portal. Call this for every answer that you see, failures included. `is_slow` says that it
    /// failed or took longer than [`FrontEnd::slow_after`]. If too many are slow, the region admits fewer users.
    pub fn count_portal_answer(&self, is_slow: bool) {
        self.queue.seats.count_portal_answer(is_slow);
    }

    /// An answer of the portal that takes longer is slow.
    pub fn slow_after(&self) -> Duration {
        self.queue.seats.slow_after()
    }

    /// Subscribes to changes of the lease.
    pub fn watch(&self) -> watch::Receiver<Status> {
        self.running.watch()
    }

    /// Names of the classes in the pool's rules.
    pub fn classes(&self) -> Vec<String> {
        let inner = self.queue.lock();
        inner
            .rules
            .classes
            .iter()
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Subscribes to what happens to users between their polls, such as a call or the end of a session. Events name
    /// users by the id that [`FrontEnd::id`] reads from a token.
    pub fn events(&self) -> broadcast::Receiver<Event> {
        self.queue.events.subscribe()
    }

    /// Returns the id of the user that a token belongs to.
    ///
    /// # Errors
    /// If the token is invalid or has expired.
    pub fn id(&self, token: &str) -> Result<u64, TokenError> {
        self.queue.id(clock::now(), token)
    }

    /// Returns the queue itself, for `preau gate`. It may change with any release.
    pub fn shared(&self) -> &Arc<SharedQueue> {
        &self.queue
    }

    /// The front-end's name as a holder of leases.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Stops admitting users, waits until the last session has ended, and returns the lease. Waiting users keep their
    /// place: their tickets are valid at every front-end of the region.
    pub async fn close(self) {
        self.running.close().await;
    }

    /// Returns the lease at once, because this process stops. Users can continue at the region's other front-ends, with
    /// their tickets and seats. A gate's slots go to another gate, with the sessions.
    pub async fn hand_over(&self) {
        Admitter::from(&mut self.queue.lock().gate).end();
        self.running.close().await;
    }
}
