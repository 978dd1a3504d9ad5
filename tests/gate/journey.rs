//! A pupil's whole journey through a full portal, behind the gate and through the PHP connector.
//! For each request, one pupil lets all limits of her session pass just before it.

use std::process::Command;
use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use testkit::paths::repository;
use testkit::site::{HIGH_RATES, LOG_OUT, PORTAL_URL, QUIZ, RULES};
use testkit::turnover::{EVERY, queue};
use testkit::user::{BROWSER, User};
use testkit::{Cluster, Process, free_port, releases, until};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::connected_portal::{is_installed, settings};
use crate::site::Site;

const PHP: &str = "deploy/libraries/php";
const LOG_IN: &str = "/login/index.php";
const JOURNEY: [(Method, &str); 10] = [
    (Method::GET, "/"),
    (Method::POST, LOG_IN),
    (Method::GET, "/mod/quiz/view.php"),
    (Method::POST, "/mod/quiz/startattempt.php"),
    (Method::GET, QUIZ),
    // In a second tab.
    (Method::GET, "/mod/quiz/view.php"),
    (Method::GET, "/mod/resource/view.php"),
    (Method::POST, "/mod/quiz/processattempt.php"),
    (Method::GET, "/mod/quiz/review.php"),
    (Method::GET, LOG_OUT),
];
const LIMITS: &str = "[pool.session]\nidle_s = 4\nmax_s = 4";
const PAST_LIMITS: Duration = Duration::from_secs(8);
const SLOTS: usize = 16;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: pupils queue several times"]
async fn no_clock_runs_for_a_pupil_who_is_kept_out_whenever_her_limits_pass() {
    if let Some(stops) = play("").await {
        assert!(stops.iter().all(|it| it != "login start "), "{stops:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: pupils queue several times"]
async fn work_arrives_once_even_if_the_session_ends_during_the_quiz() {
    if let Some(stops) = play("work_s = 2").await {
        assert!(stops.iter().any(|it| it == "login start "), "{stops:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a session to end"]
async fn portal_that_marks_no_start_takes_a_late_hand_in_after_an_earlier_result() {
    let guide = releases::file("0.3.0", "docs/src/how-to/connect.md");
    let old = releases::file("0.3.0", "deploy/connectors/php/src/Connector.php");
    let Some((guide, old)) = guide.zip(old).filter(|_| is_installed(&["php"])) else {
        return;
    };
    let block = guide.split("```").find(|it| it.contains("/mod/quiz/"));
    let lines = block.unwrap().replacen("php", "<?php", 1);
    for connector in [old, shipped("src/Connector.php")] {
        hand_in_after_an_earlier_result([lines.clone(), connector]).await;
    }
}

async fn hand_in_after_an_earlier_result(files: [String; 2]) {
    let cluster = Cluster::start(1).await;
    let api = settings(&cluster, "", &[("moodle", PORTAL_URL.into())]);
    let site = Site::start_with(cluster, LIMITS, &format!("grace_s = 2\n{api}"), 1, 1).await;
    let (port, _server) = moodle(&site, Some(files)).await;
    let headers = [BROWSER, &[("x-pupil", "lea")]].concat();
    let send = async |method, path| {
        let mut pupil = User::new(port);
        pupil
            .send(method, path, &headers, Bytes::new())
            .await
            .unwrap()
            .status
    };
    assert_eq!(send(Method::POST, LOG_IN).await, 200);
    until("the quiz", async || send(Method::GET, QUIZ).await == 200).await;
    assert_eq!(send(Method::GET, "/mod/quiz/review.php").await, 200);
    // The next pupil gets the only slot, and keeps it by her work.
    let next = [BROWSER, &[("x-pupil", "tom")]].concat();
    User::new(port).post(LOG_IN, &next).await;
    until("the next pupil's turn", async || {
        sleep(EVERY).await;
        User::new(port).status(QUIZ, &next).await == 200
    })
    .await;
    for _ in 0..2 {
        assert_eq!(
            send(Method::POST, "/mod/quiz/processattempt.php").await,
            200
        );
    }
    assert_eq!(send(Method::GET, QUIZ).await, 303);
}

/// Plays all journeys. Returns what a pupil had done at each time that she was kept out.
async fn play(setting: &str) -> Option<Vec<String>> {
    is_installed(&["php"]).then_some(())?;
    let cluster = Cluster::start(1).await;
    let api = settings(&cluster, "", &[("moodle", PORTAL_URL.into())]);
    let lines = format!("grace_s = 2\n{setting}\n{HIGH_RATES}\n{api}{}", RULES[3]);
    let mut site = Site::prepare(cluster, LIMITS, &lines, SLOTS, 1).await;
    let files = Some(["moodle.php", "src/Connector.php"].map(shipped));
    let (plain, connected) = (moodle(&site, None).await, moodle(&site, files).await);
    site.set_upstream(0, &format!("http://127.0.0.1:{}", plain.0));
    site.spawn_gate(0);
    site.wait_until_ready(0).await;

    // Slots come free all the time, so a late submission always finds one.
    let (gate, mut rivals) = (site.gate(0).port, JoinSet::<()>::new());
    for _ in 0..3 * SLOTS {
        rivals.spawn(async move {
            loop {
                let mut rival = User::new(gate);
                let _ = queue(&mut rival, 0).await;
                sleep(EVERY * 5).await;
                rival.try_to_leave().await;
            }
        });
    }
    let ways = [gate, connected.0].into_iter();
    let pupils = ways.flat_map(|port| (1..JOURNEY.len()).map(move |nth| (port, nth)));
    let journeys = join_all(pupils.map(|(port, nth)| journey(&site, port, nth)));
    let stops = timeout(Duration::from_secs(240), journeys)
        .await
        .unwrap()
        .concat();
    assert!(
        !stops.is_empty() && rivals.try_join_next().is_none(),
        "the portal wasn't full"
    );
    Some(stops)
}

async fn journey(site: &Site, port: u16, pauses_before: usize) -> Vec<String> {
    let (name, mut stops) = (format!("{port}-{pauses_before}"), Vec::new());
    let file = site.cluster.file(&format!("{name}.deeds"));
    let deeds = || std::fs::read_to_string(&file).unwrap_or_default();
    let (mut pupil, headers) = (User::new(port), [BROWSER, &[("x-pupil", &name)]].concat());
    for (nth, (method, path)) in JOURNEY.into_iter().enumerate() {
        if nth == pauses_before {
            sleep(PAST_LIMITS).await;
        }
        loop {
            let answer = pupil
                .send(method.clone(), path, &headers, Bytes::new())
                .await;
            match answer.unwrap().status.as_u16() {
                200 => break,
                // A password must not wait in the tab, and a logout not at all.
                303 if path != LOG_OUT => {}
                503 if path != LOG_OUT && path != LOG_IN => {}
                status => panic!("{name}: {status} for {path}"),
            }
            stops.push(deeds());
            if port == site.gate(0).port {
                pupil.get("/preau/turn?join=here", &[]).await.unwrap();
            }
            sleep(EVERY).await;
        }
    }
    assert_eq!(deeds(), "login start answers logout ", "{name}");
    stops
}

fn shipped(name: &str) -> String {
    std::fs::read_to_string(repository().join(PHP).join(name)).unwrap()
}

/// Starts the stand-in for Moodle, and returns its port. `files` are its lines and the connector.
async fn moodle(site: &Site, files: Option<[String; 2]>) -> (u16, Process) {
    let (port, mut server) = (free_port(), Command::new("php"));
    let file = |name: &str| site.cluster.file(name).display().to_string();
    if let Some([lines, connector]) = files {
        let lines = lines
            .replace(":8090", &format!(":{}", site.gate(0).api_port))
            .replace("/etc/preau/moodle.secret", &file("moodle.secret"))
            .replace("/usr/local/share/preau", &file(""));
        std::fs::write(file("moodle.php"), lines).unwrap();
        std::fs::write(file("Connector.php"), connector).unwrap();
        server.env("CONNECTOR", file("moodle.php"));
    }
    server
        .args(["-d", &format!("sys_temp_dir={}", file(""))])
        .args(["-S", &format!("127.0.0.1:{port}")])
        .arg(repository().join("tests/sso/journey.php"));
    let server = Process::start(&mut server, &site.cluster.file(&format!("{port}.log"))).unwrap();
    until("PHP", async || User::new(port).get("/", &[]).await.is_ok()).await;
    (port, server)
}
