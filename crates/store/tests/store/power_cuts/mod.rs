//! Power cuts and kills: afterwards, a store has every acknowledged write.
//!
//! For a power cut, a process uses a store under strace, which records all its writes and syncs. From this record the
//! tests build disks as a power cut at some moment could have left them. They open each one and compare its content
//! with what was acknowledged by then.

mod disk;
mod history;
mod load;
mod replay;
mod trace;
mod worker;

use std::fs;
use std::path::Path;
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use store::{Storage as _, Store};
use tempfile::TempDir;

use self::disk::{CUTS, Cut};
use self::history::{Content, History, read_content};
use self::load::{Kind, Random};
use self::replay::{Ignore, Replay};
use self::trace::Event;
use self::worker::Worker;
use crate::{copy_dir, scratch, wait};

/// Environment variable with the number of times that the longest tests repeat, each time with another load.
const ROUNDS: &str = "STORE_TEST_ROUNDS";

fn rounds() -> u64 {
    std::env::var(ROUNDS).map_or(1, |rounds| rounds.parse().unwrap())
}

/// No test: the process that the tests start, trace and kill.
#[test]
#[ignore = "manual: started by other tests, as a process of its own"]
fn worker() {
    worker::main();
}

/// A disk after a power cut.
struct Case {
    image: TempDir,
    history: History,
    name: String,
    /// Whether to write to the store and open it again.
    is_thorough: bool,
}

/// Opens the store of a case, and compares it with the history.
fn check(kind: Kind, case: &Case) -> Result<(), String> {
    let dir = case.image.path().join("data");
    let open = || Store::open(&dir, 1, kind.options()).map_err(|e| e.to_string());
    let store = open()?;
    let (mut content, committed) = read_content(&store)?;
    case.history.check(&content, committed.as_deref())?;
    if !case.is_thorough {
        return Ok(());
    }
    let last = content.entries.last_key_value().map(|(index, _)| *index);
    let end = last.or(content.purged).map_or(0, |index| index + 1);
    let more = vec![Bytes::from_static(b"more"); 3];
    wait(|done| store.append(end, more.clone(), done)).map_err(|e| e.to_string())?;
    store.close();
    content.entries.extend((end..).zip(more));
    let (reopened, _) = read_content(&open()?)?;
    match reopened == content {
        true => Ok(()),
        false => Err("it changed when it was opened again".into()),
    }
}

#[derive(Debug, Default)]
struct Outcome {
    disks: usize,
    errors: Vec<String>,
}

/// Replays sessions of a worker, cuts the power at `cuts` random moments, and checks what is left.
fn power_cuts(
    kind: Kind,
    replay: &mut Replay,
    history: &mut History,
    sessions: &[Vec<Event>],
    cuts: usize,
    seed: u64,
) -> Outcome {
    let mut random = Random(seed);
    let events: usize = sessions.iter().map(Vec::len).sum();
    let mut moments: Vec<_> = (0..cuts)
        .map(|_| random.below(events as u64) as usize)
        .collect();
    moments.sort_unstable();
    let mut moments = moments.into_iter().enumerate().peekable();
    let (cases, receiver) = mpsc::sync_channel::<Case>(4);
    let receiver = Mutex::new(receiver);
    let (sender, results) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..2 {
            let (receiver, sender) = (&receiver, sender.clone());
            scope.spawn(move || {
                while let Ok(case) = { receiver.lock().unwrap().recv() } {
                    let result = check(kind, &case).map_err(|e| format!("{}: {e}", case.name));
                    sender.send(result).unwrap();
                }
            });
        }
        let mut now = 0;
        for session in sessions {
            replay.restart();
            for event in session {
                if let Some(line) = replay.event(event) {
                    history.line(std::str::from_utf8(&line).unwrap().trim());
                }
                while let Some((n, _)) = moments.next_if(|(_, moment)| *moment <= now) {
                    let image = scratch();
                    let cut = CUTS[n % CUTS.len()];
                    replay.disk.write_after(cut, &mut random, image.path());
                    let case = Case {
                        image,
                        history: history.clone(),
                        name: format!("seed {seed}, cut {n} ({cut:?}) at event {now}"),
                        is_thorough: n % 4 == 0,
                    };
                    cases.send(case).unwrap();
                }
                now += 1;
            }
        }
        drop(cases);
    });
    drop(sender);
    let mut outcome = Outcome::default();
    for result in results {
        outcome.disks += 1;
        outcome.errors.extend(result.err());
    }
    outcome
}

fn assert_no_loss(outcome: &Outcome, history: &History) {
    let (wrong, disks) = (outcome.errors.len(), outcome.disks);
    let first: Vec<_> = outcome.errors.iter().take(5).collect();
    assert!(
        wrong == 0,
        "{wrong} of {disks} disks were wrong: {first:#?}"
    );
    println!(
        "{disks} disks, {} requests acknowledged",
        history.acknowledged
    );
}

/// Runs one worker after the other on the same store, each until it ends without closing it.
fn run_sessions(worker: &Worker, kind: Kind, seed: u64, steps: &[u64]) -> Vec<Vec<Event>> {
    let mut next_number = 0;
    let mut sessions = Vec::new();
    for (seed, steps) in (seed..).zip(steps) {
        sessions.push(worker.trace(kind, seed, next_number, *steps));
        let mut history = History::default();
        let lines = fs::read_to_string(worker.history()).unwrap();
        lines.lines().for_each(|line| history.line(line));
        next_number = history.next_number;
    }
    sessions
}

