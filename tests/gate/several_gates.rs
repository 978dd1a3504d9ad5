//! Any of three gates serves any user, whatever happens to the others.

use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::{Cluster, eventually};
use tokio::time::{Instant, sleep};

use crate::full::{Full, SETTINGS, SLOTS};
use crate::portal::id;
use crate::proxy_process::Proxy;
use crate::site::{IDENTITY_HEADER, IDENTITY_SECRET, POOL, Site};
use crate::user::{APP, BROWSER, IMAGE, User};

/// Returns a waiting user's status, as the API has it.
async fn ticket(user: &mut User) -> Value {
    let bearer = format!("Bearer {}", user.token.clone().unwrap());
    let headers = [("authorization", bearer.as_str())];
    let answer = user.get("/preau/v1/ticket", &headers).await.unwrap();
    serde_json::from_slice(&answer.body).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for several renewals"]
async fn any_gate_serves_any_user_and_a_logout_counts_at_all_of_them() {
    let mut full = Full::start().await;
    let ports = full.ports.clone();
    let prefetch = [BROWSER, &[("sec-purpose", "prefetch")]].concat();
    for &port in &ports {
        for (user, status) in [(&full.seated[0], 200), (&full.waiting[0], 503)] {
            let answer = user.clone().at(port).get("/next", &prefetch).await;
            assert_eq!(answer.unwrap().status, status);
        }
    }
    full.check_unnoticed(12).await;

    let mut last = User::new(ports[0]);
    last.queue().await;
    for &port in &ports {
        eventually("the region's whole queue", || async {
            let ahead = ticket(last.clone().at(port)).await["ahead"].take();
            (ahead == SLOTS).then_some(()).ok_or(ahead.to_string())
        })
        .await;
    }

    // A browser leaves out its cookie for some parts of a page.
    let agent = ("user-agent", "a browser of its own");
    let page = full.seated[0]
        .at(ports[0])
        .get("/", &[BROWSER[0], BROWSER[1], agent])
        .await;
    assert_eq!(page.unwrap().status, 200);
    let manifest = [
        ("sec-fetch-dest", "manifest"),
        ("sec-fetch-mode", "cors"),
        agent,
    ];
    let manifest = [&manifest[..], &[("sec-fetch-site", "same-origin")]].concat();
    let part = User::new(ports[1]).get("/app.json", &manifest).await;
    assert_eq!(part.unwrap().status, 200);

    full.site
        .cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    last.wait_for_state("paused").await;
    for _ in 0..3 {
        full.visit().await;
    }
    for (nth, mut user) in full.seated.drain(..3).enumerate() {
        let mut copy = user.clone();
        user.at(ports[nth / 2]).leave().await;
        for &port in &ports {
            assert_eq!(
                copy.at(port).get("/logo.png", IMAGE).await.unwrap().status,
                429
            );
            assert_eq!(copy.state().await, "over");
        }
    }
    full.site.cluster.run(&["pool", "open", POOL]);
    last.leave().await;
    full.check_all_slots_move().await;

    for bytes in [0, 100, 100_000] {
        let body = Bytes::from(vec![0; bytes]);
        let answer = User::new(ports[0])
            .send(Method::POST, "/preau/peer", &[], body)
            .await;
        // The gate may close the connection before it has got all of a long body.
        assert!(answer.map_or(bytes > 100, |answer| answer.status == 403));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_person_or_an_app_has_one_place_whichever_gates_they_reach() {
    let settings = format!("credentials = [{{ header = 'x-api-key' }}]\n{SETTINGS}");
    let site = Site::start_with(Cluster::start(1).await, "", &settings, 200, 3).await;
    let ports: Vec<u16> = site.gates().iter().map(|gate| gate.port).collect();
    site.wait_until_met().await;
    let login = |who: usize| {
        let claims = json!({ "sub": format!("pupil-{who}"), "exp": 4_000_000_000_u64 });
        testkit::jwt::by_secret(IDENTITY_SECRET, None, &claims)
    };
    let open = async |user: &mut User, login: &str| {
        let headers = [BROWSER[0], BROWSER[1], (IDENTITY_HEADER, login)];
        for _ in 0..2 {
            assert_eq!(user.get("/", &headers).await.unwrap().status, 200);
        }
        id(user.token.as_deref().unwrap())
    };
    for who in 0..4 {
        let (login, mut devices) = (
            login(who),
            Vec::from_iter(ports.iter().map(|&at| User::new(at))),
        );
        // One device has a session of its own before the login.
        devices[who % 3].get_in().await;
        if who >= 2 {
            open(&mut devices[(who + 1) % 3], &login).await;
        }
        join_all(devices.iter_mut().map(|device| open(device, &login))).await;
        // If another device logs in first, the person has two sessions until the next pull.
        eventually("the devices share a session", async || {
            let ids = join_all(devices.iter_mut().map(|device| open(device, &login))).await;
            (ids == [ids[0]; 3]).then_some(()).ok_or(format!("{ids:?}"))
        })
        .await;

        let key = format!("app-{who}");
        for &port in ports.iter().cycle().take(6) {
            let answer = User::new(port)
                .get("/api", &[APP[0], ("x-api-key", &key)])
                .await;
            assert_eq!(answer.unwrap().status, 200);
        }
    }
    // Four people and four apps.
    site.wait_for_sum("in_use_slots", 8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits until a gate counts as silent"]
async fn users_behind_nginx_outlast_stopped_and_killed_gates() {
    outlast_gates(Proxy::Nginx).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits until a gate counts as silent"]
async fn users_behind_haproxy_outlast_stopped_and_killed_gates() {
    outlast_gates(Proxy::Haproxy).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts ten proxies"]
async fn each_proxy_balances_between_the_gates_and_passes_over_one_out_of_service() {
    let mut full = Full::start().await;
    let mut running = Vec::new();
    for proxy in Proxy::all() {
        if let Some(binary) = proxy.find_or_skip().await {
            running.push((proxy, proxy.start(&binary, &full.site).await));
        }
    }
    for (proxy, process) in &running {
        let before = full.answers().await;
        full.ports = vec![process.port];
        full.check_unnoticed(2).await;
        let after = full.answers().await;
        let all_serve = (0..3).all(|nth| after[nth] >= before[nth] + SLOTS as u64 / 2);
        assert!(all_serve, "{proxy:?}: {before:?}, then {after:?}");
    }
    full.site.kill_gate(1);
    full.waiting.clear();
    for is_running in [false, true] {
        if is_running {
            // With other keys the gate stays out of service, but accepts connections.
            full.site.give_other_keys(1);
            std::fs::remove_file(full.site.cluster.file("gate-1.lease")).unwrap();
            full.site.spawn_gate(1);
        }
        // Envoy goes by its health checks.
        sleep(Duration::from_secs(3)).await;
        for (proxy, process) in &running {
            println!("{proxy:?}");
            full.ports = vec![process.port];
            full.check_unnoticed(2).await;
        }
    }
}

async fn outlast_gates(proxy: Proxy) {
    let Some(binary) = proxy.find_or_skip().await else {
        return;
    };
    let mut full = Full::start().await;
    let running = proxy.start(&binary, &full.site).await;
    full.ports = vec![running.port];
    full.check_unnoticed(12).await;

    full.under_load(async |site| {
        for nth in 0..3 {
            site.stop_gate(nth).await;
            site.spawn_gate(nth);
            site.wait_until_ready(nth).await;
            // The balancer has to notice that the gate is back.
            sleep(Duration::from_secs(3)).await;
        }
    })
    .await;
    assert_eq!(full.site.cluster.leases(POOL).await.len(), 3);

    // The gate that has restarted first has inherited the most.
    full.site.kill_gate(0);
    full.outlast_silence().await;
    full.under_load(async |site| site.stop_gate(1).await).await;
    full.wait_for_peers(2, 0).await;
    full.check_unnoticed(3).await;
    full.check_all_slots_move().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits until a gate counts as silent"]
async fn frozen_gate_without_a_fence_keeps_its_slots_and_lets_no_extra_user_in_when_it_wakes() {
    let (cluster, settings) = (
        Cluster::start(1).await,
        format!("fencing = false\n{SETTINGS}"),
    );
    let mut full = Full::at(Site::start_with(cluster, "", &settings, SLOTS, 3).await).await;
    full.check_unnoticed(3).await;
    let all = full.ports.clone();
    full.site.signal_gate(0, Signal::STOP);
    full.ports.remove(0);

    // The frozen gate still has these seats, so their slots must not go to waiting users.
    let mut gone: Vec<User> = full.seated.drain(..6).collect();
    for user in &gone {
        user.clone().at(all[1]).leave().await;
    }
    full.outlast_silence().await;

    full.site.signal_gate(0, Signal::CONT);
    full.ports = all.clone();
    let end = Instant::now() + Duration::from_secs(20);
    let mut is_full_again = 0;
    while is_full_again < 6 {
        let states = full.visit().await;
        let mut entered = states.iter().filter(|state| *state == "seated").count();
        is_full_again += usize::from(entered == gone.len());
        for user in &mut gone {
            let pages = all
                .iter()
                .map(async |&at| user.clone().at(at).get("/a.png", IMAGE).await);
            let pages = join_all(pages).await.into_iter();
            entered += usize::from(pages.flatten().any(|page| page.status == 200));
        }
        assert!(
            entered <= gone.len(),
            "{entered} users on {} slots",
            gone.len()
        );
        assert!(Instant::now() < end, "{states:?}");
        sleep(Duration::from_millis(300)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: gates stop and start"]
async fn last_gate_to_stop_keeps_all_slots_for_its_next_start() {
    let mut full = Full::start().await;
    full.check_unnoticed(3).await;
    stop_all_and_start_the_last(&mut full.site).await;
    for user in full.seated.iter_mut().take(SLOTS / 3) {
        let page = user.at(full.ports[2]).get("/", BROWSER).await;
        assert_eq!(page.unwrap().status, 200);
    }
    // The other users come back later, with the seats of gates that no longer exist.
    for nth in 0..2 {
        full.site.spawn_gate(nth);
        full.site.wait_until_ready(nth).await;
    }
    for nth in 0..3 {
        full.wait_for_peers(nth, 2).await;
    }
    full.check_unnoticed(3).await;

    // The last gate also serves all users by itself.
    stop_all_and_start_the_last(&mut full.site).await;
    full.ports = vec![full.ports[2]];
    full.check_unnoticed(2).await;
}

async fn stop_all_and_start_the_last(site: &mut Site) {
    for nth in 0..3 {
        site.stop_gate(nth).await;
    }
    let leases = site.cluster.leases(POOL).await;
    assert_eq!(
        Vec::from_iter(leases.iter().map(|it| it.slots)),
        [SLOTS as u64]
    );
    site.spawn_gate(2);
    site.wait_until_ready(2).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: gates stop and start"]
async fn killed_gate_is_replaced_without_its_disk() {
    let mut full = Full::start().await;
    full.check_unnoticed(3).await;
    full.site.replace_gate(0).await;
    full.site.wait_until_ready(0).await;
    for user in &full.waiting {
        user.wait_for_state("waiting").await;
    }
    full.check_unnoticed(6).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: gates stop and start"]
async fn gate_that_restarts_while_the_cluster_is_away_lets_its_users_in_at_once() {
    let mut full = Full::start().await;
    full.check_unnoticed(3).await;
    full.site.cluster.kill(1);
    for nth in 0..3 {
        // The first gate has yet to notice the outage, and must not begin to hand over.
        match nth {
            0 => full.site.stop_gate(nth).await,
            _ => full.site.kill_gate(nth),
        }
        full.site.spawn_gate(nth);
        full.site.wait_until_ready(nth).await;
        for other in 0..3 {
            full.wait_for_peers(other, 2).await;
        }
        full.check_unnoticed(3).await;
    }

    // No copy is left, and no gate has ever answered this process.
    (0..3).for_each(|nth| full.site.kill_gate(nth));
    (0..3).for_each(|nth| full.site.spawn_gate(nth));
    for nth in 0..3 {
        full.site.wait_until_ready(nth).await;
    }
    full.check_unnoticed(3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: queues 1,500 users"]
async fn user_far_from_their_turn_keeps_one_place_at_any_gate_and_none_after_leaving() {
    const AHEAD: u64 = 1_500;
    let (cluster, settings) = (
        Cluster::start(1).await,
        "[limits.rates]\naddress_burst = 9_000",
    );
    let site = Site::start_with(cluster, "", settings, 1, 2).await;
    site.wait_until_met().await;
    let ports = [0, 1].map(|nth| site.gate(nth).port);
    User::new(ports[0]).get_in().await;
    let mut user = User::new(ports[0]);
    for _ in 0..AHEAD {
        user.token = None;
        user.queue().await;
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    user.token = None;
    user.queue().await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let bearer = format!("Bearer {}", user.token.as_deref().unwrap());
    let ask = async |port| {
        let (mut app, headers) = (User::new(port), [("authorization", bearer.as_str())]);
        let answer = app.get("/preau/v1/ticket", &headers).await.unwrap();
        serde_json::from_slice::<serde_json::Value>(&answer.body).unwrap()
    };
    for port in ports {
        assert_eq!(ask(port).await["ahead"], AHEAD);
    }
    user.leave().await;
    for port in ports {
        eventually("no place", || async {
            let status = ask(port).await;
            (status["state"] == "lost")
                .then_some(())
                .ok_or(status.to_string())
        })
        .await;
    }
}
