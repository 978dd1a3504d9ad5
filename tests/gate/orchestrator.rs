//! What Kubernetes and Compose do to nodes and gates: rolling restarts, and names that come late.

use std::process::Command;
use std::time::Duration;

use testkit::paths::{program, repository};
use testkit::without_settings;
use tokio::time::sleep;

use crate::full::Full;
use crate::proxy_process::{Proxy, ProxyProcess, on_path};
use crate::site::run;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: each gate drains for 7 s"]
async fn rolling_restart_behind_a_balancer_without_retries_loses_no_request() {
    let Some(haproxy) = Proxy::Haproxy.find_or_skip().await else {
        return;
    };
    let mut full = Full::start().await;
    let balancer = ProxyProcess::plain_haproxy(&haproxy, &full.site, "").await;
    for user in full.users.seated.iter_mut().chain(&mut full.users.waiting) {
        user.at(balancer.port);
    }
    full.under_load(async |site| {
        for nth in 0..3 {
            // HAProxy takes a server back after two checks, and trusts it fully after two more.
            sleep(Duration::from_secs(5)).await;
            site.stop_gate(nth).await;
            site.spawn_gate(nth);
            site.wait_until_ready(nth).await;
        }
    })
    .await;
    full.users.check_all_slots_move().await;
}

#[test]
#[ignore = "release: every look-up takes 5 s"]
fn nodes_and_gates_find_each_other_by_slow_late_and_failing_names() {
    let unshare = || {
        let mut command = without_settings(Command::new("unshare"));
        command.args([
            "--mount",
            "--net",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ]);
        command
    };
    if let Err(why) = on_path("ip").and(run(unshare().args(["python3", "--version"]))) {
        return needs::skip(why);
    }
    let script = repository().join("tests/gate/names.py");
    let (dir, mut python) = (tempfile::tempdir().unwrap(), unshare());
    python.arg("python3").arg(script).arg(program());
    run(python.current_dir(&dir)).unwrap_or_else(|why| panic!("{why}"));
}
