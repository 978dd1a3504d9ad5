//! Runs a [`Keeper`] in the background: sends its requests, and wakes it when time passes.

use std::error::Error as _;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quota::{LeaseId, Terms};
use text_file::errands::Errands;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use super::block::Block;
use super::file::LeaseFile;
use super::known::Known;
use super::other_runs::outlast;
use super::saver::Saver;
use super::wire::{self, Outcome};
use crate::clock;
use crate::error::ConnectError;
use crate::nodes::Nodes;
use crate::shared_queue::SharedQueue;
use front_end::lease::Admitter;
use front_end::lease::Keeper;
use front_end::lease::Status;
use front_end::lease::{Answer, Names, Refused, Request, Tag};

/// How often the keeper checks demand and deadlines.
pub const POLL_EVERY: Duration = Duration::from_millis(50);
/// Errands gather for this long, so that a stream of logouts shares its writes.
const GATHER: Duration = Duration::from_millis(1);
/// How often a holder without a queue reads its terms.
const TERMS_EVERY: Duration = Duration::from_secs(3);
/// How often a front-end checks its key file for changes.
const CHECK_KEYS_EVERY: Duration = Duration::from_secs(5);
/// Shortest and longest time limit of one request, retries on other nodes included.
const REQUEST_TIME: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(3));

/// Time limit of a request over a slow link. A gate must know within 10 s that it is cut off.
const SLOW_REQUEST_TIME: Duration = Duration::from_secs(8);
/// Default time limit of each request of the start, and that over a slow link.
const START_TIME: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(20));

/// An [`Admitter`] that the task shares with the threads that admit users.
#[derive(Debug)]
pub enum SharedAdmitter {
    /// Seats alone.
    Seats(Arc<Block>),
    /// A queue.
    Queue(Arc<SharedQueue>),
}

impl SharedAdmitter {
    fn with<R>(&self, f: impl FnOnce(Admitter<'_>) -> R) -> R {
        match self {
            Self::Seats(block) => f(Admitter::Seats(&block.counter)),
            Self::Queue(queue) => {
                let gate = &mut queue.lock().gate;
                queue.seats.report(clock::now(), gate);
                f(Admitter::Queue(gate))
            }
        }
    }

    fn known(&self) -> Known {
        match self {
            Self::Seats(_) => Known::default(),
            Self::Queue(queue) => {
                let inner = queue.lock();
                Known {
                    rules: inner.rules.clone(),
                    forecast_s: inner.gate.queue.forecast_s(),
                    ..Known::default()
                }
            }
        }
    }
}

/// A request that waits for its answer.
type Call = Pin<Box<dyn Future<Output = (Tag, Outcome)> + Send>>;

/// Keeps a lease alive.
pub struct Task {
    nodes: Nodes,
    names: Names,
    keeper: Keeper,
    admitter: SharedAdmitter,
    status: watch::Sender<Status>,
    /// When the lease of that status expires.
    expiry: watch::Sender<Duration>,
    lease: watch::Sender<LeaseId>,
    /// Set for a queue.
    saver: Option<Saver>,
    /// Reads the key file, next at this time.
    key_checks: (Errands, Duration),
    /// Pauses between attempts while no node answers.
    pauses: Option<Box<dyn Iterator<Item = Duration> + Send>>,
    /// When the last answer came, or else when the task began.
    answered: Duration,
    /// See [`Builder::comes_back`](crate::Builder::comes_back).
    pub comes_back: bool,
}

impl Task {
    pub fn new(
        nodes: Nodes,
        names: Names,
        keeper: Keeper,
        admitter: SharedAdmitter,
        lease_file: Option<LeaseFile>,
    ) -> Self {
        let saver = match &admitter {
            SharedAdmitter::Queue(queue) => Some(Saver::new(Arc::clone(queue), lease_file)),
            SharedAdmitter::Seats(_) => None,
        };
        Self {
            nodes,
            names,
            keeper,
            admitter,
            status: watch::Sender::new(Status::default()),
            expiry: watch::Sender::new(Duration::ZERO),
            lease: watch::Sender::default(),
            saver,
            key_checks: (Errands::default(), clock::now() + CHECK_KEYS_EVERY),
            pauses: None,
            answered: clock::now(),
            comes_back: false,
        }
    }

    /// Takes the first lease, then continues in the background. Only the first lease `takes_over`:
    /// by the time of a later one, another run may have started.
    ///
    /// This is no `async fn`, or each crate that calls it would compile the whole task again.
    pub fn start(
        mut self,
        limit: Option<Duration>,
        takes_over: bool,
    ) -> BoxFuture<'static, Result<Running, ConnectError>> {
        Box::pin(async move {
            self.first_lease(limit, takes_over).await?;
            Ok(self.spawn())
        })
    }

