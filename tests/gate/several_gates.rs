//! Real proxies balance between three gates, whatever happens to one of them.

use std::time::Duration;

use testkit::full::SLOTS;
use testkit::site::POOL;
use tokio::time::sleep;

use crate::full::Full;
use crate::proxy_process::Proxy;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits until a gate counts as silent"]
async fn users_behind_nginx_outlast_stopped_and_killed_gates() {
    outlast_gates(Proxy::Nginx).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits until a gate counts as silent"]
async fn users_behind_haproxy_outlast_stopped_and_killed_gates() {
    outlast_gates(Proxy::Haproxy).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts ten proxies"]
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
        full.users.ports = vec![process.port];
        full.users.check_unnoticed(2).await;
        let after = full.answers().await;
        let all_serve = (0..3).all(|nth| after[nth] >= before[nth] + SLOTS as u64 / 2);
        assert!(all_serve, "{proxy:?}: {before:?}, then {after:?}");
    }
    full.site.kill_gate(1);
    full.users.waiting.clear();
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
            full.users.ports = vec![process.port];
            full.users.check_unnoticed(2).await;
        }
    }
}

async fn outlast_gates(proxy: Proxy) {
    let Some(binary) = proxy.find_or_skip().await else {
        return;
    };
    let mut full = Full::start().await;
    let running = proxy.start(&binary, &full.site).await;
    full.users.ports = vec![running.port];
    full.users.check_unnoticed(12).await;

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
    full.users.outlast_silence().await;
    full.under_load(async |site| site.stop_gate(1).await).await;
    full.wait_for_peers(2, 0).await;
    full.users.check_unnoticed(3).await;
    full.users.check_all_slots_move().await;
}
