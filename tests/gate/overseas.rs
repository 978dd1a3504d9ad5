//! A full region works far from its cluster, with TLS and lost packets.

use std::time::{Duration, Instant};

use testkit::network::{Links, NODES, Proxies};
use testkit::site::{HIGH_RATES, POOL, PORTAL_URL};
use testkit::turnover::Turnover;
use testkit::user::User;
use testkit::within;
use tokio::time::sleep;

use crate::connected_portal::settings;
use crate::proxy_process::Proxy;
use crate::site::{Site, caller, secure_cluster};

const SLOTS: usize = 12;
const TTL: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: outlasts three leases"]
async fn full_region_starts_outlasts_its_leases_and_obeys_a_pause() {
    // One after the other, they would mostly sleep.
    let runtime = tokio::runtime::Handle::current();
    std::thread::scope(|scope| {
        for ms in [600, 1_200, 2_000] {
            let runtime = &runtime;
            scope.spawn(move || runtime.block_on(region_at(Duration::from_millis(ms))));
        }
    });
}

async fn region_at(round_trip: Duration) {
    let Some(haproxy) = Proxy::Haproxy.find_or_skip().await else {
        return;
    };
    let ((mut cluster, tls), proxies) = (secure_cluster(3).await, Proxies::new(Links::new(1)));
    cluster.move_behind(&proxies).await;
    let gates = caller(0)..=caller(1);
    for (from, to) in [(gates.clone(), NODES), (NODES, gates)] {
        proxies
            .links
            .delay(from.clone(), to.clone(), round_trip / 2, Duration::ZERO);
        proxies.links.lose(from, to, 2);
    }
    let api = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
    let pool = format!("ttl_ms = {}\n[pool.session]\nidle_s = 600", TTL.as_millis());
    let mut site = Site::prepare(
        cluster,
        &pool,
        &format!("{tls}{HIGH_RATES}\n{api}"),
        SLOTS,
        2,
    )
    .await;
    let began = Instant::now();
    site.spawn_gates_behind(&proxies);
    for gate in site.gates() {
        let ready = within(3 * TTL, "a ready gate", async || {
            let answer = User::new(gate.admin_port).get("/readyz", &[]).await?;
            (answer.status == 200)
                .then_some(())
                .ok_or(format!("{answer:?}"))
        });
        ready.await.unwrap();
    }
    let ready = began.elapsed();
    let leases =
        async || Vec::from_iter(site.cluster.leases(POOL).await.iter().map(|it| it.lease_id));
    let (first_leases, balancer) = (leases().await, Proxy::Haproxy.start(&haproxy, &site).await);
    let mut users = Turnover::start(
        &site.portal,
        balancer.port,
        site.api_ports(),
        2 * SLOTS as u64,
    );
    let began = Instant::now();
    sleep(3 * TTL).await;
    let mean = users.visits().mean_users(began + TTL, began + 3 * TTL);
    println!("{round_trip:?}: ready in {ready:.1?}, {mean:.1} of {SLOTS} slots in use");
    assert!(users.visits().longest_stall(began, began + 3 * TTL) < TTL);
    assert!(mean * 2.0 > SLOTS as f64);
    assert_eq!(site.cluster.findings(), Ok(vec![]), "{round_trip:?}");
    assert_eq!(users.take_harm(), (vec![], vec![]), "{round_trip:?}");

    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    // The next renewal, its answer, and the first page of the last user who was called.
    sleep(2 * round_trip + Duration::from_secs(3)).await;
    let paused = Instant::now();
    sleep(TTL / 2).await;
    assert_eq!(users.visits().admissions(paused, Instant::now()).len(), 0);
    assert!(users.visits().most_users() <= SLOTS);
    let (refused, told) = users.take_harm();
    let reads_pause = |it: &String| it.ends_with("a waiting user is paused");
    assert!(refused.is_empty(), "{refused:?}");
    assert!(!told.is_empty() && told.iter().all(reads_pause), "{told:?}");
    assert_eq!(leases().await, first_leases);
}
