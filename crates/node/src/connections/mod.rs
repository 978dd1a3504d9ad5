//! Connections to this node.
//!
//! A stranger must cost little. Each new connection therefore has a few seconds to show who is
//! calling (`greeting`), in a task of its own. If too many callers take their time, the one that
//! has taken longest is cut off: a real caller needs a few milliseconds. Only then does the
//! connection get one of the node's places (`places`), and the HTTP/2 server sees it (`open`).

mod greeting;
mod open;
mod places;

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use api::accounts::{Account, Admins};
use api::net::{self, Listener};
use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, unfold};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};
use tokio::time::{MissedTickBehavior, interval};

use crate::access::{Identity, LogLimit};

use greeting::{Greeted, greet};
use open::Connection;

pub(crate) use greeting::Recognition;
pub(crate) use places::{OpenConnections, Places};

/// Pause after a connection could not be accepted, for example because the process has too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Most callers that may be about to show who they are.
const MAX_GREETINGS: usize = 512;
/// How often to look for new revocations.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// New connections to this node.
pub(crate) type Incoming = BoxStream<'static, io::Result<Accepted>>;

/// A new connection.
pub(crate) struct Accepted {
    pub stream: Box<dyn net::Stream>,
    pub identity: Identity,
    /// Finds the caller's account, if the node tells accounts apart.
    pub account: Option<BoxFuture<'static, io::Result<Account>>>,
}

/// Returns the connections to a listener.
pub(crate) fn incoming(listener: Listener, admins: Option<Admins>) -> Incoming {
    Box::pin(unfold((listener, admins), |(mut listener, admins)| async {
        let accepted = listener.accept().await.and_then(|(stream, from)| {
            let identity = Identity {
                address: Some(from.ip().to_canonical()),
                ..Identity::default()
            };
            let mut account = None;
            if let Some(stream) = stream.as_tcp() {
                stream.set_nodelay(true)?;
                let to = stream.local_addr()?;
                account = admins.clone().map(|admins| {
                    async move { spawn_blocking(move || admins.identify(from, to)).await? }.boxed()
                });
            }
            let stream = Box::new(stream);
            Ok(Accepted {
                stream,
                identity,
                account,
            })
        });
        Some((accepted, (listener, admins)))
    }))
}

/// Returns the connections whose callers have shown who they are, as far as there are places for them.
pub(crate) fn accept(
    incoming: Incoming,
    recognition: Option<Recognition>,
    places: Arc<Places>,
) -> impl Stream<Item = io::Result<Connection>> {
    let door = Greetings {
        incoming,
        recognition,
        places,
        running: JoinSet::new(),
        oldest: VecDeque::new(),
        log: LogLimit::default(),
    };
    unfold(door, |mut door| async move {
        let connection = door.next().await?;
        Some((Ok(connection), door))
    })
}

/// Callers that are about to show who they are.
struct Greetings {
    incoming: Incoming,
    recognition: Option<Recognition>,
    places: Arc<Places>,
    running: JoinSet<io::Result<Greeted>>,
    /// The running ones and some that have ended, by age.
    oldest: VecDeque<AbortHandle>,
    log: LogLimit,
}

impl Greetings {
    async fn next(&mut self) -> Option<Connection> {
        loop {
            tokio::select! {
                // Simulations need the same order in each run.
                biased;
                Some(ended) = self.running.join_next() => {
                    // A task that was cut off has no result.
                    let Ok(greeted) = ended else { continue };
                    // A command that needs no more answers hangs up, and then has no account.
                    if greeted.as_ref().is_err_and(|it| it.kind() == io::ErrorKind::NotFound) {
                        continue;
                    }
                    let connection = greeted.map_err(|error| error.to_string()).and_then(|greeted| {
                        let place = self.places.take(&greeted.identity)?;
                        Ok(Connection::new(greeted, place))
                    });
                    match connection {
                        Ok(connection) => return Some(connection),
                        Err(why) => self.log_refused(&why),
                    }
                }
                accepted = self.incoming.next() => match accepted? {
                    Ok(accepted) => self.begin(accepted),
                    Err(error) => {
                        tracing::warn!(%error, "failed to accept a connection");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
        }
    }

    fn begin(&mut self, accepted: Accepted) {
        if self.oldest.len() >= MAX_GREETINGS {
            self.oldest.retain(|greeting| !greeting.is_finished());
        }
        if self.oldest.len() >= MAX_GREETINGS
            && let Some(oldest) = self.oldest.pop_front()
        {
            oldest.abort();
        }
        let greeting = greet(accepted, self.recognition.clone());
        self.oldest.push_back(self.running.spawn(greeting));
    }

    fn log_refused(&self, why: &str) {
        self.places.count_refused();
        if let Some(others) = self.log.pass() {
            tracing::warn!(why, others, "closed a connection");
        }
    }
}

/// Ends open connections when their certificates are revoked. Runs until it is dropped.
pub(crate) async fn follow_revocations(recognition: Recognition, places: Arc<Places>) {
    let mut tick = interval(CHECK_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let credentials = &recognition.credentials;
    let changes = || (credentials.reloads(), credentials.revoked().changes());
    let mut known = changes();
    loop {
        tick.tick().await;
        let now = changes();
        if now != known {
            known = now;
            let closed = places.check_again(credentials);
            tracing::info!(closed, "checked the certificates of all connections again");
        }
    }
}
