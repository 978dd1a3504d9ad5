//! Replays generated logs through each release's own `quota` and through today's. Both must give
//! the same answers and snapshots, or a cluster splits during an upgrade.
//!
//! `PREAU_REPLAY_SEEDS=A..B` chooses the seeds.

mod front_end;
mod log;
mod operator;
mod replay;

use std::process::Command;

use testkit::releases::{self, Release};

const MAIN: &str = r#"
fn main() {
    let log = std::fs::read(std::env::args().nth(1).unwrap()).unwrap();
    print!("{}", replay(&log));
}"#;

/// Returns the source of the program that replays a log in a release.
fn source(cluster_version: u8) -> String {
    let source = format!("{}{MAIN}", include_str!("replay.rs"));
    // Up to release 0.6.0, the default state has version 1.
    let by_default = source.replace("State::at_version(1)", "State::default()");
    match cluster_version {
        1 | 2 => by_default
            .replace("LogEntry", "Batch")
            .replace("apply_entry", "apply"),
        3..=6 => by_default,
        _ => source,
    }
}

fn compare(release: &Release, seed: u64) {
    let entries = log::generate(release.cluster_version, seed);
    let mut log = Vec::new();
    for entry in &entries {
        let bytes = entry.encode().unwrap();
        log.extend((bytes.len() as u32).to_le_bytes());
        log.extend(bytes);
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &log).unwrap();
    let released = needs::run(Command::new(&release.program).arg(file.path())).unwrap();
    let today = replay::replay(&log);
    assert_eq!(released.lines().count(), entries.len());
    let lines = released.lines().zip(today.lines());
    for (nth, (entry, (released, today))) in entries.iter().zip(lines).enumerate() {
        assert!(
            released == today,
            "release {}, seed {seed}, entry {nth}: {entry:?}\n\
             release: {released}\n  today: {today}",
            release.version
        );
    }
}

#[test]
#[ignore = "long: builds the rules of the release"]
fn last_release_replays_generated_logs_like_today() {
    compare_seeds(releases::with_rules(source).take(1));
}

#[test]
#[ignore = "release: builds the rules of each release"]
fn older_releases_replay_generated_logs_like_today() {
    compare_seeds(releases::with_rules(source).skip(1));
}

fn compare_seeds(releases: impl Iterator<Item = Release>) {
    let seeds = std::env::var("PREAU_REPLAY_SEEDS").unwrap_or("0..48".into());
    let (from, to) = seeds.split_once("..").unwrap();
    for release in releases {
        for seed in from.parse().unwrap()..to.parse().unwrap() {
            compare(&release, seed);
        }
    }
}
