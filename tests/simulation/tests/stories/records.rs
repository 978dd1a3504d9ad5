//! The record of a session survives its gate, network partitions and delays.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use serde_json::json;
use simulation::country::{Country, Gate, net, pass, run, story};
use testkit::site::PORTAL_SECRET;
use testkit::{eventually, until};
use tokio::time::sleep;
use tokio::time::{Instant, sleep_until};

async fn start() -> Country {
    Country::with_slots(5_000)
        .gates(3)
        .settings("drain_s = 0")
        .start()
        .await
}

async fn start_paused() -> Country {
    let country = start().await;
    run("pool pause ent --reason Test.").await;
    pass(3).await;
    country
}

pub fn session(answer: Value) -> u64 {
    testkit::portal::id(answer["token"].as_str().unwrap())
}

fn names(users: usize) -> Vec<String> {
    Vec::from_iter((0..users).map(|nth| format!("user-{nth}")))
}

async fn mend_after(ms: u64) {
    sleep(Duration::from_millis(ms)).await;
    net().mend();
}

#[test]
#[ignore = "long: 21 simulated minutes"]
fn silent_users_slots_free_on_time_after_their_gates_stop_or_die() {
    story(async || {
        let country = start().await;
        let [first, second, heir] = country.all();
        tokio::join!(first.get_in("ana"), second.get_in("bob"));
        let idle = Instant::now() + Duration::from_secs(1_200);
        pass(8).await;
        first.stop().await;
        pass(2).await;
        second.kill();
        sleep_until(idle - Duration::from_secs(4)).await;
        assert_eq!(heir.metric("in_use_slots").await, Some(2));
        // The copies round the last request up, by 5 % of the limit at most.
        sleep_until(idle + Duration::from_secs(64)).await;
        assert_eq!(heir.metric("in_use_slots").await, Some(0));
    });
}

#[test]
fn release_ends_its_own_session_across_a_cut_and_never_the_next() {
    story(async || {
        let country = start().await;
        let [own, other, third] = country.all();
        own.get_in("ana").await;
        own.release("ana").await;

        // No copy has this session, and the other gates have given up on its gate.
        country.block_calls_to(0);
        own.get_in("bob").await;
        sleep(Duration::from_millis(2_200)).await;
        tokio::join!(other.release("bob"), mend_after(500));
        country.wait_for_sum("in_use_slots", 0).await;

        let first = session(own.get_in("eve").await);
        sleep(Duration::from_millis(500)).await;
        net().block(other.machine(), own.machine());
        other.release("eve").await;
        country.wait_for_sum("held_slots", 1).await;
        let next = session(own.get_in("eve").await);
        assert_ne!(next, first);
        net().mend();
        country.wait_for_sum("held_slots", 0).await;
        pass(1).await;
        assert_eq!(session(third.acquire("eve").await), next);
    });
}

#[test]
fn acquire_after_a_release_across_a_short_cut_begins_a_new_session_at_any_gate() {
    story(async || {
        let country = start().await;
        let [own, other, third] = country.all();
        for (gate, user) in [(own, "ana"), (other, "bob"), (third, "eve")] {
            let first = session(own.get_in(user).await);
            pass(1).await;
            country.block_calls_to(0);
            let again = async {
                other.release(user).await;
                session(gate.get_in(user).await)
            };
            let (next, ()) = tokio::join!(again, mend_after(800));
            assert_ne!(next, first);
            pass(1).await;
            assert_eq!(session(third.acquire(user).await), next);
        }
    });
}

#[test]
fn every_release_succeeds_while_a_dead_gate_has_no_heir() {
    story(async || {
        let country = start().await;
        let [dead, other, third] = country.all();
        dead.get_in("ana").await;
        dead.release("ana").await;
        dead.kill();
        other.get_in("bob").await;
        // The first call repeats one whose answer was lost with the gate. The last user never came.
        join_all(["ana", "bob", "eve"].map(|user| third.release(user))).await;
        let next = session(other.get_in("bob").await);
        dead.start();
        dead.wait_until_ready().await;
        country.wait_for_sum("in_use_slots", 1).await;
        assert_eq!(session(dead.acquire("bob").await), next);
    });
}

