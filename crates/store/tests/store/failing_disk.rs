//! Disks that are full, read-only or forbidden. The tests mount file systems in memory, or make files immutable. They
//! are skipped if the user lacks the permission to do so.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Barrier, mpsc};
use std::time::Duration;

use bytes::Bytes;
use store::{Done, Failure, FailureKind, Options, Storage as _, Store};

use crate::{open_error, read_all, scratch, wait, wait_until_idle};

/// A file system of its own, unmounted when dropped.
struct Mount(tempfile::TempDir);

impl Mount {
    fn new(size: &str) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"])
            .arg(dir.path())
            .status();
        if mounted.is_ok_and(|status| status.success()) {
            return Some(Self(dir));
        }
        needs::skip("this test needs permission to mount a file system");
        None
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn remount(&self, option: &str) {
        let mut mount = Command::new("mount");
        let status = mount
            .args(["-o", &format!("remount,{option}")])
            .arg(self.path())
            .status();
        assert!(status.unwrap().success(), "remount {option}");
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(self.path()).status();
    }
}

/// A file or directory that can't be changed, not even by root.
struct Immutable<'a>(&'a Path);

impl<'a> Immutable<'a> {
    fn new(path: &'a Path) -> Option<Self> {
        let immutable = Self(path);
        fs::set_permissions(path, Permissions::from_mode(0o500)).unwrap();
        let chattr = Command::new("chattr").arg("+i").arg(path).status();
        // For other users than root, permissions are enough to protect a directory.
        if chattr.is_ok_and(|status| status.success())
            || path.is_dir() && fs::write(path.join("probe"), "").is_err()
        {
            return Some(immutable);
        }
        needs::skip("this test needs permission to make files immutable");
        None
    }
}

impl Drop for Immutable<'_> {
    fn drop(&mut self) {
        let _ = Command::new("chattr").arg("-i").arg(self.0).status();
        let _ = fs::set_permissions(self.0, Permissions::from_mode(0o700));
    }
}

fn entry(index: u64) -> Bytes {
    let mut bytes = vec![(index % 251) as u8; 3_000];
    bytes[..8].copy_from_slice(&index.to_le_bytes());
    bytes.into()
}

fn entries(first: u64, end: u64) -> Vec<Bytes> {
    (first..end).map(entry).collect()
}

fn options() -> Options {
    Options {
        segment_bytes: 2 << 20,
        cache_bytes: 0,
        ..Options::default()
    }
}

/// Appends until that fails. Returns one past the last acknowledged entry, and the failure.
fn append_until_failure(store: &Store, mut next: u64) -> (u64, Failure) {
    loop {
        match wait(|done| store.append(next, entries(next, next + 5), done)) {
            Ok(()) => next += 5,
            Err(failure) => return (next, failure),
        }
    }
}

fn listen(store: &Store) -> mpsc::Receiver<Failure> {
    let (sender, failures) = mpsc::channel();
    store.on_failure(Box::new(move |failure| drop(sender.send(failure))));
    failures
}

/// Checks that the listener was called, and that all later requests fail in the same way.
fn assert_ended(store: &Store, failure: &Failure, listener: &mpsc::Receiver<Failure>) {
    assert_eq!(store.failure().as_ref(), Some(failure));
    let heard = listener.recv_timeout(Duration::from_secs(5)).unwrap();
    assert_eq!(&heard, failure);
    let next = store.bounds().last.map_or(0, |last| last + 1);
    let small = Bytes::from_static(b"x");
    let results = [
        wait(|done| store.append(next, vec![small.clone()], done)),
        wait(|done| store.save_vote(small.clone(), done)),
        wait(|done| store.truncate_after(None, done)),
        wait(|done| store.purge(3, small.clone(), done)),
        store.set_cluster_id("c"),
        store.save_committed(small),
    ];
    for result in results {
        assert_eq!(result.as_ref(), Err(failure));
    }
}

