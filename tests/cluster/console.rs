//! An operator at `preau console`, with a real browser: a region fills, is paused and reopened, and nodes die. The steps are
//! in `tests/browser/console.mjs`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::time::Duration;

use client::{FrontEnd, Holder, Nodes, QueueAnswer};
use testkit::paths::program;
use testkit::{Cluster, Process, free_port};
use tokio::time::sleep;

const REGIONS: &str = include_str!("../../deploy/data/regions.csv");
/// Slots of the region that fills.
const SLOTS: usize = 50;
/// Users who wait there.
const WAITING: usize = 30;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: opens a real cluster's console in Chromium"]
async fn an_operator_sees_what_is_wrong_and_acts() {
    let scripts = tokio::task::spawn_blocking(testkit::browser::prepare).await;
    let Some(scripts) = scripts.unwrap() else {
        return;
    };
    let mut cluster = Cluster::start_secure(3).await;
    std::fs::write(cluster.file("budget.toml"), budget()).unwrap();
    cluster.run(&["apply", "-f", cluster.file("budget.toml").to_str().unwrap()]);
    for name in ["gate", "marie"] {
        cluster.new_cert(&[name]);
    }
    let users = tokio::spawn(fill(connect(&cluster).await));

    let (console, address) = start_console(&cluster);
    let mut browser = Command::new("node")
        .arg(scripts.join("console.mjs"))
        .arg(address)
        .args(std::env::var_os("SCREENSHOTS"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut audit = serde_json::Value::Null;
    for line in BufReader::new(browser.stdout.take().unwrap()).lines() {
        let line = line.unwrap();
        println!("{line}");
        if line == "kill" {
            if audit.is_null() {
                audit = cluster.json(&["audit", "--who", "marie"]);
            }
            let leader = cluster.running()[0];
            cluster.kill(leader);
            writeln!(browser.stdin.as_mut().unwrap()).unwrap();
        }
    }
    let status = browser.wait().unwrap();
    drop(console);
    users.abort();
    assert!(status.success(), "the steps are above");
    let records = audit["records"].as_array().unwrap();
    let mut comments: Vec<_> = records.iter().map(|record| &record["comment"]).collect();
    comments.dedup();
    assert_eq!(
        comments,
        [
            "Réparé",
            "Par paliers",
            "Réparation",
            "Un serveur de plus",
            "Réparé",
            "Le portail est en réparation"
        ]
    );
}

#[test]
#[ignore = "long: opens the console of `preau run` in Chromium"]
fn a_school_has_a_page_of_its_own() {
    let Some(scripts) = testkit::browser::prepare() else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let status = Command::new("node")
        .arg(scripts.join("school.mjs"))
        .arg(program())
        .arg(folder.path())
        .args([free_port(), free_port()].map(|it| it.to_string()))
        .status();
    assert!(status.unwrap().success());
}

/// A pool with the regions of France, and the roles of the test.
fn budget() -> String {
    let mut budget = "[[pool]]\nname = \"ent\"\ncapacity = 1_000\n".to_owned();
    for line in REGIONS.lines().skip(1) {
        let name = line.split(',').nth(1).unwrap();
        let terms = match name {
            "normandie" => format!("nominal = {SLOTS}\nceiling = {SLOTS}"),
            _ => "nominal = 20".to_owned(),
        };
        budget += &format!("[[pool.region]]\nname = \"{name}\"\n{terms}\n");
    }
    for (name, role) in [
        ("admin", "admin"),
        ("gate", "front-end"),
        ("marie", "operator"),
    ] {
        budget += &format!("[[access]]\nname = \"{name}\"\nrole = \"{role}\"\n");
    }
    budget
}

async fn connect(cluster: &Cluster) -> FrontEnd {
    Holder::on(Nodes::with(cluster.addresses(), cluster.options_of("gate")))
        .pool("ent")
        .region("normandie")
        .name("portal")
        .front_end()
        .await
        .unwrap()
}

/// Lets more users arrive than there are slots. Waiting users poll as browsers do.
async fn fill(front_end: FrontEnd) {
    let arrive = |_| match front_end.arrive("everyone").unwrap() {
        QueueAnswer::Seated { .. } => None,
        QueueAnswer::Waiting { ticket, .. } => Some(ticket),
        answer @ QueueAnswer::Checking => panic!("new user without a token: {answer:?}"),
    };
    let mut tickets: Vec<String> = (0..SLOTS + WAITING).filter_map(arrive).collect();
    loop {
        tickets.retain(|ticket| !matches!(front_end.poll(ticket), Ok(QueueAnswer::Seated { .. })));
        sleep(Duration::from_millis(500)).await;
    }
}

/// Starts the console of the operator marie, and returns its address.
fn start_console(cluster: &Cluster) -> (Process, String) {
    let mut console = testkit::command();
    console
        .args(["console", "--port", "0", "--nodes"])
        .arg(cluster.addresses().join(","))
        .args(cluster.tls_flags("marie"))
        .stdin(Stdio::null())
        .stdout(Stdio::piped());
    let mut process = Process::spawn(&mut console).unwrap();
    let mut address = String::new();
    let mut stdout = BufReader::new(process.child.stdout.take().unwrap());
    stdout.read_line(&mut address).unwrap();
    (process, address.trim().to_owned())
}
