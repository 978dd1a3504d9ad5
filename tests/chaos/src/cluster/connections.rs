//! Connections of every caller to each node, and the timeout of every call.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::connect::{Connection, Connector};
use api::v1;
use api::v1::cluster_service_client::ClusterServiceClient;
use streams::Leases;
use testkit::certificates::Certificates;
use tonic::transport::Endpoint;
use tonic::{Request, Response, Status};

use super::OPERATOR;

pub const CALL_TIMEOUT: Duration = Duration::from_millis(1_500);
const KEEPALIVE: Duration = Duration::from_secs(1);

/// Connections to all nodes, running or not.
pub struct Connections {
    /// How each caller connects, by the name in the caller's certificate.
    callers: BTreeMap<String, Connector>,
    nodes: Mutex<BTreeMap<u64, Node>>,
}

struct Node {
    address: String,
    by_caller: BTreeMap<String, Connection>,
    /// The holders of a caller share one stream.
    leases: BTreeMap<String, Arc<Leases<Connection>>>,
}

impl Connections {
    /// Gives certificates to the operator and to all front-ends.
    pub fn new(certificates: &Certificates, front_ends: &[String]) -> Result<Self, String> {
        let names = front_ends.iter().map(String::as_str).chain([OPERATOR]);
        let callers = names.map(|name| Ok((name.to_owned(), certificates.for_caller(name)?)));
        Ok(Self {
            callers: callers.collect::<Result<_, String>>()?,
            nodes: Mutex::default(),
        })
    }

    /// Adds a node. Connections open with their first calls.
    pub fn add(&self, node: u64, address: &str) -> Result<(), String> {
        let endpoint = Endpoint::from_shared(format!("https://{address}"))
            .map_err(|e| format!("{address}: {e}"))?
            .connect_timeout(CALL_TIMEOUT)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(KEEPALIVE)
            .keep_alive_timeout(KEEPALIVE)
            .keep_alive_while_idle(true);
        let callers = self.callers.iter();
        let connections = Node {
            address: address.to_owned(),
            leases: BTreeMap::new(),
            by_caller: callers
                .map(|(name, connector)| (name.clone(), connector.connect(&endpoint)))
                .collect(),
        };
        self.lock().insert(node, connections);
        Ok(())
    }

    pub fn remove(&self, node: u64) {
        self.lock().remove(&node);
    }

    /// Ids of all nodes.
    pub fn nodes(&self) -> Vec<u64> {
        self.lock().keys().copied().collect()
    }

    /// Addresses of all nodes.
    pub fn addresses(&self) -> Vec<String> {
        let nodes = self.lock();
        nodes.values().map(|node| node.address.clone()).collect()
    }

    /// How the operator connects.
    pub fn operator(&self) -> Connector {
        self.of_caller(OPERATOR)
    }

    /// How a caller connects.
    pub fn of_caller(&self, name: &str) -> Connector {
        self.callers.get(name).cloned().unwrap_or_default()
    }

    /// A caller's connection to one node.
    pub fn to(&self, node: u64, caller: &str) -> Option<Connection> {
        self.lock().get(&node)?.by_caller.get(caller).cloned()
    }

    /// A caller's connection to a random node.
    pub fn to_any(&self, rng: &mut fastrand::Rng, caller: &str) -> Option<Connection> {
        rng.choice(self.nodes())
            .and_then(|node| self.to(node, caller))
    }

    /// The same, with the caller's stream to that node.
    pub fn leases_at_any(
        &self,
        rng: &mut fastrand::Rng,
        caller: &str,
    ) -> Option<Arc<Leases<Connection>>> {
        let mut nodes = self.lock();
        let node = rng.choice(nodes.values_mut())?;
        let connection = node.by_caller.get(caller)?;
        let leases = node.leases.entry(caller.to_owned());
        Some(Arc::clone(
            leases.or_insert_with(|| Leases::new(connection.clone())),
        ))
    }

    /// Asks one node for its status.
    pub async fn status(&self, node: u64) -> Result<v1::StatusResponse, Status> {
        let connection = self
            .to(node, OPERATOR)
            .ok_or_else(|| Status::not_found(format!("no node {node}")))?;
        let mut cluster = ClusterServiceClient::new(connection);
        within_timeout(cluster.status(request(v1::StatusRequest {}))).await
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Node>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Wraps a message in a request that tells the node about [`CALL_TIMEOUT`].
pub fn request<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(CALL_TIMEOUT);
    request
}

/// Waits for the answer to a call, but no longer than [`CALL_TIMEOUT`]: a paused node never answers.
pub async fn within_timeout<T>(
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    match tokio::time::timeout(CALL_TIMEOUT, call).await {
        Ok(answered) => answered.map(Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded(format!(
            "no answer within {CALL_TIMEOUT:?}"
        ))),
    }
}
