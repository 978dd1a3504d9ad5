//! All nodes are down. The gate uses its lease until it expires, and then its reserve.
//!
//! If it restarts meanwhile, or if the nodes come back without their data, its users stay in.

use std::time::{Duration, Instant};

use crate::site::{POOL, REGION, Site};
use crate::user::{BROWSER, User};

/// Shortest time for which the lease can last. It expires ten seconds after the last report, and the gate reports every
/// second or two.
const MIN_LEASE: Duration = Duration::from_secs(6);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a lease to expire"]
async fn cut_off_gate_uses_its_lease_and_then_its_reserve() {
    let mut site = Site::on_three_nodes(3, 1).await;
    let region = [
        "region",
        "set",
        POOL,
        REGION,
        "--nominal",
        "2",
        "--reserve",
        "1",
    ];
    site.cluster.run(&region);
    let port = site.gate(0).port;
    let [mut first, mut second, mut third] = [(); 3].map(|()| User::new(port));
    first.get_in().await;
    // The second session must begin in a later second, so that it is the newest one.
    tokio::time::sleep(Duration::from_secs(2)).await;
    second.get_in().await;
    for (path, status) in [("/", 303), ("/preau/enter?to=/", 503)] {
        assert_eq!(third.get(path, BROWSER).await.unwrap().status, status);
    }
    assert_eq!(third.state().await, "waiting");

    let cut_off = Instant::now();
    for id in 1..=3 {
        site.cluster.kill(id);
    }
    loop {
        assert_eq!(first.state().await, "seated");
        match second.state().await.as_str() {
            // Often enough to see the first moment after the lease.
            "seated" => tokio::time::sleep(Duration::from_millis(2)).await,
            // The reserve is one slot, and the newest session loses its own.
            "unreachable" => break,
            other => panic!("{other} after {:?}", cut_off.elapsed()),
        }
        assert!(
            cut_off.elapsed() < Duration::from_secs(20),
            "the lease doesn't expire"
        );
    }
    assert!(
        cut_off.elapsed() > MIN_LEASE,
        "the lease lasted only {:?}",
        cut_off.elapsed()
    );
    let page = second.get("/", BROWSER).await.unwrap();
    assert_eq!(page.status, 503);
    assert_eq!(first.get("/", BROWSER).await.unwrap().status, 200);
    // The gate looks at its lease five times a second.
    third.wait_for_state("unreachable").await;

    for id in 1..=3 {
        site.cluster.spawn(id);
    }
    site.cluster.leader().await;
    assert_eq!(first.state().await, "seated");
    // The ticket from before the outage is still valid.
    third.get_in().await;
    assert_eq!(first.get("/", BROWSER).await.unwrap().status, 200);
    // The user who lost the slot can queue again.
    second.wait_for_state("over").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits until the gate serves alone"]
async fn users_stay_in_when_the_gate_restarts_and_all_data_is_lost() {
    let mut site = Site::on_three_nodes(2, 1).await;
    // The nodes are away for longer than the usual leases of these tests live.
    let budget = site.cluster.file("budget.toml");
    let text = std::fs::read_to_string(&budget).unwrap();
    std::fs::write(
        &budget,
        text.replace("ttl_ms = 10_000", "ttl_ms = 1_500_000"),
    )
    .unwrap();
    let budget = budget.to_str().unwrap();
    site.cluster.run(&["apply", "-f", budget]);
    let port = site.gate(0).port;
    let [mut first, mut second, mut third, mut fourth] = [(); 4].map(|()| User::new(port));
    first.get_in().await;
    second.get_in().await;
    for user in [&mut third, &mut fourth] {
        user.get("/", BROWSER).await.unwrap();
        let answer = user.get("/preau/enter?to=/", BROWSER).await.unwrap();
        assert_eq!(answer.status, 503);
    }
    // The gate reports once a second who is in.
    tokio::time::sleep(Duration::from_secs(2)).await;

    for id in 1..=3 {
        site.cluster.kill(id);
    }
    site.kill_gate(0);
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    for user in [&mut first, &mut second] {
        assert_eq!(user.state().await, "seated");
    }
    assert_eq!(third.state().await, "waiting");
    // Until the gate serves alone, its reports give a free slot back to the cluster.
    tokio::time::sleep(Duration::from_millis(quota::limits::SILENT_MS + 3_000)).await;
    first.leave().await;
    third.get_in().await;

    for id in 1..=3 {
        site.cluster.delete_data(id);
        site.cluster.spawn(id);
    }
    site.cluster.found().await;
    site.cluster.run(&["apply", "-f", budget, "--recover"]);
    site.wait_until_ready(0).await;
    for user in [&mut second, &mut third] {
        assert_eq!(user.get("/", BROWSER).await.unwrap().status, 200);
    }
    assert_eq!(fourth.state().await, "waiting");
    second.leave().await;
    fourth.get_in().await;
    assert_eq!(third.get("/", BROWSER).await.unwrap().status, 200);
}