#[test]
fn touch_never_ends_a_user_who_has_entered_behind_a_cut() {
    story(async || {
        let country = start().await;
        let [own, other, _] = country.all();
        own.get_in("ana").await;
        country.block_calls_to(0);
        let seat = own.get_in("bob").await;
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(12) {
            assert_eq!(other.touch(&["bob"]).await, json!([]));
            sleep(Duration::from_millis(200)).await;
        }
        assert_eq!(session(other.acquire("bob").await), session(seat));
    });
}

#[test]
fn dead_gate_gets_an_heir_while_more_of_its_users_are_active_than_a_renewal_can_name() {
    story(async || {
        let country = start().await;
        let [dead, second, third] = country.all();
        let users = names(1_200);
        for some in users.chunks(100) {
            join_all(some.iter().map(|user| dead.get_in(user))).await;
        }
        pass(2).await;
        dead.kill();
        for (some, gate) in users.chunks(600).flat_map(|it| [(it, second), (it, third)]) {
            gate.call("Touch", json!({ "users": some })).await;
        }
        until("an heir has all sessions", async || {
            country.metrics("in_use_slots").await.contains(&Some(1_200))
        })
        .await;
    });
}

#[test]
fn user_who_has_entered_behind_a_cut_never_has_to_wait_without_a_token() {
    story(async || {
        let country = start().await;
        let [own, other, _] = country.all();
        own.get_in("ana").await;
        country.block_calls_to(0);
        own.get_in("bob").await;
        run("pool pause ent --reason Test.").await;
        // The other gates then hear of its new lease well before they get its last seats.
        net().delay(own.machine(), 1, Duration::from_millis(300));
        pass(3).await;
        let answer = eventually("the gate can tell", async || {
            let answer = other
                .post(
                    PORTAL_SECRET,
                    "Acquire",
                    json!({ "user": "bob" }).to_string(),
                )
                .await;
            (answer.status == 200)
                .then(|| answer.json())
                .ok_or(answer.status.to_string())
        })
        .await;
        assert_eq!(answer["admitted"], true, "{answer}");
    });
}

#[test]
fn waiting_users_without_tokens_keep_one_place_while_their_gate_stops() {
    story(async || {
        let country = start_paused().await;
        let [stopping, second, third] = country.all();
        let users = names(20);
        let places_at = async |gate: &Gate| {
            let answers = join_all(users.iter().map(|user| gate.acquire(user))).await;
            Vec::from_iter(answers.into_iter().map(session))
        };
        let places = places_at(stopping).await;
        let polls = async {
            let began = Instant::now();
            while began.elapsed() < Duration::from_secs(4) {
                assert_eq!(places_at(second).await, places);
                assert_eq!(places_at(third).await, places);
                sleep(began.elapsed() / 10).await;
            }
        };
        tokio::join!(stopping.stop(), polls);
    });
}

#[test]
fn release_ends_a_place_that_is_on_its_way_to_another_gate() {
    story(async || {
        let country = start_paused().await;
        let [stopping, second, third] = country.all();
        let users = names(200);
        join_all(users.iter().map(|user| stopping.acquire(user))).await;
        // Logouts then reach the third gate before their users do.
        net().delay(
            stopping.machine(),
            third.machine(),
            Duration::from_millis(200),
        );
        let releases = (0..).zip(&users[1..]).map(async |(nth, user)| {
            sleep(Duration::from_millis(10 * nth)).await;
            second.release(user).await;
        });
        tokio::join!(stopping.stop(), join_all(releases));
        country.wait_for_sum("queue_users", 1).await;
    });
}
