//! Asks the nodes by gRPC.

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use client::{Nodes, Options};

use super::Cluster;
use crate::certificates::{self, ADMIN};
use crate::node::{self, CALL_TIMEOUT};
use crate::wait::TIMEOUT;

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
        let nodes = self.nodes();
        let (mut leases, mut page_token) = (Vec::new(), String::new());
        loop {
            let request = v1::ListLeasesRequest {
                pool: pool.into(),
                page_token,
                ..Default::default()
            };
            let page = nodes
                .call(TIMEOUT, |channel| {
                    let request = request.clone();
                    async move {
                        let mut budget = BudgetServiceClient::new(channel);
                        Ok(budget.list_leases(request).await?.into_inner())
                    }
                })
                .await
                .unwrap();
            leases.extend(page.leases);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return leases;
            }
        }
    }

    /// A pool as one node knows it, without asking the others.
    pub async fn pool_at(&self, id: u64, pool: &str) -> Result<v1::Pool, String> {
        let request = v1::ListPoolsRequest {
            pool: pool.into(),
            stale: true,
            ..Default::default()
        };
        let answer = self.nodes[&id]
            .client()?
            .call(CALL_TIMEOUT, |channel| {
                let request = request.clone();
                async move {
                    let mut budget = BudgetServiceClient::new(channel);
                    Ok(budget.list_pools(request).await?.into_inner())
                }
            })
            .await
            .map_err(|status| status.to_string())?;
        answer
            .pools
            .into_iter()
            .next()
            .ok_or("no such pool".to_owned())
    }
}
