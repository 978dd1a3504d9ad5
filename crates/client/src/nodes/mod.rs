//! Sends calls to the cluster: finds a node that can answer, follows the leader and retries.

mod error_details;
mod node;
#[cfg(test)]
mod tests;

use std::future::Future;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Once, PoisonError, RwLock};
use std::time::Duration;

use api::connect::Connection;
use api::resolve;
use api::status::Reason;
use backon::{BackoffBuilder as _, ExponentialBuilder};
use tokio::time::Instant;
use tonic::{Code, Status};

use node::Node;

pub use error_details::{current_epoch, leader_address, reason, retry_after};
pub use node::{AddressError, MAX_CONNECTIONS, MAX_NODES, Options};

/// Shortest and longest pause after every node has failed, before jitter.
const PAUSE: (Duration, Duration) = (Duration::from_millis(25), Duration::from_millis(500));
/// One attempt may take a third of the call's time limit.
const ATTEMPT_PART: u32 = 3;
/// An attempt may take at least this long.
const SHORTEST_ATTEMPT: Duration = Duration::from_millis(500);
/// A call follows this many leader hints without a pause. More hints mean that the nodes disagree.
const MAX_HINTS: u32 = 3;

/// The nodes of a cluster. Clones are cheap and share their connections.
#[derive(Debug, Clone)]
pub struct Nodes {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// The given nodes, and then those that the cluster has named.
    nodes: RwLock<Vec<Arc<Node>>>,
    /// Number of given nodes.
    given: usize,
    /// Position of the node with which the next call begins: the one that answered last, unless a call has failed since.
    current: AtomicUsize,
    options: Options,
    looked_up: Once,
}

/// Reaction to a failed attempt.
enum Retry {
    /// Return the error: no node would answer differently.
    Never,
    /// Try the leader at this address, or else the next node.
    Elsewhere(Option<String>),
    /// Pause, then try the next node.
    After(Duration),
}

/// Cause of a failed attempt. The last one tells the caller most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Connection,
    LookUp,
    Answer,
}

fn with_cause(node: &Node, status: Status) -> (Cause, Status) {
    match (reason(&status), resolve::failure(&node.address)) {
        (Some(_), _) => (Cause::Answer, status),
        (None, Some(why)) => (Cause::LookUp, Status::unavailable(why)),
        (None, None) => (Cause::Connection, status),
    }
}

fn retry(status: &Status) -> Retry {
    let pause = retry_after(status);
    match status.code() {
        Code::Unavailable => match (leader_address(status), pause) {
            (None, Some(pause)) => Retry::After(pause),
            (leader, _) => Retry::Elsewhere(leader),
        },
        Code::ResourceExhausted => pause.map_or(Retry::Never, Retry::After),
        // The connection broke during the call. Only a status that the client itself made has a source.
        Code::Unknown | Code::Cancelled | Code::Internal
            if std::error::Error::source(status).is_some() =>
        {
            Retry::Elsewhere(None)
        }
        Code::DeadlineExceeded => Retry::Elsewhere(None),
        _ => Retry::Never,
    }
}

/// Whether a refusal may come from another cluster or service, which has taken over the address of a removed node.
fn may_be_foreign(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unauthenticated | Code::PermissionDenied | Code::Unimplemented
    ) || reason(status).is_some_and(|reason| reason == Reason::WrongCluster.row().name)
}

