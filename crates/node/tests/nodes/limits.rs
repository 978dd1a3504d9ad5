//! Limits on requests and connections.

use std::time::Duration;

use api::v1;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::Instant;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt as _;

use crate::common::{Cluster, PATIENCE, metadata, reason, take};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_calls_end_at_their_deadline_and_further_ones_are_told_to_retry() {
    let mut cluster = Cluster::start_with(3, |config| {
        // Long enough for the leader to keep believing that it leads.
        (config.raft.election_min_ms, config.raft.election_max_ms) = (4_000, 5_000);
        (config.limits.requests, config.limits.request_ms) = (2, 1_000);
    })
    .await;
    cluster.make_pool().await;
    let leader = cluster.leader().await;
    for at in (0..3).filter(|&at| at != leader) {
        cluster.stop(at).await;
    }
    // No command can be committed now. These two calls are in progress until their deadline...
    let mut slow = Vec::new();
    for i in 0..2 {
        let mut leases = cluster.leases(leader);
        slow.push(tokio::spawn(async move {
            loop {
                let request = take(&format!("slow-{i}"), 1, 1);
                match leases.lease(request).await.expect_err("no majority") {
                    // The call below was first.
                    status if status.code() == Code::ResourceExhausted => {}
                    status => return status,
                }
            }
        }));
    }
    // ...so a third one is over the limit.
    let end = Instant::now() + PATIENCE;
    let busy = loop {
        let mut request = Request::new(take("busy", 1, 1));
        request.set_timeout(Duration::from_millis(20));
        match cluster
            .leases(leader)
            .lease(request)
            .await
            .expect_err("no majority")
        {
            status if status.code() == Code::ResourceExhausted => break status,
            status => assert!(Instant::now() < end, "never busy: {status:?}"),
        }
    };
    assert_busy(&busy, "requests");
    for slow in slow {
        let status = slow.await.expect("a task");
        assert_eq!(status.code(), Code::DeadlineExceeded, "{status:?}");
        assert_eq!(reason(&status), "DEADLINE_EXCEEDED");
    }
    cluster.shutdown().await;
}

#[track_caller]
fn assert_busy(status: &Status, limit: &str) {
    assert_eq!(status.code(), Code::ResourceExhausted, "{status:?}");
    assert_eq!(reason(status), "TOO_BUSY");
    assert_eq!(metadata(status, "limit").as_deref(), Some(limit));
    let pause = status
        .get_details_retry_info()
        .and_then(|info| info.retry_delay);
    assert_eq!(pause, Some(Duration::from_millis(100)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_over_the_limit_is_closed() {
    let cluster = Cluster::start_with(1, |config| config.limits.connections = 16).await;
    let address = cluster.address(0).to_owned();
    let (mut idle, end) = (Vec::new(), Instant::now() + PATIENCE);
    // The node gives out places in any order, and may still count the connection that founded it.
    // Only its answer shows that a connection has a place.
    while idle.len() < 16 {
        assert!(Instant::now() < end, "only {} places", idle.len());
        let stream = tokio::net::TcpStream::connect(&address).await;
        let mut stream = stream.expect("the kernel accepts");
        // The first bytes of HTTP/2. Without them, the connection would be closed soon.
        let preface = stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
        preface.expect("an open connection");
        if stream.read_u8().await.is_ok() {
            idle.push(stream);
        }
    }
    let status = cluster
        .cluster(0)
        .status(v1::StatusRequest {})
        .await
        .expect_err("no room");
    // The node closes the connection before it reads the call, so this status comes from the client.
    assert!(std::error::Error::source(&status).is_some(), "{status:?}");
    drop(idle);
    let end = Instant::now() + PATIENCE;
    while cluster
        .cluster(0)
        .status(v1::StatusRequest {})
        .await
        .is_err()
    {
        assert!(Instant::now() < end, "closed connections still count");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.shutdown().await;
}
