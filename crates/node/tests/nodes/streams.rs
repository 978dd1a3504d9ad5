//! `Hold` and `LeaseBatch`.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use api::connect::{Connection, Connector};
use api::v1::hold_request::Request;
use api::v1::hold_response::Response;
use api::v1::lease_service_client::LeaseServiceClient;
use api::v1::{self, HoldRequest, HoldResponse};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::Endpoint;
use tonic::{Code, Status, Streaming};

use crate::common::{Cluster, PATIENCE, assert_refused, reason, take};

/// A stream with one request at a time.
pub struct Hold(mpsc::UnboundedSender<HoldRequest>, Streaming<HoldResponse>);

impl Hold {
    pub async fn open(connection: Connection) -> Self {
        let (requests, unsent) = mpsc::unbounded_channel();
        let mut client = LeaseServiceClient::new(connection);
        let answers = client.hold(UnboundedReceiverStream::new(unsent)).await;
        Self(requests, answers.expect("a stream").into_inner())
    }

    pub async fn ask(&mut self, request: Request) -> Response {
        self.0
            .send(HoldRequest::new(7, request))
            .expect("an open stream");
        let answer = self.next().await.expect("an answer");
        assert_eq!(answer.tag, 7, "{answer:?}");
        answer.response.expect("a response")
    }

    pub async fn next(&mut self) -> Result<HoldResponse, Status> {
        let next = timeout(PATIENCE, self.1.message()).await;
        Ok(next.expect("a message in time")?.expect("an open stream"))
    }
}

pub fn granted(response: Response) -> v1::Grant {
    match response {
        Response::Grant(grant) => grant,
        other => panic!("{other:?}"),
    }
}

pub fn failure(response: Response) -> v1::HoldFailure {
    match response {
        Response::Failure(failure) => failure,
        other => panic!("{other:?}"),
    }
}

fn endpoint(cluster: &Cluster, at: usize) -> Endpoint {
    Endpoint::from_shared(format!("http://{}", cluster.address(at))).expect("an address")
}

