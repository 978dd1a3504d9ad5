//! Operators and nodes work over slow and faulty links.

use std::time::Duration;

use testkit::network::{ALL, CLIENTS, Links, Proxies};
use testkit::{Cluster, preau};

// Commands block their thread, and the proxy needs another.
#[tokio::test(flavor = "multi_thread")]
async fn command_works_over_a_slow_link_and_fails_while_no_answer_comes_back() {
    let cluster = Cluster::start(1).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    let proxies = Proxies::new(Links::new(1));
    let node = proxies.add(1, cluster.address(1)).unwrap();
    let (links, list) = (&proxies.links, ["pool", "list", "--nodes", &node]);

    links.block(1, CLIENTS);
    preau(&[&list[..], &["--timeout-ms", "500"]].concat()).failed(3);

    links.heal();
    links.delay(ALL, ALL, Duration::from_millis(20), Duration::ZERO);
    assert!(preau(&list).ok().contains("ent"));
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_of_eight_regions_act_at_the_same_moment() {
    let (cluster, proxies) = (Cluster::start(1).await, Proxies::new(Links::new(1)));
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    let address = &proxies.add(1, cluster.address(1)).unwrap();
    proxies
        .links
        .delay(ALL, ALL, Duration::from_millis(50), Duration::ZERO);
    for command in ["region set ent", "pool pause ent --reason Test --region"] {
        std::thread::scope(|scope| {
            for nth in 0..8 {
                let line = format!("{command} region-{nth} --nodes {address}");
                scope.spawn(move || preau(&Vec::from_iter(line.split(' '))).ok());
            }
        });
    }
    let regions = cluster.run(&["region", "list"]);
    assert_eq!(regions.matches("paused").count(), 8, "{regions}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each call takes seconds"]
async fn load_test_works_at_a_round_trip_of_two_seconds() {
    let (cluster, proxies) = (Cluster::start(1).await, Proxies::new(Links::new(1)));
    let (node, links) = (proxies.add(1, cluster.address(1)).unwrap(), &proxies.links);
    links.delay(ALL, ALL, Duration::from_secs(1), Duration::ZERO);
    let line = format!("bench lease --seconds 6 --holders 8 --output json --nodes {node}");
    let printed = preau(&Vec::from_iter(line.split(' '))).ok();
    let report: serde_json::Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(report["leader"], 1, "{report}");
    assert!(report["operations"].as_u64() >= Some(8), "{report}");
}
