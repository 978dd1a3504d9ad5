//! Any of three gates serves any user, whatever happens to the others.

use std::time::Duration;

use axum::http::Method;
use futures_util::future::join_all;
use simulation::country::{
    Country, Gate, PORTAL, findings, net, pass, run, story, wait_for_finding,
};
use testkit::full::SLOTS;
use testkit::site::{IDENTITY_HEADER, POOL, identity};
use testkit::until;
use testkit::user::{APP, BROWSER, IMAGE, SCRIPT, User, attribute};
use tokio::time::Instant;
use tokio::time::sleep;

use crate::crowds::{full, full_at_three_gates};
use crate::places::ticket;

#[test]
#[ignore = "long: several busy machines"]
fn any_gate_serves_any_user_and_a_logout_counts_at_all_of_them() {
    story(async || {
        let (country, mut users) = full_at_three_gates().await;
        let ports = country.ports();
        let prefetch = [BROWSER, &[("sec-purpose", "prefetch")]].concat();
        for &port in &ports {
            for (user, status) in [(&users.seated[0], 200), (&users.waiting[0], 503)] {
                assert_eq!(
                    user.clone().at(port).status("/next", &prefetch).await,
                    status
                );
            }
        }
        users.check_unnoticed(12).await;

        let mut last = country.gate(0).user();
        last.queue().await;
        for gate in &country.gates {
            until("the region's whole queue", async || {
                ticket(&last, gate).await["ahead"] == SLOTS
            })
            .await;
        }

        // A browser leaves out its cookie for some parts of a page.
        let agent = ("user-agent", "a browser of its own");
        assert_eq!(
            users.seated[0]
                .at(ports[0])
                .status("/", &[BROWSER, &[agent]].concat())
                .await,
            200
        );
        let manifest = [SCRIPT, &[("sec-fetch-dest", "manifest"), agent]].concat();
        assert_eq!(
            country.gate(1).user().status("/app.json", &manifest).await,
            200
        );

        run("pool pause ent --reason Test.").await;
        last.wait_for_state("paused").await;
        for _ in 0..3 {
            users.visit().await;
        }
        for (nth, mut user) in users.seated.drain(..3).enumerate() {
            let mut copy = user.clone();
            user.at(ports[nth / 2]).leave().await;
            for &port in &ports {
                assert_eq!(copy.at(port).status("/logo.png", IMAGE).await, 429);
                assert_eq!(copy.state().await, "over");
            }
        }
        run("pool open ent").await;
        last.leave().await;
        users.check_all_slots_move().await;

        for bytes in [0, 100, 100_000] {
            let mut stranger = country.gate(0).user();
            let answer = stranger
                .send(Method::POST, "/preau/peer", &[], vec![0; bytes].into())
                .await;
            // The gate may close the connection before it has got all of a long body.
            assert!(answer.map_or(bytes > 100, |answer| answer.status == 403));
        }
    });
}

#[test]
fn a_person_or_an_app_has_one_place_whichever_gates_they_reach() {
    story(async || {
        let settings = "credentials = [{ header = 'x-api-key' }]";
        let country = Country::with_slots(200)
            .gates(3)
            .settings(settings)
            .start()
            .await;
        for who in 0..4 {
            let login = identity(&format!("pupil-{who}"), "pupil");
            let headers = [BROWSER, &[(IDENTITY_HEADER, &login)]].concat();
            let open = async |device: &mut User| {
                for _ in 0..2 {
                    assert_eq!(device.status("/", &headers).await, 200);
                }
                device.id()
            };
            let mut devices = country.all::<3>().map(Gate::user);
            // One device has a session of its own before the login.
            devices[who % 3].get_in().await;
            if who >= 2 {
                open(&mut devices[(who + 1) % 3]).await;
            }
            // If another device logs in first, the person has two sessions until the next pull.
            until("the devices share a session", async || {
                let ids = join_all(devices.iter_mut().map(&open)).await;
                ids == [ids[0]; 3]
            })
            .await;

            let key = format!("app-{who}");
            for gate in country.gates.iter().cycle().take(6) {
                assert_eq!(
                    gate.user()
                        .status("/api", &[APP[0], ("x-api-key", &key)])
                        .await,
                    200
                );
            }
        }
        // Four people and four apps.
        country.wait_for_sum("in_use_slots", 8).await;
    });
}