    fn spawn(self) -> Running {
        let (status, expiry) = (self.status.subscribe(), self.expiry.subscribe());
        let (lease, nodes) = (self.lease.subscribe(), self.nodes.clone());
        let (close, closed) = mpsc::channel(1);
        let block = match &self.admitter {
            SharedAdmitter::Seats(block) => Some(Arc::clone(block)),
            SharedAdmitter::Queue(_) => None,
        };
        let terms = follow_terms(block, nodes.clone(), lease.clone());
        let task = AbortOnDrop(tokio::spawn(async move {
            tokio::select! {
                biased;
                () = self.run(closed) => {}
                () = terms => {}
            }
        }));
        Running {
            status,
            expiry,
            lease,
            nodes,
            close,
            _task: task,
        }
    }

    async fn first_lease(
        &mut self,
        limit: Option<Duration>,
        takes_over: bool,
    ) -> Result<(), ConnectError> {
        let within = limit.unwrap_or(START_TIME.0);
        let mut end = clock::now() + within;
        let mut why = String::from("no time was given");
        while !self.is_ready() {
            let left = end.saturating_sub(clock::now());
            if left.is_zero() {
                return Err(ConnectError::Unreachable { within, why });
            }
            let Some((tag, request)) = self.poll() else {
                tokio::time::sleep(POLL_EVERY.min(left)).await;
                continue;
            };
            let known = Known {
                takes_over,
                ..self.known()
            };
            let time = (left, limit.map_or(START_TIME.1, |_| left));
            let outcome = self.send(request, time, known).await;
            match &outcome {
                // After a stale epoch, the keeper tries again with a higher one.
                Outcome::Refused(refused, status)
                    if !matches!(refused, Refused::StaleEpoch { .. }) =>
                {
                    return Err(ConnectError::Refused(Box::new(status.clone())));
                }
                Outcome::Refused(_, status) | Outcome::Failed(status) => {
                    why = status.message().to_owned();
                }
                Outcome::Answered(..) if limit.is_none() => end = clock::now() + within,
                Outcome::Answered(..) => {}
            }
            self.settle(tag, outcome);
        }
        self.publish();
        Ok(())
    }

    /// Whether users can arrive. A queue needs the pool's rules first, which come with the answer to its first report.
    fn is_ready(&self) -> bool {
        match &self.admitter {
            SharedAdmitter::Seats(_) => self.keeper.ever_granted(),
            SharedAdmitter::Queue(queue) => !queue.lock().rules.classes.is_empty(),
        }
    }

    async fn run(mut self, mut closed: mpsc::Receiver<()>) {
        loop {
            self.keep(&mut closed).await;
            let SharedAdmitter::Queue(queue) = &self.admitter else {
                return;
            };
            let queue = Arc::clone(queue);
            let is_alone = !queue.lock().gate.saved().promises.has_partners();
            if !(self.comes_back && is_alone && self.status.borrow().superseded) {
                return;
            }
            self.save();
            let own = (self.keeper.epoch(), self.keeper.saved().0);
            let epoch = tokio::select! {
                epoch = outlast(&self.nodes, &self.names, own) => epoch,
                _ = closed.recv() => return,
            };
            tracing::info!(
                holder = self.names.holder,
                "the other run has stopped; going on"
            );
            queue
                .lock()
                .outlasted
                .push(quota::issuer(&self.names.holder, epoch));
            self.keeper
                .come_back(clock::now(), epoch, &mut queue.lock().gate);
        }
    }

    /// Renews the lease until it is returned or superseded.
    async fn keep(&mut self, closed: &mut mpsc::Receiver<()>) {
        let mut ticks = tokio::time::interval(POLL_EVERY);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut call: Option<Call> = None;
        while !self.keeper.is_done() {
            let answered = async {
                match call.as_mut() {
                    Some(call) => call.await,
                    None => std::future::pending().await,
                }
            };
            let mut has_advanced = true;
            tokio::select! {
                (tag, outcome) = answered => {
                    call = None;
                    self.settle(tag, outcome);
                }
                Some(()) = closed.recv() => {
                    self.comes_back = false;
                    self.admitter.with(|admitter| self.keeper.close(admitter));
                }
                _ = ticks.tick() => {}
                // Errands may come a thousand times a second, too often to wake all held requests.
                () = self.next_errand() => has_advanced = false,
                () = self.next_call() => self.admitter.with(|mut admitter| admitter.tick(clock::now())),
            }
            // Also during a call, which can take seconds: leases and sessions must end on time.
            if let Some((tag, request)) = self.poll() {
                call = Some(Box::pin(self.call(tag, request)));
            }
            if self.saver.as_ref().is_some_and(Saver::is_due) {
                self.save();
            }
            self.check_keys();
            self.publish();
            if let SharedAdmitter::Queue(queue) = &self.admitter
                && has_advanced
            {
                queue.has_advanced.notify_waiters();
            }
        }
        self.admitter.with(|mut admitter| admitter.end());
        self.publish();
    }

