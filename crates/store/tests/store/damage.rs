//! Files that were damaged on the disk. The store reports the damage, or still has everything.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use bytes::Bytes;
use store::{Failure, FailureKind, OpenError, Options, Purge, Storage as _, Store};
use tempfile::TempDir;

use crate::{copy_dir, open_error, scratch, wait, wait_until_idle};

fn options() -> Options {
    Options {
        segment_entries: 40,
        cache_bytes: 0,
        ..Options::default()
    }
}

fn entries(first: u64, end: u64) -> Vec<Bytes> {
    let entry = |index: u64| vec![index as u8; 20 + (index as usize * 37) % 700];
    (first..end).map(entry).map(Bytes::from).collect()
}

fn append(store: &Store, first: u64, end: u64) {
    wait(|done| store.append(first, entries(first, end), done)).unwrap();
}

/// Everything that a store holds.
#[derive(Debug, PartialEq, Eq)]
struct Content {
    entries: Vec<Bytes>,
    purged: Option<Purge>,
    vote: Option<Bytes>,
    committed: Option<Bytes>,
    snapshot: Option<Vec<u8>>,
}

fn read(store: &Store) -> Result<Content, Failure> {
    let snapshot = store.snapshots().latest();
    Ok(Content {
        entries: store.read(0..u64::MAX, usize::MAX)?,
        purged: store.bounds().purged,
        vote: store.vote(),
        committed: store.committed(),
        snapshot: snapshot.map(|s| s.read_all()).transpose()?,
    })
}

/// A data directory, and what its store held.
struct Original {
    dir: PathBuf,
    content: Content,
    _scratch: TempDir,
}

impl Original {
    /// A closed store with entries 50 to 139 in three segments, a vote and two snapshots.
    fn new() -> Self {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("data");
        let store = Store::open(&dir, 1, options()).unwrap();
        for first in (0..140).step_by(7) {
            append(&store, first, first + 7);
        }
        wait(|done| store.purge(49, Bytes::from_static(b"note"), done)).unwrap();
        wait(|done| store.save_vote(Bytes::from_static(b"vote"), done)).unwrap();
        store.save_committed(Bytes::from_static(b"120")).unwrap();
        for n in 1..3 {
            let meta = Bytes::from_static(b"meta");
            let mut writer = store.snapshots().begin(meta).unwrap();
            writer.write(&[n; 10_000]).unwrap();
            writer.finish().unwrap();
        }
        Self {
            content: read(&store).unwrap(),
            dir,
            _scratch: scratch,
        }
    }

    /// Damages a copy, and opens it. Returns whether the store reported the damage.
    fn reports(&self, what: &str, damage: impl FnOnce(&Path)) -> bool {
        let scratch = scratch();
        let dir = scratch.path().join("data");
        copy_dir(&self.dir, &dir);
        damage(&dir);
        let failure = match Store::open(&dir, 1, options()) {
            Ok(store) => match read(&store) {
                Ok(content) => {
                    assert!(content == self.content, "{what}: opened with other content");
                    return false;
                }
                Err(failure) => failure,
            },
            Err(OpenError::Failed(failure)) => failure,
            // Without its `state` file, a directory isn't a node's.
            Err(OpenError::NotOurs { .. }) if what.contains("state") => return true,
            Err(other) => panic!("{what}: {other}"),
        };
        let message = failure.to_string();
        assert_eq!(failure.kind(), FailureKind::Corruption, "{what}: {message}");
        for part in [dir.to_str().unwrap(), "join again under a new node id"] {
            assert!(message.contains(part), "{what}: {message}");
        }
        true
    }

    /// Like [`Self::reports`], for damage to one file.
    fn reports_change(&self, what: &str, file: &Path, change: impl FnOnce(&mut Vec<u8>)) -> bool {
        self.reports(what, |dir| {
            let path = dir.join(file);
            let mut bytes = fs::read(&path).unwrap();
            change(&mut bytes);
            fs::write(&path, bytes).unwrap();
        })
    }

    /// Like [`Self::reports`], for a file or directory that is gone.
    fn reports_missing(&self, name: &str) -> bool {
        self.reports(name, |dir| {
            let path = dir.join(name);
            match path.is_dir() {
                true => fs::remove_dir_all(path).unwrap(),
                false => fs::remove_file(path).unwrap(),
            }
        })
    }
}

fn files_below(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let files = paths.into_iter().flat_map(|path| match path.is_dir() {
        true => files_below(&path),
        false => vec![path],
    });
    files.collect()
}

