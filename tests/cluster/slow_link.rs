//! An operator reaches a node over a faulty link.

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
