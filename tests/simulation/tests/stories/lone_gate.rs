//! Slips of an admin with a region's only gate, whose lease lasts 25 minutes.

use std::fs;

use simulation::country::{
    Country, Gate, pass, preau, preau_with, report, run, story, wait_for_finding, wait_for_health,
};
use testkit::site::{POOL, REGION};
use testkit::until;
use testkit::user::{BROWSER, User, fill};

/// Starts the first of two gates, and fills its two slots.
async fn full_portal() -> (Country, [User; 2]) {
    let country = Country::with_slots(2).gates(2).prepare().await;
    country.gate(0).start();
    country.gate(0).wait_until_ready().await;
    let mut users = country.gate(0).users();
    enter(&mut users).await;
    (country, users)
}

async fn enter(users: &mut [User]) {
    for user in users {
        user.get_in().await;
    }
}

#[test]
fn gate_with_a_new_name_gets_the_slots_of_its_old_one() {
    story(async || {
        let (country, mut users) = full_portal().await;
        let (gate, copy) = (country.gate(0), country.gate(1));
        gate.stop().await;
        gate.rename("new");
        gate.start();
        gate.wait_until_ready().await;
        enter(&mut users).await;

        // A silent gate may still have its users.
        gate.set_frozen(true);
        fs::copy(gate.file("lease"), copy.file("lease")).unwrap();
        let own = country.cluster.leases(POOL).await[0].lease_id;
        copy.start();
        copy.wait_until_ready().await;
        let leases = country.cluster.leases(POOL).await;
        assert!(
            leases.iter().any(|it| it.lease_id == own && it.slots == 2),
            "{leases:?}"
        );
    });
}

#[test]
fn newcomer_waits_for_a_gate_that_is_replaced_without_its_disk() {
    story(async || {
        let (country, _users) = full_portal().await;
        country.wait_for_report(2).await;
        country.gate(0).replace().await;
        assert_eq!(country.gate(0).user().state().await, "invited");
    });
}

#[test]
fn users_of_a_gate_never_notice_a_copy_of_it() {
    story(async || {
        let (country, mut users) = full_portal().await;
        let (gate, copy) = (country.gate(0), country.gate(1));
        let mut waiting = gate.user();
        waiting.queue().await;
        country.wait_for_report(2).await;
        copy.rename("gate-0");
        for has_file in [false, true] {
            if has_file {
                fs::copy(gate.file("lease"), copy.file("lease")).unwrap();
            }
            copy.start();
            for _ in 0..8 {
                pass(1).await;
                for user in &mut users {
                    assert_eq!(user.status("/", BROWSER).await, 200, "{has_file}");
                }
                assert_eq!(waiting.state().await, "waiting");
            }
            copy.wait_until_unready().await;
            copy.kill();
            assert_eq!(country.cluster.leases(POOL).await.len(), 1);
        }
        copy.start();
        copy.wait_until_unready().await;
        gate.kill();
        copy.wait_until_ready().await;
    });
}

#[test]
fn gate_goes_on_after_a_copy_has_taken_it_for_dead() {
    story(async || {
        let (country, mut users) = full_portal().await;
        let (gate, copy) = (country.gate(0), country.gate(1));
        copy.rename("gate-0");
        gate.set_frozen(true);
        copy.start();
        copy.wait_until_ready().await;
        gate.set_frozen(false);
        gate.wait_until_unready().await;
        pass(8).await;
        copy.kill();
        gate.wait_until_ready().await;
        enter(&mut users).await;
        // A gate reports a problem once it has lasted for 5 s.
        pass(10).await;
        let said = preau("doctor").await.out;
        assert!(!said.contains("out of reach"), "{said}");
    });
}

#[test]
fn gate_of_a_pruned_region_is_reported_until_an_undo() {
    story(async || {
        let country = Country::with_slots(2).start().await;
        let gate = country.gate(0);
        run("pool close ent --reason Night").await;
        until("no slots", async || {
            report("pool show ent").await["held"] == 0
        })
        .await;
        let file = run("export").await.replace(REGION, "caen");
        // No command removes the region of a gate that the cluster hears.
        gate.set_frozen(true);
        let pruned = preau_with("apply -f - --prune", &file).await;
        gate.set_frozen(false);
        assert!(pruned.err.contains("has 1 front-end connected"), "{pruned}");
        pruned.ok();
        gate.wait_until_unready().await;
        wait_for_finding("the budget lacks its region").await;
        run("budget undo").await;
        run("pool open ent").await;
        gate.wait_until_ready().await;
        wait_for_health().await;
    });
}

