//! The other gates of the region. Any gate takes any request.
//!
//! A gate lets a seated user through by itself, from its copy of the other gates' seats (`pulls`).
//! It passes every other question on to the gate that has the user (`routing`). The rules that
//! keep the budget are in `front_end::gates`.

mod address;
mod batches;
#[cfg(test)]
mod golden;
mod intents;
mod keyed_users;
mod messages;
mod pull_connections;
mod pulls;
mod responding;
mod routing;
mod transport;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use client::tokens::unverified_id;
use client::{FrontEnd, Peer};
use front_end::gates::{Gate, Obstacle, Owner, StopStep};
use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::admission::{
    Admission, Answer, Decision, Question, Reply, around_cuts, passes_anywhere,
};
use crate::config::{Action, Config};
use crate::rate_limits::AddressLimiter;
use crate::request::User;
use crate::user_status::State;
use batches::Batches;
use intents::Intents;

pub use address::OwnAddress;
pub use messages::{Message, Response};
pub use transport::{Carrier, Http, IsPull, PEER_PATH, allowed_bytes};

/// Interval at which the gate looks at the list of gates.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Longest time for another gate's answer. It may hold a request for 4 s, and proxies wait for 5 s.
const CALL_TIMEOUT: Duration = Duration::from_millis(4_700);
/// Longest time after its start for which a gate holds requests. Without a lease to resume, it
/// first makes sure for 3 s that no other gate runs under its name. Proxies wait 5 s.
const START_WITHIN: Duration = Duration::from_millis(4_500);
/// Part of that time that may follow the first lease, while the gate meets the others.
const JOIN_WITHIN: Duration = Duration::from_secs(2);

/// Answers questions about any user of the region.
#[derive(Debug)]
pub struct Region {
    admission: Arc<Admission>,
    /// `None` if the gate has no keys in common with others.
    transport: Option<Arc<dyn Carrier>>,
    batches: Batches,
    intents: Intents,
    /// Limits the calls that users without a ticket or seat can cause.
    pub strangers: AddressLimiter,
    is_warm: AtomicBool,
    /// Whether users wait for the first lease, because they may come before it.
    holds_at_start: bool,
    /// Notified again and again while the gate turns all users away.
    pub out_of_service: Notify,
    started: Instant,
}

impl Region {
    /// Creates a region in which this gate is alone until the cluster lists others.
    pub fn new(
        config: &Config,
        admission: Arc<Admission>,
        carrier: Option<Arc<dyn Carrier>>,
    ) -> Self {
        let transport =
            carrier.filter(|_| config.keys.is_some() && !config.observe && !config.is_private());
        Self {
            admission,
            is_warm: transport.is_none().into(),
            holds_at_start: transport.is_some() || config.local.is_some(),
            transport,
            batches: Batches::default(),
            intents: Intents::default(),
            strangers: AddressLimiter::new(&config.limits.rates),
            out_of_service: Notify::new(),
            started: Instant::now(),
        }
    }

    /// Whether the gate acts for other gates.
    pub fn is_shared(&self) -> bool {
        self.transport.is_some()
    }

    /// Whether the gate would know of others, and knows of none.
    pub fn is_only_gate(&self) -> bool {
        let front_end = self.admission.front_end();
        self.is_shared()
            && front_end.is_none_or(|it| it.shared().inspect(|it| it.gate.peers().next().is_none()))
    }

    /// Returns the reason why a load balancer should send no users to this gate, because of the
    /// other gates.
    pub fn unreadiness(&self) -> Option<String> {
        self.admission.front_end()?;
        match self.obstacle() {
            Some(obstacle) => Some(explain(&obstacle)),
            None if self.is_warm.load(Relaxed) => None,
            None => Some("the gate is copying the other gates' seats".into()),
        }
    }

    fn obstacle(&self) -> Option<Obstacle> {
        let front_end = self.admission.front_end().filter(|_| self.is_shared());
        front_end?.shared().with(|gate, now| gate.obstacle(now))
    }

    /// Returns the time until a cut takes the gate out of service.
    pub fn time_to_pause(&self) -> Option<Duration> {
        let front_end = self.admission.front_end().filter(|_| self.is_shared());
        front_end?
            .shared()
            .with(|gate, now| gate.time_to_pause(now))
    }

