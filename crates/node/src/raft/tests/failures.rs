//! Requests that a member refuses, and failures that stop it.

use api::v1;
use api::v1::peer_service_client::PeerServiceClient;
use bytes::Bytes;
use prost::Message as _;
use store::{Options, Storage as _, Store};
use tonic::{Code, Request, Status};

use super::*;
use crate::raft::ReplicaError;

async fn ask_vote(address: &str, metadata: &[(&'static str, &'static str)]) -> Result<(), Status> {
    let mut client = PeerServiceClient::connect(format!("http://{address}"))
        .await
        .unwrap();
    let mut request = Request::new(v1::VoteRequest {
        ballot: Some(v1::Ballot {
            term: 1_000,
            node_id: 7,
            committed: false,
        }),
        last: None,
        transfer: true,
    });
    for (key, value) in metadata {
        request.metadata_mut().insert(*key, value.parse().unwrap());
    }
    client.vote(request).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_for_another_node_or_cluster_is_refused() {
    let cluster = Cluster::founded(1, |_| ()).await;
    let term = cluster.replica(1).status().term;
    let address = cluster.address(1);
    let none = ask_vote(&address, &[]).await.unwrap_err();
    assert_eq!(none.code(), Code::InvalidArgument);
    assert_eq!(none.message(), "metadata preau-node: missing");
    let other_node = [
        ("preau-node", "2"),
        ("preau-role", "voter"),
        ("preau-cluster", "theirs"),
    ];
    let other_node = ask_vote(&address, &other_node).await.unwrap_err();
    assert_eq!(other_node.code(), Code::FailedPrecondition);
    assert!(other_node.message().contains("this is node 1, not node 2"));
    let other_cluster = [
        ("preau-node", "1"),
        ("preau-role", "voter"),
        ("preau-cluster", "theirs"),
    ];
    let other_cluster = ask_vote(&address, &other_cluster).await.unwrap_err();
    assert_eq!(other_cluster.code(), Code::FailedPrecondition);
    let message = other_cluster.message();
    assert!(message.contains("node 1 belongs to cluster"), "{message}");
    assert!(message.contains("not to cluster \"theirs\""), "{message}");
    assert_eq!(cluster.replica(1).status().term, term);
    assert_eq!(
        cluster.replica(1).watch_stop_reason().borrow().clone(),
        None
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_a_lost_cluster_stops_only_once_its_successor_has_a_leader() {
    let cluster = Cluster::unfounded(1, |_| ()).await;
    let address = cluster.address(1);
    // The node joins the cluster that calls it a learner.
    let joins = [
        ("preau-node", "1"),
        ("preau-role", "learner"),
        ("preau-cluster", "lost.1"),
    ];
    let _ = ask_vote(&address, &joins).await;
    // The address may belong to another node by now.
    let lost = [
        ("preau-node", "2"),
        ("preau-role", "voter"),
        ("preau-cluster", "lost"),
    ];
    let refusal = ask_vote(&address, &lost).await.unwrap_err();
    let expected = "cluster lost.1 has taken over from cluster lost";
    assert_eq!(refusal.message(), expected);
    assert!(refusal.metadata().get("preau-successor").is_none());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_over_the_limit_are_refused_at_once() {
    let cluster = Cluster::founded(1, |config| {
        config.limits.requests = 4;
        config.limits.group_commands = 1;
    })
    .await;
    assert!(cluster.propose(budget()).await.is_ok());
    let replica = cluster.replica(1);
    let all = (0..2_000).map(|at| replica.propose(take(&format!("h{at}"), 1)));
    let answers = futures_util::future::join_all(all).await;
    let busy = RequestError::busy();
    let refused = answers.iter().filter(|a| **a == Err(busy.clone())).count();
    let done = answers
        .iter()
        .filter(|a| a.as_ref().is_ok_and(granted))
        .count();
    assert_eq!(refused + done, answers.len());
    assert!(refused > 0 && done > 0, "{refused} {done}");
    let leases = replica.with_state(|state| state.pool("ent").unwrap().leases);
    assert_eq!(leases, done as u64);
    let too_long = Command::RemoveHolder(quota::RemoveHolder {
        request_id: "r".into(),
        holder: "h".repeat(3 << 20),
        pool: None,
        is_stopped: false,
    });
    let refusal = replica
        .propose(too_long)
        .await
        .unwrap()
        .unwrap_err()
        .to_string();
    assert!(refusal.contains("bytes of one command"), "{refusal}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_expires_without_requests_and_an_idle_cluster_writes_nothing() {
    let cluster = Cluster::founded(1, |_| ()).await;
    let mut configure = budget();
    if let Command::EditBudget(configure) = &mut configure
        && let quota::Edit::Change(Change::SetPool(pool)) = &mut configure.changes[0]
    {
        pool.ttl_ms = Some(1_000);
    }
    assert!(cluster.propose(configure).await.is_ok());
    let start = Instant::now();
    assert!(granted(&cluster.propose(take("h", 1)).await));
    let replica = cluster.replica(1);
    let held = || replica.with_state(|state| state.pool("ent").unwrap().held);
    assert_eq!(held(), 10);
    eventually("the lease to run out", || async {
        (held() == 0).then_some(())
    })
    .await;
    assert!(
        start.elapsed() >= Duration::from_millis(999),
        "{:?}",
        start.elapsed()
    );
    tokio::time::sleep(Duration::from_millis(300)).await;
    let last = replica.status().last_log_index;
    tokio::time::sleep(Duration::from_millis(700)).await;
    assert_eq!(replica.status().last_log_index, last);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_whose_members_are_all_killed_goes_on_where_it_was() {
    let mut cluster = Cluster::founded(3, |config| {
        config.raft.snapshot_every = 100;
        config.raft.keep_entries = 10;
    })
    .await;
    assert!(cluster.propose(budget()).await.is_ok());
    for holder in 0..250 {
        assert!(granted(
            &cluster.propose(take(&format!("h{holder}"), 1)).await
        ));
    }
    let start = Instant::now();
    let time_ms = cluster.replica(1).status().cluster_time_ms;
    let mut configs = Vec::new();
    for id in 1..=3 {
        configs.push(cluster.take(id).kill().await);
    }
    for config in configs {
        cluster.start(config).await;
    }
    assert!(granted(&cluster.propose(take("h0", 2)).await));
    let leader = cluster.leader().await;
    cluster.replica(leader).read_barrier().await.unwrap();
    let replica = cluster.replica(leader);
    assert_eq!(
        replica.with_state(|state| state.pool("ent").unwrap().held),
        2_500
    );
    let passed = replica.status().cluster_time_ms - time_ms;
    assert!(
        u128::from(passed) <= start.elapsed().as_millis(),
        "{passed}"
    );
    cluster.agree().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_without_a_majority_is_not_current_and_a_restart_makes_it_no_newer() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let mut cluster = Cluster::founded(3, |_| {}).await;
    assert!(cluster.propose(budget()).await.is_ok());
    cluster.agree().await;
    let id = cluster.leader().await;
    assert!(cluster.replica(id % 3 + 1).is_current(HOUR).await);
    let is_idle_leader_current = || async {
        let leader = cluster.replica(cluster.leader().await);
        leader.is_current(Duration::ZERO).await.then_some(())
    };
    eventually("a current leader", is_idle_leader_current).await;

    for other in (1..=3).filter(|&it| it != id) {
        cluster.take(other).kill().await;
    }
    assert!(!cluster.replica(id).is_current(Duration::ZERO).await);
    let config = cluster.take(id).stop().await;
    cluster.start(config).await;
    let replica = cluster.replica(id);
    assert!(replica.with_state(|state| state.pool("ent").is_some()));
    assert!(!replica.is_current(HOUR).await);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_with_a_damaged_log_entry_does_not_start() {
    let dir = TempDir::new().unwrap();
    let store = Store::open(dir.path(), 1, Options::default()).unwrap();
    let id = v1::LogId {
        term: 1,
        node_id: 1,
        index: 0,
    };
    let entry = v1::Entry {
        id: Some(id),
        payload: Some(v1::entry::Payload::Batch(Bytes::from_static(
            b"\x01nonsense",
        ))),
    };
    let (written, done) = std::sync::mpsc::channel();
    let record = entry.encode_to_vec().into();
    store.append(0, vec![record], Box::new(move |r| written.send(r).unwrap()));
    done.recv().unwrap().unwrap();
    store.save_committed(id.encode_to_vec().into()).unwrap();
    store.close();

    let config = Config::new(1, dir.path(), SocketAddr::from(([127, 0, 0, 1], 0)));
    let disk = Replica::open(&config).await.unwrap();
    let started = Replica::start(disk, &config, Connector::default()).await;
    match started.map(drop) {
        Err(ReplicaError::Load(why)) => {
            assert!(
                why.contains("can't apply log entry T1-N1.0: batch is damaged"),
                "{why}"
            );
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_disk_fails_stops_and_says_why() {
    let cluster = Cluster::founded(1, |_| ()).await;
    assert!(cluster.propose(budget()).await.is_ok());
    let replica = cluster.replica(1);
    replica.inner.disk.close();
    let answer = replica.propose(take("h", 1)).await;
    let lost = matches!(
        answer,
        Err(RequestError::Unknown(_) | RequestError::Stopped(_))
    );
    assert!(lost, "{answer:?}");
    let mut stopped = replica.watch_stop_reason();
    let why = stopped
        .wait_for(Option::is_some)
        .await
        .unwrap()
        .clone()
        .unwrap();
    assert!(why.contains("the store is closed"), "{why}");
    assert!(why.contains("start the node again"), "{why}");
}
