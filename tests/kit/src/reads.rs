//! Asks nodes by gRPC.

use std::time::Duration;

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::cluster_service_client::ClusterServiceClient;
use client::Nodes;

use crate::wait::TIMEOUT;

/// A node that takes longer to give its status counts as silent.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Asks a node for its status.
pub async fn status(node: &Nodes) -> Result<v1::StatusResponse, String> {
    let ask = |channel| async {
        let mut cluster = ClusterServiceClient::new(channel);
        Ok(cluster.status(v1::StatusRequest {}).await?.into_inner())
    };
    let status = node.call(STATUS_TIMEOUT, ask).await;
    status.map_err(|error| error.to_string())
}

/// All leases of a pool, by a consistent read.
pub async fn leases(nodes: &Nodes, pool: &str) -> Vec<v1::Lease> {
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
pub async fn stale_pool(node: &Nodes, pool: &str) -> Result<v1::Pool, String> {
    let request = v1::ListPoolsRequest {
        pool: pool.into(),
        stale: true,
        ..Default::default()
    };
    let answer = node
        .call(TIMEOUT, |channel| {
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
