//! Tests over loopback, against a server with etcd's protocol: it has both unary calls and a
//! stream.

use std::net::SocketAddr;

use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Code, Request, Response, Status, Streaming};

use super::Connection;
use crate::targets::etcd::pb::lease_client::LeaseClient;
use crate::targets::etcd::pb::lease_server::{Lease, LeaseServer};
use crate::targets::etcd::pb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseRevokeRequest, LeaseRevokeResponse,
};

/// Maximum concurrent calls of the server.
const AT_A_TIME: u32 = 8;
/// ID of a lease that the server does not know.
const UNKNOWN: i64 = 0;

struct Leases;

#[tonic::async_trait]
impl Lease for Leases {
    /// Answers with an error text of `ttl` bytes.
    async fn lease_grant(
        &self,
        request: Request<LeaseGrantRequest>,
    ) -> Result<Response<LeaseGrantResponse>, Status> {
        let id = request.into_inner().ttl;
        let error = "x".repeat(id as usize);
        Ok(Response::new(LeaseGrantResponse { id, error }))
    }

    /// Refuses an unknown lease, and never answers for any other.
    async fn lease_revoke(
        &self,
        request: Request<LeaseRevokeRequest>,
    ) -> Result<Response<LeaseRevokeResponse>, Status> {
        match request.into_inner().id {
            UNKNOWN => Err(Status::not_found("there is none")),
            _ => std::future::pending().await,
        }
    }

    type LeaseKeepAliveStream = ReceiverStream<Result<LeaseKeepAliveResponse, Status>>;

    /// Answers each request, and ends the stream at an unknown lease.
    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let mut requests = request.into_inner();
        let (down, answers) = mpsc::channel(1);
        tokio::spawn(async move {
            while let Ok(Some(LeaseKeepAliveRequest { id })) = requests.message().await {
                let answer = match id {
                    UNKNOWN => Err(Status::aborted("there is none")),
                    id => Ok(LeaseKeepAliveResponse { id, ttl: 1 }),
                };
                let last = answer.is_err();
                if down.send(answer).await.is_err() || last {
                    break;
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(answers)))
    }
}

/// Serves [`Leases`] on a free port.
async fn serve() -> (SocketAddr, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = Server::builder()
        .max_concurrent_streams(AT_A_TIME)
        .add_service(LeaseServer::new(Leases))
        .serve_with_incoming(TcpIncoming::from(listener));
    let serving = tokio::spawn(async move { server.await.unwrap() });
    (address, serving)
}

async fn client() -> LeaseClient<Connection> {
    let (address, _) = serve().await;
    LeaseClient::new(Connection::open(&address.to_string()).await.unwrap())
}

/// Makes a call and checks that the answer belongs to it.
async fn call(client: &mut LeaseClient<Connection>, ttl: i64) {
    let answer = client.lease_grant(LeaseGrantRequest { ttl }).await;
    let answer = answer.unwrap().into_inner();
    assert_eq!((answer.id, answer.error.len() as i64), (ttl, ttl));
}

#[tokio::test]
async fn call_returns_an_answer_or_the_servers_error() {
    let mut client = client().await;
    call(&mut client, 1).await;
    let refused = client.lease_revoke(LeaseRevokeRequest { id: UNKNOWN });
    let refused = refused.await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::NotFound, "there is none")
    );
    call(&mut client, 2).await;
}

#[tokio::test]
#[ignore = "long: thousands of calls"]
async fn calls_beyond_the_servers_limit_wait() {
    let client = client().await;
    let mut callers = JoinSet::new();
    for number in 1..=10 * i64::from(AT_A_TIME) {
        let mut client = client.clone();
        callers.spawn(async move {
            for turn in 0..20 {
                call(&mut client, 100 * turn + number).await;
            }
        });
    }
    while let Some(ended) = callers.join_next().await {
        ended.unwrap();
    }
}

#[tokio::test]
async fn answer_longer_than_the_window_arrives_complete() {
    let mut client = client().await.max_decoding_message_size(usize::MAX);
    call(&mut client, 3 * i64::from(super::WINDOW)).await;
}

#[tokio::test]
async fn stream_sends_requests_while_answers_arrive() {
    let mut client = client().await;
    let (up, requests) = mpsc::channel(4);
    let down = client.lease_keep_alive(ReceiverStream::new(requests));
    let mut down = down.await.unwrap().into_inner();
    for id in 1..100 {
        up.send(LeaseKeepAliveRequest { id }).await.unwrap();
        assert_eq!(down.message().await.unwrap().unwrap().id, id);
    }
    let unknown = LeaseKeepAliveRequest { id: UNKNOWN };
    up.send(unknown).await.unwrap();
    let broken = down.message().await.unwrap_err();
    assert_eq!(broken.code(), Code::Aborted, "in the trailers");
    // Other calls still work.
    call(&mut client, 1).await;
}

#[tokio::test]
#[ignore = "long: thousands of calls"]
async fn stream_ends_after_the_last_answer() {
    const REQUESTS: i64 = 100_000;
    let mut client = client().await;
    let requests = (1..=REQUESTS).map(|id| LeaseKeepAliveRequest { id });
    let down = client.lease_keep_alive(tokio_stream::iter(requests));
    let answers = down.await.unwrap().into_inner();
    let ids: Vec<i64> = answers.map(|answer| answer.unwrap().id).collect().await;
    assert!(ids.into_iter().eq(1..=REQUESTS));
}

#[tokio::test]
async fn cancelled_calls_make_room_for_others() {
    let mut client = client().await;
    for _ in 0..3 * AT_A_TIME {
        let never = client.lease_revoke(LeaseRevokeRequest { id: 1 });
        let soon = std::time::Duration::from_millis(5);
        assert!(tokio::time::timeout(soon, never).await.is_err());
    }
    call(&mut client, 1).await;
}

#[tokio::test]
async fn calls_fail_once_the_server_is_gone() {
    // The server has its own runtime, because shutting that down also closes the connections.
    let server = tokio::runtime::Runtime::new().unwrap();
    let (address, _) = server.spawn(serve()).await.unwrap();
    let connection = Connection::open(&address.to_string()).await.unwrap();
    let mut client = LeaseClient::new(connection);
    call(&mut client, 1).await;
    let mut waits = client.clone();
    let waits = tokio::spawn(async move { waits.lease_revoke(LeaseRevokeRequest { id: 1 }).await });
    tokio::task::yield_now().await;
    // A drop waits until the listener is closed, and may block.
    let stopped = tokio::task::spawn_blocking(|| drop(server));
    stopped.await.unwrap();
    assert!(waits.await.unwrap().is_err(), "call in progress");
    let later = client.lease_grant(LeaseGrantRequest { ttl: 1 });
    assert!(later.await.is_err(), "new call");
    assert!(Connection::open(&address.to_string()).await.is_err());
}