impl Nodes {
    /// The nodes at `addresses`, each `host:port`, `http://host:port` or `https://host:port`. Connections are opened by
    /// the first calls, which start with the first address.
    ///
    /// # Errors
    /// If there are no addresses or too many, or one is invalid.
    pub fn new(addresses: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, AddressError> {
        Self::with(addresses, Options::default())
    }

    /// Like [`Nodes::new`], with options for the connections.
    ///
    /// # Errors
    /// If there are no addresses or too many, or one is invalid.
    pub fn with(
        addresses: impl IntoIterator<Item = impl AsRef<str>>,
        options: Options,
    ) -> Result<Self, AddressError> {
        let nodes = addresses
            .into_iter()
            .map(|address| Node::new(address.as_ref(), &options).map(Arc::new))
            .collect::<Result<Vec<_>, _>>()?;
        let given = nodes.len();
        match given {
            0 => return Err(AddressError::None),
            count if count > MAX_NODES => return Err(AddressError::TooMany(count)),
            _ => {}
        }
        Ok(Self {
            shared: Arc::new(Shared {
                nodes: RwLock::new(nodes),
                given,
                current: AtomicUsize::new(0),
                options,
                looked_up: Once::new(),
            }),
        })
    }

    /// Returns the known addresses, in the order given.
    pub fn addresses(&self) -> Vec<String> {
        self.list()
            .iter()
            .map(|node| node.address.clone())
            .collect()
    }

    /// Makes a call on a node that can answer it. `within` limits the whole call, retries included.
    ///
    /// `f` makes one attempt on one connection and may run several times. If the request must take effect only once, it
    /// needs an epoch and sequence number, or a request id.
    ///
    /// If a node can't be reached, can't serve or takes longer than a third of the time, the next one follows at once.
    /// After all nodes have failed, the call pauses with exponential backoff and jitter. It goes straight to the leader
    /// if a node names one, and it respects `RetryInfo`.
    ///
    /// # Errors
    /// The status of the last attempt, if a retry would not help. If the time is up, that of the
    /// last node that answered comes first.
    pub async fn call<T, F, Fut>(&self, within: Duration, f: F) -> Result<T, Status>
    where
        F: Fn(Connection) -> Fut,
        Fut: Future<Output = Result<T, Status>>,
    {
        self.shared.looked_up.call_once(|| self.look_up_all());
        let end = Instant::now() + within;
        let longest_attempt = (within / ATTEMPT_PART).max(SHORTEST_ATTEMPT);
        let mut pauses = pauses();
        let mut at = self.shared.current.load(Ordering::Relaxed);
        let (mut attempts, mut hints) = (0, 0);
        let mut failed: Option<(Cause, Status)> = None;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let node = self.node(at);
            if left.is_zero() {
                break;
            }
            let limit = left.min(longest_attempt);
            let status = match tokio::time::timeout(limit, f(node.channel())).await {
                Ok(Ok(value)) => {
                    // The answer may have changed the list.
                    let at = position(&self.list(), &node.address).unwrap_or(at);
                    self.shared.current.store(at, Ordering::Relaxed);
                    return Ok(value);
                }
                Ok(Err(status)) => status,
                Err(_) => no_answer(&node, limit),
            };
            attempts += 1;
            let pause = match retry(&status) {
                Retry::Never => {
                    if may_be_foreign(&status) {
                        self.shared.current.store(at + 1, Ordering::Relaxed);
                    }
                    return Err(status);
                }
                Retry::Elsewhere(Some(leader)) if hints < MAX_HINTS => {
                    hints += 1;
                    at = self.learn(&leader).unwrap_or(at + 1);
                    Duration::ZERO
                }
                Retry::Elsewhere(_) => {
                    at += 1;
                    if attempts % self.list().len() == 0 {
                        pauses.next().unwrap_or(PAUSE.1)
                    } else {
                        Duration::ZERO
                    }
                }
                Retry::After(pause) => {
                    at += 1;
                    pause.max(pauses.next().unwrap_or(PAUSE.1))
                }
            };
            tracing::debug!(node = node.address, %status, ?pause, "call failed; retrying");
            let both = failed.into_iter().chain([with_cause(&node, status)]);
            failed = both.max_by_key(|it| it.0);
            if Instant::now() + pause >= end {
                break;
            }
            tokio::time::sleep(pause).await;
        }
        self.shared.current.store(at, Ordering::Relaxed);
        Err(failed.map_or_else(|| no_answer(&self.node(at), within), |it| it.1))
    }

    /// Replaces the addresses that were learnt from the cluster. The given addresses stay, because a firewall may block all
    /// others. An empty list, as version 0.1.0 sends it, changes nothing.
    pub fn follow(&self, addresses: &[String]) {
        if addresses.is_empty() {
            return;
        }
        let before = self.list();
        let mut nodes = before[..self.shared.given].to_vec();
        for address in addresses.iter().take(MAX_NODES) {
            let Ok(node) = Node::new(address, &self.shared.options) else {
                continue;
            };
            if position(&nodes, &node.address).is_none() {
                let known = position(&before, &node.address).map(|at| Arc::clone(&before[at]));
                nodes.push(known.unwrap_or_else(|| Arc::new(node)));
            }
        }
        nodes.truncate(MAX_NODES);
        // The list rarely changes, so most renewals need no write lock.
        if !nodes
            .iter()
            .map(|node| &node.address)
            .eq(before.iter().map(|node| &node.address))
        {
            *self
                .shared
                .nodes
                .write()
                .unwrap_or_else(PoisonError::into_inner) = nodes;
            self.look_up_all();
        }
    }

    /// Finds the addresses of the other nodes before the current one fails.
    fn look_up_all(&self) {
        if self.shared.options.connector.dial.is_none() {
            for node in self.list() {
                let _ = resolve::known(resolve::host(&node.address));
            }
        }
    }

    fn list(&self) -> Vec<Arc<Node>> {
        self.shared
            .nodes
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn node(&self, at: usize) -> Arc<Node> {
        let nodes = self.list();
        Arc::clone(&nodes[at % nodes.len()])
    }

    /// Returns the position of the node at `address`. Adds the node if it is new and there is room.
    fn learn(&self, address: &str) -> Option<usize> {
        let node = Node::new(address, &self.shared.options).ok()?;
        let mut nodes = self
            .shared
            .nodes
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = position(&nodes, &node.address) {
            return Some(at);
        }
        if nodes.len() >= MAX_NODES {
            return None;
        }
        nodes.push(Arc::new(node));
        Some(nodes.len() - 1)
    }
}

fn position(nodes: &[Arc<Node>], address: &str) -> Option<usize> {
    nodes.iter().position(|node| node.address == address)
}

/// Pauses with exponential backoff and jitter. The jitter keeps clients from retrying at the same moment.
pub fn pauses() -> impl Iterator<Item = Duration> {
    ExponentialBuilder::new()
        .with_min_delay(PAUSE.0)
        .with_max_delay(PAUSE.1)
        .without_max_times()
        .with_jitter()
        .build()
}

fn no_answer(node: &Node, within: Duration) -> Status {
    Status::deadline_exceeded(format!(
        "{} did not answer within {within:.1?}",
        node.address
    ))
}
