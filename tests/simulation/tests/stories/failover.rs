//! A region gets over the loss of gates without an operator, while its portal is full.
//!
//! `--no-capture` prints what the portal has counted for each fault.

use std::time::Duration;
use std::time::Instant;

use futures_util::future::join_all;
use simulation::country::{Country, Gate, net, run, story, wait_for_finding};
use testkit::recovery::{FULL_WITHIN, OUTLASTS_PROMISE, SLOTS, WINDOW, Watch};
use testkit::site::HIGH_RATES;
use testkit::turnover::queue;
use testkit::user::User;
use tokio::time::sleep;
use tokio::time::timeout;

struct Region {
    country: Country,
    balancer: u16,
    watch: Watch,
}

impl Region {
    async fn start(gates: usize) -> Self {
        Self::on(Country::with_slots(SLOTS).gates(gates), |_| String::new()).await
    }

    /// `settings` returns further lines for each gate.
    async fn on(plan: simulation::country::Plan, settings: impl Fn(usize) -> String) -> Self {
        let country = plan.settings(HIGH_RATES).prepare().await;
        for (nth, gate) in country.gates.iter().enumerate() {
            gate.reconfigure(|file| format!("{}\n{file}", settings(nth)));
            gate.start();
            gate.wait_until_ready().await;
        }
        country.wait_until_met().await;
        let balancer = country.start_balancer().await;
        let api_ports = Vec::from_iter(country.gates.iter().map(Gate::api_port));
        let watch = Watch::start(&country.portal, balancer, api_ports).await;
        Self {
            country,
            balancer,
            watch,
        }
    }

    /// Checks that the region gets over a fault that has just begun.
    async fn recovers(&mut self, fault: &str) -> Duration {
        self.watch.check_recovery(fault, Instant::now()).await
    }

    fn gate(&self, nth: usize) -> &Gate {
        self.country.gate(nth)
    }

    async fn start_gate(&self, nth: usize) {
        self.gate(nth).start();
        self.country.wait_until_met().await;
    }

    /// Mends all links, and waits until every gate takes users again.
    async fn heal(&self) {
        self.watch.users.haunt(None);
        net().mend();
        self.country.wait_until_met().await;
        sleep(WINDOW / 2).await;
    }

    async fn check_unready(&self, nth: usize, why: &str) {
        let answer = User::new(self.gate(nth).admin_port())
            .get("/readyz", &[])
            .await
            .unwrap();
        assert!(
            answer.status == 503 && answer.text().contains(why),
            "{answer:?}"
        );
    }
}

/// Returns a further user, who has had their turn.
async fn seated_at(port: u16) -> User {
    let mut user = User::new(port);
    assert_eq!(
        timeout(FULL_WITHIN, queue(&mut user, u64::MAX)).await,
        Ok(Ok(()))
    );
    user
}

