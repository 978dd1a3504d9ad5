//! Clients of a node's gRPC services.

use std::time::{SystemTime, UNIX_EPOCH};

use api::connect::Connection;
use api::unary::MAX_ANSWER_BYTES;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::cluster_service_client::ClusterServiceClient;
use api::v1::lease_service_client::LeaseServiceClient;
use api::v1::maintenance_service_client::MaintenanceServiceClient;

/// Returns a client of the service for operators: pools, regions, holders and leases.
pub fn budget(channel: Connection) -> BudgetServiceClient<Connection> {
    BudgetServiceClient::new(channel).max_decoding_message_size(MAX_ANSWER_BYTES)
}

/// Returns a client of the service for the cluster's own members.
pub fn cluster(channel: Connection) -> ClusterServiceClient<Connection> {
    ClusterServiceClient::new(channel)
}

/// Returns a client of the service for checks and repairs.
pub fn maintenance(channel: Connection) -> MaintenanceServiceClient<Connection> {
    MaintenanceServiceClient::new(channel)
}

/// Returns a client of the service for front-ends.
pub fn lease(channel: Connection) -> LeaseServiceClient<Connection> {
    LeaseServiceClient::new(channel)
}

/// Returns a new id for a request. Its retries carry the same id, so the cluster carries it out once.
pub fn request_id() -> String {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    format!("preau-{}-{}", since.as_nanos(), std::process::id())
}
