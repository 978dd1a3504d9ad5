//! Three Préau nodes as processes, which a benchmark can stop, kill and restart.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::change::Change;
use api::v1::cluster_service_client::ClusterServiceClient;
use preau::test_support::{Failure, Leader, Leaders};
use testkit::Process;
use testkit::certificates::{self, ADMIN, Certificates, PEER_NAME};
use testkit::node::{Node, found};
use testkit::process::ended;

use super::distance::{Distance, Network};
use super::{error_text, make};
use crate::connection::Connection;
use crate::load::{ANSWER_WITHIN, lazily};

/// Name of all callers who take leases.
pub const FRONT_END: &str = "front-end";
/// Name of a caller without a role.
pub const STRANGER: &str = "stranger";
/// Timeout for finding the leader.
const LEADER_WITHIN: Duration = Duration::from_secs(60);
/// Timeout of a status call.
const STATUS_WITHIN: Duration = Duration::from_secs(1);
/// Pause between status calls.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// Maximum changes per call. Earlier releases allow 5,000.
const CHANGES: usize = 4_000;

/// Running cluster.
pub struct Cluster {
    preau: PathBuf,
    nodes: Vec<Node>,
    leaders: Leaders,
    _distance: Distance,
    /// Number of calls that changed pools or roles.
    configured: u64,
}

impl Cluster {
    /// Starts a cluster from the binary `preau`, with its data in `dir`. Each `preau serve` gets
    /// `flags`.
    pub async fn start(preau: &Path, dir: &Path, flags: &[&str]) -> Result<Self, Failure> {
        Self::start_on(preau, dir, flags, Network::default()).await
    }

    /// Like [`Cluster::start`], with TLS.
    pub async fn start_secure(preau: &Path, dir: &Path, flags: &[&str]) -> Result<Self, Failure> {
        let network = Network {
            tls: true,
            round_trip_ms: 0,
        };
        Self::start_on(preau, dir, flags, network).await
    }

    /// Like [`Cluster::start`], on any network. With TLS, the caller [`FRONT_END`] may take leases.
    pub async fn start_on(
        preau: &Path,
        dir: &Path,
        flags: &[&str],
        network: Network,
    ) -> Result<Self, Failure> {
        let (dir, distance) = (make(dir)?, Distance::new(network));
        let mut nodes = Vec::from_iter((1..=3).map(|id| Node::new(id, &dir)));
        for node in &mut nodes {
            let address = distance.reach(node.id, &node.address)?;
            node.listen = Some(std::mem::replace(&mut node.address, address));
        }
        if network.tls {
            secure(&mut nodes, &dir).map_err(Failure::operation)?;
        }
        for node in &mut nodes {
            node.flags.extend(flags.iter().map(ToString::to_string));
            node.start(Command::new(preau), |_| {})
                .map_err(Failure::operation)?;
        }
        found(nodes.iter_mut().collect())
            .await
            .map_err(Failure::operation)?;
        let addresses = Vec::from_iter(nodes.iter().flat_map(|node| node.listen.clone()));
        let options = certificates::options(nodes[0].certificates.as_deref(), ADMIN);
        let mut this = Self {
            preau: preau.to_owned(),
            leaders: Leaders::with(&addresses, &options.map_err(Failure::operation)?)?,
            nodes,
            _distance: distance,
            configured: 0,
        };
        if network.tls {
            let front_end = v1::AccessEntry {
                name: FRONT_END.into(),
                role: v1::Role::FrontEnd.into(),
                ..v1::AccessEntry::default()
            };
            this.configure(vec![Change::SetAccess(front_end)]).await?;
        }
        Ok(this)
    }

    pub fn node(&mut self, id: u64) -> Result<&mut Node, Failure> {
        let node = self.nodes.iter_mut().find(|node| node.id == id);
        node.ok_or_else(|| Failure::operation(format!("there is no node {id}")))
    }

