//! Commands reach every member, and survive the loss of the leader.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn three_members_have_the_same_state_and_survive_the_loss_of_their_leader() {
    let mut cluster = Cluster::founded(3, |_| ()).await;
    assert!(cluster.propose(budget()).await.is_ok());
    for holder in 0..20 {
        assert!(granted(
            &cluster.propose(take(&format!("h{holder}"), 1)).await
        ));
    }
    cluster.agree().await;
    let first = cluster.leader().await;
    let other = first % 3 + 1;
    let refused = cluster.replica(other).propose(take("h0", 2)).await;
    let leader = Some((first, cluster.address(first)));
    assert_eq!(refused, Err(RequestError::NotLeader { leader }));

    let config = cluster.take(first).kill().await;
    let start = Instant::now();
    assert!(granted(&cluster.propose(take("h0", 2)).await));
    let gap = start.elapsed();
    assert!(gap < Duration::from_secs(15), "{gap:?}");
    let second = cluster.leader().await;
    assert_ne!(second, first);
    cluster.replica(second).read_barrier().await.unwrap();
    let held = cluster
        .replica(second)
        .with_state(|state| state.pool("ent").unwrap().held);
    assert_eq!(held, 200);

    cluster.start(config).await;
    cluster.agree().await;
    assert_eq!(
        snapshot(cluster.replica(first)),
        snapshot(cluster.replica(second))
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_that_lost_its_directory_catches_up_again() {
    let mut cluster = Cluster::founded(1, |config| {
        frequent_snapshots(config);
        config.limits.requests = 50_000;
    })
    .await;
    assert!(cluster.propose(budget()).await.is_ok());
    cluster.add(2).await;
    let added = cluster
        .members(1)
        .add_learner(2, cluster.address(2), unrecorded());
    added.await.unwrap();
    // Enough leases for a snapshot of several chunks, and enough entries for a purge.
    let replica = cluster.replica(1).clone();
    let many = (0..30_000).map(|at| replica.propose(take(&format!("holder-{at}"), 1)));
    let many = futures_util::future::join_all(many).await;
    assert!(many.iter().all(|one| one.as_ref().is_ok_and(granted)));
    for holder in 0..300 {
        cluster
            .propose(take(&format!("h{holder}"), 1))
            .await
            .unwrap();
    }
    let purged = || async { (replica.status().purged_index > 100).then_some(()) };
    eventually("the log to be purged", purged).await;
    assert!(replica.inner.disk.snapshots().latest().unwrap().len > 1 << 20);
    cluster.agree().await;
    let config = cluster.take(2).kill().await;
    std::fs::remove_dir_all(&config.data_dir).unwrap();
    cluster.start(config).await;
    cluster.agree().await;
    assert!(granted(&cluster.propose(take("h0", 2)).await));
    cluster.agree().await;
    assert_eq!(
        cluster.replica(1).watch_stop_reason().borrow().clone(),
        None
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn few_large_entries_get_a_snapshot_and_are_purged() {
    let cluster = Cluster::founded(1, |config| {
        (config.raft.snapshot_every, config.raft.keep_entries) = (1_000, 500);
    })
    .await;
    assert!(cluster.propose(budget()).await.is_ok());
    let (replica, long) = (cluster.replica(1), take(&"a".repeat(128), 1));
    while replica.status().purged_index == 0 {
        replica
            .propose_all(vec![long.clone().into(); 1_000])
            .await
            .unwrap();
        assert!(replica.applied_index() < 1_000);
    }
    cluster.stop().await;
}