fn random(state: &mut u64) -> u64 {
    *state = state
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1);
    *state
}

#[test]
#[ignore = "long: damages each part of the files"]
fn damage_to_any_file_is_reported_or_harmless() {
    let original = Original::new();
    let (mut seed, mut tried, mut reported) = (1, 0, 0);
    for path in files_below(&original.dir) {
        let file = path.strip_prefix(&original.dir).unwrap();
        if file.ends_with("lock") {
            continue;
        }
        let name = file.display();
        let length = fs::metadata(&path).unwrap().len() as usize;
        let mut try_damage = |what: String, change: &dyn Fn(&mut Vec<u8>)| {
            tried += 1;
            reported += u32::from(original.reports_change(&what, file, change));
        };
        for _ in 0..40 {
            let random = random(&mut seed);
            let (at, bit) = ((random >> 33) as usize % length, 1_u8 << (random >> 20 & 7));
            let what = format!("{name} with bit {bit:#x} of byte {at} flipped");
            try_damage(what, &|bytes| bytes[at] ^= bit);
        }
        for quarters in 0..4 {
            let what = format!("{name} cut to {quarters}/4");
            try_damage(what, &|bytes| bytes.truncate(length * quarters / 4));
        }
        let what = format!("{name} with a sector of zeroes");
        try_damage(what, &|bytes| {
            let sector = bytes.iter_mut().skip(length / 3).take(512);
            sector.for_each(|byte| *byte = 0);
        });
    }
    println!("{reported} of {tried} damages reported, the others harmless");
    assert!(reported > tried / 2, "{reported} of {tried}");
}

#[test]
fn missing_files_are_reported() {
    let original = Original::new();
    assert!(original.reports_missing("state"));
    assert!(original.reports_missing("progress"));
    assert!(original.reports_missing("journal"));
    for segment in [
        "log/00000000000000000040",
        "log/00000000000000000080",
        "log/00000000000000000120",
    ] {
        assert!(original.reports_missing(segment), "{segment}");
        assert!(original.reports_missing(&format!("{segment}/db")));
        assert!(original.reports_missing(&format!("{segment}/conf")));
    }
    assert!(original.reports_missing("log"));
    assert!(original.reports_missing("snapshots"));
    assert!(!original.reports_missing("lock"));
}

#[test]
fn the_error_names_the_missing_entries() {
    for (segment, expected) in [
        (
            "log/00000000000000000120",
            "the log ends before entry 120, but was durable up to entry 139",
        ),
        (
            "log/00000000000000000080",
            "entry 80 is missing, and the log goes on with entry 120",
        ),
        (
            "log/00000000000000000040",
            "the entries from 50 to 79 are missing",
        ),
    ] {
        let original = Original::new();
        fs::remove_dir_all(original.dir.join(segment)).unwrap();
        let error = open_error(&original.dir, options());
        assert!(error.contains(expected), "{error}");
    }
}

/// In a long segment sled skips data that it can't read, and goes on after it.
#[test]
#[ignore = "release: damages each part of the files"]
fn damage_to_a_long_segment_is_reported_or_harmless() {
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("data");
    let store = Store::open(&dir, 1, Options::default()).unwrap();
    for first in (0..6_000).step_by(500) {
        append(&store, first, first + 500);
    }
    let content = read(&store).unwrap();
    drop(store);
    let original = Original {
        dir,
        content,
        _scratch: scratch,
    };
    let file = Path::new("log/00000000000000000000/db");
    let length = fs::metadata(original.dir.join(file)).unwrap().len() as usize;
    assert!(length > 4 << 20, "too short for several of sled's segments");
    let (mut seed, mut reported) = (7, 0);
    for _ in 0..24 {
        let random = random(&mut seed);
        let at = (random >> 33) as usize % (length - 512);
        let n = 1 + (random >> 20) as usize % 500;
        let what = format!("{n} bytes from {at} of {length} damaged");
        reported += u32::from(original.reports_change(&what, file, |bytes| {
            bytes[at..at + n].iter_mut().for_each(|byte| *byte ^= 0x5a);
        }));
    }
    println!("{reported} of 24 damages reported, the others harmless");
    assert!(reported > 6, "{reported}");
}

