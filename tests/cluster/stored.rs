//! Today's node opens the data directories that releases have written.
//!
//! `stored/VERSION.tar.gz` has such a directory. `stored/VERSION.json` has the time of its last
//! write, and what the release's own commands printed of it. Neither ever changes.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use jiff::{RoundMode, SignedDuration, Timestamp, TimestampRound, Unit};
use serde_json::{Value, json};
use testkit::golden::assert_kept;
use testkit::paths::repository;
use testkit::wall_clock::{FakeTime, set_offset};
use testkit::{Cluster, Ran, releases, sh, until, within};

const BUDGET: &str = "
access = [{ name = 'marie', role = 'operator', regions = ['corse'] }]
[[pool]]
name = 'ent'
capacity = 500
ttl_ms = 3_600_000
class = [{ name = 'everyone' }, { name = 'lessons' }, { name = 'teachers', priority = 'first' }]
host = [{ name = 'ouest', capacity = 300, regions = ['bretagne'] }]
region = [{ name = 'bretagne', nominal = 200 }, { name = 'corse', nominal = 100 }]
calendar = [
  { name = 'exam', at = '2100-06-15 08:00', action = 'pause', reason = 'Exam.' },
  { name = 'exam-done', at = '2100-06-15 12:00', action = 'resume' },
]";

/// Commands before the snapshot, and commands in the log after it.
const CHANGES: [&[&str]; 2] = [
    &[
        "lease take ent bretagne portal-1 --wanted 40",
        "pass add staff --class teachers --until 24h --most 9",
        "booking set ent corse maths --pass --slots 30 --days mon --time 8h --ends 9h",
    ],
    &[
        "lease take ent corse portal-2 --wanted 7",
        "region set ent corse --weight 3",
        "pool pause ent --region corse --reason Storm",
    ],
];

fn folder() -> PathBuf {
    repository().join("tests/cluster/stored")
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Returns the data that was stored before this minute. `preau` runs a command line.
fn read(preau: impl Fn(&str) -> Ran, minute: Timestamp) -> Value {
    let part = |line: &str, key: &str| preau(&format!("{line} --output json")).json()[key].take();
    let fields = |rows: Value, keys: &[&str]| {
        let rows = rows.as_array().unwrap().iter();
        Value::from_iter(rows.map(|row| Value::from_iter(keys.iter().map(|it| row[it].clone()))))
    };
    let from = minute - SignedDuration::from_mins(5);
    let mut audit = part("audit", "records");
    // An upgrade adds records of its own.
    let records = audit.as_array_mut().unwrap();
    records.retain(|it| it["time"].as_str().unwrap().parse::<Timestamp>().unwrap() < minute);
    let region = ["name", "nominal", "weight", "mode", "reason"];
    json!({
        "calendar": part("pool show ent", "calendar"),
        "regions": fields(part("pool show ent", "regions"), &region),
        "hosts": fields(part("pool show ent", "hosts"), &["name", "capacity", "regions"]),
        "leases": fields(part("lease list", "leases"), &["lease_id", "holder", "slots"]),
        "passes": part("pass list", "passes"),
        "bookings": part("booking list", "bookings"),
        "roles": part("access list", "access"),
        "audit": audit,
        "history": part(&format!("report --from {from} --to {minute}"), "regions"),
    })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: needs libfaketime"]
async fn data_directories_of_releases_open_whole_and_take_changes() {
    let Some(fake_time) = FakeTime::or_skip() else {
        return;
    };
    let files = fs::read_dir(folder()).unwrap().map(|it| it.unwrap().path());
    let samples = Vec::from_iter(files.filter(|it| it.extension().unwrap() == "json"));
    assert!(!samples.is_empty());
    for sample in samples {
        let stored: Value = fs::read_to_string(&sample).unwrap().parse().unwrap();
        let minute: Timestamp = stored["minute"].as_str().unwrap().parse().unwrap();
        let mut cluster = Cluster::start(1).await;
        cluster.kill(1);
        cluster.delete_data(1);
        let [archive, dir] = [sample.with_extension("tar.gz"), cluster.file("")];
        let [archive, dir] = [&archive, &dir].map(|it| it.to_str().unwrap());
        sh("tar", &["-xzf", archive, "-C", dir]).unwrap();
        // With today's date, the history and the pass would be too old, and the lesson another one.
        let clock = cluster.file("clock");
        let ago_s = Timestamp::now().as_second() - minute.as_second();
        set_offset(&clock, 60 - ago_s).unwrap();
        let address = cluster.address(1).to_owned();
        let preau = |line: &str| {
            let mut command = testkit::command();
            fake_time.preload(
                command.args(words(line)).env("PREAU_NODES", &address),
                &clock,
            );
            Ran::with_input(&mut command, "")
        };

        for capacity in [600, 700] {
            cluster.spawn_with(1, |node| fake_time.preload(node, &clock));
            cluster.leader().await;
            // The directory has the port of its recording, which another test may use now.
            preau(&format!("member move 1={address}")).ok();
            until("the newest cluster version", async || {
                preau("status --output json").json()["cluster_version"] == quota::NEWEST_VERSION
            })
            .await;
            let shown = read(preau, minute).to_string();
            assert_kept(&stored["shown"].to_string(), &shown);
            preau(&format!("pool capacity ent {capacity}")).ok();
            assert!(cluster.terminate(1).await.success());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "manual: writes the sample of the last release"]
async fn record_the_data_directory_of_the_last_release() {
    let release = releases::last().unwrap();
    let sample = folder().join(format!("{}.json", release.version));
    assert!(!sample.exists(), "{sample:?} must stay as it is");
    let mut cluster = Cluster::empty();
    cluster.program = release.program;
    cluster.add(1);
    cluster.found().await;
    cluster.kill(1);
    cluster.spawn_with(1, |node| {
        node.arg("--raft-snapshot-every=100");
    });
    cluster.leader().await;
    let file = cluster.file("budget.toml");
    fs::write(&file, BUDGET).unwrap();
    let change = |line: &str| cluster.own_preau(&words(line)).ok();
    change(&format!("apply -f {}", file.display()));
    CHANGES[0].iter().for_each(|it| _ = change(it));
    while cluster.status(1).await.unwrap().snapshot_index == 0 {
        change("lease take ent bretagne portal-3 --wanted 1");
    }
    CHANGES[1].iter().for_each(|it| _ = change(it));

    // The history has whole minutes.
    let up = TimestampRound::new().smallest(Unit::Minute);
    let minute = Timestamp::now().round(up.mode(RoundMode::Ceil)).unwrap();
    let has_passed = async || match Timestamp::now() > minute + SignedDuration::from_secs(3) {
        true => Ok(()),
        false => Err(String::new()),
    };
    let passed = within(Duration::from_secs(70), "the minute", has_passed);
    passed.await.unwrap();
    let shown = read(|line| cluster.own_preau(&words(line)), minute);
    let stored = json!({ "minute": minute.to_string(), "shown": shown });
    cluster.kill(1);
    fs::create_dir_all(folder()).unwrap();
    let [archive, dir] = [sample.with_extension("tar.gz"), cluster.file("")];
    let [archive, dir] = [&archive, &dir].map(|it| it.to_str().unwrap());
    sh("tar", &["-czf", archive, "-C", dir, "node-1"]).unwrap();
    fs::write(sample, format!("{stored:#}\n")).unwrap();
}
