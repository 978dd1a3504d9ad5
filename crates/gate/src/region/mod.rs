//! The other gates of the region. Any gate takes any request.
//!
//! A gate lets a seated user through by itself, from its copy of the other gates' seats (`pulls`).
//! It passes every other question on to the gate that has the user (`routing`). The rules that
//! keep the budget are in `front_end::gates`.

mod address;
mod batches;
#[cfg(test)]
mod golden;
mod keyed_users;
mod messages;
mod pulls;
mod routing;
mod transport;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use client::FrontEnd;
use client::queue::ForeignToken;
use front_end::gates::StopStep;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use crate::admission::{Admission, Question, Reply};
use crate::config::{Action, Config};
use crate::rate_limits::AddressLimiter;
use crate::request::User;
use batches::Batches;
use transport::Transport;

pub use address::own_url;
pub use messages::{Message, Response};
pub use transport::{PEER_PATH, allowed_bytes};

/// Interval at which the gate looks at the list of gates.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Longest time for another gate's answer. It may hold a request for 4 s, and proxies wait for 5 s.
const CALL_TIMEOUT: Duration = Duration::from_millis(4_700);
/// Time after the start for which requests wait for the first lease.
const LEASE_WITHIN: Duration = Duration::from_secs(2);
/// Longest time for which a gate that stops passes on its users.
const RETIRE_WITHIN: Duration = Duration::from_secs(5);
/// Waiting users in one message.
const USERS_PER_MESSAGE: usize = 4_096;

/// Answers questions about any user of the region.
#[derive(Debug)]
pub struct Region {
    admission: Arc<Admission>,
    /// `None` if the gate has no keys in common with others.
    transport: Option<Transport>,
    batches: Batches,
    /// Limits the calls that users without a ticket or seat can cause.
    strangers: AddressLimiter,
    is_warm: AtomicBool,
    is_retiring: AtomicBool,
    started: Instant,
}

impl Region {
    /// Creates a region in which this gate is alone until the cluster lists others.
    pub fn new(config: &Config, admission: Arc<Admission>) -> Self {
        let has_peers = config.keys.is_some() && !config.observe;
        let transport = has_peers.then(Transport::new).flatten();
        Self {
            admission,
            is_warm: transport.is_none().into(),
            transport,
            batches: Batches::default(),
            strangers: AddressLimiter::new(&config.limits.rates),
            is_retiring: false.into(),
            started: Instant::now(),
        }
    }

    /// Whether the gate acts for other gates.
    pub fn is_shared(&self) -> bool {
        self.transport.is_some()
    }

    /// Whether the gate has had the time to copy the seats of the others.
    pub fn is_warm(&self) -> bool {
        self.is_warm.load(Relaxed)
    }

    /// Whether the gate is passing its users on, because it stops.
    pub fn is_retiring(&self) -> bool {
        self.is_retiring.load(Relaxed)
    }

    /// Answers a question about a user, whichever gate they belong to.
    pub async fn ask(&self, user: &mut User, question: Question<'_>) -> Reply {
        while !self.is_warm() && self.admission.front_end().is_none() && self.is_starting() {
            sleep(LOOK_EVERY).await;
        }
        let front_end = self.admission.front_end().filter(|_| self.is_shared());
        match front_end.filter(|front_end| !self.needs_no_call(front_end, user, &question)) {
            // Boxed, so that the requests of seated users don't carry its large state.
            Some(front_end) => Box::pin(self.route(front_end, user, &question)).await,
            None => self.admission.reply(user, &question).await,
        }
    }

    /// A balancer may send users to a gate as soon as it listens, moments before it has its lease.
    fn is_starting(&self) -> bool {
        self.started.elapsed() < LEASE_WITHIN
    }

    fn needs_no_call(&self, front_end: &FrontEnd, user: &User, question: &Question<'_>) -> bool {
        let Question::Decide { wanted, .. } = question else {
            return user.key.is_some() && self.admission.is_plainly_in(front_end, user);
        };
        match wanted.action {
            Some(Action::Bypass) => true,
            Some(Action::Logout) => false,
            _ => self.admission.is_plainly_in(front_end, user),
        }
    }

    /// Hands the users over to the other gates if it can. Returns whether to return the lease.
    pub async fn stop(&self, front_end: &FrontEnd, has_lease_file: bool) -> bool {
        loop {
            let is_connected = front_end.status().lease.connected;
            match front_end.peers().stop(has_lease_file, is_connected) {
                StopStep::Wait => sleep(LOOK_EVERY).await,
                StopStep::PassOn(by_gate) => self.pass_on_users(front_end, &by_gate).await,
                StopStep::Return => return true,
                StopStep::KeepLease => return false,
            }
        }
    }

    async fn pass_on_users(&self, front_end: &FrontEnd, users: &BTreeMap<u32, Vec<ForeignToken>>) {
        self.is_retiring.store(true, Relaxed);
        let waiting: usize = users.values().map(Vec::len).sum();
        tracing::info!(waiting, "handing users and slots over to the other gates");
        let passed = users.iter().map(async |(&gate, users)| {
            for users in users.chunks(USERS_PER_MESSAGE) {
                let message = Message::TakeOver(Cow::Borrowed(users));
                self.call(front_end, gate, &message).await?;
            }
            Some(())
        });
        if timeout(RETIRE_WITHIN, join_all(Vec::from_iter(passed)))
            .await
            .is_err()
        {
            tracing::warn!("the other gates take over the remaining users at their next request");
        }
    }

    /// Calls a gate that is within reach, and gives up as soon as it no longer is.
    async fn call(&self, front_end: &FrontEnd, to: u32, message: &Message<'_>) -> Option<Response> {
        let peers = front_end.peers();
        let find = || {
            peers
                .list()
                .into_iter()
                .find(|it| it.issuer == to && it.is_reachable)
        };
        let (peer, transport) = (find()?, self.transport.as_ref()?);
        let lost = timeout(CALL_TIMEOUT, async {
            sleep(LOOK_EVERY).await;
            while find().is_some() {
                sleep(LOOK_EVERY).await;
            }
        });
        tokio::select! {
            response = transport.call(peers, &peer, message) => response.ok(),
            _ = lost => None,
        }
    }

    /// Calls all gates that are within reach, and returns their responses.
    async fn call_all(&self, front_end: &FrontEnd, message: &Message<'_>) -> Vec<(u32, Response)> {
        call_each(front_end, |to| self.call(front_end, to, message)).await
    }
}

/// Makes a call for each of the other gates, all at once, and returns the responses.
async fn call_each<F: Future<Output = Option<Response>>>(
    front_end: &FrontEnd,
    call: impl Fn(u32) -> F,
) -> Vec<(u32, Response)> {
    let issuers = Vec::from_iter(front_end.peers().list().iter().map(|it| it.issuer));
    let responses = join_all(Vec::from_iter(issuers.iter().map(|&to| call(to)))).await;
    let both = issuers.into_iter().zip(responses);
    both.filter_map(|(to, response)| Some((to, response?)))
        .collect()
}
