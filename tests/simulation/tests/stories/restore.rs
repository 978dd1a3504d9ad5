//! Nodes lose their data for good while users are in.

use preau::crowd::Crowd;
use simulation::country::{Cluster, Country, pass, preau_as, report, run, story};
use testkit::until;
use testkit::user::{BROWSER, User};

use crate::crowds::{check, crowd};

#[test]
#[ignore = "long: a crowd"]
fn every_ticket_is_honoured_when_all_nodes_are_restored_from_a_backup_under_load() {
    story(async || {
        let country = Country::with_slots(40).nodes(3).gates(2).start().await;
        let crowds = country.all::<2>().map(|gate| {
            let crowd = crowd(gate, 80, 20.0, [8, 12]);
            Crowd { pages: 8, ..crowd }.start().unwrap()
        });
        pass(4).await;
        run("backup ent.backup").await;
        // The backup is older than the newest leases.
        pass(2).await;

        country.cluster.lose_all_data().await;
        run("restore ent.backup").await;
        let tallies = crowds.each_ref().map(|it| it.tally());
        assert!(tallies[0].inside + tallies[1].inside > 20);
        assert!(tallies.iter().all(|it| it.waiting > 10));
        for crowd in crowds {
            let tally = crowd.finish().await;
            // Without nodes, each gate admits its own users.
            check(&country, &tally, 40, 20);
            assert_eq!(tally.refused, Default::default());
        }
        assert_eq!(
            country.portal.requests().sessions.len(),
            160,
            "some users had two sessions"
        );
    });
}

/// Returns the slots that another front-end gets if it asks for two.
async fn slots_for_another() -> u64 {
    let line = "lease take ent normandie other --wanted 2 --output json";
    testkit::number(&preau_as("gate", line).await.json(), "slots")
}

async fn full_portal() -> (Country, [User; 2]) {
    let country = Country::with_slots(2).start().await;
    let mut users = country.gate(0).users();
    for user in &mut users {
        user.get_in().await;
    }
    (country, users)
}

/// Replaces the cluster by an empty one, and loads the budget as a job does.
async fn lose_data_and_apply(country: &Country) {
    country.cluster.lose_all_data().await;
    run("access grant gate front-end").await;
    run("apply -f budget.toml").await;
}

/// Checks that the gate keeps its users, and that another front-end gets none of their slots.
async fn check_within_budget(users: &mut [User]) {
    assert_eq!(slots_for_another().await, 0);
    until("the gate's slots", async || {
        let holders = report("holder list").await;
        let mut holders = holders["holders"].as_array().unwrap().iter();
        holders.any(|it| it["holder"] == "gate-0" && it["slots"] == 2)
    })
    .await;
    for user in users {
        assert_eq!(user.status("/", BROWSER).await, 200);
    }
}

#[test]
fn plain_apply_after_the_loss_of_all_data_hands_out_no_slot_that_is_in_use() {
    story(async || {
        let (country, mut users) = full_portal().await;
        lose_data_and_apply(&country).await;
        check_within_budget(&mut users).await;
    });
}

#[test]
fn pool_recovers_when_its_first_gate_calls_only_after_the_apply() {
    story(async || {
        let (country, mut users) = full_portal().await;
        country.gate(0).set_frozen(true);
        lose_data_and_apply(&country).await;
        country.gate(0).set_frozen(false);
        until("the recovery", async || {
            run("audit").await.contains("recover")
        })
        .await;
        check_within_budget(&mut users).await;
    });
}

#[test]
fn plain_apply_on_a_new_node_at_another_address_lets_no_further_user_in() {
    story(async || {
        let (country, mut users) = full_portal().await;
        country.cluster.kill_all();
        Cluster::start(2..=2).await;
        run("access grant gate front-end").await;
        run("apply -f budget.toml").await;
        assert_eq!(slots_for_another().await, 0);
        for user in &mut users {
            assert_eq!(user.status("/", BROWSER).await, 200);
        }
    });
}
