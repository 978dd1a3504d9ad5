//! The nodes of a story. A node's id is also the number of its machine, unless its settings
//! differ.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use api::tls::Files;
use api::v1;
use client::Nodes;
use node::{Config, DEFAULT_PEER_NAME, Node, Tls};
use testkit::certificates::{self, ADMIN};
use testkit::{eventually, reads};
use tokio::sync::oneshot;

use super::commands::run;
use super::world;
use crate::disk::Disk;
use crate::names::listen;
use crate::system_calls::set_variable;

/// The nodes, running or not.
pub struct Cluster {
    configs: RefCell<BTreeMap<u64, Config>>,
    /// Changes the default settings of each new node.
    settings: Box<dyn Fn(&mut Config)>,
    /// The nodes that the story expects to stop by themselves, and where their reasons go.
    doomed: Rc<RefCell<BTreeMap<u64, oneshot::Sender<String>>>>,
}

impl Cluster {
    /// Founds a cluster, which commands then call.
    pub async fn start(ids: RangeInclusive<u64>) -> Self {
        let this = Self::start_apart(ids, |_| {}).await;
        this.found().await;
        this
    }

    /// Starts nodes with changed settings, and runs no `preau init`.
    pub async fn start_apart(
        ids: RangeInclusive<u64>,
        settings: impl Fn(&mut Config) + 'static,
    ) -> Self {
        let this = Self {
            configs: RefCell::default(),
            settings: Box::new(settings),
            doomed: Rc::default(),
        };
        for id in ids {
            this.add(id).await;
        }
        this
    }

    /// Starts another node, which is no member yet.
    pub async fn add(&self, id: u64) {
        self.add_at(id, listen(id)).await;
    }

    /// Starts a new node at the address of one that is lost.
    pub async fn replace(&self, lost: u64, id: u64) {
        let lost = self.configs.borrow_mut().remove(&lost).unwrap();
        self.add_at(id, lost.listen).await;
    }

    async fn add_at(&self, id: u64, address: SocketAddr) {
        Self::issue_certificates(id).await;
        let files = Files::in_dir(Path::new("certs"), &format!("node-{id}"));
        let mut config = Config::new(id, PathBuf::new(), address);
        config.admin = Some(([127, 0, 0, 1], Self::admin_port(id)).into());
        config.first_admin = Some(ADMIN.into());
        config.tls = Some(Tls {
            ca: files.ca,
            cert: files.cert,
            key: files.key,
            crl: None,
            peer_name: DEFAULT_PEER_NAME.into(),
        });
        (self.settings)(&mut config);
        self.configs.borrow_mut().insert(id, config);
        self.select();
        self.spawn(id);
    }

    /// Kills a node, and lets commands forget it.
    pub fn remove(&self, id: u64) {
        self.kill(id);
        self.configs.borrow_mut().remove(&id);
        self.select();
    }

    /// Changes the settings for a node's next start.
    pub fn reconfigure(&self, id: u64, change: impl FnOnce(&mut Config)) {
        change(self.configs.borrow_mut().get_mut(&id).unwrap());
        self.select();
    }

    /// Makes a node's certificate, the admin's and their authority, unless they exist.
    pub async fn issue_certificates(id: u64) {
        if !Path::new("certs").exists() {
            run("cert ca --out certs").await;
            new_certificate(ADMIN).await;
        }
        if !Path::new(&format!("certs/node-{id}.pem")).exists() {
            new_certificate(&format!("node-{id} --node --host 127.0.0.1")).await;
        }
    }

    /// Lets commands call this cluster from now on.
    pub fn select(&self) {
        set_variable("PREAU_NODES", &self.addresses().join(","));
    }

    /// Kills all nodes, and deletes their data.
    pub fn destroy(&self) {
        self.kill_all();
        for id in self.ids() {
            self.swap_disk(id, None);
        }
        // The next cluster must notice a loss by itself, as with an operator on another machine.
        let _ = std::fs::remove_dir_all("state");
    }

    /// Makes the nodes one cluster. None of them may have data.
    pub async fn found(&self) {
        self.select();
        run("init").await;
        self.leader().await;
    }

    /// Starts a node's process.
    pub fn spawn(&self, id: u64) {
        let (disk, mut config) = (self.disk(id), self.configs.borrow()[&id].clone());
        config.data_dir = disk.dir().into();
        let doomed = Rc::clone(&self.doomed);
        world::start(id, &format!("node-{id}"), async move {
            let why = match Node::start_on(config, disk.open()).await {
                Ok(node) => node.stopped().await,
                Err(why) => why.to_string(),
            };
            match doomed.borrow_mut().remove(&id) {
                Some(story) => story.send(why).unwrap(),
                None => panic!("node {id} has stopped: {why}"),
            }
        });
    }

    /// Allows a node to stop by itself, or to refuse to start. The future has its reason.
    pub fn expect_stop(&self, id: u64) -> impl Future<Output = String> {
        let (sender, why) = oneshot::channel();
        self.doomed.borrow_mut().insert(id, sender);
        async move {
            let why = why.await.unwrap();
            self.kill(id);
            why
        }
    }

    /// Kills a node, and starts it again.
    pub fn restart(&self, id: u64) {
        self.kill(id);
        self.spawn(id);
    }

