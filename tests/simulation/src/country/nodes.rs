//! The nodes of a story. A node's id is also the number of its machine.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::Path;

use api::tls::Files;
use api::v1;
use client::Nodes;
use node::{Config, DEFAULT_PEER_NAME, Node, Tls};
use testkit::certificates::{self, ADMIN};
use testkit::{eventually, reads};

use super::commands::run;
use super::world;
use crate::names::listen;
use crate::system_calls::set_variable;

/// The nodes, running or not.
#[derive(Default)]
pub struct Cluster {
    addresses: RefCell<BTreeMap<u64, SocketAddr>>,
}

impl Cluster {
    /// Founds a cluster, which commands then call.
    pub async fn start(ids: RangeInclusive<u64>) -> Self {
        let this = Self::default();
        for id in ids {
            this.add(id).await;
        }
        this.found().await;
        this
    }

    /// Starts another node, which is no member yet.
    pub async fn add(&self, id: u64) {
        self.add_at(id, listen(id)).await;
    }

    /// Starts a new node at the address of one that is lost.
    pub async fn replace(&self, lost: u64, id: u64) {
        let address = self.addresses.borrow_mut().remove(&lost).unwrap();
        self.add_at(id, address).await;
    }

    async fn add_at(&self, id: u64, address: SocketAddr) {
        Self::issue_certificates(id).await;
        self.addresses.borrow_mut().insert(id, address);
        self.select();
        self.spawn(id);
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
        self.ids().into_iter().for_each(world::remove_disk);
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
        let disk = world::disk(id);
        let files = Files::in_dir(Path::new("certs"), &format!("node-{id}"));
        let mut config = Config::new(id, disk.dir(), self.addresses.borrow()[&id]);
        config.admin = Some(([127, 0, 0, 1], Self::admin_port(id)).into());
        config.first_admin = Some(ADMIN.into());
        config.tls = Some(Tls {
            ca: files.ca,
            cert: files.cert,
            key: files.key,
            crl: None,
            peer_name: DEFAULT_PEER_NAME.into(),
        });
        world::start(id, &format!("node-{id}"), async move {
            let node = Node::start_on(config, disk.open()).await.unwrap();
            panic!("node {id} has stopped: {}", node.stopped().await);
        });
    }

    /// Crashes a node. Its disk loses what it has not synced.
    pub fn kill(&self, id: u64) {
        world::disk(id).crash();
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
            world::set_frozen(id, is_frozen);
        }
    }

    /// Replaces the cluster with an empty one, at the same addresses.
    pub async fn lose_all_data(&self) {
        self.destroy();
        self.ids().into_iter().for_each(|id| self.spawn(id));
        self.found().await;
    }

    /// Returns the ids of all nodes.
    pub fn ids(&self) -> Vec<u64> {
        Vec::from_iter(self.addresses.borrow().keys().copied())
    }

    /// Returns the ids of the running nodes.
    pub fn running(&self) -> Vec<u64> {
        Vec::from_iter(self.ids().into_iter().filter(|&id| world::is_up(id)))
    }

    /// Returns a node's address.
    pub fn address(&self, id: u64) -> String {
        self.addresses.borrow()[&id].to_string()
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
                let status = reads::status(&self.node(id)).await;
                if let Ok(status) = status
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

fn client(addresses: Vec<String>, name: &str) -> Nodes {
    let options = certificates::options(Some(Path::new("certs")), name);
    Nodes::with(addresses, options.unwrap()).unwrap()
}
