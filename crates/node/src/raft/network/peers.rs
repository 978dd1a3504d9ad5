//! Connections to the other nodes.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::connect::Connector;
use openraft::{BasicNode, RaftNetworkFactory};

use super::client::{Connections, PeerClient};
use super::metadata::Caller;
use crate::access;
use crate::raft::rollback::Rollbacks;
use crate::raft::status::StopReason;
use crate::raft::types::{Disk, MetricsWatch, TypeConfig};

/// How often to check that a silent peer still answers, and how long it may take. Shorter than for other connections,
/// so that this node notices a lost peer sooner.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(2);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The other nodes. Cheap to clone; clones share their connections.
#[derive(Clone)]
pub(crate) struct Peers {
    shared: Arc<Shared>,
}

struct Shared {
    caller: Arc<Caller>,
    connector: Connector,
    /// By address.
    connections: Mutex<HashMap<String, Connections>>,
    /// Old and new address of members whose move the cluster has yet to store.
    moves: Mutex<BTreeMap<u64, [String; 2]>>,
}

impl Peers {
    pub fn new(
        disk: Disk,
        connector: Connector,
        stop_reason: StopReason,
        rollbacks: Rollbacks,
    ) -> Self {
        Self {
            shared: Arc::new(Shared {
                caller: Arc::new(Caller::new(disk, stop_reason, rollbacks)),
                connector,
                connections: Mutex::default(),
                moves: Mutex::default(),
            }),
        }
    }

    /// Sets openraft's metrics, which tell who has a vote.
    pub fn set_metrics(&self, metrics: MetricsWatch) {
        self.shared.caller.set_metrics(metrics);
    }

    /// Returns a client for the node at `address`. It connects when it is first used.
    pub fn client(&self, target: u64, address: &str) -> PeerClient {
        let connections = self.connections(address);
        let route = Box::new(move || connections.clone());
        PeerClient::new(Arc::clone(&self.shared.caller), target, route)
    }

    /// Returns a client that follows a member to new addresses. openraft keeps its clients.
    pub fn member(&self, target: u64, address: &str) -> PeerClient {
        let (peers, first) = (self.clone(), address.to_owned());
        let route = Box::new(move || {
            let stored = peers.shared.caller.address_of(target);
            peers.connections(&peers.moved(target, stored.as_ref().unwrap_or(&first)))
        });
        PeerClient::new(Arc::clone(&self.shared.caller), target, route)
    }

    /// Calls a member at another address, so that a leader can be elected to store it.
    pub fn add_move(&self, member: u64, from: String, to: String) {
        let moves = self.shared.moves.lock();
        let mut moves = moves.unwrap_or_else(PoisonError::into_inner);
        moves.insert(member, [from, to]);
    }

    fn moved(&self, member: u64, stored: &str) -> String {
        let moves = self.shared.moves.lock();
        let mut moves = moves.unwrap_or_else(PoisonError::into_inner);
        match moves.get(&member) {
            Some([from, to]) if from == stored => to.clone(),
            _ => {
                moves.remove(&member);
                stored.to_owned()
            }
        }
    }

    fn connections(&self, address: &str) -> Result<Connections, String> {
        let mut known = self
            .shared
            .connections
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        match known.get(address) {
            Some(connections) => Ok(connections.clone()),
            None => self.connect(address).inspect(|connections| {
                known.insert(address.into(), connections.clone());
            }),
        }
    }

    /// Drops the connections to all addresses but those for which `keep` is true.
    pub fn retain(&self, keep: impl Fn(&str) -> bool) {
        self.shared
            .connections
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .retain(|address, _| keep(address));
    }

    fn connect(&self, address: &str) -> Result<Connections, String> {
        let connector = &self.shared.connector;
        let endpoint = access::endpoint(address)
            .map_err(|error| format!("{address}: {error}"))?
            .http2_keep_alive_interval(KEEPALIVE_EVERY)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT);
        Ok(Connections {
            log: connector.connect(&endpoint),
            control: connector.connect(&endpoint),
            snapshot: connector.connect(&endpoint),
        })
    }
}

impl RaftNetworkFactory<TypeConfig> for Peers {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> PeerClient {
        self.member(target, &node.addr)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &BasicNode) -> PeerClient {
        self.member(target, &node.addr).for_heartbeats()
    }
}
