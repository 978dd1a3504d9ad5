//! Ordinary accidents of logs, signals and certificates.

use std::io::Write as _;
use std::process::Command;

use rustix::fs::{OFlags, fcntl_setfl};
use rustix::process::Signal;
use testkit::site::POOL;
use testkit::user::User;
use testkit::{Cluster, eventually};

use crate::connected_portal::is_installed;
use crate::site::{Site, run};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: three nodes and a gate restart"]
async fn nodes_and_gates_go_on_while_their_logs_reader_hangs_or_is_gone() {
    let mut site = Site::start_with(Cluster::start(3).await, "", "", 1, 1).await;
    let (reader, mut pipe) = std::io::pipe().unwrap();
    fcntl_setfl(&pipe, OFlags::NONBLOCK).unwrap();
    while pipe.write(b".").is_ok() {}
    fcntl_setfl(&pipe, OFlags::empty()).unwrap();
    let into_pipe = |command: &mut Command| {
        command.stderr(pipe.try_clone().unwrap());
    };
    for id in 1..=3 {
        site.cluster.kill(id);
        site.cluster.spawn_with(id, into_pipe);
    }
    site.kill_gate(0);
    site.spawn_gate_with(0, into_pipe);

    let mut reader = Some(reader);
    for capacity in ["2", "3"] {
        let raise = ["pool", "capacity", POOL, capacity];
        site.cluster.run_eventually(&raise).await;
        User::new(site.gate(0).port).get_in().await;
        reader.take();
    }
    let ports = site.cluster.admin_ports();
    for port in ports.into_iter().chain([site.gate(0).admin_port]) {
        eventually("a count of dropped lines", || async {
            let metrics = User::new(port).get("/metrics", &[]).await?.body;
            let metrics = String::from_utf8_lossy(&metrics);
            let mut lines = metrics.lines().filter(|line| line.starts_with("preau_"));
            let count = lines.find_map(|line| line.split_once("dropped_log_lines_total "));
            let is_counted = count.is_some_and(|(_, count)| !count.starts_with('0'));
            is_counted.then_some(()).ok_or(format!("{count:?}"))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_ends_no_process_and_a_renewed_certificate_is_served() {
    if !is_installed(&["curl"]) {
        return;
    }
    let mut site = Site::start_with(Cluster::start(3).await, "", "", 1, 1).await;
    let dir = site.cluster.file("https").display().to_string();
    let renew = || {
        let _ = std::fs::remove_dir_all(&dir);
        run(testkit::command().args(["cert", "ca", "--out", &dir])).unwrap();
        let new = ["cert", "new", "portal", "--node", "--host", "127.0.0.1"];
        run(testkit::command()
            .args(new)
            .args(["--ca", &dir, "--out", &dir]))
        .unwrap();
    };
    renew();
    let https = format!("[https]\ncert = '{dir}/portal.pem'\nkey = '{dir}/portal.key'\n");
    site.restart_with(0, |config| config + &https).await;
    let url = format!("https://127.0.0.1:{}/preau/turn", site.gate(0).port);
    let visit = || async {
        let authority = format!("{dir}/ca.pem");
        run(Command::new("curl").args(["-sS", "--noproxy", "*", "--cacert", &authority, &url]))
    };
    visit().await.unwrap();
    renew();
    eventually("the new certificate", visit).await;

    site.signal_gate(0, Signal::HUP);
    for id in 1..=3 {
        site.cluster.signal(id, Signal::HUP);
        eventually("a reload", || async {
            let log = site.cluster.log(id);
            log.contains("SIGHUP: reloading").then_some(()).ok_or(log)
        })
        .await;
    }
    visit().await.unwrap();
    site.cluster.wait_for_health().await;
}