#[test]
#[ignore = "long: a crowd"]
fn three_gates_get_over_one_that_dies_or_is_replaced() {
    story(async || {
        let mut region = Region::start(3).await;
        region.gate(0).kill();
        region.recovers("killed").await;
        assert!(
            run("audit --since 1h --output json")
                .await
                .contains("gate-0")
        );
        region.start_gate(0).await;

        region.gate(1).replace().await;
        region.recovers("replaced, same name").await;

        region.gate(2).rename("gate-new");
        region.gate(2).replace().await;
        region.recovers("replaced, new name").await;

        region.gate(0).set_frozen(true);
        region.watch.users.haunt(Some(region.gate(0).port()));
        region.recovers("frozen").await;
        let woken = Instant::now();
        region.gate(0).set_frozen(false);
        region.gate(0).wait_until_ready().await;
        region.watch.check_recovery("woken", woken).await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn three_gates_get_over_one_that_is_cut_off() {
    story(async || {
        let mut region = Region::start(3).await;
        region.country.cut_from_peers(1);
        region.recovers("cut from its peers").await;
        region.check_unready(1, "reach each other").await;
        region.heal().await;

        // This user's WebSocket goes through the gate itself.
        let mut user = seated_at(region.gate(2).port()).await;
        let mut socket = user.socket().await.unwrap();
        socket.check_echo("before the cut").await;
        let began = Instant::now();
        region.country.cut_from_peers(2);
        region.country.cut_from_cluster(2);
        region.watch.users.haunt(Some(region.gate(2).port()));
        socket.wait_until_closed().await;
        assert!(began.elapsed() < OUTLASTS_PROMISE);
        user.at(region.balancer).leave().await;
        region
            .watch
            .check_recovery("cut from all but users", began)
            .await;
        region.check_unready(2, "lets no user through").await;
        region.heal().await;

        region.country.cluster.kill_all();
        sleep(WINDOW).await;
        region.gate(0).kill();
        sleep(OUTLASTS_PROMISE).await;
        assert_eq!(region.watch.users.take_harm(), (vec![], vec![]));
        region.country.cluster.spawn(1);
        assert!(region.recovers("killed in an outage").await < Duration::from_secs(30));
    });
}

#[test]
#[ignore = "long: a crowd"]
fn all_users_stay_in_when_gates_get_other_keys_or_stop_together() {
    story(async || {
        let mut region = Region::start(4).await;
        region.gate(3).stop().await;
        region.gate(3).give_other_keys().await;
        region.gate(3).start();
        region.recovers("other keys").await;
        region.check_unready(3, "refuses this gate's keys").await;
        region.gate(3).stop().await;

        for _ in 0..2 {
            region.watch.hold().await;
            let gates = &region.country.gates[..3];
            join_all(gates.iter().map(Gate::stop)).await;
            gates.iter().for_each(Gate::start);
            join_all(gates.iter().map(Gate::wait_until_ready)).await;
            region.watch.hold().await;
            // Requests have failed while no gate was running.
            assert_eq!(region.watch.users.take_harm().1, [""; 0]);
            region.watch.users.set_held(false);
            sleep(WINDOW).await;
        }
        region.recovers("all restarted").await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn last_of_two_gates_goes_on_with_the_cluster_or_without() {
    story(async || {
        let mut region = Region::on(Country::with_slots(SLOTS).nodes(3).gates(2), |_| {
            String::new()
        })
        .await;
        region.gate(0).kill();
        region.recovers("one of two killed").await;
        region.start_gate(0).await;

        // First the cluster goes, and then the other gate.
        region.watch.hold().await;
        region.country.cluster.kill_all();
        sleep(WINDOW).await;
        region.gate(1).kill();
        sleep(OUTLASTS_PROMISE).await;
        region.watch.hold().await;
        assert_eq!(region.watch.users.take_harm(), (vec![], vec![]));
        region.country.cluster.spawn_all().await;
        // The cluster can't tell whether the killed gate goes on alone in the same way.
        wait_for_finding("Gate \"gate-1\" of normandie (ent) has not reported").await;
        region.watch.users.set_held(false);
        let began = Instant::now();
        region.start_gate(1).await;
        region
            .watch
            .check_recovery("one of two is back", began)
            .await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn five_gates_get_over_two_that_die_together() {
    story(async || {
        let mut region = Region::start(5).await;
        region.gate(0).kill();
        region.gate(3).kill();
        region.recovers("two of five killed").await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn four_gates_get_over_the_loss_of_a_server_room() {
    story(async || {
        let mut region = Region::start(4).await;
        region.gate(0).kill();
        region.gate(2).kill();
        region.recovers("two of four killed").await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn three_gates_that_name_their_server_rooms_get_over_the_loss_of_the_larger_one() {
    story(async || {
        let site = |nth: usize| format!("site = '{}'", ["east", "west"][nth % 2]);
        let mut region = Region::on(Country::with_slots(SLOTS).gates(3), site).await;
        region.gate(0).kill();
        region.gate(2).kill();
        region.recovers("two of three killed").await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn users_of_all_gates_take_turns_without_the_cluster() {
    story(async || {
        let mut region = Region::start(3).await;
        // The last gate then has no slot, and no slot is on its way between gates.
        region.watch.users.set_held(true);
        region.gate(2).stop().await;
        region.watch.hold().await;
        region.start_gate(2).await;
        sleep(WINDOW / 2).await;
        region.country.cut_from_cluster(2);
        region
            .watch
            .check_turns("one gate has lost the cluster")
            .await;

        region.watch.hold().await;
        region.country.cluster.kill_all();
        region
            .watch
            .check_turns("all gates have lost the cluster")
            .await;

        // A user whose session ends in the outage can queue again.
        let user = seated_at(region.balancer).await;
        user.clone().leave().await;
        user.wait_for_state("over").await;
    });
}