/// Checks that a reopened store has at least the entries before `acknowledged`. Returns one past the last one.
fn assert_has_entries(store: &Store, acknowledged: u64) -> u64 {
    let found = read_all(store);
    let end = found.len() as u64;
    assert!(end >= acknowledged, "{end} of {acknowledged} entries");
    assert!(found == entries(0, end));
    end
}

#[test]
fn full_disk_loses_no_acknowledged_write() {
    let Some(mount) = Mount::new("24m") else {
        return;
    };
    let dir = mount.path().join("data");
    let store = Store::open(&dir, 1, options()).unwrap();
    wait(|done| store.save_vote(Bytes::from_static(b"vote"), done)).unwrap();
    let listener = listen(&store);
    let (acknowledged, failure) = append_until_failure(&store, 0);
    assert!(acknowledged > 500, "{acknowledged} entries");
    assert_eq!(failure.kind(), FailureKind::DiskFull, "{failure}");
    let advice = "make room on the disk, then start the node again";
    assert!(failure.to_string().contains(advice), "{failure}");
    assert_ended(&store, &failure, &listener);
    drop(store);

    // Whether it opens on the full disk depends on the space that is left.
    if let Err(error) = Store::open(&dir, 1, options()) {
        assert!(error.to_string().contains("make room"), "{error}");
    }
    mount.remount("size=64m");
    let store = Store::open(&dir, 1, options()).unwrap();
    let next = assert_has_entries(&store, acknowledged);
    assert_eq!(store.vote(), Some(Bytes::from_static(b"vote")));
    wait(|done| store.append(next, vec![entry(next)], done)).unwrap();
}

#[test]
fn full_disk_fails_a_snapshot_and_keeps_the_one_before() {
    let Some(mount) = Mount::new("8m") else {
        return;
    };
    let store = Store::open(&mount.path().join("data"), 1, options()).unwrap();
    let mut writer = store.snapshots().begin(Bytes::from_static(b"1")).unwrap();
    writer.write(&[1; 100_000]).unwrap();
    let first = writer.finish().unwrap();
    let mut writer = store.snapshots().begin(Bytes::from_static(b"2")).unwrap();
    let failure = loop {
        if let Err(failure) = writer.write(&[2; 100_000]) {
            break failure;
        }
    };
    assert_eq!(failure.kind(), FailureKind::DiskFull);
    drop(writer);
    assert_eq!(store.snapshots().latest(), Some(first));
    // The unfinished file is gone, so there is room for an entry.
    wait(|done| store.append(0, vec![entry(0)], done)).unwrap();
}

/// Small appends fit in the journal, whose space is taken from the start. The failure comes when they are copied.
#[test]
fn full_disk_is_noticed_when_the_journal_is_copied() {
    let Some(mount) = Mount::new("24m") else {
        return;
    };
    let dir = mount.path().join("data");
    let store = Store::open(&dir, 1, options()).unwrap();
    wait(|done| store.append(0, entries(0, 2), done)).unwrap();
    wait_until_idle(&store);
    let mut ballast = fs::File::create(mount.path().join("ballast")).unwrap();
    while std::io::Write::write_all(&mut ballast, &[1; 1 << 10]).is_ok() {}
    let listener = listen(&store);
    let (acknowledged, failure) = append_until_failure(&store, 2);
    assert!(acknowledged > 2, "{acknowledged} entries: {failure}");
    assert_eq!(failure.kind(), FailureKind::DiskFull, "{failure}");
    assert_ended(&store, &failure, &listener);
    drop((store, ballast));
    fs::remove_file(mount.path().join("ballast")).unwrap();
    assert_has_entries(&Store::open(&dir, 1, options()).unwrap(), acknowledged);
}

