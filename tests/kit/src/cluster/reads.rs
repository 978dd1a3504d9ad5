//! Asks the nodes by gRPC.

use api::v1;
use client::{Nodes, Options};

use super::Cluster;
use crate::certificates::{self, ADMIN};
use crate::{node, reads};

impl Cluster {
    /// Options for calls with a certificate.
    pub fn options_of(&self, name: &str) -> Options {
        certificates::options(self.certificates.as_deref(), name).unwrap()
    }

    /// The admin's client for the whole cluster.
    pub fn nodes(&self) -> Nodes {
        Nodes::with(self.addresses(), self.options_of(ADMIN)).unwrap()
    }

    /// Status of a node, or `None` if it doesn't answer.
    pub async fn status(&self, id: u64) -> Option<v1::StatusResponse> {
        self.nodes[&id].status().await.ok()
    }

    /// Waits until a running node leads, and returns its id.
    pub async fn leader(&self) -> u64 {
        let nodes = Vec::from_iter(self.nodes.values());
        node::leader(&nodes).await.unwrap()
    }

    /// Waits until no kill can take a committed entry from any member.
    pub async fn wait_until_stored(&self) {
        let nodes = Vec::from_iter(self.nodes.values());
        node::stored_everywhere(&nodes).await.unwrap();
    }

    /// All leases of a pool, by a consistent read.
    pub async fn leases(&self, pool: &str) -> Vec<v1::Lease> {
        reads::leases(&self.nodes(), pool).await
    }

    /// A pool as one node knows it, without asking the others.
    pub async fn pool_at(&self, id: u64, pool: &str) -> Result<v1::Pool, String> {
        reads::stale_pool(&self.nodes[&id].client()?, pool).await
    }
}
