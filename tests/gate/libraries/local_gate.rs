//! Portals that name no gate, and so start that of their machine.

use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use axum::http::Method;
use futures_util::future::join_all;
use jiff::Timestamp;
use rustix::process::Signal;
use testkit::paths::{program, repository};
use testkit::site::{POOL, REGION};
use testkit::user::{BROWSER, attribute};
use testkit::{eventually, free_port, local_gates, number, until};
use tokio::time::sleep;

use super::KINDS;
use super::machine::{Machine, fill};
use super::pupil::{PAGE, Pupil, check_order, text};
use crate::connected_portal::{install, launch, portal_command, printed};
use crate::site::run;

const NOBODY: u32 = 65_534;

/// Queues one pupil of each portal, each in a second of their own.
async fn queue(ports: [u16; 5], prefix: &str) -> Vec<Pupil> {
    let mut waiting = Vec::new();
    for (kind, port) in KINDS.iter().zip(ports) {
        let mut pupil = Pupil::log_in(port, &format!("{prefix}-{kind}")).await;
        let page = pupil.get(PAGE).await;
        assert!(pupil.note_wait(&page), "{kind}: {page:?}");
        waiting.push(pupil);
        sleep(Duration::from_millis(1_100)).await;
    }
    waiting
}

#[tokio::test(flavor = "multi_thread")]
async fn sixteen_workers_get_one_private_gate_that_returns_its_slots_after_them() {
    let machine = Machine::start(1).await;
    let workers = Vec::from_iter((0..16).map(|_| {
        let mut attach = machine.attach();
        std::thread::spawn(move || run(&mut attach).unwrap())
    }));
    let mut found = Vec::from_iter(workers.into_iter().map(|it| it.join().unwrap()));
    found.dedup();
    assert_eq!(found.len(), 1, "{found:?}");
    let log = machine.file_of_gate("log");
    assert!(!log.with_extension("log.1").exists(), "two gates started");
    let dir = log.parent().unwrap().metadata().unwrap();
    assert_eq!(dir.mode() & 0o777, 0o700);
    until("the lease", async || machine.sessions().await == [0]).await;
    until("its return", async || machine.sessions().await.is_empty()).await;

    for (variable, value, said) in [
        ("PREAU_NODES", "", "set PREAU_NODES"),
        ("PREAU_NODES", "https://node", "https://node"),
        ("PREAU_TLS_CA", "ca.pem", "set PREAU_TLS_CERT"),
    ] {
        let error = run(machine.attach().env(variable, value)).unwrap_err();
        assert!(error.contains(said), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn guides_snippets_guard_a_portal_as_printed() {
    let Some(dir) = install().await else { return };
    let (machine, ports) = (Machine::start(1).await, KINDS.map(|_| free_port()));
    let guide = std::fs::read_to_string(repository().join("docs/src/how-to/connect.md"));
    let dir = printed(&dir, &machine.cluster, &guide.unwrap());
    let _portals = machine.portals(&dir, ports).await;
    let (seated, mut waiting) = (fill(ports).await, queue(ports, "late").await);
    // Every portal relays the waiting page.
    check_order(seated, &mut waiting, ports[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals, and waits for a lesson"]
async fn seats_and_places_outlast_a_reload_a_killed_gate_and_a_killed_leader() {
    let Some(dir) = install().await else { return };
    let (mut machine, ports) = (Machine::start(3).await, KINDS.map(|_| free_port()));
    let portals = machine.portals(&dir, ports).await;
    let (mut seated, mut waiting) = (fill(ports).await, queue(ports, "late").await);
    for pupil in &mut waiting {
        pupil.check_waits().await;
        let form = pupil.post(BROWSER).await;
        let poll = pupil.get(&attribute(&form, "data-ask")).await;
        assert!(text(&poll).contains(r#""state":"waiting""#), "{poll:?}");
    }

    portals[3].signal(Signal::HUP).unwrap();
    assert_eq!(machine.signal_gate(Signal::KILL), 1);
    let leader = machine.cluster.leader().await;
    machine.cluster.kill(leader);
    // The last one sends nothing before her logout.
    for pupil in &mut seated[..4] {
        pupil.check_is_in().await;
        pupil.outwait_cache().await;
        pupil.check_is_in().await;
        let poll = pupil.get("/preau/turn?look=1").await;
        assert!(text(&poll).contains(r#""state":"seated""#), "{poll:?}");
    }
    for pupil in &waiting {
        let port = pupil.user.port;
        until("the place", async || {
            pupil.reload(port).await == Err("waiting".into())
        })
        .await;
    }
    until("the count", async || machine.sessions().await == [5]).await;

    // A teacher goes first.
    let mut teacher = Pupil::log_in(ports[3], "prof-1").await;
    teacher.check_waits().await;
    until("the cluster knows of the teacher", async || {
        let region = machine.cluster.json(&["region", "show", POOL, REGION]);
        let queues = region["queues"].as_array().unwrap().iter();
        queues.map(|it| number(it, "waiting")).sum::<u64>() > waiting.len() as u64
    })
    .await;
    seated.pop().unwrap().get("/logout").await;
    teacher.await_turn(ports[3]).await;
    seated.push(teacher);
    check_order(seated, &mut waiting, ports[4]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals, and waits for a lesson"]
async fn link_of_a_lesson_passes_the_queue_at_each_portal_with_one_seat() {
    let Some(dir) = install().await else { return };
    let (machine, ports) = (Machine::start(1).await, KINDS.map(|_| free_port()));
    let _portals = machine.portals(&dir, ports).await;
    let (seated, waiting) = (fill(ports).await, queue(ports, "late").await);
    let begins = Timestamp::now() + Duration::from_secs(3);
    let at = begins.strftime("%FT%TZ");
    let set = format!("booking set {POOL} {REGION} latin --pass --slots 5 --at {at} --ends 15m");
    let code = machine.cluster.json(&Vec::from_iter(set.split(' ')))["code"].take();
    let form = format!("code={}", code.as_str().unwrap());
    for mut leaving in seated {
        leaving.get("/logout").await;
    }
    // The lesson begins, and the gate learns of it with its next renewal.
    sleep(Duration::from_secs(4)).await;
    for (nth, (kind, port)) in KINDS.iter().zip(ports).enumerate() {
        // Some open the link before their login.
        let name = format!("latin-{kind}");
        let mut pupil = Pupil::log_in(port, if nth % 2 == 0 { "0" } else { &name }).await;
        let mut path = "/preau/pass".to_owned();
        while path != "/" {
            let answer = pupil.send(Method::POST, &path, BROWSER, form.clone().into());
            let answer = answer.await;
            assert!(answer.status.is_redirection(), "{kind}: {answer:?}");
            path = answer.header("location").into();
        }
        pupil.get(&format!("/login?user={name}")).await;
        pupil.name = name;
        let page = pupil.get(PAGE).await;
        if pupil.note_wait(&page) {
            pupil.await_turn(port).await;
        }
    }
    until("the count", async || machine.sessions().await == [5]).await;
    assert_eq!(waiting[0].reload(ports[0]).await, Err("waiting".into()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts four portals, and outwaits an empty gate"]
async fn gate_stays_for_a_portal_that_has_had_no_request() {
    let Some(dir) = install().await else { return };
    // PHP runs nothing before its first request.
    let kinds = KINDS.into_iter().filter(|&it| it != "php");
    join_all(kinds.map(async |kind| {
        let machine = Machine::start(1).await;
        let _portal = machine.portal(&dir, (kind, free_port()), "").await;
        sleep(Duration::from_secs(8)).await;
        assert_eq!(machine.signal_gate(Signal::CONT), 1, "{kind}");
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts two portals, and outwaits their cache"]
async fn event_loops_serve_their_users_while_the_node_and_then_the_gate_is_silent() {
    let Some(dir) = install().await else { return };
    let (machine, kinds) = (Machine::start(1).await, ["wsgi", "asgi"]);
    let (mut portals, mut seated) = (Vec::new(), Vec::new());
    for portal in kinds.map(|it| (it, free_port())) {
        let mut command = machine.with_variables(portal_command(&dir, portal, "refuse"));
        command.env("WORKER_CLASS", "gevent").env("WORKERS", "1");
        portals.push(launch(command, portal, &machine.cluster.file(portal.0)).await);
        seated.push(Pupil::enter(portal.1, portal.0, portal.1).await);
    }
    machine.cluster.signal(1, Signal::STOP);
    join_all(seated.iter_mut().map(async |pupil| {
        pupil.outwait_cache().await;
        pupil.check_is_in().await;
    }))
    .await;
    machine.signal_gate(Signal::STOP);
    join_all(seated.iter_mut().map(async |pupil| {
        let mut newcomer = Pupil::log_in(pupil.user.port, "new").await;
        let seated = async {
            sleep(Duration::from_millis(200)).await;
            pupil.check_is_in().await;
        };
        tokio::select! {
            page = newcomer.get(PAGE) => panic!("the user who is in had to wait for {page:?}"),
            () = seated => {}
        }
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: needs root"]
async fn another_account_gets_its_own_gate_and_root_leaves_nothing_in_its_home() {
    if !rustix::process::geteuid().is_root() {
        return needs::skip("only root can act as two accounts".to_owned());
    }
    let (machine, home) = (Machine::start(1).await, tempfile::tempdir().unwrap());
    let (copy, of_root) = (home.path().join("preau"), home.path().join("tmp"));
    std::fs::copy(program(), &copy).unwrap();
    std::fs::create_dir(&of_root).unwrap();
    std::os::unix::fs::chown(home.path(), Some(NOBODY), Some(NOBODY)).unwrap();
    let [socket, other] = [0, NOBODY].map(|account| {
        let mut command = machine.with_variables(Command::new(&copy));
        command
            .env("XDG_STATE_HOME", home.path())
            .env("TMPDIR", &of_root);
        let found = run(command
            .args(["gate", "attach", "--output=json"])
            .uid(account)
            .gid(account));
        let found: serde_json::Value = serde_json::from_str(&found.unwrap()).unwrap();
        PathBuf::from(found["socket"].as_str().unwrap())
    });
    for state in [home.path(), &of_root] {
        local_gates::signal(state, Signal::KILL);
    }
    assert!(socket.starts_with(&of_root), "{socket:?}");
    assert_eq!(other.ancestors().nth(2), Some(home.path()));
    let mut list = Command::new("ls");
    list.arg(socket).env("LC_ALL", "C");
    let refusal = run(list.uid(NOBODY).gid(NOBODY)).unwrap_err();
    assert!(refusal.contains("Permission denied"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Tomcat"]
async fn portal_below_a_path_has_the_waiting_page_there() {
    let Some(dir) = install().await else { return };
    let (machine, port) = (Machine::start(1).await, free_port());
    let _tomcat = machine.portal(&dir, ("java", port), "/ent").await;
    machine
        .cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    let mut browser = testkit::user::User::new(port);
    browser.open("/ent/login?user=a").await;
    let wait_path = eventually("the pause", async || {
        browser.open("/ent/logout").await;
        browser.open("/ent/login?user=a").await;
        let next = browser.open("/ent/course").await;
        next.starts_with("/ent/preau/")
            .then_some(next)
            .ok_or(String::new())
    });
    let wait_path = wait_path.await;
    let page = browser.get(&wait_path, BROWSER).await.unwrap();
    machine.cluster.run(&["pool", "open", POOL]);
    let poll = attribute(&page, "data-ask");
    until("the turn", async || {
        sleep(Duration::from_millis(500)).await;
        browser.open(&poll).await.contains(r#""state":"seated""#)
    })
    .await;
    let back = browser.open(&attribute(&page, "data-to")).await;
    assert_eq!(back, "/ent/course");
    assert_eq!(browser.open(&back).await, "page of a");
}
