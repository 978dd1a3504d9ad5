//! Keeps the encoding of the log and of snapshots, and the result of a log.
//!
//! `tests/golden/NAME-log.txt` is a log: each batch as hexadecimal bytes, followed by the outcome of each command.
//! `NAME-snapshot.txt` is the state after it, and `NAME-tail.txt` is a log that goes on from there. These files never change,
//! because every later version has to read the same bytes. For a new format, add stories: `UPDATE_GOLDEN=1` writes the files that
//! are missing.

mod access;
mod allocator;
mod allowances;
mod classes;
mod fences;
mod gates;
mod layers;
mod lending;
mod overtaken;
mod queues;
mod revocation;
mod versions;

use std::collections::HashSet;
use std::fmt::Write as _;
use std::path::PathBuf;

use crate::common::*;
use quota::{Batch, Call, CallerId, Change, Command, LeaseId, LogEntry, Rules, SetPool, State};

/// Id of the nth lease in each story.
const fn nth_lease(nth: u64) -> LeaseId {
    LeaseId(nth << 20 | (nth - 1))
}

/// Commands of front-ends without queues, and changes of the budget.
fn story() -> Vec<Batch> {
    let at = |time_ms, commands| Batch::new(time_ms, commands);
    let (first, second, third) = (nth_lease(1), nth_lease(2), nth_lease(3));
    let timed = Change::SetPool(SetPool {
        name: "ent".into(),
        capacity: 100,
        ttl_ms: Some(20_000),
        drift_ppm: Some(5_000),
    });
    let cned = Change::SetPool(SetPool {
        name: "cned".into(),
        capacity: 1_000_000_000_000,
        ttl_ms: None,
        drift_ppm: None,
    });
    let rules = Change::SetRules {
        pool: "ent".into(),
        rules: Rules {
            reclaim_after_s: Some(1),
            ..Rules::default()
        },
    };
    let region = |pool: &str, name: &str| Change::RemoveRegion {
        pool: pool.into(),
        name: name.into(),
    };
    vec![
        at(
            1_000,
            vec![
                configure(
                    "first",
                    vec![
                        timed,
                        set_region("Île-de-France", 40, Some(80), 3),
                        set_region("normandie", 20, None, 1),
                        set_region("corse", 0, Some(10), 1),
                        rules,
                        cned,
                    ],
                ),
                take("Île-de-France", "paris-1", 1_617_692_400_000, 1, 50),
                take("normandie", "rouen-1", 1, 1, 70),
                take("corse", "bastia-1", 1, 1, 4),
                take("bretagne", "brest-1", 1, 1, 4),
            ],
        ),
        at(
            3_000,
            vec![renew(first, 2, 50, 80), renew(second, 2, 50, 70)],
        ),
        at(
            2_500,
            vec![renew(second, 2, 50, 70), renew(second, 1, 0, 0)],
        ),
        at(
            4_000,
            vec![
                give_back(third, 2),
                give_back(third, 2),
                // Rouen has kept more than its share for a second.
                renew(second, 3, 50, 70),
            ],
        ),
        at(
            5_000,
            vec![
                configure("no-corse", vec![region("ent", "corse")]),
                take("normandie", "rouen-1", 2, 1, 70),
                renew(second, 4, 10, 10),
                take("normandie", "rouen-1", 1, 5, 70),
            ],
        ),
        at(
            6_000,
            vec![
                remove_holder("out", "paris-1"),
                remove_holder("out", "paris-1"),
                remove_holder("out", "rouen-1"),
                configure(
                    "smaller",
                    vec![
                        set_region("Île-de-France", 10, None, 3),
                        set_region("normandie", 10, None, 1),
                        set_pool("ent", 30),
                    ],
                ),
                configure("gone", vec![Change::RemovePool { name: "ent".into() }]),
                configure(
                    "gone-2",
                    vec![
                        Change::RemovePool {
                            name: "cned".into(),
                        },
                        set_pool("cned", 5),
                        Change::RecoverPool {
                            name: "cned".into(),
                        },
                    ],
                ),
                give_back(first, 3),
            ],
        ),
        at(7_000, Vec::new()),
    ]
}

