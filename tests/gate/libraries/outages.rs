//! While no gate answers, users stay in for as long as their slots are leased, and no longer.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use rustix::process::Signal;
use serde_json::json;
use testkit::paths::program;
use testkit::site::POOL;
use testkit::wall_clock::{FakeTime, set_offset};
use testkit::{Cluster, Process, eventually, free_port, releases, until, within};

use super::KINDS;
use super::machine::{Machine, fill};
use super::pupil::{PAGE, Pupil};
use crate::connected_portal::{install, launch, portal_command, settings, with_gates};
use crate::session_api::{self, call};
use crate::site::Site;

/// The shipped lifetime of a lease.
const LEASE_S: i64 = 1_500;
/// It has room for a cached verdict, a call and a probe that time out, and a slow machine.
const SHORT_S: u64 = 24;

/// Starts all portals, with a wall clock that follows the cluster's file `clock`.
async fn start_portals(
    cluster: &Cluster,
    ports: [u16; 5],
    command: impl Fn((&str, u16)) -> Command,
) -> Option<Vec<Process>> {
    let (fake_time, clock) = (FakeTime::or_skip()?, cluster.file("clock"));
    set_offset(&clock, 0).unwrap();
    let portals = KINDS.into_iter().zip(ports).map(async |portal| {
        let mut command = command(portal);
        fake_time.preload(&mut command, &clock);
        launch(command, portal, &cluster.file(&format!("{}.log", portal.0))).await
    });
    Some(join_all(portals).await)
}

async fn check_stay_in(seated: &mut [Pupil]) {
    join_all(seated.iter_mut().map(async |pupil| {
        pupil.outwait_cache().await;
        pupil.check_is_in().await;
    }))
    .await;
}

/// Fills a machine's slots, and freezes its gate. The portals then set their clocks back by 15 s.
async fn freeze(gate: &Path, limit: &str) -> Option<(Vec<Process>, Machine, Vec<Pupil>)> {
    let dir = install().await?;
    let (machine, ports) = (Machine::start(1).await, KINDS.map(|_| free_port()));
    let set = format!("pool set {POOL} {limit}");
    machine.cluster.operate(&set).await;
    let portals = start_portals(&machine.cluster, ports, |portal| {
        let mut command = machine.with_variables(portal_command(&dir, portal, "refuse"));
        command.env("PREAU_PROGRAM", gate).env("WORKERS", "1");
        command
    });
    let (portals, mut seated) = (portals.await?, fill(ports).await);
    for pupil in &mut seated {
        // The first word on work makes a call, so all verdicts are new.
        assert_eq!(pupil.get("/marks").await.status, 200);
    }
    assert_eq!(machine.signal_gate(Signal::STOP), 1);
    check_stay_in(&mut seated).await;
    set_offset(&machine.cluster.file("clock"), -15).unwrap();
    Some((portals, machine, seated))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals, and outwaits a lease"]
async fn users_of_a_frozen_gate_are_out_when_its_lease_ends() {
    let limit = format!("--ttl-ms {SHORT_S}000");
    let Some((_portals, machine, mut seated)) = freeze(&program(), &limit).await else {
        return;
    };
    let end = within(Duration::from_secs(2 * SHORT_S), "the end", async || {
        let leases = machine.sessions().await;
        leases.is_empty().then_some(()).ok_or(String::new())
    });
    end.await.unwrap();
    join_all(seated.iter_mut().map(async |pupil| {
        assert_eq!(pupil.get(PAGE).await.status, 503, "{}", pupil.name);
    }))
    .await;
    machine.signal_gate(Signal::CONT);
    for pupil in &mut seated {
        until("the return", async || pupil.get(PAGE).await.status == 200).await;
    }
}

/// Its verdicts end 15 s after the idle limit, whatever the lease.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts five portals, and outwaits an idle limit"]
async fn verdicts_of_older_releases_end_too() {
    let Some(release) = releases::of("0.7.0") else {
        return;
    };
    let frozen = freeze(&release.program, "--session-idle-s 12").await;
    let Some((_portals, _machine, mut seated)) = frozen else {
        return;
    };
    join_all(seated.iter_mut().map(async |pupil| {
        let end = within(Duration::from_secs(2 * SHORT_S), "the end", async || {
            let status = pupil.get(PAGE).await.status;
            (status == 503).then_some(()).ok_or(status.to_string())
        });
        end.await.unwrap();
    }))
    .await;
}

/// To a portal, a sleep of its machine is a jump of the wall clock alone.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn users_of_killed_gates_are_out_after_a_sleep_that_outlasts_the_lease() {
    let Some(dir) = install().await else { return };
    let (cluster, ports) = (Cluster::start(1).await, KINDS.map(|_| free_port()));
    let urls = ports.map(|port| format!("http://127.0.0.1:{port}"));
    let api = settings(&cluster, "", &Vec::from_iter(KINDS.into_iter().zip(urls)));
    let mut site = Site::start_with(cluster, "[pool.session]\nidle_s = 7200", &api, 5, 2).await;
    site.wait_until_met().await;
    let command = |portal: (&str, u16)| with_gates(&dir, &site, portal, "refuse");
    let Some(_portals) = start_portals(&site.cluster, ports, command).await else {
        return;
    };
    let (gate, all) = (site.gate(0).port, KINDS.iter().zip(ports));
    let mut seated = join_all(all.map(|(kind, port)| Pupil::enter(port, kind, gate))).await;
    (0..2).for_each(|nth| site.kill_gate(nth));

    let clock = site.cluster.file("clock");
    set_offset(&clock, LEASE_S - 200).unwrap();
    for pupil in &mut seated {
        // The first word on work makes a call, whatever the cache says.
        assert_eq!(pupil.get("/marks").await.status, 200, "{}", pupil.name);
        pupil.check_saves().await;
    }
    set_offset(&clock, LEASE_S).unwrap();
    for pupil in &mut seated {
        let name = pupil.name.clone();
        until(&name, async || pupil.get(PAGE).await.status == 503).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn verdict_ends_with_the_lease_or_with_the_session_if_that_is_sooner() {
    let site = session_api::start(4, "[pool.session]\nidle_s = 600", 2).await;
    let kept_s = async |gate, user: &str, at_work: bool| -> i64 {
        let request = json!({ "user": user, "unix_s": 0, "at_work": at_work });
        // A verdict is short until the gate's copy lists the seat.
        let kept_s = eventually("a lasting verdict", async || {
            let verdict = call(&site, gate, "Check", request.clone()).await;
            let proof = verdict["proof"]
                .as_str()
                .filter(|_| verdict["passes"] == true);
            let kept_s = proof.and_then(|it| it.split('~').nth(3)?.parse().ok());
            kept_s.filter(|&it| it >= 500).ok_or(verdict.to_string())
        });
        kept_s.await
    };
    // The second gate has only copies of the seats.
    for gate in 0..2 {
        let idle_s = kept_s(gate, "reader", false).await;
        assert!(idle_s <= 600, "{idle_s}");
        let lease_s = kept_s(gate, "writer", true).await;
        assert!(lease_s < LEASE_S, "{lease_s}");
    }
}