    /// Waits until the queue has users to call. The schedule is exact to the millisecond, so [`POLL_EVERY`] is too long.
    fn next_call(&self) -> impl Future<Output = ()> + use<> {
        let now = clock::now();
        let at = self.admitter.with(|admitter| admitter.next_call_at(now));
        let left = at.map(|at| at.saturating_sub(now));
        async move {
            match left {
                Some(left) => tokio::time::sleep(left).await,
                None => std::future::pending().await,
            }
        }
    }

    /// Waits until a request needs this task.
    fn next_errand(&self) -> impl Future<Output = ()> + use<> {
        let queue = match &self.admitter {
            SharedAdmitter::Queue(queue) => Some(Arc::clone(queue)),
            SharedAdmitter::Seats(_) => None,
        };
        async move {
            let Some(queue) = queue else {
                return std::future::pending().await;
            };
            queue.has_errand.notified().await;
            tokio::time::sleep(GATHER).await;
        }
    }

    fn poll(&mut self) -> Option<(Tag, Request)> {
        self.keeper
            .limit_cover(self.saver.as_ref().and_then(Saver::frozen_slots));
        if let SharedAdmitter::Seats(block) = &self.admitter {
            block.drop_used_slots();
        }
        let (tag, request) = self
            .admitter
            .with(|admitter| self.keeper.poll(clock::now(), admitter))?;
        if let SharedAdmitter::Seats(block) = &self.admitter
            && let Request::Take { kept, .. } | Request::Renew { kept, .. } = request
        {
            block.sent(kept);
        }
        self.save();
        Some((tag, request))
    }

    fn save(&mut self) {
        if let Some(saver) = &mut self.saver {
            saver.save(&self.names, &self.keeper);
        }
    }

    fn check_keys(&mut self) {
        let (now, (errands, due)) = (clock::now(), &mut self.key_checks);
        if let SharedAdmitter::Queue(queue) = &self.admitter
            && now >= *due
        {
            *due = now + CHECK_KEYS_EVERY;
            let queue = Arc::clone(queue);
            errands.submit(move || queue.keys.refresh(|| queue.seats.clear()));
        }
    }

    fn known(&self) -> Known {
        Known {
            answered: self.answered,
            ..self.admitter.known()
        }
    }

    fn call(&self, tag: Tag, request: Request) -> impl Future<Output = (Tag, Outcome)> + use<> {
        let within = (self.keeper.ttl() / 3).clamp(REQUEST_TIME.0, REQUEST_TIME.1);
        let time = (within, SLOW_REQUEST_TIME.min(self.keeper.ttl()));
        let outcome = self.send(request, time, self.known());
        async move { (tag, outcome.await) }
    }

    fn send(
        &self,
        mut request: Request,
        time: (Duration, Duration),
        known: Known,
    ) -> impl Future<Output = Outcome> + use<> {
        let (nodes, names) = (self.nodes.clone(), self.names.clone());
        let clear = |saver: &Saver| saver.clear(&mut request, (time.0, self.keeper.ttl()));
        let cleared = self.saver.as_ref().map(clear);
        async move {
            if let Some(cleared) = cleared
                && let Err(status) = cleared.await
            {
                return Outcome::Failed(status);
            }
            wire::send(&nodes, time, &names, &known, &request).await
        }
    }