    /// Returns a node's disk.
    pub fn disk(&self, id: u64) -> Disk {
        world::disk(id, self.configs.borrow()[&id].node_id)
    }

    /// Returns the directory of a node's snapshots and history.
    pub fn data(&self, id: u64) -> PathBuf {
        self.disk(id).dir().into()
    }

    /// Gives a stopped node another disk, or an empty one. Returns the one that it had.
    pub fn swap_disk(&self, id: u64, other: Option<Disk>) -> Disk {
        world::swap_disk(id, other)
    }

    /// Returns a node's log since the story began.
    pub fn log(&self, id: u64) -> String {
        std::fs::read_to_string(format!("node-{id}.log")).unwrap()
    }

    /// Crashes a node. Its disk loses what it has not synced.
    pub fn kill(&self, id: u64) {
        self.disk(id).crash();
        world::kill(id);
    }

    /// Crashes all running nodes.
    pub fn kill_all(&self) {
        self.running().into_iter().for_each(|id| self.kill(id));
    }

    /// Starts all nodes, and waits for a leader.
    pub async fn spawn_all(&self) {
        self.ids().into_iter().for_each(|id| self.spawn(id));
        self.leader().await;
    }

    /// Stops or continues all nodes, as SIGSTOP and SIGCONT do.
    pub fn set_frozen(&self, is_frozen: bool) {
        for id in self.running() {
            self.set_node_frozen(id, is_frozen);
        }
    }

    /// Stops or continues one node.
    pub fn set_node_frozen(&self, id: u64, is_frozen: bool) {
        world::set_frozen(id, is_frozen);
    }

    /// Replaces the cluster with an empty one, at the same addresses.
    pub async fn lose_all_data(&self) {
        self.destroy();
        self.ids().into_iter().for_each(|id| self.spawn(id));
        self.found().await;
    }

    /// Returns the ids of all nodes.
    pub fn ids(&self) -> Vec<u64> {
        Vec::from_iter(self.configs.borrow().keys().copied())
    }

    /// Returns the ids of the running nodes.
    pub fn running(&self) -> Vec<u64> {
        Vec::from_iter(self.ids().into_iter().filter(|&id| world::is_up(id)))
    }

    /// Returns a node's address.
    pub fn address(&self, id: u64) -> String {
        self.configs.borrow()[&id].listen.to_string()
    }

    /// Returns the addresses of all nodes.
    pub fn addresses(&self) -> Vec<String> {
        Vec::from_iter(self.ids().into_iter().map(|id| self.address(id)))
    }

    /// Returns a node's port for metrics and health checks.
    pub const fn admin_port(id: u64) -> u16 {
        4_600 + id as u16
    }

    /// Returns a client for the whole cluster, with the certificate `certs/NAME.pem`.
    pub fn nodes_as(&self, name: &str) -> Nodes {
        client(self.addresses(), name)
    }

    /// Returns the admin's client for one node.
    pub fn node(&self, id: u64) -> Nodes {
        client(vec![self.address(id)], ADMIN)
    }

    /// Waits until a running node leads, and returns its id.
    pub async fn leader(&self) -> u64 {
        eventually("a leader", async || {
            let mut leaders = Vec::new();
            for id in self.running() {
                if let Ok(status) = self.status(id).await
                    && status.role() == v1::NodeRole::Leader
                {
                    leaders.push((status.term, id));
                }
            }
            let (_, id) = leaders.into_iter().max().ok_or("none")?;
            Ok(id)
        })
        .await
    }

    /// Waits for a leader of the nodes 1 to 3. Returns it, and then the followers.
    pub async fn roles(&self) -> [u64; 3] {
        let leader = self.leader().await;
        [0, 1, 2].map(|nth| (leader + nth - 1) % 3 + 1)
    }

    /// Returns a node's status.
    ///
    /// # Errors
    /// If the node doesn't answer.
    pub async fn status(&self, id: u64) -> Result<v1::StatusResponse, String> {
        reads::status(&self.node(id)).await
    }

    /// Returns all leases of a pool, by a consistent read.
    pub async fn leases(&self, pool: &str) -> Vec<v1::Lease> {
        reads::leases(&self.nodes_as(ADMIN), pool).await
    }

    /// Returns a pool as one node knows it.
    ///
    /// # Errors
    /// If the node doesn't answer, or lacks the pool.
    pub async fn pool_at(&self, id: u64, pool: &str) -> Result<v1::Pool, String> {
        reads::stale_pool(&self.node(id), pool).await
    }
}

/// Makes `certs/NAME.pem`, for longer than any story's clock goes. Flags may follow the name.
pub async fn new_certificate(name: &str) {
    run(&format!(
        "cert new {name} --days 3000 --ca certs --out certs"
    ))
    .await;
}

/// Makes the certificate `gate`, and gives it the role of a front-end.
pub async fn allow_gates() {
    new_certificate("gate").await;
    run("access grant gate front-end").await;
}

fn client(addresses: Vec<String>, name: &str) -> Nodes {
    let options = certificates::options(Some(Path::new("certs")), name);
    Nodes::with(addresses, options.unwrap()).unwrap()
}