/// The log after the snapshot.
fn tail() -> Vec<Batch> {
    vec![
        Batch::new(24_999, vec![take("normandie", "caen-1", 9, 1, 30)]),
        Batch::new(
            25_000,
            vec![
                take("normandie", "caen-1", 9, 2, 30),
                take("normandie", "rouen-1", 2, 1, 70),
                remove_holder("out", "paris-1"),
            ],
        ),
    ]
}

fn path(name: &str) -> PathBuf {
    let dir = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    dir.join(name)
}

fn hex(bytes: &[u8]) -> String {
    let mut text = String::new();
    for (i, byte) in bytes.iter().enumerate() {
        let end = if i % 40 == 39 { "\n" } else { "" };
        write!(text, "{byte:02x}{end}").unwrap();
    }
    text.trim_end().into()
}

fn bytes(hex: &str) -> Vec<u8> {
    let digits: String = hex.split_whitespace().collect();
    (0..digits.len())
        .step_by(2)
        .map(|i| u8::from_str_radix(&digits[i..i + 2], 16).unwrap())
        .collect()
}

/// Returns the golden file of this name. `UPDATE_GOLDEN=1` writes it if it is missing.
fn golden(name: &str, now: &str) -> String {
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !path(name).exists() {
        std::fs::write(path(name), now).unwrap();
    }
    std::fs::read_to_string(path(name)).unwrap()
}

/// The content of a golden log. Only a [`LogEntry`] holds operations that aren't commands.
trait Logged: Sized {
    fn read(bytes: &[u8]) -> Self;

    /// Applies the entry, and returns its bytes, requests and outcomes as text.
    fn played(&self, state: &mut State) -> String;
}

impl Logged for Batch {
    fn read(bytes: &[u8]) -> Self {
        Self::decode(bytes).unwrap()
    }

    fn played(&self, state: &mut State) -> String {
        let mut text = heading(&self.encode().unwrap(), self.time_ms);
        for (call, outcome) in self.calls.iter().zip(state.apply(self)) {
            let Call {
                by,
                origin,
                command,
            } = call;
            if *by != CallerId::CLUSTER {
                writeln!(text, "{by:?}, {origin:?}").unwrap();
            }
            writeln!(text, "{command:?}\n  -> {outcome:?}").unwrap();
        }
        text
    }
}

impl Logged for LogEntry {
    fn read(bytes: &[u8]) -> Self {
        Self::decode(bytes).unwrap()
    }

    fn played(&self, state: &mut State) -> String {
        let mut text = heading(&self.encode().unwrap(), self.time_ms);
        for (proposal, outcome) in self.proposals.iter().zip(state.apply_entry(self)) {
            writeln!(text, "{:?}\n  -> {outcome:?}", proposal.operation).unwrap();
        }
        text
    }
}

/// Returns the text with which an entry begins in a golden log.
fn heading(bytes: &[u8], time_ms: u64) -> String {
    format!("{}\n\nat {time_ms} ms\n", hex(bytes))
}

fn written(entries: Vec<impl Logged>, state: &mut State) -> String {
    let parts = entries.iter().map(|entry| entry.played(state) + "----\n");
    // No log or snapshot has a fence's records, so no sample names the field.
    parts.collect::<String>().replace(", records: []", "")
}

/// Returns the bytes of each batch in a golden log.
fn encoded(text: &str) -> impl Iterator<Item = Vec<u8>> {
    let parts = text.split_terminator("----\n");
    parts.map(|part| bytes(part.split_once("\n\n").unwrap().0))
}

/// Applies a golden log, and returns the text that it should have.
fn replayed<T: Logged>(text: &str, state: &mut State) -> String {
    let entries = encoded(text).map(|bytes| T::read(&bytes));
    written(entries.collect(), state)
}