#[test]
fn gate_leaves_a_person_who_has_entered_behind_a_cut_to_the_other_gate() {
    story(async || {
        let country = Country::with_slots(1).gates(2).start().await;
        let [own, other] = country.all();
        pass(3).await;
        let login = identity("ada", "pupil");
        let headers = [BROWSER, &[(IDENTITY_HEADER, &login)]].concat();

        let mut computer = own.user();
        computer.get_in().await;
        country.cut_from_peers(1);
        assert_eq!(computer.status("/", &headers).await, 200);

        // With this state, a balancer tries the other gate.
        let mut phone = other.user();
        for _ in 0..10 {
            let mut answer = phone.get("/", &headers).await.unwrap();
            while answer.status.is_redirection() {
                answer = phone
                    .get(answer.header("location"), &headers)
                    .await
                    .unwrap();
            }
            assert_eq!(attribute(&answer, "data-state"), "unreachable");
            pass(1).await;
        }
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn frozen_gate_without_a_fence_keeps_its_slots_and_lets_no_extra_user_in_when_it_wakes() {
    story(async || {
        let country = Country::with_slots(SLOTS)
            .gates(3)
            .settings("fencing = false")
            .start()
            .await;
        let mut users = full(&country).await;
        users.check_unnoticed(3).await;
        country.gate(0).set_frozen(true);
        users.ports.remove(0);

        // The frozen gate still has these seats, so their slots must not go to waiting users.
        let gone = Vec::from_iter(users.seated.drain(..6));
        for user in &gone {
            user.clone().at(country.gate(1).port()).leave().await;
        }
        users.outlast_silence().await;

        country.gate(0).set_frozen(false);
        users.ports = country.ports();
        let end = Instant::now() + Duration::from_secs(20);
        let mut is_full_again = 0;
        while is_full_again < 6 {
            let states = users.visit().await;
            let mut entered = states.iter().filter(|state| *state == "seated").count();
            is_full_again += usize::from(entered == gone.len());
            for user in &gone {
                let ask = async |port| user.clone().at(port).get("/a.png", IMAGE).await;
                let pages = join_all(country.ports().into_iter().map(ask)).await;
                entered += usize::from(pages.iter().flatten().any(|page| page.status == 200));
            }
            assert!(entered <= gone.len(), "{entered} users on 6 slots");
            assert!(Instant::now() < end, "{states:?}");
            sleep(Duration::from_millis(300)).await;
        }
    });
}

async fn stop_all_and_start_the_last(country: &Country) {
    for gate in &country.gates {
        gate.stop().await;
    }
    let leases = country.cluster.leases(POOL).await;
    assert_eq!(
        Vec::from_iter(leases.iter().map(|it| it.slots)),
        [SLOTS as u64]
    );
    country.gate(2).start();
    country.gate(2).wait_until_ready().await;
}

#[test]
#[ignore = "long: several busy machines"]
fn last_gate_to_stop_keeps_all_slots_for_its_next_start() {
    story(async || {
        let (country, mut users) = full_at_three_gates().await;
        let last = country.gate(2).port();
        users.check_unnoticed(3).await;
        stop_all_and_start_the_last(&country).await;
        for user in users.seated.iter_mut().take(SLOTS / 3) {
            assert_eq!(user.at(last).status("/", BROWSER).await, 200);
        }
        // The other users come back later, with the seats of gates that no longer exist.
        for gate in &country.gates[..2] {
            gate.start();
            gate.wait_until_ready().await;
        }
        country.wait_until_met().await;
        users.check_unnoticed(3).await;

        // The last gate also serves all users by itself.
        stop_all_and_start_the_last(&country).await;
        users.ports = vec![last];
        users.check_unnoticed(2).await;
    });
}

#[test]
fn killed_gate_is_replaced_without_its_disk() {
    story(async || {
        let (country, mut users) = full_at_three_gates().await;
        users.check_unnoticed(3).await;
        country.gate(0).replace().await;
        country.gate(0).wait_until_ready().await;
        for user in &users.waiting {
            user.wait_for_state("waiting").await;
        }
        users.check_unnoticed(6).await;
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn gate_that_restarts_while_the_cluster_is_away_lets_its_users_in_at_once() {
    story(async || {
        let (country, mut users) = full_at_three_gates().await;
        users.check_unnoticed(3).await;
        country.cluster.kill_all();
        for (nth, gate) in country.gates.iter().enumerate() {
            // The first gate has yet to notice the outage, and must not begin to hand over.
            match nth {
                0 => gate.stop().await,
                _ => gate.kill(),
            }
            gate.start();
            country.wait_until_met().await;
            users.check_unnoticed(3).await;
        }

        // No copy is left, and no gate has ever answered this process.
        country.gates.iter().for_each(Gate::kill);
        country.gates.iter().for_each(Gate::start);
        for gate in &country.gates {
            gate.wait_until_ready().await;
        }
        users.check_unnoticed(3).await;
    });
}

#[test]
#[ignore = "long: a crowd"]
fn user_far_from_their_turn_keeps_one_place_at_any_gate_and_none_after_leaving() {
    story(async || {
        let country = Country::with_slots(1).gates(2).start().await;
        country.gate(0).user().get_in().await;
        let mut user = country.gate(0).user();
        for _ in 0..1_500 {
            user.token = None;
            user.queue().await;
        }
        pass(2).await;
        user.token = None;
        user.queue().await;
        pass(5).await;
        for gate in &country.gates {
            assert_eq!(ticket(&user, gate).await["ahead"], 1_500);
        }
        user.clone().leave().await;
        for gate in &country.gates {
            until("no place", async || {
                ticket(&user, gate).await["state"] == "lost"
            })
            .await;
        }
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn gate_leaves_the_balancer_only_if_others_reach_the_portal() {
    story(async || {
        let (country, mut users) = full_at_three_gates().await;
        let is_ready = async |gate: &Gate| gate.user().status("/preau/ready", &[]).await == 200;
        net().block(country.gate(0).machine(), PORTAL);
        // The balancer needs two more seconds.
        pass(8).await;
        assert!(!is_ready(country.gate(0)).await);
        wait_for_finding("can't reach the portal, and other gates can").await;
        let findings = findings().await;
        assert!(
            matches!(&findings[..], [only] if only.to_string().contains("gate-0")),
            "{findings:?}"
        );
        net().mend();
        country.gate(0).wait_until_ready().await;

        for gate in &country.gates {
            net().block(gate.machine(), PORTAL);
        }
        for gate in country.gates.iter().cycle().take(120) {
            assert!(is_ready(gate).await);
            sleep(Duration::from_millis(200)).await;
        }
        // A form takes no connection that has been idle.
        assert_eq!(users.seated[0].post("/", BROWSER).await.status, 502);
    });
}
