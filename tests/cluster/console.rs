//! An operator at `preau console`, with a real browser: a region fills, is paused and reopened, and nodes die. The steps are
//! in `tests/browser/console.mjs`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::time::Duration;

use client::{FrontEnd, Holder, Nodes, QueueAnswer};
use rustix::process::Signal;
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
    let day = (jiff::Timestamp::now() + Duration::from_hours(72)).strftime("%F");
    let booking = format!("booking set ent corse latin --slots 5 --at {day}T08:00Z --ends 23h");
    cluster.run(&Vec::from_iter(booking.split(' ')));
    for name in ["gate", "marie", "lucie", "paul"] {
        cluster.new_cert(&[name]);
    }
    let users = tokio::spawn(fill(connect(&cluster).await));

    let (console, address) = start_console(&cluster, "marie");
    let mut browser = Command::new("node")
        .arg(scripts.join("console.mjs"))
        .arg(address)
        .args(std::env::var_os("SCREENSHOTS"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut audit, mut others) = (serde_json::Value::Null, Vec::new());
    for line in BufReader::new(browser.stdout.take().unwrap()).lines() {
        let (line, mut answer) = (line.unwrap(), String::new());
        println!("{line}");
        let first = cluster.running()[0];
        match &*line {
            "kill" => {
                if audit.is_null() {
                    audit = cluster.json(&["audit", "--who", "marie"]);
                }
                cluster.kill(first);
            }
            "restart" => {
                cluster.kill(first);
                cluster.spawn(first);
                cluster.wait_until_up(first).await;
            }
            "revive" => cluster.spawn(1),
            "freeze" => console.signal(Signal::STOP).unwrap(),
            "thaw" => console.signal(Signal::CONT).unwrap(),
            _ if let Some(name) = line.strip_prefix("console ") => {
                let (other, address) = start_console(&cluster, name);
                others.push(other);
                answer = address;
            }
            _ => continue,
        }
        writeln!(browser.stdin.as_mut().unwrap(), "{answer}").unwrap();
    }
    let status = browser.wait().unwrap();
    drop((console, others));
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
#[ignore = "release: opens the console of `preau run` in Chromium"]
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
    budget += "[[pool.host]]\nname = \"sud\"\nregions = [\"corse\"]\ncapacity = 90\n";
    for (name, role) in [
        ("admin", "admin"),
        ("gate", "front-end"),
        ("marie", "operator"),
        ("paul", "viewer"),
    ] {
        budget += &format!("[[access]]\nname = \"{name}\"\nrole = \"{role}\"\n");
    }
    budget + "[[access]]\nname = \"lucie\"\nrole = \"operator\"\nregions = [\"corse\"]\n"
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

/// Starts a caller's console, and returns its address.
fn start_console(cluster: &Cluster, name: &str) -> (Process, String) {
    let mut console = testkit::command();
    console
        .args(["console", "--port", "0", "--nodes"])
        .arg(cluster.addresses().join(","))
        .args(cluster.tls_flags(name))
        .stdin(Stdio::null())
        .stdout(Stdio::piped());
    let mut process = Process::spawn(&mut console).unwrap();
    let mut address = String::new();
    let mut stdout = BufReader::new(process.child.stdout.take().unwrap());
    stdout.read_line(&mut address).unwrap();
    (process, address.trim().to_owned())
}