    /// Whether the gate turns all users away.
    pub fn is_out_of_service(&self) -> bool {
        self.obstacle().is_some_and(|it| it.stops_users())
    }

    /// Whether another gate should have the seats and logouts that this one can't confirm.
    pub fn is_cut(&self) -> bool {
        let is_unheard = |it: &FrontEnd| it.shared().with(|gate, now| gate.is_unheard(now));
        self.is_out_of_service() || self.admission.front_end().is_some_and(is_unheard)
    }

    /// Whether a user may be in on the other side of a cut, with this device or another one.
    pub fn is_cut_from_seat(&self, user: &User) -> bool {
        let may_be_in = user.shows_seat() || user.is_named();
        let front_end = self.admission.front_end().filter(|_| may_be_in);
        front_end.is_some_and(|it| {
            let seat = user.tokens.first().filter(|_| user.shows_seat());
            let seat = seat.and_then(|seat| it.shared().owner(seat));
            let lost = seat.filter(|it| it.1 == Owner::Lost).map(|it| it.0);
            let (shared, person) = (it.shared(), user.person.as_ref().map(|it| it.number()));
            shared.with(|gate, now| gate.is_cut_from(now, lost, (user.key, person)))
        })
    }

    /// Waits for a gate that has just started. Returns whether it takes users.
    pub async fn takes_users(&self) -> bool {
        loop {
            let is_out = self.is_out_of_service();
            let awaits = |it: &FrontEnd| it.shared().with(|gate, now| gate.awaits_lease(now));
            let lacks_lease =
                || self.holds_at_start && self.admission.front_end().is_none_or(awaits);
            if !self.is_starting() || !(is_out || lacks_lease()) {
                return !is_out;
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Answers a question about a user, whichever gate they belong to.
    pub async fn ask(&self, user: &mut User, question: Question) -> Reply {
        let unreachable = || Decision::from(self.admission.unreachable()).into();
        let front_end = || self.admission.front_end().filter(|_| self.is_shared());
        if let Some(front_end) = front_end() {
            self.admission.recall(front_end, user);
        }
        let is_plain = front_end().is_some_and(|it| self.needs_no_call(it, user, &question));
        // The copies check the fence themselves, so a seated user's request takes no further lock.
        if !is_plain && question.action() != Some(Action::Bypass) && !self.takes_users().await {
            // With other keys, the gate would replace the user's token.
            return unreachable();
        }
        if let Some(reply) = self.admission.reply_to_waiting(user, &question) {
            return reply;
        }
        let mut reply = match front_end().filter(|_| !is_plain) {
            // Boxed, so that the requests of seated users don't carry its large state.
            Some(front_end) => Box::pin(self.route(front_end, user, &question)).await,
            None => self.admission.reply(user, &question).await,
        };
        let named = front_end().filter(|_| user.is_named() && !reply.answer.is_in());
        if let Some(front_end) = named {
            Box::pin(around_cuts(front_end)).await;
        }
        // In this order, because the renewal that ends a cut also brings the user's seat.
        let is_cut_from_seat = !reply.answer.is_in() && self.is_cut_from_seat(user);
        if named.is_some() {
            reply = Box::pin(self.admission.reconsider(user, &question, reply)).await;
        }
        let is_void = match question.action() {
            Some(Action::Logout) => self.is_cut(),
            _ if reply.answer.is_in() => false,
            _ if is_cut_from_seat => true,
            // The seat may be unknown here only because this gate is cut off.
            _ if user.shows_seat() && reply.answer.state_name() == State::Checking.name() => {
                self.is_cut()
            }
            _ if self.is_out_of_service() => return self.refuse_late(user, reply.answer),
            _ => false,
        };
        if is_void { unreachable() } else { reply }
    }

    /// Answers a request during which the gate went out of service. It may have made a place,
    /// whose turn would hold a slot in vain unless its user has a name or gets the ticket.
    fn refuse_late(&self, user: &User, answer: Answer) -> Reply {
        let needs_ticket = answer.is_known_here() && !user.is_named();
        let answer = match (self.admission.unreachable(), answer) {
            (Answer::Status(status, _), Answer::Status(_, ticket)) if needs_ticket => {
                Answer::Status(status, ticket)
            }
            (unreachable, _) => unreachable,
        };
        Decision::from(answer).into()
    }

    /// A balancer may send users to a gate as soon as it listens, moments before it has its lease.
    fn is_starting(&self) -> bool {
        let open_for = self.admission.open_for().unwrap_or_default();
        self.started.elapsed() < START_WITHIN && open_for < JOIN_WITHIN
    }

    fn needs_no_call(&self, front_end: &FrontEnd, user: &User, question: &Question) -> bool {
        let Question::Decide { wanted, .. } = question else {
            // A logout that was passed on might come late, and end its person's next session.
            return (user.key.is_some() || matches!(question, Question::Leave))
                && self.admission.is_plainly_in(front_end, user);
        };
        match wanted.action {
            Some(Action::Bypass) => true,
            Some(Action::Logout) => false,
            _ => {
                let id = user.tokens.first().and_then(|seat| unverified_id(seat));
                self.admission.is_plainly_in(front_end, user)
                    && id.is_none_or(|id| passes_anywhere(front_end, id, wanted))
            }
        }
    }

    /// Hands the users over to the other gates if it can. Returns whether to return the lease.
    pub async fn stop(&self, front_end: &FrontEnd, has_lease_file: bool) -> bool {
        loop {
            let is_connected = front_end.status().lease.connected;
            let step = |gate: &mut Gate, now| gate.stop(now, has_lease_file, is_connected);
            match front_end.shared().with(step) {
                StopStep::Wait => sleep(LOOK_EVERY).await,
                StopStep::KeepLease => return false,
                StopStep::Return => break,
            }
        }
        if !front_end.shared().with(|gate, _| gate.has_passed_on()) {
            tracing::warn!("the other gates lack some users, until their next request");
        }
        true
    }

    /// Calls a gate that is within reach, and gives up as soon as it no longer is.
    async fn call(&self, front_end: &FrontEnd, to: u32, message: Message<'_>) -> Option<Response> {
        let shared = front_end.shared();
        let is_it = |it: &Peer| it.issuer == to && it.is_reachable;
        let peer = shared.peers().into_iter().find(is_it)?;
        let lost = timeout(CALL_TIMEOUT, async {
            while shared.with(|gate, _| gate.peer_is(to, |it| it.is_reachable())) {
                sleep(LOOK_EVERY).await;
            }
        });
        let call = async {
            // Only the answer to a pull tells how to stamp a message.
            while !shared.with(|gate, _| gate.peer_is(to, |it| it.pulled.is_some())) {
                sleep(LOOK_EVERY).await;
            }
            let stamp = shared.with(|gate, now| gate.stamp(now, to))?;
            let message = Message::Stamped(stamp, Box::new(message));
            let transport = self.transport.as_ref()?;
            transport.call(shared, &peer, &message).await.ok()
        };
        tokio::select! {
            response = call => response,
            _ = lost => None,
        }
    }

    /// Calls all gates that are within reach, and returns their responses.
    async fn call_all(&self, front_end: &FrontEnd, message: &Message<'_>) -> Vec<(u32, Response)> {
        let call = |to| async move { Some((to, self.call(front_end, to, message.clone()).await?)) };
        let calls = Vec::from_iter(front_end.shared().peers().iter().map(|it| call(it.issuer)));
        join_all(calls).await.into_iter().flatten().collect()
    }
}

/// Says that the gate at an address is too old, and what to do.
pub fn too_old(address: &str) -> String {
    format!(
        "the gate at {address} is older than 0.6.0, so this one can't work with it; upgrade all \
         gates of the region to 0.6.0 first, or stop them all and start the new ones"
    )
}

/// Says what keeps a gate from taking users, and what to do.
fn explain(obstacle: &Obstacle) -> String {
    const CUT_OFF: &str = "the gate reaches neither the coordinator nor enough other gates";
    match obstacle {
        Obstacle::Lapsed => format!("{CUT_OFF}, and lets no user through; check its network"),
        Obstacle::OtherKeys(address) => format!(
            "the gate at {address} refuses this gate's keys; give all gates of the region the same \
             `keys` file (without that setting, each makes its own beside its lease file), and \
             each its own `advertise`"
        ),
        Obstacle::TooOld(address) => too_old(address),
        Obstacle::Unmet(Some(address)) => format!(
            "this gate and the one at {address} have yet to reach each other; if that lasts, \
             check their network, `listen` and `advertise`"
        ),
        Obstacle::Unmet(None) | Obstacle::Unconfirmed => "the gate is joining its region".into(),
    }
}