    /// Starts a node that is stopped. Its log then has only this start.
    pub fn start_node(&mut self, id: u64) -> Result<(), Failure> {
        let (preau, node) = (Command::new(&self.preau), self.node(id)?);
        std::fs::remove_file(&node.log).map_err(|e| Failure::operation(e.to_string()))?;
        node.start(preau, |_| {}).map_err(Failure::operation)
    }

    /// Stops a node with SIGTERM, and waits until it has ended.
    pub async fn stop_node(&mut self, id: u64) -> Result<(), Failure> {
        let process = self.node(id)?.take().map_err(Failure::operation)?;
        let stopped = process.terminate(testkit::TIMEOUT).await;
        stopped.map(drop).map_err(Failure::operation)
    }

    /// Kills a node, as a crash would.
    pub fn kill_node(&mut self, id: u64) -> Result<(), Failure> {
        self.node(id)?.take().map(drop).map_err(Failure::operation)
    }

    fn processes(&mut self) -> impl Iterator<Item = &mut Process> {
        self.nodes.iter_mut().flat_map(|node| &mut node.process)
    }

    /// Checks that no node has ended by itself.
    pub fn check(&mut self) -> Result<(), Failure> {
        let checked = self.processes().try_for_each(Process::check);
        checked.map_err(Failure::operation)
    }

    /// Waits until a node ends by itself, and returns why.
    pub async fn ended(&mut self) -> Failure {
        Failure::operation(ended(self.processes()).await)
    }

    /// Returns the addresses for clients, which are at no distance from the nodes.
    pub fn addresses(&self) -> Vec<String> {
        Vec::from_iter(self.nodes.iter().flat_map(|node| node.listen.clone()))
    }

    /// Returns how a caller connects, or `None` if the nodes don't use TLS.
    pub fn caller(&self, name: &str) -> Result<Option<api::tls::Client>, Failure> {
        let client = self.certificates().map(|dir| certificates::load(dir, name));
        client.transpose().map_err(Failure::operation)
    }

    /// Returns the folder of the certificates, if the nodes use TLS.
    pub fn certificates(&self) -> Option<&Path> {
        self.nodes[0].certificates.as_deref()
    }

    /// Returns the leader, with the highest log index that any node has applied.
    pub async fn leader(&mut self) -> Result<Leader, Failure> {
        self.leaders.wait(LEADER_WITHIN).await?;
        let leader = self.leaders.seen().cloned();
        let leader = leader.ok_or_else(|| Failure::operation("no node leads"))?;
        let address = self.address(leader.node_id)?;
        Ok(Leader { address, ..leader })
    }

    /// Returns how many snapshots a node has made. It numbers them from 0.
    pub fn snapshots(&mut self, id: u64) -> Result<u64, Failure> {
        let files = std::fs::read_dir(self.node(id)?.data.join("snapshots"));
        let files = files.into_iter().flatten().flatten();
        let numbers = files.filter_map(|it| it.path().file_stem()?.to_str()?.parse().ok());
        Ok(numbers.max().map_or(0, |last: u64| last + 1))
    }

    /// Returns the number of leader changes noticed so far.
    pub fn leader_changes(&self) -> u64 {
        self.leaders.changes()
    }

    pub fn ids(&self) -> impl Iterator<Item = u64> + use<> {
        1..=self.addresses().len() as u64
    }

    pub fn address(&self, id: u64) -> Result<String, Failure> {
        let mut nodes = self.ids().zip(self.addresses());
        let node = nodes.find(|(known, _)| *known == id);
        let (_, address) =
            node.ok_or_else(|| Failure::operation(format!("there is no node {id}")))?;
        Ok(address)
    }