/// Checks that two directories have the same files.
fn assert_same(a: &Path, b: &Path) {
    let names = |dir: &Path| {
        let entries = fs::read_dir(dir).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        names.sort();
        names
    };
    assert_eq!(names(a), names(b), "in {}", b.display());
    for name in names(a) {
        let (a, b) = (a.join(&name), b.join(&name));
        match a.is_dir() {
            true => assert_same(&a, &b),
            false => assert!(fs::read(&a).unwrap() == fs::read(&b).unwrap(), "{b:?}"),
        }
    }
}

#[test]
#[ignore = "long: hundreds of crashes"]
fn power_cuts_lose_no_acknowledged_write() {
    if !trace::is_available() {
        return;
    }
    for round in 0..rounds() {
        let seed = 1 + 10 * round;
        let worker = Worker::new();
        let mut replay = Replay::new(worker.disk(), Ignore::Nothing);
        let mut history = History::default();
        let kind = Kind::Short;
        let sessions = run_sessions(&worker, kind, seed, &[250, 40, 250]);
        let outcome = power_cuts(kind, &mut replay, &mut history, &sessions, 400, seed);
        assert_no_loss(&outcome, &history);

        // The model of the disk must agree with the real one.
        let image = scratch();
        let (cut, random) = (Cut::KeepAll, &mut Random(0));
        replay.disk.write_after(cut, random, image.path());
        assert_same(image.path(), worker.disk());
    }
}

#[test]
#[ignore = "release: thousands of crashes"]
fn power_cuts_during_recovery_lose_no_acknowledged_write() {
    if !trace::is_available() {
        return;
    }
    let kind = Kind::Short;
    let first = Worker::new();
    let mut replay = Replay::new(first.disk(), Ignore::Nothing);
    let session = first.trace(kind, 7, 0, 200);
    let mut random = Random(7);
    for (n, event) in session.iter().enumerate() {
        replay.event(event);
        if n % (session.len() / 4) != session.len() / 5 {
            continue;
        }
        let worker = Worker::new();
        let cut = Cut::TearWrites;
        replay.disk.write_after(cut, &mut random, worker.disk());
        let (content, committed) = content_after_recovery(&worker, kind);
        let mut replay = Replay::new(worker.disk(), Ignore::Nothing);
        let session = worker.trace(kind, 8, 0, 40);
        let mut history = History::after(content, 0, committed);
        let outcome = power_cuts(kind, &mut replay, &mut history, &[session], 40, n as u64);
        assert_no_loss(&outcome, &history);
    }
}

/// Recovers a copy of the store, so that the original still needs recovery.
fn content_after_recovery(worker: &Worker, kind: Kind) -> (Content, Option<String>) {
    let copy = scratch();
    copy_dir(worker.disk(), copy.path());
    let store = Store::open(&copy.path().join("data"), 1, kind.options()).unwrap();
    read_content(&store).unwrap()
}

/// In a long segment, sled moves data and reuses the space.
#[test]
#[ignore = "release: thousands of crashes"]
fn power_cuts_in_a_long_segment_lose_no_acknowledged_write() {
    if !trace::is_available() {
        return;
    }
    for round in 0..rounds() {
        let seed = 3 + 10 * round;
        let worker = Worker::new();
        let mut replay = Replay::new(worker.disk(), Ignore::Nothing);
        let mut history = History::default();
        let kind = Kind::Long;
        let sessions = run_sessions(&worker, kind, seed, &[150, 60]);
        let outcome = power_cuts(kind, &mut replay, &mut history, &sessions, 80, seed);
        assert_no_loss(&outcome, &history);
    }
}

/// Proves that the tests above can fail.
#[test]
#[ignore = "long: hundreds of crashes"]
fn a_store_without_syncs_fails_these_tests() {
    if !trace::is_available() {
        return;
    }
    let worker = Worker::new();
    let empty = scratch();
    let kind = Kind::Short;
    let sessions = run_sessions(&worker, kind, 5, &[80]);
    for ignore in [
        Ignore::Files,
        Ignore::Directories,
        Ignore::Named("journal"),
        Ignore::Named("db"),
    ] {
        let mut replay = Replay::new(empty.path(), ignore);
        replay.set_traced_root(worker.disk());
        let mut history = History::default();
        let outcome = power_cuts(kind, &mut replay, &mut history, &sessions, 40, 5);
        assert!(!outcome.errors.is_empty(), "{ignore:?} made no difference");
    }
}

#[test]
#[ignore = "release: hundreds of killed processes"]
fn kills_lose_no_acknowledged_write() {
    const KILLS: u64 = 200;
    let worker = Worker::new();
    let kind = Kind::Short;
    let mut random = Random(11);
    let mut lines = 0;
    let mut history = History::default();
    for kill in 1..=KILLS {
        let mut process = worker.spawn(None, kind, random.next(), history.next_number, 100_000);
        // Odd kills may hit the recovery. Even ones hit a store in use, however slowly the machine starts the process.
        let has_begun =
            || fs::read_to_string(worker.history()).is_ok_and(|t| t.lines().count() > lines);
        while kill % 2 == 0 && !has_begun() {
            assert!(process.try_wait().unwrap().is_none(), "the worker ended");
            thread::sleep(Duration::from_millis(1));
        }
        thread::sleep(Duration::from_millis(5 + random.below(70)));
        process.kill().unwrap();
        process.wait().unwrap();
        for line in worker.history_after_kill().lines().skip(lines) {
            history.line(line);
            lines += 1;
        }
        let store = Store::open(&worker.dir(), 1, kind.options()).unwrap();
        let (content, committed) = read_content(&store).unwrap();
        if let Err(error) = history.check(&content, committed.as_deref()) {
            panic!("after kill {kill}: {error}");
        }
        let acknowledged = history.acknowledged;
        history = History::after(content, history.next_number, committed);
        history.acknowledged = acknowledged;
    }
    println!(
        "{KILLS} kills, {} requests acknowledged",
        history.acknowledged
    );
}
