//! The record of a session outlasts its gate, and crosses cuts and delays.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use rustix::process::Signal;
use testkit::network::{Links, NODES, Proxies};
use testkit::{Cluster, eventually};
use tokio::time::{sleep, sleep_until};

use crate::chaos::Fault;
use crate::connected_portal::{PORTAL, SECRET, settings};
use crate::portal::id;
use crate::session_api::{acquire, call, get_in, post, release};
use crate::site::{POOL, Site, caller, server};

async fn start(pool: &str) -> (Site, Proxies) {
    let (mut cluster, proxies) = (Cluster::start(1).await, Proxies::new(Links::new(1)));
    cluster.move_behind(&proxies).await;
    let settings = format!(
        "drain_s = 0\n{}",
        settings(&cluster, "", &[("portal", PORTAL.into())])
    );
    let mut site = Site::prepare(cluster, pool, &settings, 5_000, 3).await;
    site.start_gates_behind(&proxies).await;
    site.wait_until_met().await;
    (site, proxies)
}

async fn start_paused() -> (Site, Proxies) {
    let (site, proxies) = start("").await;
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    sleep(Duration::from_secs(3)).await;
    (site, proxies)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for an idle limit"]
async fn silent_users_slots_free_on_time_after_their_gates_stop_or_die() {
    let (mut site, _proxies) = start("[pool.session]\nidle_s = 30").await;
    tokio::join!(get_in(&site, 0, "ana"), get_in(&site, 1, "bob"));
    let began = Instant::now();
    let at = |second| sleep_until((began + Duration::from_secs(second)).into());
    at(8).await;
    site.stop_gate(0).await;
    sleep(Duration::from_secs(2)).await;
    site.kill_gate(1);
    at(26).await;
    assert_eq!(site.metric_at(2, "in_use_slots").await, Some(2));
    at(34).await;
    assert_eq!(site.metric_at(2, "in_use_slots").await, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: cuts and delays"]
async fn release_ends_its_own_session_across_a_cut_and_never_the_next() {
    let (mut site, proxies) = start("").await;
    let session = |answer: serde_json::Value| id(answer["token"].as_str().unwrap());
    get_in(&site, 0, "ana").await;
    release(&site, 0, "ana").await;

    // No copy has this session, and the other gates have given up on its gate.
    Fault::Unreachable(0)
        .inject(&mut site, &proxies.links)
        .await;
    get_in(&site, 0, "bob").await;
    sleep(Duration::from_millis(2_200)).await;
    tokio::join!(release(&site, 1, "bob"), async {
        sleep(Duration::from_millis(500)).await;
        proxies.links.heal();
    });
    site.wait_for_sum("in_use_slots", 0).await;

    let first = session(get_in(&site, 0, "eve").await);
    sleep(Duration::from_millis(500)).await;
    proxies.links.block(caller(1), server(0));
    release(&site, 1, "eve").await;
    site.wait_for_sum("held_slots", 1).await;
    let next = session(get_in(&site, 0, "eve").await);
    assert_ne!(next, first);
    proxies.links.heal();
    site.wait_for_sum("held_slots", 0).await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(session(acquire(&site, 2, "eve").await), next);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: cuts and delays"]
async fn acquire_after_a_release_across_a_short_cut_begins_a_new_session_at_any_gate() {
    let (mut site, proxies) = start("").await;
    let session = |answer: serde_json::Value| id(answer["token"].as_str().unwrap());
    for (gate, user) in ["ana", "bob", "eve"].into_iter().enumerate() {
        let first = session(get_in(&site, 0, user).await);
        sleep(Duration::from_secs(1)).await;
        Fault::Unreachable(0)
            .inject(&mut site, &proxies.links)
            .await;
        let again = async {
            release(&site, 1, user).await;
            session(get_in(&site, gate, user).await)
        };
        let (next, ()) = tokio::join!(again, async {
            sleep(Duration::from_millis(800)).await;
            proxies.links.heal();
        });
        assert_ne!(next, first);
        sleep(Duration::from_secs(1)).await;
        assert_eq!(session(acquire(&site, 2, user).await), next);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a gate dies and comes back"]
async fn every_release_succeeds_while_a_dead_gate_has_no_heir() {
    let (mut site, _proxies) = start("").await;
    get_in(&site, 0, "ana").await;
    release(&site, 0, "ana").await;
    site.kill_gate(0);
    get_in(&site, 1, "bob").await;
    // The first call repeats one whose answer was lost with the gate. The last user never came.
    let [ana, bob, eve] = ["ana", "bob", "eve"].map(|user| release(&site, 2, user));
    tokio::join!(ana, bob, eve);
    let session = |answer: serde_json::Value| id(answer["token"].as_str().unwrap());
    let next = session(get_in(&site, 1, "bob").await);
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    site.wait_for_sum("in_use_slots", 1).await;
    assert_eq!(session(acquire(&site, 0, "bob").await), next);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits until a gate has stepped aside"]
async fn touch_never_ends_a_user_who_has_entered_behind_a_cut() {
    let (mut site, proxies) = start("").await;
    get_in(&site, 0, "ana").await;
    Fault::Unreachable(0)
        .inject(&mut site, &proxies.links)
        .await;
    let seat = get_in(&site, 0, "bob").await;
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(12) {
        let touched = call(&site, 1, "Touch", serde_json::json!({ "users": ["bob"] })).await;
        assert_eq!(touched["ending"], serde_json::json!([]));
        sleep(Duration::from_millis(200)).await;
    }
    let session = |answer: serde_json::Value| id(answer["token"].as_str().unwrap());
    assert_eq!(session(acquire(&site, 1, "bob").await), session(seat));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: many users, and waits for a dead gate's heir"]
async fn dead_gate_gets_an_heir_while_more_of_its_users_are_active_than_a_renewal_can_name() {
    let (mut site, _proxies) = start("").await;
    let users = Vec::from_iter((0..1_200).map(|nth| format!("user-{nth}")));
    for some in users.chunks(100) {
        join_all(some.iter().map(|user| get_in(&site, 0, user))).await;
    }
    sleep(Duration::from_secs(2)).await;
    site.kill_gate(0);
    for (some, gate) in users.chunks(600).flat_map(|it| [(it, 1), (it, 2)]) {
        call(&site, gate, "Touch", serde_json::json!({ "users": some })).await;
    }
    eventually("an heir has all sessions", || async {
        let used = join_all([1, 2].map(|gate| site.metric_at(gate, "in_use_slots"))).await;
        used.contains(&Some(1_200))
            .then_some(())
            .ok_or(format!("{used:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits until a gate has stepped aside"]
async fn user_who_has_entered_behind_a_cut_never_has_to_wait_without_a_token() {
    let (mut site, proxies) = start("").await;
    get_in(&site, 0, "ana").await;
    Fault::Unreachable(0)
        .inject(&mut site, &proxies.links)
        .await;
    get_in(&site, 0, "bob").await;
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    // The other gates then hear of its new lease well before they get its last seats.
    let (gate, delay) = (caller(0)..=caller(0), Duration::from_millis(300));
    proxies.links.delay(gate, NODES, delay, Duration::ZERO);
    sleep(Duration::from_secs(3)).await;
    let (port, secret) = (site.gate(1).api_port, format!("portal-{SECRET}"));
    let first_answer = eventually("the gate can tell", || async {
        let answer = post(port, &secret, "Acquire", r#"{"user": "bob"}"#.into()).await;
        (answer.status == 200)
            .then_some(answer.body)
            .ok_or(answer.status.to_string())
    });
    let answer: serde_json::Value = serde_json::from_slice(&first_answer.await).unwrap();
    assert_eq!(answer["admitted"], true, "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: polls through a gate's stop"]
async fn waiting_users_without_tokens_keep_one_place_while_their_gate_stops() {
    let (site, _proxies) = start_paused().await;
    let users = Vec::from_iter((0..20).map(|nth| format!("user-{nth}")));
    let places_at = async |gate| {
        let answers = join_all(users.iter().map(|user| acquire(&site, gate, user))).await;
        Vec::from_iter(answers.iter().map(|it| id(it["token"].as_str().unwrap())))
    };
    let places = places_at(0).await;
    site.signal_gate(0, Signal::TERM);
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(4) {
        assert_eq!(places_at(1).await, places);
        assert_eq!(places_at(2).await, places);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: logouts through a gate's stop"]
async fn release_ends_a_place_that_is_on_its_way_to_another_gate() {
    let (site, proxies) = start_paused().await;
    let users = Vec::from_iter((0..200).map(|nth| format!("user-{nth}")));
    join_all(users.iter().map(|user| acquire(&site, 0, user))).await;
    // Logouts then reach the third gate before their users do.
    let (from, to) = (server(0)..=server(0), caller(2)..=caller(2));
    let delay = Duration::from_millis(200);
    proxies.links.delay(from, to, delay, Duration::ZERO);
    site.signal_gate(0, Signal::TERM);
    let releases = (0..).zip(&users[1..]).map(async |(nth, user)| {
        sleep(Duration::from_millis(10 * nth)).await;
        release(&site, 1, user).await;
    });
    join_all(releases).await;
    eventually("only the first user waits", || async {
        let waiting = join_all([1, 2].map(|gate| site.metric_at(gate, "queue_users"))).await;
        let is_one = waiting.contains(&Some(0)) && waiting.contains(&Some(1));
        is_one.then_some(()).ok_or(format!("{waiting:?}"))
    })
    .await;
}