#[test]
fn read_only_disk_loses_no_acknowledged_write() {
    let Some(mount) = Mount::new("64m") else {
        return;
    };
    let dir = mount.path().join("data");
    let store = Store::open(&dir, 1, options()).unwrap();
    wait(|done| store.append(0, entries(0, 50), done)).unwrap();
    store.close();
    mount.remount("ro");
    let error = open_error(&dir, options());
    assert!(error.contains("make the file system writable"), "{error}");
    mount.remount("rw");
    assert_has_entries(&Store::open(&dir, 1, options()).unwrap(), 50);
}

#[test]
fn missing_permission_loses_no_acknowledged_write() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path(), 1, options()).unwrap();
    let vote = Bytes::from_static(b"vote");
    wait(|done| store.append(0, entries(0, 50), done)).unwrap();
    wait(|done| store.save_vote(vote.clone(), done)).unwrap();
    let listener = listen(&store);
    let Some(immutable) = Immutable::new(dir.path()) else {
        return;
    };
    let failure = wait(|done| store.save_vote(Bytes::from_static(b"other"), done)).unwrap_err();
    assert_eq!(failure.kind(), FailureKind::Permission, "{failure}");
    let advice = "give the user that runs the node read and write permission";
    assert!(failure.to_string().contains(advice), "{failure}");
    assert_ended(&store, &failure, &listener);
    drop(immutable);
    drop(store);
    let store = Store::open(dir.path(), 1, options()).unwrap();
    assert_has_entries(&store, 50);
    assert_eq!(store.vote(), Some(vote));
}

#[test]
fn unwritable_journal_loses_no_acknowledged_write() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path(), 1, options()).unwrap();
    wait(|done| store.append(0, entries(0, 5), done)).unwrap();
    let listener = listen(&store);
    let journal = dir.path().join("journal");
    let Some(immutable) = Immutable::new(&journal) else {
        return;
    };
    let failure = wait(|done| store.append(5, vec![entry(5)], done)).unwrap_err();
    assert_eq!(failure.kind(), FailureKind::Permission, "{failure}");
    assert!(failure.to_string().contains("can't write"), "{failure}");
    assert!(failure.to_string().contains("/journal: "), "{failure}");
    assert_ended(&store, &failure, &listener);
    drop(store);
    let error = open_error(dir.path(), options());
    assert!(error.contains("/journal: "), "{error}");
    drop(immutable);
    let store = Store::open(dir.path(), 1, options()).unwrap();
    assert_eq!(assert_has_entries(&store, 5), 5);
    wait(|done| store.append(5, vec![entry(5)], done)).unwrap();
}

#[test]
fn failed_write_fails_every_queued_request() {
    let scratch = scratch();
    let dir = scratch.path().join("data");
    let store = Store::open(&dir, 1, options()).unwrap();
    // The writer thread waits in this callback until all requests are queued.
    let barrier = Arc::new(Barrier::new(2));
    let writer = barrier.clone();
    let block: Done = Box::new(move |_| {
        writer.wait();
        writer.wait();
    });
    store.save_vote(Bytes::new(), block);
    barrier.wait();
    let (sender, results) = mpsc::channel();
    let done = |name: &'static str| -> Done {
        let sender = sender.clone();
        Box::new(move |result: Result<(), Failure>| sender.send((name, result.is_ok())).unwrap())
    };
    store.append(0, entries(0, 1), done("append"));
    store.save_vote(Bytes::new(), done("vote"));
    store.truncate_after(None, done("truncate"));
    store.purge(9, Bytes::new(), done("purge"));
    // The open journal can still be written, but the first segment can't be created.
    fs::remove_dir_all(&dir).unwrap();
    fs::write(&dir, "not a directory").unwrap();
    barrier.wait();
    let results: Vec<_> = (0..4)
        .map(|_| results.recv_timeout(Duration::from_secs(20)).unwrap())
        .collect();
    let expected = [
        ("append", true),
        ("vote", false),
        ("truncate", false),
        ("purge", false),
    ];
    assert_eq!(results, expected);
}
