//! Tests of the harness itself, on which all other stories rely.

use std::process::Command;

use simulation::country::{Country, pass, preau, preau_with, report, run, set_clocks, story};
use testkit::until;

#[test]
fn commands_keep_their_streams_and_exit_codes() {
    story(async || {
        let _country = Country::with_slots(5).gates(0).start().await;
        let file = run("export").await.replace("capacity = 5", "capacity = 7");
        let applied = preau_with("apply -f -", &file).await;
        assert!(
            applied.code == 0 && applied.err.starts_with("changing cluster"),
            "{applied}"
        );
        assert_eq!(report("pool show ent").await["capacity"], 7);
        assert!(preau("pool show other").await.failed(1).contains("other"));
        assert!(preau("pool shwo").await.failed(2).contains("shwo"));
    });
}

#[test]
fn clocks_step_for_all_machines_and_no_lease_ages() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        run("pool pause ent --reason Works --until 2026-06-19T08:00:00Z").await;
        set_clocks("2026-06-19T08:00:00Z".parse().unwrap());
        until("the pause's end", async || {
            report("pool show ent").await["mode"] == "open"
        })
        .await;
        assert_eq!(pupil.state().await, "seated");
    });
}

#[test]
fn users_enter_at_two_gates_of_three_nodes() {
    story(async || {
        let country = Country::with_slots(4).nodes(3).gates(2).start().await;
        country.cluster.kill(country.cluster.leader().await);
        for gate in &country.gates {
            gate.user().get_in().await;
        }
        assert_eq!(country.portal.requests().sessions.len(), 2);
    });
}

/// The trace's hash covers the time and the bytes of everything on the network.
#[test]
#[ignore = "long: three runs of a story"]
fn story_takes_the_same_course_each_time_unless_its_seed_changes() {
    let traces = ["0..1", "0..1", "1..2"].map(|seeds| {
        let mut test = Command::new(std::env::current_exe().unwrap());
        test.args([
            "users_enter_at_two_gates_of_three_nodes",
            "--no-capture",
            "--include-ignored",
        ]);
        let said = testkit::Ran::with_input(test.env("STORY_SEEDS", seeds), "").ok();
        said.split_once("with trace ").unwrap().1[..16].to_owned()
    });
    assert_eq!(traces[0], traces[1]);
    assert_ne!(traces[0], traces[2]);
}

#[test]
#[should_panic(expected = "the story has failed")]
fn panic_of_any_task_fails_its_story() {
    story(async || {
        tokio::spawn(async { panic!("tokio would go on") });
        pass(1).await;
    });
}
