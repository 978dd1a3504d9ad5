//! Members join and leave, and leadership moves, while the cluster serves.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::*;
use crate::raft::Replica;
use crate::raft::status::Role;

/// Holders that take new leases without a pause, until told to stop.
struct Load {
    stop: Arc<AtomicBool>,
    done: Arc<AtomicU64>,
    tasks: Vec<JoinHandle<Vec<String>>>,
}

impl Load {
    fn start(replicas: Vec<Replica>, holders: usize) -> Self {
        let (stop, done) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicU64::new(0)),
        );
        let tasks = (0..holders).map(|at| {
            let (replicas, stop, done) = (replicas.clone(), Arc::clone(&stop), Arc::clone(&done));
            tokio::spawn(async move {
                let mut acknowledged = Vec::new();
                for number in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        break;
                    }
                    let holder = format!("load-{at}-{number}");
                    for replica in replicas.iter().cycle() {
                        match replica.propose(take(&holder, 1)).await {
                            Ok(outcome) => {
                                assert!(granted(&outcome), "{outcome:?}");
                                break;
                            }
                            Err(_) if stop.load(Ordering::Relaxed) => return acknowledged,
                            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
                        }
                    }
                    done.fetch_add(1, Ordering::Relaxed);
                    acknowledged.push(holder);
                }
                acknowledged
            })
        });
        let tasks = tasks.collect();
        Self { stop, done, tasks }
    }

    async fn reaches(&self, count: u64) {
        let reached = || async { (self.done.load(Ordering::Relaxed) >= count).then_some(()) };
        eventually("the load to go on", reached).await;
    }

    /// Stops the load. Returns the holders whose lease was acknowledged.
    async fn stop(self) -> Vec<String> {
        self.stop.store(true, Ordering::Relaxed);
        let mut holders = Vec::new();
        for task in self.tasks {
            holders.extend(task.await.unwrap());
        }
        holders
    }
}

fn assert_has_leases(replica: &Replica, holders: &[String]) {
    replica.with_state(|state| {
        for holder in holders {
            let leases = state.leases("ent", None, Some(holder), None, 10);
            assert_eq!(leases.len(), 1, "{holder}: {leases:?}");
        }
    });
}