    /// Passes the outcome of a request to the keeper.
    fn settle(&mut self, tag: Tag, outcome: Outcome) {
        let now = clock::now();
        match (&self.admitter, &outcome) {
            (SharedAdmitter::Queue(queue), Outcome::Answered(..)) => queue.lock().refusal = None,
            (
                SharedAdmitter::Queue(queue),
                Outcome::Refused(Refused::Other | Refused::Invalid, why),
            ) => {
                queue.lock().refusal = Some(why.message().into());
            }
            (SharedAdmitter::Seats(block), Outcome::Answered(Answer::Grant(grant), _)) => {
                block.settled(Some(grant.slots));
            }
            (SharedAdmitter::Seats(block), _) => block.settled(None),
            _ => {}
        }
        match outcome {
            Outcome::Answered(answer, terms) => {
                (self.pauses, self.answered) = (None, now);
                if let (SharedAdmitter::Queue(queue), Some(terms)) = (&self.admitter, terms) {
                    queue.lock().gate.queue.set_pace(terms.pace);
                    if let Some(rules) = terms.rules {
                        queue.set_rules(rules);
                    }
                }
                self.admitter
                    .with(|admitter| self.keeper.answered(now, tag, answer, admitter));
                self.save();
            }
            Outcome::Refused(refused, status) => {
                (self.pauses, self.answered) = (None, now);
                // The cluster's advice is for this program, but would read like one for operators.
                let remark = match refused {
                    Refused::Ended | Refused::Unknown => "; this program replaces the lease itself",
                    _ => "",
                };
                tracing::warn!(
                    holder = self.names.holder,
                    status = status.message(),
                    "the cluster refused a lease request{remark}"
                );
                if let (SharedAdmitter::Queue(queue), Refused::Unknown) = (&self.admitter, refused)
                {
                    // A cluster that has lost its data counts the revisions of its rules from 1.
                    queue.lock().rules.revision = 0;
                }
                self.admitter
                    .with(|admitter| self.keeper.refused(now, tag, refused, admitter));
            }
            Outcome::Failed(status) => {
                // A revoked certificate is only a "transport error" in the status itself.
                let causes = std::iter::successors(status.source(), |&it| it.source());
                tracing::warn!(
                    holder = self.names.holder,
                    status = status.message(),
                    cause = causes.last().map(tracing::field::display),
                    "a lease request has failed; retrying"
                );
                let pauses = self
                    .pauses
                    .get_or_insert_with(|| Box::new(crate::nodes::pauses()));
                let pause = pauses.next().unwrap_or(POLL_EVERY);
                self.keeper.failed(now, tag, pause);
            }
        }
    }

    fn publish(&self) {
        match &self.admitter {
            SharedAdmitter::Queue(queue) => {
                queue.publish_events(&self.names.holder, self.keeper.epoch());
            }
            SharedAdmitter::Seats(block) => {
                let cover = &mut block.known().cover;
                *cover = self.keeper.seat_cover(cover.granted);
            }
        }
        let now = clock::now();
        let status = self
            .admitter
            .with(|admitter| self.keeper.status(now, admitter));
        self.expiry.send_replace(now + status.expires_in);
        if let (_, Some(lease)) = self.keeper.saved() {
            self.lease.send_replace(lease.id);
        }
        self.status.send_if_modified(|last| {
            // Repeated while seats are overdue: see `Holder::overdue`.
            let notify = *last != status || status.overdue > 0;
            *last = status;
            notify
        });
    }
}

/// Keeps the terms of a holder without a queue fresh. It never returns.
async fn follow_terms(block: Option<Arc<Block>>, nodes: Nodes, lease: watch::Receiver<LeaseId>) {
    let Some(block) = block else {
        return std::future::pending().await;
    };
    loop {
        let id = *lease.borrow();
        match wire::terms(&nodes, (REQUEST_TIME.1, SLOW_REQUEST_TIME), id).await {
            Ok(terms) => block.set_terms(terms),
            Err(status) => tracing::debug!(status = status.message(), "the last terms stay"),
        }
        tokio::time::sleep(TERMS_EVERY).await;
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        if let Some(saver) = self.saver.as_mut().filter(|_| !std::thread::panicking()) {
            saver.finish(&self.names, &self.keeper);
        }
    }
}

/// A task in the background. Dropping it stops the task.
#[derive(Debug)]
pub struct Running {
    status: watch::Receiver<Status>,
    expiry: watch::Receiver<Duration>,
    lease: watch::Receiver<LeaseId>,
    nodes: Nodes,
    close: mpsc::Sender<()>,
    _task: AbortOnDrop,
}

impl Running {
    pub fn status(&self) -> Status {
        let mut status = *self.status.borrow();
        // The status may be a tick old, or as old as a pause of the process.
        status.expires_in = self.expiry.borrow().saturating_sub(clock::now());
        status
    }

    pub fn watch(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    pub async fn terms(&self) -> Result<Terms, tonic::Status> {
        let lease = *self.lease.borrow();
        wire::terms(&self.nodes, (REQUEST_TIME.1, SLOW_REQUEST_TIME), lease).await
    }

    /// Stops admitting users, and waits until the lease has been returned or has expired.
    pub async fn close(&self) {
        // Sending fails if the task has already ended.
        let _ = self.close.send(()).await;
        // The task publishes its status until it ends.
        let mut status = self.watch();
        while status.changed().await.is_ok() {}
    }
}

#[derive(Debug)]
pub struct AbortOnDrop(pub JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}
