//! Gates and nodes are killed while some users are in and others wait.

use std::time::Duration;

use futures_util::future::join_all;
use preau::crowd::Crowd;
use simulation::country::{Country, pass, story};
use testkit::until;
use testkit::user::{BROWSER, User};
use tokio::time::sleep;

use crate::crowds::{check, crowd};

#[test]
#[ignore = "long: a crowd"]
fn no_user_loses_a_place_when_the_gate_the_leader_or_all_nodes_are_killed() {
    story(async || {
        let country = Country::with_slots(40).nodes(3).start().await;
        let cluster = &country.cluster;
        let crowd = crowd(country.gate(0), 280, 40.0, [1, 3]);
        let crowd = Crowd { pages: 4, ..crowd }.start().unwrap();
        until("a queue", async || crowd.tally().waiting > 20).await;

        country.gate(0).restart().await;
        pass(3).await;
        let leader = cluster.leader().await;
        cluster.kill(leader);
        cluster.leader().await;
        cluster.spawn(leader);
        pass(3).await;
        cluster.kill_all();
        cluster.spawn_all().await;
        assert!(crowd.tally().waiting > 0);

        let tally = crowd.finish().await;
        // It takes time to elect a leader, and to ask about each ticket from before a restart.
        check(&country, &tally, 40, 12);
        for state in ["lost", "over"] {
            assert_eq!(tally.refused.get(state), None, "{:?}", tally.refused);
        }
        assert_eq!(
            country.portal.requests().sessions.len(),
            280,
            "some users had two sessions"
        );
    });
}

#[test]
fn users_who_were_in_keep_their_slots_even_if_waiting_users_poll_first() {
    story(async || {
        let country = Country::with_slots(4).start().await;
        let gate = country.gate(0);
        let (mut seated, mut waiting) = (gate.users::<4>(), gate.users::<4>());
        for user in &mut seated {
            user.get_in().await;
        }
        for user in &mut waiting {
            user.queue().await;
        }
        for nth in ["once", "twice"] {
            // The gate reports once per second who is in.
            pass(2).await;
            gate.restart().await;
            for _ in 0..20 {
                for state in join_all(waiting.iter_mut().map(User::state)).await {
                    let is_out = ["waiting", "checking", "unreachable"].contains(&&*state);
                    assert!(
                        is_out,
                        "a waiting user is {state} after the gate was killed {nth}"
                    );
                }
                sleep(Duration::from_millis(500)).await;
            }
            for user in &mut seated {
                assert_eq!(user.status("/", BROWSER).await, 200, "killed {nth}");
            }
            for user in &mut waiting {
                assert_eq!(user.state().await, "waiting", "killed {nth}");
            }
        }
    });
}

#[test]
fn gate_is_not_ready_after_another_one_has_taken_its_name() {
    story(async || {
        let country = Country::with_slots(4).gates(2).start().await;
        country.gate(1).rename("gate-0");
        country.gate(1).restart().await;
        country.gate(0).wait_until_unready().await;
    });
}
