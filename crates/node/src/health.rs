//! gRPC's health service, which follows the answer of `/readyz`.

use std::time::Duration;

use api::v1;
use monitoring::Process as _;
use tokio::time::timeout;
use tonic::{Request, Response, Status};
use tonic_health::ServingStatus;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse, health_server};
use tonic_health::server::{HealthReporter, HealthService, WatchStream};

use crate::metrics::Monitored;
use crate::raft::Replica;

/// Services with a health status. "" stands for the whole node.
const SERVICES: [&str; 4] = [
    "",
    v1::lease_service_server::SERVICE_NAME,
    v1::budget_service_server::SERVICE_NAME,
    v1::cluster_service_server::SERVICE_NAME,
];

const SAMPLE_EVERY: Duration = Duration::from_millis(500);

/// A node's health, and its last sample.
#[derive(Clone)]
pub(crate) struct Health {
    node: Monitored,
    sample: HealthReporter,
}

impl Health {
    pub async fn new(node: Monitored) -> Self {
        let sample = HealthReporter::new();
        let this = Self { node, sample };
        this.set_serving(false).await;
        this
    }

    /// Keeps the sample up to date.
    pub async fn follow(self, replica: Replica) {
        let (mut leader, mut was_serving) = (replica.watch_leader(), false);
        loop {
            let serving = self.is_ready().await;
            if std::mem::replace(&mut was_serving, serving) != serving {
                self.set_serving(serving).await;
            }
            if let Ok(Err(_)) = timeout(SAMPLE_EVERY, leader.changed()).await {
                return self.set_serving(false).await;
            }
        }
    }

    pub async fn set_serving(&self, serving: bool) {
        let status = if serving {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        };
        for service in SERVICES {
            self.sample.set_service_status(service, status).await;
        }
    }

    async fn is_ready(&self) -> bool {
        timeout(4 * SAMPLE_EVERY, self.node.ready()).await == Ok(Ok(()))
    }

    fn sampled(&self) -> HealthService {
        HealthService::from_health_reporter(self.sample.clone())
    }
}

#[tonic::async_trait]
impl health_server::Health for Health {
    type WatchStream = WatchStream;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let mut answer = self.sampled().check(request).await?;
        let serving = ServingStatus::Serving.into();
        // A new leader takes its sample just before the first majority answers it.
        if answer.get_ref().status() != serving && self.is_ready().await {
            answer.get_mut().set_status(serving);
        }
        Ok(answer)
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<WatchStream>, Status> {
        self.sampled().watch(request).await
    }
}