/// Checks that a golden log has the same bytes and effects as the entries that nodes use.
fn check_entries(text: &str) {
    let (mut of_batches, mut of_entries) = (State::default(), State::default());
    for bytes in encoded(text) {
        let batch = Batch::decode(&bytes).unwrap();
        let entry = LogEntry::decode(&bytes).unwrap();
        assert_eq!(entry.encode().unwrap(), bytes);
        assert_eq!(of_entries.apply_entry(&entry), of_batches.apply(&batch));
        assert_eq!(of_entries.snapshot(), of_batches.snapshot());
        assert_eq!(entry, batch.into());
    }
}

/// Checks the log of `story`, the snapshot after it, and that `tail` has the same
/// result with and without the snapshot. Returns the whole log.
fn check_files<T: Logged>(name: &str, story: Vec<T>, tail: Vec<T>) -> String {
    let mut now = State::default();
    let log = golden(&format!("{name}-log.txt"), &written(story, &mut now));
    let snapshot = hex(&now.snapshot()) + "\n";
    let snapshot = golden(&format!("{name}-snapshot.txt"), &snapshot);
    let after = golden(&format!("{name}-tail.txt"), &written(tail, &mut now));

    let mut state = State::default();
    assert_eq!(replayed::<T>(&log, &mut state), log);
    assert_eq!(hex(&state.snapshot()) + "\n", snapshot);
    let mut restored = State::restore(&bytes(&snapshot)).unwrap();
    assert_eq!(replayed::<T>(&after, &mut restored), after);
    assert_eq!(replayed::<T>(&after, &mut state), after);
    assert_eq!(state.snapshot(), restored.snapshot());
    log + &after
}

fn check_golden(name: &str, story: Vec<Batch>, tail: Vec<Batch>) {
    check_entries(&check_files(name, story, tail));
}

#[test]
fn log_and_snapshot_of_leases_keep_their_meaning() {
    check_golden("leases", story(), tail());
}

#[test]
fn log_and_snapshot_of_queues_keep_their_meaning() {
    check_golden("queues", queues::story(), queues::tail());
}

#[test]
fn log_and_snapshot_of_callers_keep_their_meaning() {
    check_golden("access", access::story(), access::tail());
}

#[test]
fn log_and_snapshot_of_version_2_keep_their_meaning() {
    check_golden("versions", versions::story(), versions::tail());
}

#[test]
fn log_and_snapshot_of_gates_and_overrides_keep_their_meaning() {
    check_golden("gates", gates::story(), gates::tail());
}

#[test]
fn log_and_snapshot_of_fences_keep_their_meaning() {
    let log = check_files("fences", fences::story(), fences::tail());
    // By the first byte, a node of release 0.2.0 knows that it needs an upgrade.
    let formats = Vec::from_iter(encoded(&log).map(|bytes| bytes[0]));
    assert_eq!(formats, [2, 3, 3, 3, 3]);
}

#[test]
fn log_and_snapshot_of_version_4_keep_their_meaning() {
    check_golden("revocation", revocation::story(), revocation::tail());
    check_golden("overtaken", overtaken::story(), overtaken::tail());
}

#[test]
fn log_and_snapshot_of_version_6_keep_their_meaning() {
    check_files("layers", layers::story(), layers::tail());
    check_files("classes", classes::story(), classes::tail());
}

#[test]
fn log_and_snapshot_of_version_5_keep_their_meaning() {
    check_golden("allocator", allocator::story(), allocator::tail());
    check_golden("allowances", allowances::story(), allowances::tail());
    check_files("lending", lending::story(), lending::tail());
}

#[test]
fn golden_logs_have_every_command_and_change() {
    let stories = [story(), queues::story(), access::story()];
    let later = [versions::story(), versions::tail(), gates::story()];
    let batches = stories.into_iter().chain(later).flatten();
    let calls = batches.flat_map(|batch| batch.calls);
    let commands: Vec<Command> = calls.map(|call| call.command).collect();
    let kinds: HashSet<_> = commands.iter().map(std::mem::discriminant).collect();
    assert_eq!(kinds.len(), 13);
    let changes = commands.iter().filter_map(|command| match command {
        Command::Configure(configure) => Some(&configure.changes),
        _ => None,
    });
    let kinds = changes.flatten().map(std::mem::discriminant);
    assert_eq!(kinds.collect::<HashSet<_>>().len(), 18);
}
