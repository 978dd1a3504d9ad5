//! Stores whose process was killed: the newest entries are in the journal only.

use std::path::Path;
use std::sync::mpsc;

use bytes::Bytes;
use store::{Done, MAX_ENTRY_BYTES, Options, Storage as _, Store};
use tempfile::TempDir;

use crate::log::{append, entries, small};
use crate::{copy_dir, open_error, read_all, wait, wait_until_idle};

fn open(dir: &Path) -> Store {
    Store::open(dir, 1, Options::default()).unwrap()
}

/// Returns a copy of the data directory, as it would be if the process were killed now.
fn killed(store: &Store, dir: &Path) -> TempDir {
    wait_until_idle(store);
    let copy = tempfile::tempdir().unwrap();
    copy_dir(dir, copy.path());
    copy
}

/// Checks that a killed store would recover exactly these entries, also if it were killed again.
fn recovers(store: &Store, dir: &Path, expected: &[Bytes]) {
    let copy = killed(store, dir);
    for _ in 0..2 {
        assert!(read_all(&open(copy.path())) == expected);
    }
}

#[test]
fn killed_store_recovers_its_entries_from_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    recovers(&store, dir.path(), &[]);
    for (first, n) in [(5, 1), (6, 1), (7, 30), (37, 1)] {
        append(&store, first, n).unwrap();
        recovers(&store, dir.path(), &entries(5, first + n));
    }
    // Without the journal the entries are missing, and the store says so.
    let copy = killed(&store, dir.path());
    let journal = copy.path().join("journal");
    let bytes = std::fs::read(&journal).unwrap();
    std::fs::write(&journal, vec![0; bytes.len()]).unwrap();
    let error = open_error(copy.path(), Options::default());
    let expected = "the log ends before entry 5, but was durable up to entry 37";
    assert!(error.contains(expected), "{error}");
    // The refusal changed nothing.
    std::fs::write(&journal, bytes).unwrap();
    assert_eq!(read_all(&open(copy.path())), entries(5, 38));
}

#[test]
#[ignore = "long: fills the journal"]
fn recovers_after_the_journal_started_over() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let entry = |index: u64| Bytes::from(vec![index as u8; (index as usize * 641) % 5_000]);
    let mut expected = Vec::new();
    for n in 0..700 {
        expected.push(entry(n));
        wait(|done| store.append(n, vec![entry(n)], done)).unwrap();
        if n % 58 == 57 {
            recovers(&store, dir.path(), &expected);
        }
    }
    // Empty entries fill the journal by their number.
    for n in 700..2_500 {
        expected.push(Bytes::new());
        wait(|done| store.append(n, vec![Bytes::new()], done)).unwrap();
        if n % 311 == 0 {
            recovers(&store, dir.path(), &expected);
        }
    }
}

#[test]
#[ignore = "long: fills the journal"]
fn recovers_appends_that_do_not_fit_in_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let mut expected = Vec::new();
    let mut append = |lengths: &[usize]| {
        let entries = lengths.iter().map(|n| Bytes::from(vec![*n as u8; *n]));
        let entries: Vec<_> = entries.collect();
        let first = expected.len() as u64;
        expected.extend(entries.clone());
        // The copy is as a kill at the very moment of the acknowledgement would leave it.
        let copy = tempfile::tempdir().unwrap();
        let (from, to) = (dir.path().to_path_buf(), copy.path().to_path_buf());
        let (sender, result) = mpsc::channel();
        let done: Done = Box::new(move |result| {
            copy_dir(&from, &to);
            sender.send(result).unwrap();
        });
        store.append(first, entries, done);
        result.recv().unwrap().unwrap();
        assert!(read_all(&open(copy.path())) == expected);
        recovers(&store, dir.path(), &expected);
    };
    append(&[10]);
    append(&[MAX_ENTRY_BYTES]);
    append(&[10, 20]);
    append(&[3_000_000, 5, 3_000_000]);
    append(&[1_500_000]);
    append(&[1_500_000]);
    append(&[10]);
}

#[test]
fn truncated_entries_are_not_recovered() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let other = |index: u64| Bytes::from(format!("other {index} "));
    for end in [7, 3, 0] {
        // Each entry takes the place in the journal that another one with its index had before.
        for n in store.bounds().last.map_or(0, |last| last + 1)..10 {
            append(&store, n, 1).unwrap();
        }
        recovers(&store, dir.path(), &entries(0, 10));
        let mut expected = entries(0, end);
        wait(|done| store.truncate_after(end.checked_sub(1), done)).unwrap();
        recovers(&store, dir.path(), &expected);
        for n in end..end + 2 {
            expected.push(other(n));
            wait(|done| store.append(n, vec![other(n)], done)).unwrap();
            recovers(&store, dir.path(), &expected);
        }
        wait(|done| store.truncate_after(end.checked_sub(1), done)).unwrap();
    }
    // An empty log may begin anywhere.
    append(&store, 1, 1).unwrap();
    recovers(&store, dir.path(), &entries(1, 2));
    wait(|done| store.truncate_after(None, done)).unwrap();
    append(&store, 0, 1).unwrap();
    recovers(&store, dir.path(), &entries(0, 1));
}

/// A power cut lost an entry and kept the next one. Neither was acknowledged, so neither may appear later.
#[test]
fn entries_after_a_lost_one_are_not_recovered() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let progress = std::fs::read(dir.path().join("progress")).unwrap();
    append(&store, 0, 1).unwrap();
    append(&store, 1, 1).unwrap();
    let copy = killed(&store, dir.path());
    let journal = copy.path().join("journal");
    let mut bytes = std::fs::read(&journal).unwrap();
    bytes[..512].fill(0);
    std::fs::write(&journal, bytes).unwrap();
    std::fs::write(copy.path().join("progress"), progress).unwrap();
    let store = open(copy.path());
    assert_eq!(store.bounds().last, None);
    let other = Bytes::from_static(b"other");
    wait(|done| store.append(0, vec![other.clone()], done)).unwrap();
    recovers(&store, copy.path(), &[other]);
}

#[test]
fn recovers_after_purges() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path(), 1, small()).unwrap();
    let purge = |upto| wait(|done| store.purge(upto, Bytes::new(), done)).unwrap();
    (0..25).for_each(|n| append(&store, n, 1).unwrap());
    purge(12);
    recovers(&store, dir.path(), &entries(13, 25));
    append(&store, 25, 2).unwrap();
    recovers(&store, dir.path(), &entries(13, 27));
    purge(26);
    recovers(&store, dir.path(), &[]);
    append(&store, 27, 1).unwrap();
    recovers(&store, dir.path(), &entries(27, 28));
    // Past the end.
    purge(99);
    recovers(&store, dir.path(), &[]);
    append(&store, 100, 1).unwrap();
    append(&store, 101, 1).unwrap();
    recovers(&store, dir.path(), &entries(100, 102));
}