    /// Makes changes to pools, regions and roles, in order.
    pub async fn configure(&mut self, changes: Vec<Change>) -> Result<(), Failure> {
        let leader = self.leader().await?;
        let admin = self.caller(ADMIN)?;
        let connection = Connection::open_with(&leader.address, admin.as_ref()).await?;
        let mut client = BudgetServiceClient::new(connection);
        for changes in changes.chunks(CHANGES) {
            self.configured += 1;
            let edits = changes.iter().cloned().map(Into::into).collect();
            let id = format!("bench-{}", self.configured);
            let mut request = v1::EditBudgetRequest::default();
            (request.changes, request.request_id) = (edits, id);
            let made = client.edit_budget(request).await;
            made.map_err(|e| {
                Failure::operation(format!("can't configure the cluster: {}", error_text(&e)))
            })?;
        }
        Ok(())
    }

    /// Returns whether a node runs and answers.
    pub async fn answers(&self, id: u64) -> Result<bool, Failure> {
        let channel = lazily(&self.address(id)?, self.caller(ADMIN)?)?;
        let mut client = ClusterServiceClient::new(channel);
        let status = client.status(v1::StatusRequest {});
        let status = tokio::time::timeout(ANSWER_WITHIN, status).await;
        Ok(matches!(status, Ok(Ok(_))))
    }

    /// Waits until a node has applied the log entry `index`. Returns how long that took.
    ///
    /// # Errors
    /// If it takes longer than `within`, or if a node ends that should run.
    pub async fn applied(
        &mut self,
        id: u64,
        index: u64,
        within: Duration,
    ) -> Result<Duration, Failure> {
        let began = Instant::now();
        let address = self.address(id)?;
        let mut client = ClusterServiceClient::new(lazily(&address, self.caller(ADMIN)?)?);
        while began.elapsed() < within {
            let status = client.status(v1::StatusRequest {});
            let status = tokio::time::timeout(STATUS_WITHIN, status).await;
            if let Ok(Ok(status)) = status
                && status.into_inner().applied_index >= index
            {
                return Ok(began.elapsed());
            }
            self.check()?;
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Err(Failure::operation(format!(
            "node {id} has not applied entry {index} after {within:.0?}"
        )))
    }
}

/// Makes certificates for the nodes and all callers.
fn secure(nodes: &mut [Node], dir: &Path) -> Result<(), String> {
    let certificates = Certificates::new(dir.join("certificates"))?;
    for name in [ADMIN, FRONT_END, STRANGER] {
        certificates.for_caller(name)?;
    }
    for node in nodes {
        certificates.for_node(node.id, &node.address, PEER_NAME)?;
        node.certificates = Some(certificates.dir().to_owned());
    }
    Ok(())
}

/// Returns the changes that create a pool and its regions. Each region comes with its guaranteed
/// slots, and the pool's capacity is their sum.
pub fn pool(
    name: &str,
    regions: impl Iterator<Item = (String, u64)>,
    ttl_s: u64,
) -> impl Iterator<Item = Change> {
    let regions: Vec<(String, u64)> = regions.collect();
    let pool = Change::SetPool(v1::SetPool {
        name: name.into(),
        capacity: regions.iter().map(|(_, nominal)| nominal).sum(),
        ttl_ms: Some(ttl_s * 1_000),
        drift_ppm: None,
    });
    let of = name.to_owned();
    let regions = regions.into_iter().map(move |(name, nominal)| {
        Change::SetRegion(v1::SetRegion {
            pool: of.clone(),
            name,
            nominal,
            ceiling: None,
            weight: None,
        })
    });
    std::iter::once(pool).chain(regions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pool_capacity_is_the_sum_of_guaranteed_slots() {
        let regions = [("a".to_owned(), 7), ("b".to_owned(), 0)];
        let changes: Vec<Change> = pool("p", regions.into_iter(), 60).collect();
        let [
            Change::SetPool(pool),
            Change::SetRegion(first),
            Change::SetRegion(second),
        ] = changes.as_slice()
        else {
            panic!("{changes:?}");
        };
        assert_eq!((pool.capacity, pool.ttl_ms), (7, Some(60_000)));
        assert_eq!((first.name.as_str(), first.nominal), ("a", 7));
        assert_eq!((second.pool.as_str(), second.nominal), ("p", 0));
    }
}