fn refused(result: Result<impl std::fmt::Debug, MemberError>) -> String {
    match result {
        Err(MemberError::Refused(why) | MemberError::Unreachable(why)) => why,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn under_load_a_new_member_catches_up_by_snapshot_and_the_leader_is_removed() {
    let mut cluster = Cluster::founded(3, frequent_snapshots).await;
    assert!(cluster.propose(budget()).await.is_ok());
    cluster.add(4).await;
    let replicas = (1..=4).map(|id| cluster.replica(id).clone()).collect();
    let load = Load::start(replicas, 8);
    load.reaches(1_000).await;
    let purged = || async { (cluster.replica(1).status().purged_index > 0).then_some(()) };
    eventually("the log to be purged", purged).await;

    let first = cluster.leader_of(&[1, 2, 3]).await;
    let leader = cluster.members(first);
    leader
        .add_learner(4, cluster.address(4), unrecorded())
        .await
        .unwrap();
    eventually("the learner to catch up", || async {
        leader.promote(4, 0, unrecorded()).await.ok()
    })
    .await;
    assert!(cluster.replica(4).status().snapshot_index > 0);
    assert!(cluster.replica(4).status().disk_bytes > 0);

    leader.remove(first, unrecorded()).await.unwrap();
    let second = eventually("the others to go on", || async {
        let others = (1..=4).filter(|id| *id != first);
        others.into_iter().find(|id| cluster.member(*id).leads())
    })
    .await;
    let members = cluster.replica(second).status().members;
    let ids: Vec<u64> = members.iter().map(|member| member.node_id).collect();
    assert_eq!(ids, (1..=4).filter(|id| *id != first).collect::<Vec<_>>());
    assert!(members.iter().all(|member| member.voter));
    let so_far = load.done.load(Ordering::Relaxed);
    load.reaches(so_far + 200).await;
    let holders = load.stop().await;

    let gone = cluster.take(first);
    assert_eq!(gone.replica.watch_stop_reason().borrow().clone(), None);
    gone.stop().await;
    cluster.agree().await;
    for member in cluster.up() {
        assert_eq!(member.replica.watch_stop_reason().borrow().clone(), None);
        assert_has_leases(&member.replica, &holders);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn under_load_a_follower_that_was_away_catches_up_by_snapshot() {
    let mut cluster = Cluster::founded(3, frequent_snapshots).await;
    assert!(cluster.propose(budget()).await.is_ok());
    let leader = cluster.leader().await;
    let away = leader % 3 + 1;
    let config = cluster.take(away).kill().await;
    let replicas = cluster.up().map(|member| member.replica.clone());
    let load = Load::start(replicas.collect(), 8);
    let last = cluster.replica(leader).status().last_log_index;
    for _ in 0..3 {
        let so_far = load.done.load(Ordering::Relaxed);
        load.reaches(so_far + 500).await;
    }
    let purged = || async { (cluster.replica(leader).status().purged_index > last).then_some(()) };
    eventually("the log to be purged", purged).await;
    cluster.start(config).await;
    let behind = |cluster: &Cluster| {
        let status = cluster.replica(leader).status();
        status.last_log_index - cluster.replica(away).status().applied_index
    };
    eventually("the follower to catch up", || async {
        (behind(&cluster) < 100).then_some(())
    })
    .await;
    let holders = load.stop().await;
    cluster.agree().await;
    assert_has_leases(cluster.replica(away), &holders);
    cluster.stop().await;
}

/// A voter with an empty directory could vote twice in one term. Its message says how to replace it, and that works.
#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_lost_its_directory_stops_and_can_join_under_a_new_id() {
    let mut cluster = Cluster::founded(3, frequent_snapshots).await;
    assert!(cluster.propose(budget()).await.is_ok());
    let leader = cluster.leader().await;
    let wiped = leader % 3 + 1;
    let config = cluster.take(wiped).kill().await;
    std::fs::remove_dir_all(&config.data_dir).unwrap();
    cluster.start(config).await;
    let mut stopped = cluster.replica(wiped).watch_stop_reason();
    let why = stopped
        .wait_for(Option::is_some)
        .await
        .unwrap()
        .clone()
        .unwrap();
    assert!(
        why.contains(&format!("`preau member replace {wiped} ")),
        "{why}"
    );
    assert!(why.contains("has forgotten its votes"), "{why}");
    assert_eq!(cluster.replica(wiped).status().role, Role::Uninitialized);
    assert!(cluster.replica(leader).propose(take("h", 1)).await.is_ok());

    cluster.take(wiped).stop().await;
    cluster
        .members(leader)
        .remove(wiped, unrecorded())
        .await
        .unwrap();
    cluster.add(4).await;
    let address = cluster.address(4);
    let members = cluster.members(leader);
    members
        .add_learner(4, address.clone(), unrecorded())
        .await
        .unwrap();
    members.add_learner(4, address, unrecorded()).await.unwrap();
    eventually("the new member to catch up", || async {
        members.promote(4, 0, unrecorded()).await.ok()
    })
    .await;
    cluster.agree().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_moves_on_request_and_when_the_leader_stops() {
    let mut cluster = Cluster::founded(3, |_| ()).await;
    assert!(cluster.propose(budget()).await.is_ok());
    cluster.agree().await;
    let first = cluster.leader().await;
    let to = first % 3 + 1;
    let start = Instant::now();
    assert_eq!(
        cluster
            .members(first)
            .transfer_leadership(to, unrecorded())
            .await,
        Ok(to)
    );
    assert!(
        start.elapsed() < Duration::from_secs(4),
        "{:?}",
        start.elapsed()
    );
    assert_eq!(cluster.leader().await, to);
    assert!(granted(&cluster.propose(take("h", 1)).await));
    let refused = cluster
        .members(first)
        .transfer_leadership(to, unrecorded())
        .await;
    let leader = Some((to, cluster.address(to)));
    let not_leader = MemberError::Request(RequestError::NotLeader { leader });
    assert_eq!(refused, Err(not_leader));
    let missing = cluster
        .members(to)
        .transfer_leadership(9, unrecorded())
        .await;
    assert_eq!(missing, Err(MemberError::NoSuchMember(9)));

    // A leader that stops hands over first.
    let member = cluster.take(to);
    let start = Instant::now();
    let config = member.stop().await;
    let next = cluster.leader().await;
    assert!(
        start.elapsed() < Duration::from_secs(8),
        "{:?}",
        start.elapsed()
    );
    assert_ne!(next, to);
    cluster.start(config).await;
    assert!(granted(&cluster.propose(take("h", 2)).await));
    cluster.agree().await;
    cluster.stop().await;
}

/// Returns the error of a change at the leader. On a busy machine, leaders come and go.
async fn error_at_leader(
    cluster: &Cluster,
    ids: &[u64],
    change: impl AsyncFn(u64) -> Result<(), MemberError>,
) -> MemberError {
    for _ in 0..100 {
        match change(cluster.leader_of(ids).await).await.unwrap_err() {
            MemberError::Request(RequestError::NotLeader { .. }) => {}
            error => return error,
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("no leader has stayed");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_changes_of_the_members_are_refused() {
    let cluster = Cluster::unfounded(3, |_| ()).await;
    let replica = cluster.replica(1);
    let here = |id: u64| (id, cluster.address(id));
    let unfounded = replica.propose(budget()).await;
    assert_eq!(unfounded, Err(RequestError::NotLeader { leader: None }));
    let found = async |members: Vec<(u64, String)>| {
        let refused = replica.members().found(String::new(), members).await;
        refused.unwrap_err().to_string()
    };
    assert_eq!(
        found(vec![]).await,
        "members: none given, expected a list with node 1, which you are calling"
    );
    assert_eq!(
        found(vec![here(2), here(3)]).await,
        "members: 2, 3 given, expected a list with node 1, which you are calling"
    );
    assert_eq!(
        found(vec![here(1), (0, "a:1".into())]).await,
        "members[1].node_id: 0 given, expected at least 1"
    );
    assert_eq!(
        found(vec![here(1), (1, "a:1".into())]).await,
        "members[1].node_id: 1 given, expected an id that no other member has"
    );
    let swapped = found(vec![
        here(1),
        (2, cluster.address(3)),
        (3, cluster.address(2)),
    ])
    .await;
    assert!(swapped.contains("correct the address of node"), "{swapped}");
    let dead = found(vec![here(1), (2, "127.0.0.1:1".into())]).await;
    assert!(
        dead.contains("node 2 at 127.0.0.1:1 does not answer"),
        "{dead}"
    );
    assert_eq!(replica.status().cluster_id, None);
    assert_eq!(replica.status().role, Role::Uninitialized);

    let members = replica.members();
    members
        .found(String::new(), vec![here(1), here(2)])
        .await
        .unwrap();
    let twice = refused(members.found(String::new(), vec![here(1), here(2)]).await);
    assert!(twice.contains("belongs to cluster"), "{twice}");
    let theirs = refused(
        cluster
            .members(3)
            .found(String::new(), vec![here(3), here(1)])
            .await,
    );
    assert!(theirs.contains("node 1 at"), "{theirs}");
    assert!(theirs.contains("belongs to cluster"), "{theirs}");

    let add = async |id, address: &str| {
        let add = async |at| {
            let members = cluster.members(at);
            members.add_learner(id, address.into(), unrecorded()).await
        };
        error_at_leader(&cluster, &[1, 2], add).await
    };
    let refusal = |error| refused(Err::<(), _>(error));
    assert!(refusal(add(1, "a:1").await).contains("is a member already"));
    let taken = refusal(add(4, &cluster.address(1)).await);
    assert!(taken.contains("correct the address of node 4"));
    assert_eq!(
        add(4, "a").await.to_string(),
        "address: \"a\" given, expected host:port, such as 10.0.0.1:4501"
    );
    let promote = async |at| cluster.members(at).promote(3, 0, unrecorded()).await;
    let remove = async |at| cluster.members(at).remove(3, unrecorded()).await;
    let missing = MemberError::NoSuchMember(3);
    assert_eq!(error_at_leader(&cluster, &[1, 2], promote).await, missing);
    assert_eq!(error_at_leader(&cluster, &[1, 2], remove).await, missing);
    let leader = cluster.leader_of(&[1, 2]).await;
    assert_eq!(cluster.replica(leader).status().members.len(), 2);

    // A member of another cluster can't join.
    cluster
        .members(3)
        .found(String::new(), vec![here(3)])
        .await
        .unwrap();
    let foreign = refusal(add(3, &cluster.address(3)).await);
    assert!(foreign.contains("node 3 at"), "{foreign}");
    assert!(foreign.contains("belongs to cluster"), "{foreign}");
    let only = refusal(error_at_leader(&cluster, &[3], remove).await);
    assert!(only.contains("is the only voter"));
    cluster.stop().await;
}
