//! Keeps the encoding of the log and of snapshots, and the result of a log.
//!
//! `tests/golden/NAME-log.txt` is a log: each batch as hexadecimal bytes, followed by the outcome of each command.
//! `NAME-snapshot.txt` is the state after it, and `NAME-tail.txt` is a log that goes on from there. These files never change,
//! because every later version has to read the same bytes. For a new format, add stories: `UPDATE_GOLDEN=1` writes the files that
//! are missing.

mod certificates;
mod classes;
mod layers;
mod lessons;
mod sets;

use std::collections::HashSet;
use std::fmt::Write as _;
use std::mem::discriminant;
use std::path::PathBuf;

use quota::{CallerId, Command, Edit, LeaseId, LogEntry, State};

const NAMES: [&str; 16] = [
    "certificates",
    "lessons",
    "access",
    "allocator",
    "allowances",
    "classes",
    "fences",
    "gates",
    "layers",
    "leases",
    "lending",
    "overtaken",
    "queues",
    "revocation",
    "sets",
    "versions",
];

/// Id of the nth lease in each story.
const fn nth_lease(nth: u64) -> LeaseId {
    LeaseId(nth << 20 | (nth - 1))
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

fn golden(name: &str, part: &str) -> String {
    std::fs::read_to_string(path(&format!("{name}-{part}.txt"))).unwrap()
}

/// Applies entries, and returns their bytes, commands and outcomes as text.
fn played(entries: &[LogEntry], state: &mut State) -> String {
    let mut text = String::new();
    for entry in entries {
        let bytes = hex(&entry.encode().unwrap());
        writeln!(text, "{bytes}\n\nat {} ms", entry.time_ms).unwrap();
        for (it, outcome) in entry.proposals.iter().zip(state.apply_entry(entry)) {
            if it.by != CallerId::CLUSTER {
                writeln!(text, "{:?}, {:?}", it.by, it.origin).unwrap();
            }
            writeln!(text, "{:?}\n  -> {outcome:?}", it.command).unwrap();
        }
        text += "----\n";
    }
    // No log or snapshot has a fence's records, so no sample names the field.
    text.replace(", records: []", "")
}

fn entries(log: &str) -> Vec<LogEntry> {
    let parts = log.split_terminator("----\n");
    let encoded = parts.map(|part| bytes(part.split_once("\n\n").unwrap().0));
    encoded.map(|it| LogEntry::decode(&it).unwrap()).collect()
}

/// Checks that a log has the same bytes, values and outcomes today. Its release may have wrapped
/// the values in other types.
fn check_log(log: &str, state: &mut State) {
    let unwrapped = |text: &str| {
        let text = text.replace("Configure(Configure", "EditBudget(EditBudget");
        let wrappers = ["Command(", "Change(", ")"].into_iter();
        wrappers.fold(text, |text, it| text.replace(it, ""))
    };
    assert_eq!(unwrapped(&played(&entries(log), state)), unwrapped(log));
}

#[test]
fn logs_and_snapshots_of_each_version_keep_their_meaning() {
    for name in NAMES {
        println!("{name}");
        let (snapshot, tail) = (golden(name, "snapshot"), golden(name, "tail"));
        let mut state = State::at_version(1);
        check_log(&golden(name, "log"), &mut state);
        assert_eq!(hex(&state.snapshot()) + "\n", snapshot);
        let mut restored = State::restore(&bytes(&snapshot)).unwrap();
        check_log(&tail, &mut restored);
        check_log(&tail, &mut state);
        assert_eq!(state.snapshot(), restored.snapshot());
    }
}

#[test]
fn stories_of_the_newest_version_are_recorded() {
    let stories = [
        ("certificates", certificates::story(), certificates::tail()),
        ("classes", classes::story(), classes::tail()),
        ("layers", layers::story(), layers::tail()),
        ("lessons", lessons::story(), lessons::tail()),
        ("sets", sets::story(), sets::tail()),
    ];
    for (name, story, tail) in stories {
        if std::env::var_os("UPDATE_GOLDEN").is_some() && !path(&format!("{name}-log.txt")).exists()
        {
            let write = |part, text| std::fs::write(path(&format!("{name}-{part}.txt")), text);
            let mut state = State::at_version(1);
            write("log", played(&story, &mut state)).unwrap();
            write("snapshot", hex(&state.snapshot()) + "\n").unwrap();
            write("tail", played(&tail, &mut state)).unwrap();
        }
        assert!(NAMES.contains(&name));
        assert_eq!(entries(&golden(name, "log")), story);
        assert_eq!(entries(&golden(name, "tail")), tail);
    }
}

#[test]
fn golden_logs_have_every_command_and_change() {
    let logs = NAMES.map(|name| golden(name, "log") + &golden(name, "tail"));
    let proposals = entries(&logs.concat())
        .into_iter()
        .flat_map(|it| it.proposals);
    let commands = Vec::from_iter(proposals.map(|it| it.command));
    assert_eq!(
        HashSet::<_>::from_iter(commands.iter().map(discriminant)).len(),
        19
    );
    let edits = commands.iter().filter_map(|command| match command {
        Command::EditBudget(request) => Some(&request.changes),
        _ => None,
    });
    let kinds = edits.flatten().filter_map(|edit| match edit {
        Edit::Change(change) => Some(discriminant(change)),
        _ => None,
    });
    assert_eq!(HashSet::<_>::from_iter(kinds).len(), 18);
}
