//! All nodes are away for two minutes in the middle of a morning.

use std::time::Duration;

use preau::test_support::simulate;
use testkit::Cluster;
use tokio::time::sleep;

/// The morning begins at 8:55 and runs sixty times as fast as a real one. At 9:04 every slot is taken.
const BEFORE: Duration = Duration::from_secs(9);
const OUTAGE: Duration = Duration::from_secs(120);
const AFTER: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: three minutes"]
async fn the_country_goes_on_while_all_nodes_are_away() {
    let mut cluster = Cluster::start(3).await;
    let addresses = cluster.addresses();
    let outage = async {
        sleep(BEFORE).await;
        for id in 1..=3 {
            cluster.kill(id);
        }
        sleep(OUTAGE).await;
        for id in 1..=3 {
            cluster.spawn(id);
        }
        sleep(AFTER).await;
    };
    let morning = simulate(addresses, outage).await.unwrap();
    let figure = |name: &str| morning[name].as_u64().unwrap();
    let (arrived, admitted) = (figure("arrived"), figure("admitted"));
    println!(
        "{arrived} arrived, {admitted} admitted, {} wait",
        figure("waiting")
    );
    for name in ["cut_short", "lost", "over_budget"] {
        assert_eq!(figure(name), 0, "{name}");
    }
    // Before and after the outage, there is time for 12,000 of them.
    assert!(admitted > 20_000, "others get in as users leave");
}
