//! The gRPC server and its services.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll};
use std::time::Duration;

use api::v1;
use api::v1::budget_service_server::BudgetServiceServer;
use api::v1::cluster_service_server::ClusterServiceServer;
use api::v1::gate_service_server::GateServiceServer;
use api::v1::gossip_service_server::GossipServiceServer;
use api::v1::history_copy_service_server::HistoryCopyServiceServer;
use api::v1::lease_service_server::LeaseServiceServer;
use api::v1::lesson_service_server::LessonServiceServer;
use api::v1::maintenance_service_server::MaintenanceServiceServer;
use api::v1::restart_service_server::RestartServiceServer;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::Request;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Server;

use crate::access::{KEEPALIVE_EVERY, Turns, refuse_account, require_node};
use crate::config::Limits;
use crate::connections::{Incoming, Places, Recognition, accept, follow_revocations};
use crate::health::Health;
use crate::services::{
    Budget, Cluster, Context, CountedCall, Gates, HistoryCopies, Leases, Lessons, Maintenance,
    Restarts,
};

/// Most bytes of a request to `LeaseService`. The largest valid one takes an eighth of it.
const LEASE_MESSAGE_BYTES: usize = 64 << 10;

/// Most bytes of a request to `LessonService`: a timetable takes effect whole, or not at all.
const LESSON_MESSAGE_BYTES: usize = 32 << 20;
/// Most bytes of a call's metadata. One caller could make the node keep 64 MiB with HTTP/2's default.
const MAX_HEADER_BYTES: u32 = 16 << 10;
/// Most calls that a caller may cancel before this node has looked at them. With the default of 20, a node that was
/// frozen for a second closed connections on which more calls had timed out, and broke the healthy calls on them.
const MAX_CANCELLED_CALLS: usize = 4_096;

/// Time for a caller to answer a ping: a round trip of 2 s, with a packet that is lost twice.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// Unread bytes of a connection. One stream can have half of them, so it can't block the others.
const CONNECTION_WINDOW: u32 = 2 << 20;

/// Serves until `stop` turns true and all calls have ended.
pub(crate) async fn serve(
    incoming: Incoming,
    recognition: Option<Recognition>,
    places: Arc<Places>,
    context: Context,
    limits: Limits,
    health: Health,
    stop: watch::Receiver<bool>,
) {
    let stop_reason = context.replica.stop_reason().clone();
    let served = run(
        incoming,
        recognition,
        places,
        context,
        &limits,
        health,
        stop,
    );
    let served = served.await;
    if let Err(error) = served {
        stop_reason.set(format!(
            "the server has failed: {error}; start the node again"
        ));
    }
}

async fn run(
    incoming: Incoming,
    recognition: Option<Recognition>,
    places: Arc<Places>,
    context: Context,
    limits: &Limits,
    health: Health,
    mut stop: watch::Receiver<bool>,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let size = |limit: u64| usize::try_from(limit).unwrap_or(usize::MAX);
    let message_bytes = size(limits.message_bytes);
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(api::DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
    };

    let server = Server::builder()
        .max_concurrent_streams(u32::try_from(limits.streams_per_connection).unwrap_or(u32::MAX))
        .http2_keepalive_interval(Some(KEEPALIVE_EVERY))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_max_header_list_size(MAX_HEADER_BYTES)
        .http2_max_pending_accept_reset_streams(Some(MAX_CANCELLED_CALLS));
    let peers = context.replica.peer_service();
    let readers = {
        let context = context.clone();
        move |request: Request<()>| {
            let caller = context.caller(&request)?;
            context.read(&caller, |_| Ok(()))?;
            Ok(request)
        }
    };
    let leases = LeaseServiceServer::new(Leases(context.clone()))
        .max_decoding_message_size(LEASE_MESSAGE_BYTES.min(message_bytes));
    let gates = GateServiceServer::new(Gates(context.clone()))
        .max_decoding_message_size(LEASE_MESSAGE_BYTES.min(message_bytes));
    let restarts = RestartServiceServer::new(Restarts(context.clone()))
        .max_decoding_message_size(LEASE_MESSAGE_BYTES.min(message_bytes));
    let budget = BudgetServiceServer::new(Budget(context.clone()));
    let lessons = LessonServiceServer::new(Lessons(context.clone()))
        .max_decoding_message_size(LESSON_MESSAGE_BYTES);
    let gossip = GossipServiceServer::new(context.gossip.clone());
    let copies = HistoryCopyServiceServer::new(HistoryCopies(context.clone()));
    let maintenance = MaintenanceServiceServer::new(Maintenance(context.clone(), places.clone()));
    let cluster = ClusterServiceServer::new(Cluster(context.clone()));
    let others = Routes::default()
        .add_service(restarts)
        // Only a caller with a role can make the node read that much.
        .add_service(InterceptedService::new(lessons, readers.clone()))
        .add_service(budget.max_decoding_message_size(message_bytes))
        .add_service(cluster.max_decoding_message_size(message_bytes))
        .add_service(maintenance.max_decoding_message_size(message_bytes))
        .add_service(InterceptedService::new(gossip, require_node))
        .add_service(InterceptedService::new(copies, require_node))
        .add_service(tonic_health::pb::health_server::HealthServer::new(health))
        .add_service(InterceptedService::new(
            reflection().build_v1()?,
            readers.clone(),
        ))
        .add_service(InterceptedService::new(
            reflection().build_v1alpha()?,
            readers,
        ))
        .add_service(InterceptedService::new(peers, require_node));
    let services = Services {
        leases,
        gates,
        others: others.prepare(),
        turns: Arc::new(Turns::new(limits)),
        context,
    };

    // It ends with this function.
    let mut background = JoinSet::new();
    if let Some(recognition) = &recognition {
        background.spawn(follow_revocations(recognition.clone(), places.clone()));
    }
    let incoming = accept(incoming, recognition, places);
    let stopped = async move {
        let _ = stop.wait_for(|stop| *stop).await;
    };
    server
        .serve_with_incoming_shutdown(services, incoming, stopped)
        .await?;
    Ok(())
}

/// All services. Lease calls bypass tonic's router, which moves and boxes every call several times.
#[derive(Clone)]
struct Services {
    leases: LeaseServiceServer<Leases>,
    gates: GateServiceServer<Gates>,
    others: Routes,
    turns: Arc<Turns>,
    context: Context,
}

impl Service<http::Request<Body>> for Services {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = CountedCall;

    fn poll_ready(&mut self, _: &mut TaskContext<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let counts = self.context.calls.clone();
        if let Some(refusal) = refuse_account(&request) {
            self.context.log_refused(None, &refusal);
            let call = Box::pin(std::future::ready(Ok(refusal.into_http())));
            return CountedCall { call, counts };
        }
        let path = request.uri().path().strip_prefix('/');
        let service = path.and_then(|path| path.split_once('/'));
        let turn = self.turns.of(request.extensions().get());
        let mut call = match service {
            Some((v1::lease_service_server::SERVICE_NAME, _)) => self.leases.call(request),
            Some((v1::gate_service_server::SERVICE_NAME, _)) => self.gates.call(request),
            _ => Box::pin(self.others.call(request)),
        };
        if let Some(turn) = turn {
            call = Box::pin(turn.run(call));
        }
        CountedCall { call, counts }
    }
}
