//! All nodes are down. The gate uses its lease until it expires, and then its reserve.
//!
//! If it restarts meanwhile, or if the nodes come back without their data, its users stay in.

use std::time::Duration;

use simulation::country::{Country, Tabs, pass, run, story};
use testkit::user::BROWSER;
use tokio::time::Instant;
use tokio::time::sleep;

#[test]
#[ignore = "long: 25 simulated minutes"]
fn cut_off_gate_uses_its_lease_and_then_its_reserve() {
    story(async || {
        let country = Country::with_slots(3).nodes(3).start().await;
        run("region set ent normandie --nominal 2 --reserve 1").await;
        let [mut first, mut second, mut third] = country.gate(0).users();
        first.get_in().await;
        pass(2).await;
        second.get_in().await;
        third.queue().await;
        assert_eq!(third.state().await, "waiting");

        // The lease lasts for 25 minutes from its last renewal, less 1 % for the drift of clocks.
        let cut_off = Instant::now();
        country.cluster.kill_all();
        let tabs = Tabs::open([&first, &second, &third]);
        pass(1_480).await;
        drop(tabs);
        assert_eq!(second.state().await, "seated");
        while second.state().await == "seated" {
            assert!(
                cut_off.elapsed().as_secs() < 1_486,
                "the lease doesn't expire"
            );
            assert_eq!(first.state().await, "seated");
            sleep(Duration::from_millis(20)).await;
        }

        // The reserve is one slot, and the newest session loses its own.
        assert_eq!(second.state().await, "unreachable");
        assert_eq!(second.status("/", BROWSER).await, 503);
        assert_eq!(first.status("/", BROWSER).await, 200);
        third.wait_for_state("unreachable").await;

        country.cluster.spawn_all().await;
        assert_eq!(first.state().await, "seated");
        // The ticket from before the outage is still valid.
        third.get_in().await;
        assert_eq!(first.status("/", BROWSER).await, 200);
        second.wait_for_state("over").await;
    });
}

#[test]
fn users_stay_in_when_the_gate_restarts_and_all_data_is_lost() {
    story(async || {
        let country = Country::with_slots(2).nodes(3).start().await;
        let gate = country.gate(0);
        let [mut first, mut second, mut third, mut fourth] = gate.users();
        first.get_in().await;
        second.get_in().await;
        third.queue().await;
        pass(1).await;
        fourth.queue().await;
        pass(2).await;

        country.cluster.kill_all();
        gate.restart().await;
        assert_eq!([first.state().await, second.state().await], ["seated"; 2]);
        assert_eq!(third.state().await, "waiting");
        // Until the gate serves alone, its reports give a free slot back to the cluster.
        pass(quota::limits::SILENT_MS / 1_000 + 3).await;
        first.leave().await;
        third.get_in().await;

        country.cluster.lose_all_data().await;
        run("access grant gate front-end").await;
        run("apply -f budget.toml --recover").await;
        gate.wait_until_ready().await;
        for user in [&mut second, &mut third] {
            assert_eq!(user.status("/", BROWSER).await, 200);
        }
        assert_eq!(fourth.state().await, "waiting");
        second.leave().await;
        fourth.get_in().await;
        assert_eq!(third.status("/", BROWSER).await, 200);
    });
}
