//! A node that was frozen keeps its connections, even if many calls on them have timed out meanwhile.

use std::time::Duration;

use api::v1;
use api::v1::cluster_service_client::ClusterServiceClient;
use rustix::process::Signal;
use testkit::Cluster;
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

/// HTTP/2 servers close a connection after 20 such calls, unless told otherwise.
const CALLS: usize = 200;

#[tokio::test(flavor = "multi_thread")]
async fn calls_that_time_out_during_a_freeze_do_not_break_the_others() {
    let cluster = Cluster::start(3).await;
    let endpoint = Endpoint::from_shared(format!("http://{}", cluster.address(1))).unwrap();
    let channel = endpoint.connect().await.unwrap();
    let mut client = HealthClient::new(channel.clone());
    let watch = client.watch(HealthCheckRequest::default()).await;
    let mut health = watch.unwrap().into_inner();
    assert!(health.message().await.unwrap().is_some());

    cluster.signal(1, Signal::STOP);
    // The signal takes a moment to stop all threads.
    tokio::time::sleep(Duration::from_millis(100)).await;
    let calls: Vec<_> = (0..CALLS)
        .map(|_| {
            let mut node = ClusterServiceClient::new(channel.clone());
            tokio::spawn(async move {
                let call = node.status(v1::StatusRequest {});
                tokio::time::timeout(Duration::from_millis(400), call).await
            })
        })
        .collect();
    tokio::time::sleep(Duration::from_secs(1)).await;
    let mut timed_out = 0;
    for call in calls {
        timed_out += usize::from(call.await.unwrap().is_err());
    }
    assert_eq!(timed_out, CALLS);
    cluster.signal(1, Signal::CONT);

    // The stream is as old as the connection: if the node had closed that, the stream would have ended.
    let ended = tokio::time::timeout(Duration::from_secs(2), async {
        while let Ok(Some(_)) = health.message().await {}
    });
    assert!(ended.await.is_err(), "the node closed the connection");
    let mut node = ClusterServiceClient::new(channel);
    node.status(v1::StatusRequest {}).await.unwrap();
}

#[tokio::test]
async fn health_agrees_with_readyz_and_dead_peers_do_not_flood_the_log() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let endpoint = Endpoint::from_shared(format!("http://{}", cluster.address(leader))).unwrap();
    let mut client = HealthClient::new(endpoint.connect().await.unwrap());
    let mut wait_for = async |wanted| {
        testkit::until("the health status", async || {
            let answer = client.check(HealthCheckRequest::default()).await;
            answer.unwrap().into_inner().status() == wanted
        })
        .await;
    };
    wait_for(ServingStatus::Serving).await;
    (1..=3)
        .filter(|&id| id != leader)
        .for_each(|id| cluster.kill(id));
    wait_for(ServingStatus::NotServing).await;
    cluster.spawn(leader % 3 + 1);
    wait_for(ServingStatus::Serving).await;
    let log = cluster.log(leader);
    assert!(
        (1..=2).contains(&log.matches("update progress error").count()),
        "{log}"
    );
}

#[tokio::test]
async fn a_new_leader_is_healthy_as_soon_as_it_commits() {
    let cluster = Cluster::start(3).await;
    for capacity in ["1", "2", "3"] {
        let next = cluster.leader().await % 3 + 1;
        let endpoint = Endpoint::from_shared(format!("http://{}", cluster.address(next))).unwrap();
        let mut client = HealthClient::new(endpoint.connect().await.unwrap());
        let transfer = ["leader", "transfer", "--to", &next.to_string()];
        cluster.run_eventually(&transfer).await;
        cluster.run(&["pool", "set", "ent", "--capacity", capacity]);
        let answer = client.check(HealthCheckRequest::default()).await.unwrap();
        assert_eq!(answer.into_inner().status(), ServingStatus::Serving);
    }
}
