//! A cluster of processes that a test can kill, restart and ask.

mod commands;
mod reads;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use rustix::process::Signal;
use tempfile::TempDir;

use crate::certificates::ADMIN;
use crate::command::preau;
use crate::network::Proxies;
use crate::node::{self, Node};
use crate::paths::{program, repository};
use crate::ports::free_port;
use crate::process::print_logs;
use crate::wait::{TIMEOUT, eventually};

/// Nodes with their files in one temporary folder. Dropping the cluster kills them. If the test has
/// failed, it prints the end of each `*.log` there.
pub struct Cluster {
    /// The `preau` program of nodes that start from now on.
    pub program: PathBuf,
    flags: Vec<String>,
    nodes: BTreeMap<u64, Node>,
    /// Ports for metrics and health checks.
    admin_ports: BTreeMap<u64, u16>,
    /// Set if connections use TLS.
    certificates: Option<PathBuf>,
    dir: TempDir,
}

impl Cluster {
    /// Returns a folder without any node yet.
    pub fn empty() -> Self {
        Self {
            program: program(),
            flags: Vec::new(),
            nodes: BTreeMap::new(),
            admin_ports: BTreeMap::new(),
            certificates: None,
            dir: tempfile::tempdir().unwrap(),
        }
    }

    /// Starts a cluster, and waits for its leader. One node is enough unless Raft is the subject.
    pub async fn start(nodes: u64) -> Self {
        Self::empty().with_nodes(nodes).await
    }

    /// Like [`Cluster::start`], with TLS. The test calls as the first admin.
    pub async fn start_secure(nodes: u64) -> Self {
        let mut this = Self::empty();
        this.certificates = Some(this.certs().into());
        preau(&["cert", "ca", "--out", &this.certs()]).ok();
        this.new_cert(&[ADMIN]);
        this.with_nodes(nodes).await
    }

    /// Starts three nodes of another `preau` program.
    pub async fn start_program(program: &Path) -> Self {
        Self::start_program_with(program, &[]).await
    }

    /// Starts three nodes with further flags.
    pub async fn start_with(flags: &[&str]) -> Self {
        Self::start_program_with(&crate::paths::program(), flags).await
    }

    /// Starts three nodes of a `preau` program with further flags.
    pub async fn start_program_with(program: &Path, flags: &[&str]) -> Self {
        let mut this = Self::empty();
        this.program = program.to_owned();
        this.flags.extend(flags.iter().map(ToString::to_string));
        this.with_nodes(3).await
    }

    async fn with_nodes(mut self, nodes: u64) -> Self {
        (1..=nodes).for_each(|id| self.add(id));
        self.found().await;
        self
    }

    /// Makes the nodes one cluster, and waits for a leader. None of them may have data.
    pub async fn found(&mut self) {
        node::found(self.nodes.values_mut().collect())
            .await
            .unwrap();
    }

    /// Puts a proxy before each node. From then on, it is the node's address for everyone.
    pub async fn move_behind(&mut self, proxies: &Proxies) {
        for id in self.running() {
            let proxy = proxies.add(id, self.address(id)).unwrap();
            self.run_eventually(&["member", "move", &format!("{id}={proxy}")])
                .await;
            let node = self.node(id);
            node.listen = Some(std::mem::replace(&mut node.address, proxy));
        }
    }

    /// Starts another node, which is no member yet.
    pub fn add(&mut self, id: u64) {
        self.insert(Node::new(id, self.dir.path()));
    }

    /// Kills a node if it runs, and forgets it.
    pub fn remove(&mut self, id: u64) {
        self.nodes.remove(&id).unwrap();
        self.admin_ports.remove(&id);
    }

    /// Starts a new node at the address of one that is lost.
    pub fn replace(&mut self, lost: u64, id: u64) {
        assert!(!self.running().contains(&lost), "node {lost} is running");
        let mut node = Node::new(id, self.dir.path());
        node.address = self.address(lost).to_owned();
        self.remove(lost);
        self.insert(node);
    }

    fn insert(&mut self, mut node: Node) {
        let (id, admin_port) = (node.id, free_port());
        node.flags.clone_from(&self.flags);
        node.flags.push(format!("--admin=127.0.0.1:{admin_port}"));
        node.certificates.clone_from(&self.certificates);
        if self.certificates.is_some() {
            self.new_cert(&[&format!("node-{id}"), "--node", "--host", "127.0.0.1"]);
        }
        self.admin_ports.insert(id, admin_port);
        assert!(self.nodes.insert(id, node).is_none(), "node {id} exists");
        self.spawn(id);
    }

    fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&id).unwrap()
    }

    /// Starts a node's process.
    pub fn spawn(&mut self, id: u64) {
        self.spawn_with(id, |_| {});
    }

    /// Starts a node's process, after a change to its command.
    pub fn spawn_with(&mut self, id: u64, change: impl FnOnce(&mut Command)) {
        let preau = Command::new(&self.program);
        self.node(id).start(preau, change).unwrap();
    }

    /// Starts a node's process once with another `preau` program, and without the cluster's
    /// further flags.
    pub fn spawn_program(&mut self, id: u64, program: &Path) {
        let node = self.node(id);
        let flags = std::mem::take(&mut node.flags);
        node.start(Command::new(program), |_| {}).unwrap();
        node.flags = flags;
    }

    /// Waits until a node answers.
    pub async fn wait_until_up(&mut self, id: u64) {
        self.node(id).wait_until_up(TIMEOUT).await.unwrap();
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, id: u64) {
        drop(self.node(id).take().unwrap());
    }

    /// Returns the id of a node's process.
    pub fn pid(&self, id: u64) -> u32 {
        self.nodes[&id].pid().unwrap()
    }

    /// Sends a signal to a node.
    pub fn signal(&self, id: u64, signal: Signal) {
        self.nodes[&id].signal(signal).unwrap();
    }

    /// Stops a node with SIGTERM, and returns its exit status.
    pub async fn terminate(&mut self, id: u64) -> ExitStatus {
        self.signal(id, Signal::TERM);
        self.wait_for_exit(id).await
    }

    /// Waits until a node ends by itself, and returns its exit status.
    pub async fn wait_for_exit(&mut self, id: u64) -> ExitStatus {
        self.node(id).take().unwrap().wait(TIMEOUT).await.unwrap()
    }

    /// Restarts a node with another `preau` program, and waits until it has all entries.
    pub async fn upgrade(&mut self, id: u64, program: &Path, flags: &[&str]) {
        let status = self.terminate(id).await;
        assert!(status.success(), "{status}: {}", self.log(id));
        self.program = program.to_owned();
        let leader = self.status(self.leader().await).await;
        let applied = leader.map(|status| status.applied_index);
        self.spawn_with(id, |node| {
            node.args(flags);
        });
        eventually("the node catches up", || async {
            let status = self.status(id).await.ok_or("no answer")?;
            match Some(status.applied_index) >= applied {
                true => Ok(()),
                false => Err(format!("{} applied of {applied:?}", status.applied_index)),
            }
        })
        .await;
    }

    /// Stops all nodes, and starts those of `started` with another `preau` program.
    pub async fn restart_with(&mut self, program: &Path, started: &[u64]) {
        for id in self.running() {
            self.terminate(id).await;
        }
        self.program = program.to_owned();
        started.iter().for_each(|&id| self.spawn(id));
        self.leader().await;
    }

    /// Deletes the data of a node that isn't running.
    pub fn delete_data(&self, id: u64) {
        assert!(self.nodes[&id].process.is_none(), "node {id} is running");
        std::fs::remove_dir_all(self.data(id)).unwrap();
        // The next cluster must notice a loss by itself, as with an operator on another machine.
        let _ = std::fs::remove_dir_all(self.operator_state());
    }

    /// Kills all nodes, deletes their data, and restores a backup on a new cluster.
    pub async fn lose_data_and_restore(&mut self, backup: &str) {
        let ids = self.running();
        for &id in &ids {
            self.kill(id);
        }
        for id in ids {
            self.delete_data(id);
            self.spawn(id);
        }
        self.found().await;
        self.run(&["restore", backup]);
    }

    /// Ids of the running nodes.
    pub fn running(&self) -> Vec<u64> {
        let runs = |(id, node): (&u64, &Node)| node.process.as_ref().map(|_| *id);
        self.nodes.iter().filter_map(runs).collect()
    }

    /// Address of a node.
    pub fn address(&self, id: u64) -> &str {
        &self.nodes[&id].address
    }

    /// Addresses of all nodes, running or not.
    pub fn addresses(&self) -> Vec<String> {
        Vec::from_iter(self.nodes.values().map(|node| node.address.clone()))
    }

    /// Ports of all nodes for metrics and health checks.
    pub fn admin_ports(&self) -> Vec<u16> {
        self.admin_ports.values().copied().collect()
    }

    /// Data directory of a node, which may be yet to come.
    pub fn data(&self, id: u64) -> PathBuf {
        self.file(&format!("node-{id}"))
    }

    /// Path for a file of the test.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Log of a node since the start of the test.
    pub fn log(&self, id: u64) -> String {
        std::fs::read_to_string(&self.nodes[&id].log).unwrap_or_default()
    }

    /// Compiles a C file below `tests` into a library for `LD_PRELOAD`.
    pub fn compile(&self, source: &str) -> PathBuf {
        let library = self.file(&source.replace('/', "-")).with_extension("so");
        let source = repository().join("tests").join(source);
        let mut cc = Command::new("cc");
        cc.args(["-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o"]);
        needs::run(cc.arg(&library).arg(source)).unwrap();
        library
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_logs(self.dir.path());
        }
    }
}
