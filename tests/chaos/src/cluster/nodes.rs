//! The nodes: `preau serve` processes that can be started, killed, paused and removed.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use client::{Nodes, Options};
use rustix::process::Signal;
use testkit::certificates::Certificates;
use testkit::network::{CLIENTS, Links};
use testkit::node::{Node, found};
use testkit::process::last_lines;
use testkit::wall_clock;

use super::connections::Connections;
use crate::environment::Environment;
use crate::environment::disk::Disk;

/// The DNS name that only the certificates of nodes have.
const PEER_NAME: &str = "nodes.chaos";
/// Time for a node to start or stop.
const START_STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// Makes nodes take, send and install snapshots all the time.
const SERVE_FLAGS: [&str; 4] = [
    "--raft-snapshot-every",
    "2000",
    "--raft-keep-entries",
    "500",
];

/// All nodes. Dropping the cluster kills their processes.
pub struct Cluster {
    pub environment: Environment,
    pub connections: Arc<Connections>,
    certificates: Certificates,
    /// `preau` binary for nodes that start from now on.
    pub binary: PathBuf,
    // Fields drop in order: a process has to end before its disk is unmounted.
    nodes: BTreeMap<u64, Node>,
    disks: BTreeMap<u64, Disk>,
    next_id: u64,
}

impl Cluster {
    pub fn new(
        environment: Environment,
        certificates: Certificates,
        connections: Arc<Connections>,
        binary: PathBuf,
    ) -> Self {
        Self {
            environment,
            connections,
            certificates,
            binary,
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            next_id: 1,
        }
    }

    /// Starts the given number of nodes and makes them one cluster.
    pub async fn start(&mut self, nodes: u64) -> Result<(), String> {
        for _ in 0..nodes {
            self.add()?;
        }
        found(self.nodes.values_mut().collect()).await
    }

    /// Starts a node that is no member yet, and returns its id. Ids are never used again.
    pub fn add(&mut self) -> Result<u64, String> {
        let id = self.next_id;
        if id >= CLIENTS {
            return Err(format!("more than {} nodes in one run", CLIENTS - 1));
        }
        self.next_id += 1;
        let dir = self.node_dir(id);
        std::fs::create_dir_all(&dir).map_err(|e| format!("{}: {e}", dir.display()))?;
        let address = self.environment.network.add(id)?;
        if self.environment.disks.is_ok() {
            self.disks.insert(id, Disk::new(&dir)?);
        }
        self.connections.add(id, &address.advertise)?;
        self.certificates
            .for_node(id, &address.advertise, PEER_NAME)?;
        let node = Node {
            address: address.advertise,
            listen: Some(address.listen),
            data: self.data_dir(id),
            certificates: Some(self.certificates.dir().to_owned()),
            ..Node::new(id, &self.environment.logs)
        };
        self.nodes.insert(id, node);
        wall_clock::set_offset(&self.clock_file(id), 0)?;
        self.spawn(id)?;
        Ok(id)
    }

    /// Kills a node for good and deletes its data.
    pub fn remove(&mut self, id: u64) -> Result<(), String> {
        self.connections.remove(id);
        if self.nodes.remove(&id).is_none() {
            return Ok(());
        }
        self.disks.remove(&id);
        self.environment.network.remove(id)?;
        let dir = self.node_dir(id);
        std::fs::remove_dir_all(&dir).map_err(|e| format!("{}: {e}", dir.display()))
    }

    /// Starts a node's process.
    pub fn spawn(&mut self, id: u64) -> Result<(), String> {
        let mut words = self.environment.network.command_prefix(id);
        words.extend(self.environment.node_prefix.iter().map(|word| word.into()));
        words.push(self.binary.clone().into());
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        if let Some(fake_time) = &self.environment.fake_time {
            fake_time.preload(&mut command, &self.clock_file(id));
        }
        self.node_mut(id)?.start(command, |serve| {
            serve.args(SERVE_FLAGS).args(["--tls-peer-name", PEER_NAME]);
        })?;
        if let Some(pid) = self.node(id)?.pid() {
            self.environment.network.set_process(id, pid);
        }
        Ok(())
    }

    /// Kills a node with SIGKILL, even if it is paused or has already ended.
    pub fn kill(&mut self, id: u64) -> Result<(), String> {
        self.node_mut(id)?.process = None;
        Ok(())
    }

    /// Stops a node with SIGTERM and waits for its end.
    pub async fn terminate(&mut self, id: u64) -> Result<(), String> {
        let process = self.node_mut(id)?.take()?;
        process.terminate(START_STOP_TIMEOUT).await.map(drop)
    }

    /// Pauses a node with SIGSTOP.
    pub fn pause(&mut self, id: u64) -> Result<(), String> {
        self.node(id)?.signal(Signal::STOP)
    }

    /// Resumes a paused node with SIGCONT.
    pub fn resume(&mut self, id: u64) -> Result<(), String> {
        if self.is_running(id) {
            self.node(id)?.signal(Signal::CONT)?;
        }
        Ok(())
    }

    /// Whether the node's process was started and has not ended.
    pub fn is_running(&mut self, id: u64) -> bool {
        self.nodes.get_mut(&id).is_some_and(Node::is_running)
    }

    /// Waits until a node answers.
    pub async fn wait_until_up(&mut self, id: u64) -> Result<(), String> {
        self.node_mut(id)?.wait_until_up(START_STOP_TIMEOUT).await
    }

    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// Address at which others reach the node.
    pub fn address(&self, id: u64) -> Result<String, String> {
        Ok(self.node(id)?.address.clone())
    }

    pub fn links(&self) -> &Links {
        &self.environment.network.links
    }

    pub fn disk(&self, id: u64) -> Result<&Disk, String> {
        let disk = self.disks.get(&id);
        disk.ok_or_else(|| format!("node {id} has no disk of its own"))
    }

    pub fn data_dir(&self, id: u64) -> PathBuf {
        let disk = self.disks.get(&id);
        let parent = disk.map_or_else(|| self.node_dir(id), |disk| disk.path().to_owned());
        parent.join("data")
    }

    /// File with the offset of the node's wall clock.
    pub fn clock_file(&self, id: u64) -> PathBuf {
        self.node_dir(id).join("clock")
    }

    /// Directory with the node's disk or data, and the offset of its wall clock.
    fn node_dir(&self, id: u64) -> PathBuf {
        self.environment.data.join(format!("node-{id}"))
    }

    /// End of the node's log, which all its processes share.
    pub fn last_log_lines(&self, id: u64, count: usize) -> String {
        self.node(id)
            .map_or(String::new(), |node| last_lines(&node.log, count))
    }

    pub fn certificate_files(&self, name: &str) -> api::tls::Files {
        api::tls::Files::in_dir(self.certificates.dir(), name)
    }

    /// The operator's client for the whole cluster.
    pub fn client(&self) -> Result<Nodes, String> {
        let options = Options {
            connector: self.connections.operator(),
            ..Options::default()
        };
        Nodes::with(self.connections.addresses(), options).map_err(|e| e.to_string())
    }

    fn node(&self, id: u64) -> Result<&Node, String> {
        self.nodes.get(&id).ok_or_else(|| format!("no node {id}"))
    }

    fn node_mut(&mut self, id: u64) -> Result<&mut Node, String> {
        self.nodes
            .get_mut(&id)
            .ok_or_else(|| format!("no node {id}"))
    }
}