#[test]
fn a_read_that_finds_damage_ends_the_store() {
    let original = Original::new();
    let store = Store::open(&original.dir, 1, options()).unwrap();
    // Enough segments for the store to close the one that is damaged next.
    for first in (140..400).step_by(20) {
        append(&store, first, first + 20);
    }
    let (sender, listener) = mpsc::channel();
    store.on_failure(Box::new(move |failure| sender.send(failure).unwrap()));
    let path = original.dir.join("log/00000000000000000080/db");
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len().min(40_000) / 2;
    bytes[middle..middle + 64].fill(0);
    fs::write(&path, bytes).unwrap();
    assert_eq!(store.read(130..140, usize::MAX).unwrap().len(), 10);
    let failure = store.read(80..120, usize::MAX).unwrap_err();
    assert_eq!(failure.kind(), FailureKind::Corruption);
    let message = failure.to_string();
    assert!(message.contains("00000000000000000080"), "{message}");
    assert_eq!(listener.recv().unwrap(), failure);
    assert_eq!(store.failure(), Some(failure.clone()));
    let result = wait(|done| store.append(400, entries(400, 401), done));
    assert_eq!(result, Err(failure));
}

/// After a kill, the newest entries are in the journal only.
#[test]
#[ignore = "long: damages each part of the files"]
fn damage_to_the_journal_of_a_killed_store_is_reported() {
    const BLOCK: usize = 4_096;
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("killed");
    let original = Original::new();
    let store = Store::open(&original.dir, 1, options()).unwrap();
    for n in 140..150 {
        append(&store, n, n + 1);
    }
    wait_until_idle(&store);
    copy_dir(&original.dir, &dir);
    let killed = Original {
        dir,
        content: read(&store).unwrap(),
        _scratch: scratch,
    };
    let reports = |what: &str, change: &dyn Fn(&mut Vec<u8>)| {
        killed.reports_change(what, Path::new("journal"), change)
    };
    assert!(!reports("nothing", &|_| {}));
    for n in 0..10 {
        // A batch has a header of 24 bytes, a length of 4 bytes, and an entry of at least 20 bytes.
        for at in (0..24 + 4 + 20).step_by(5) {
            let what = format!("byte {at} of batch {n}");
            assert!(reports(&what, &|b| b[n * BLOCK + at] ^= 4), "{what}");
        }
        let what = format!("batch {n} zeroed");
        let block = n * BLOCK..(n + 1) * BLOCK;
        assert!(reports(&what, &|b| b[block.clone()].fill(0)), "{what}");
        let what = format!("cut before batch {n}");
        assert!(reports(&what, &|b| b.truncate(n * BLOCK)), "{what}");
    }
    assert!(reports("all zeroed", &|bytes| bytes.fill(0)));
    assert!(reports("one byte longer", &|bytes| bytes.push(0)));
    let unused = 10 * BLOCK;
    assert!(!reports("unused block", &|bytes| bytes[unused] ^= 4));
    assert!(killed.reports_missing("journal"));
    // The journal continues this segment.
    assert!(killed.reports_missing("log/00000000000000000120"));

    let path = killed.dir.join("journal");
    let mut bytes = fs::read(&path).unwrap();
    bytes[5 * BLOCK] ^= 4;
    fs::write(&path, bytes).unwrap();
    let error = open_error(&killed.dir, options());
    let expected =
        "killed/journal is damaged: the log ends before entry 145, but was durable up to entry 149";
    assert!(error.contains(expected), "{error}");
}

/// A power cut can leave some chunks of an entry that was never acknowledged.
#[test]
fn an_incomplete_last_entry_is_removed() {
    let original = Original::new();
    let segment = original.dir.join("log/00000000000000000120");
    // sled's threads can keep the closed store's file, and so its lock, for a moment.
    let file = fs::File::open(segment.join("db")).unwrap();
    file.lock().unwrap();
    file.unlock().unwrap();
    let config = sled::Config::new()
        .path(segment)
        .segment_size(2 << 20)
        .flush_every_ms(None);
    let db = config.open().unwrap();
    let key = |chunk: u16| [&140_u64.to_be_bytes()[..], &chunk.to_be_bytes()].concat();
    let first = [&50_000_u32.to_le_bytes()[..], &[7; 4 + (16 << 10) - 8]].concat();
    db.insert(key(0), first).unwrap();
    db.insert(key(1), vec![7; 16 << 10]).unwrap();
    drop(db);
    let store = Store::open(&original.dir, 1, options()).unwrap();
    assert!(read(&store).unwrap().entries == original.content.entries);
    // A shorter entry takes its place.
    append(&store, 140, 141);
    drop(store);
    let store = Store::open(&original.dir, 1, options()).unwrap();
    assert_eq!(read(&store).unwrap().entries, entries(50, 141));
}