/// Checks that time without a gate doesn't count against the first in line. The outage is longer
/// than the two minutes after which the queue moves on without a silent user.
async fn first_in_line_outlasts(outage: impl AsyncFnOnce(&Gate)) {
    let country = Country::with_slots(1).start().await;
    let gate = country.gate(0);
    let [mut seated, mut first] = fill(gate.port()).await;
    pass(3).await;
    outage(gate).await;
    gate.wait_until_ready().await;
    seated.reconnect();
    first.reconnect();
    let mut newcomer = gate.user();
    newcomer.queue().await;
    seated.leave().await;
    for _ in 0..4 {
        pass(1).await;
        assert_eq!(newcomer.state().await, "waiting");
    }
    first.wait_for_state("seated").await;
}

#[test]
fn first_in_line_outlasts_a_crash() {
    story(async || {
        first_in_line_outlasts(async |gate| {
            gate.kill();
            pass(130).await;
            gate.start();
        })
        .await;
    });
}

#[test]
fn first_in_line_outlasts_a_stop() {
    story(async || {
        first_in_line_outlasts(async |gate| {
            gate.stop().await;
            pass(130).await;
            gate.start();
        })
        .await;
    });
}

#[test]
fn first_in_line_outlasts_a_freeze() {
    story(async || {
        first_in_line_outlasts(async |gate| {
            gate.set_frozen(true);
            pass(130).await;
            gate.set_frozen(false);
        })
        .await;
    });
}

#[test]
fn first_in_line_outlasts_a_reboot() {
    story(async || {
        first_in_line_outlasts(async |gate| {
            gate.stop().await;
            pass(130).await;
            gate.reboot();
            gate.start();
        })
        .await;
    });
}

#[test]
fn first_in_line_outlasts_the_end_of_the_lease() {
    story(async || {
        first_in_line_outlasts(async |gate| {
            // The gate keeps places for 20 minutes, and the default lease lasts for 25.
            run("pool set ent --ttl-ms 120000").await;
            pass(2).await;
            gate.kill();
            pass(130).await;
            gate.start();
        })
        .await;
    });
}

#[test]
fn pool_that_sets_only_max_s_has_an_idle_limit_and_warns_its_users() {
    story(async || {
        let country = Country::with_slots(1)
            .pool("session = { max_s = 200 }")
            .settings("grace_s = 0")
            .start()
            .await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        let poll = pupil.get("/preau/turn", &[]).await.unwrap().json();
        assert!(poll["idle_left_s"].is_u64(), "{poll}");
        pass(95).await;
        assert_eq!(pupil.state().await, "seated");
        pupil.wait_for_state("ending").await;
        let rules = report("pool show ent").await["rules"].take();
        assert_eq!([&rules["idle_s"], &rules["warning_s"]], [1_200, 100]);
    });
}

#[test]
fn running_gate_keeps_its_region_and_its_slots() {
    story(async || {
        let _country = Country::with_slots(1).start().await;
        run("pool close ent --reason Night").await;
        let renamed = run("export").await.replace(REGION, "caen");
        for (command, input) in [
            ("apply -f - --prune", &*renamed),
            ("region remove ent normandie", ""),
            ("pool remove ent", ""),
            ("holder remove gate-0 --stopped", ""),
        ] {
            let ran = preau_with(command, input).await;
            assert!(ran.code == 1 && ran.err.contains("is running"), "{ran}");
        }
    });
}

#[test]
fn waits_show_while_the_gate_is_ahead_of_a_node_that_was_down() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        run("pool pause ent --reason travaux").await;
        pass(2).await;
        country.gate(0).kill();
        country.cluster.kill(1);
        pass(20).await;
        country.cluster.spawn(1);
        country.gate(0).start();
        country.gate(0).wait_until_ready().await;
        country.gate(0).user().queue().await;
        pass(10).await;
        let region = report(&format!("region show {POOL} {REGION}")).await;
        let longest_s = region["queues"][0]["longest_wait_s"].as_u64();
        assert!(longest_s > Some(0), "{region}");
    });
}
