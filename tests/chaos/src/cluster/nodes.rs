//! The nodes: `preau serve` processes that can be started, killed, paused and removed.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::v1;
use api::v1::cluster_service_client::ClusterServiceClient;
use client::{Nodes, Options};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;

use super::certificates::{Certificates, OPERATOR, PEER_NAME};
use super::connections::Connections;
use crate::environment::disk::Disk;
use crate::environment::{Environment, wall_clock};
use crate::network::NodeAddress;
use crate::network::links::{CLIENTS, Links};

/// Time for a node to start or stop.
const START_STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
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
    nodes: BTreeMap<u64, Node>,
    next_id: u64,
}

/// One node. Fields drop in order: the process has to end before its disk is unmounted.
struct Node {
    process: NodeProcess,
    disk: Option<Disk>,
    address: NodeAddress,
    certificate: tls::Files,
}

#[derive(Default)]
struct NodeProcess {
    child: Option<Child>,
    paused: bool,
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // Fails if the process has already ended.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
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
            next_id: 1,
        }
    }

    /// Starts the given number of nodes and makes them one cluster.
    pub async fn start(&mut self, nodes: u64) -> Result<(), String> {
        for _ in 0..nodes {
            self.add()?;
        }
        for id in self.ids() {
            self.wait_until_up(id).await?;
        }
        let member = |(id, node): (&u64, &Node)| v1::MemberAddress {
            node_id: *id,
            address: node.address.advertise.clone(),
        };
        let members = self.nodes.iter().map(member).collect();
        let message = v1::InitRequest {
            members,
            ..v1::InitRequest::default()
        };
        let channel = self.connections.to(1, OPERATOR).ok_or("no node 1")?;
        let init = ClusterServiceClient::new(channel).init(message).await;
        init.map(drop).map_err(|e| format!("init: {e}"))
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
        let disk = match self.environment.disks {
            Ok(()) => Some(Disk::new(&dir)?),
            Err(_) => None,
        };
        self.connections.add(id, &address.advertise)?;
        let node = Node {
            process: NodeProcess::default(),
            disk,
            certificate: self.certificates.for_node(id, &address.advertise)?,
            address,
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
        self.environment.network.remove(id)?;
        let dir = self.node_dir(id);
        std::fs::remove_dir_all(&dir).map_err(|e| format!("{}: {e}", dir.display()))
    }

    /// Starts a node's process.
    pub fn spawn(&mut self, id: u64) -> Result<(), String> {
        let log = self.log_file(id);
        let stderr = File::options().create(true).append(true).open(&log);
        let stderr = stderr.map_err(|e| format!("{}: {e}", log.display()))?;
        let mut words = self.environment.network.command_prefix(id);
        words.extend(self.environment.node_prefix.iter().map(|word| word.into()));
        words.push(self.binary.clone().into());
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("PREAU_") {
                command.env_remove(name);
            }
        }
        if let Some(fake_time) = &self.environment.fake_time {
            fake_time.preload(&mut command, &self.clock_file(id));
        }
        let Node {
            address,
            certificate,
            ..
        } = self.node(id)?;
        command
            .arg("serve")
            .args(["--node-id", &id.to_string()])
            .args(["--listen", &address.listen])
            .args(["--advertise", &address.advertise])
            .args(["--first-admin", OPERATOR])
            .args(["--tls-peer-name", PEER_NAME])
            .arg("--tls-ca")
            .arg(&certificate.ca)
            .arg("--tls-cert")
            .arg(&certificate.cert)
            .arg("--tls-key")
            .arg(&certificate.key)
            .arg("--data-dir")
            .arg(self.data_dir(id))
            .args(SERVE_FLAGS)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(stderr);
        let child = command
            .spawn()
            .map_err(|e| format!("{}: {e}", words[0].display()))?;
        self.environment.network.set_process(id, child.id());
        self.node_mut(id)?.process.child = Some(child);
        Ok(())
    }

    /// Kills a node with SIGKILL, even if it is paused or has already ended.
    pub fn kill(&mut self, id: u64) -> Result<(), String> {
        drop(std::mem::take(&mut self.node_mut(id)?.process));
        Ok(())
    }

    /// Stops a node with SIGTERM and waits for its end.
    pub async fn terminate(&mut self, id: u64) -> Result<(), String> {
        self.signal(id, Signal::TERM)?;
        let deadline = Instant::now() + START_STOP_TIMEOUT;
        while self.is_running(id) {
            if Instant::now() > deadline {
                return Err(format!(
                    "node {id} still runs {START_STOP_TIMEOUT:?} after SIGTERM"
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
        self.kill(id)
    }

    /// Pauses a node with SIGSTOP.
    pub fn pause(&mut self, id: u64) -> Result<(), String> {
        self.signal(id, Signal::STOP)?;
        self.node_mut(id)?.process.paused = true;
        Ok(())
    }

    /// Resumes a paused node with SIGCONT.
    pub fn resume(&mut self, id: u64) -> Result<(), String> {
        if self.node(id)?.process.paused {
            self.signal(id, Signal::CONT)?;
            self.node_mut(id)?.process.paused = false;
        }
        Ok(())
    }

    fn signal(&self, id: u64, signal: Signal) -> Result<(), String> {
        let child = self.node(id)?.process.child.as_ref();
        let pid = child.and_then(|child| Pid::from_raw(child.id().try_into().ok()?));
        let pid = pid.ok_or_else(|| format!("node {id} has no process"))?;
        kill_process(pid, signal).map_err(|e| format!("can't send {signal:?} to node {id}: {e}"))
    }

    /// Whether the node's process was started and has not ended.
    pub fn is_running(&mut self, id: u64) -> bool {
        let child = self
            .nodes
            .get_mut(&id)
            .and_then(|n| n.process.child.as_mut());
        child.is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    /// Waits until a node answers, and returns its status.
    pub async fn wait_until_up(&mut self, id: u64) -> Result<v1::StatusResponse, String> {
        let deadline = Instant::now() + START_STOP_TIMEOUT;
        loop {
            let why = match self.connections.status(id).await {
                Ok(status) => return Ok(status),
                Err(why) => why.message().to_owned(),
            };
            if !self.is_running(id) {
                let log = self.last_log_lines(id, 3);
                return Err(format!("node {id} ended instead of starting: {log}"));
            }
            if Instant::now() > deadline {
                return Err(format!(
                    "node {id} does not answer within {START_STOP_TIMEOUT:?}: {why}"
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// Address at which others reach the node.
    pub fn address(&self, id: u64) -> Result<String, String> {
        Ok(self.node(id)?.address.advertise.clone())
    }

    pub fn links(&self) -> &Links {
        &self.environment.network.links
    }

    pub fn disk(&self, id: u64) -> Result<&Disk, String> {
        let disk = self.node(id)?.disk.as_ref();
        disk.ok_or_else(|| format!("node {id} has no disk of its own"))
    }

    pub fn data_dir(&self, id: u64) -> PathBuf {
        let disk = self.nodes.get(&id).and_then(|node| node.disk.as_ref());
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

    fn log_file(&self, id: u64) -> PathBuf {
        self.environment.logs.join(format!("node-{id}.log"))
    }

    /// End of the node's log, which all its processes share.
    pub fn last_log_lines(&self, id: u64, count: usize) -> String {
        let log = std::fs::read_to_string(self.log_file(id)).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(count)..].join("\n")
    }

    pub fn certificate_files(&self, name: &str) -> tls::Files {
        self.certificates.files(name)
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