fn renew(lease_id: u64, seq: u64, kept: u64) -> v1::RenewRequest {
    v1::RenewRequest {
        lease_id,
        seq,
        kept,
        wanted: kept,
        queue: None,
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_is_carried_out_in_order_and_each_request_by_itself() {
    let cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    let mut leases = cluster.leases(cluster.follower().await);
    let first = v1::LeaseRequest {
        epoch: 9,
        ..take("a", 1, 100)
    };
    let first = leases.lease(first).await.expect("a lease").into_inner();
    let lease_id = first.grant.expect("a grant").lease_id;
    let queue = Some(v1::QueueReport::default());
    let requests = [
        Request::Lease(take("a", 1, 1)),
        Request::Lease(take("", 1, 1)),
        Request::Renew(renew(lease_id, 2, 60)),
        Request::Renew(v1::RenewRequest {
            queue,
            ..renew(lease_id, 3, 0)
        }),
        Request::Return(v1::ReturnRequest { lease_id, seq: 4 }),
        Request::Renew(renew(lease_id, 5, 0)),
    ];
    let requests = (1..)
        .zip(requests)
        .map(|(tag, it)| HoldRequest::new(tag, it));
    let requests = Vec::from_iter(requests.chain([HoldRequest::default()]));
    let answer = leases
        .lease_batch(v1::LeaseBatchRequest::from(requests))
        .await;
    let answers = answer.expect("answers").into_inner().responses.into_iter();
    let answers = answers.map(|answer| match (answer.tag, answer.response) {
        (tag, Some(Response::Failure(it))) => format!("{tag} {} {}", it.reason, it.current_epoch),
        (tag, Some(Response::Grant(it))) => format!("{tag} granted {}", it.slots),
        (tag, Some(Response::Renewed(it))) => format!("{tag} queue {}", it.queue.is_some()),
        (tag, Some(Response::Returned(it))) => format!("{tag} returned {}", it.returned),
        other => panic!("{other:?}"),
    });
    let expected = "1 STALE_EPOCH 9, 2 INVALID_FIELD 0, 3 granted 60, 4 queue true, 5 returned 0, \
                    6 LEASE_ENDED 0, 0 INVALID_FIELD 0";
    assert_eq!(Vec::from_iter(answers).join(", "), expected);

    let long = v1::LeaseBatchRequest::from(vec![HoldRequest::default(); 1_025]);
    let why = "requests: 1025 given, expected at most 1024 in one batch";
    assert_refused(
        leases.lease_batch(long).await,
        Code::InvalidArgument,
        "INVALID_FIELD",
        why,
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_tells_of_targets_and_outlasts_the_leader_but_not_its_own_node() {
    let mut cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let open = |at| Hold::open(Connector::default().connect(&endpoint(&cluster, at)));
    let (mut near, mut far) = (open(leader).await, open(follower).await);
    let lease_id = granted(far.ask(Request::Lease(take("a", 1, 100))).await).lease_id;
    granted(near.ask(Request::Lease(take("b", 1, 30))).await);
    assert_eq!(
        far.next().await.ok(),
        Some(HoldResponse::notice(lease_id, 70))
    );

    cluster.stop(leader).await;
    assert_eq!(
        reason(&near.next().await.expect_err("the end")),
        "SHUTTING_DOWN"
    );
    cluster.leader().await;
    assert_eq!(
        granted(far.ask(Request::Renew(renew(lease_id, 2, 70))).await).slots,
        70
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_caller_that_sends_without_reading_holds_up_only_its_stream() {
    const REQUESTS: u64 = 30_000;
    let cluster = Cluster::start_with(1, |config| config.limits.requests = 100).await;
    cluster.make_pool().await;
    let channel = endpoint(&cluster, 0).initial_stream_window_size(16 << 10);
    let mut leases = LeaseServiceClient::new(channel.connect_lazy());
    let (sent, holder) = (Arc::new(AtomicU64::new(0)), "a".repeat(128));
    let counter = Arc::clone(&sent);
    let requests = (1..=REQUESTS).map(move |tag| {
        counter.store(tag, Relaxed);
        HoldRequest::new(tag, Request::Lease(take(&holder, 1, 1)))
    });
    let answers = leases.hold(tokio_stream::iter(requests)).await;
    let mut answers = answers.expect("a stream").into_inner();
    for seq in 1.. {
        let before = sent.load(Relaxed);
        sleep(Duration::from_millis(500)).await;
        let other = timeout(PATIENCE, leases.lease(take("b", seq, 1))).await;
        other
            .expect("room on the connection")
            .expect("room at the node");
        if sent.load(Relaxed) == before {
            break;
        }
    }
    assert!(sent.load(Relaxed) < REQUESTS, "the node has read them all");

    let mut tags = Vec::new();
    while let Some(answer) = answers.message().await.expect("no error") {
        assert_eq!(answer.response.map(|it| granted(it).slots), Some(1));
        tags.push(answer.tag);
    }
    tags.sort_unstable();
    assert!(tags.into_iter().eq(1..=REQUESTS));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_learns_the_nodes_once_and_a_batch_each_time() {
    let cluster = Cluster::start(1).await;
    cluster.make_pool().await;
    let mut hold = Hold::open(Connector::default().connect(&endpoint(&cluster, 0))).await;
    for (seq, nodes) in [(1, &[cluster.address(0)][..]), (2, &[])] {
        let request = HoldRequest::new(seq, Request::Lease(take("rouen", seq, 1)));
        hold.0.send(request.clone()).expect("an open stream");
        assert_eq!(hold.next().await.expect("an answer").nodes, nodes);
        let batch = v1::LeaseBatchRequest::from(vec![request]);
        let answer = cluster.leases(0).lease_batch(batch).await;
        assert_eq!(
            answer.expect("an answer").get_ref().nodes,
            [cluster.address(0)]
        );
    }
    cluster.shutdown().await;
}
