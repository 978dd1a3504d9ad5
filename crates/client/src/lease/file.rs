//! The lease file: what a front-end needs to go on after a restart, even while no node answers.
//!
//! The front-end writes the file before each request and after each answer. Therefore, the file never names more slots than
//! the cluster counts for the front-end. A running front-end locks it, because the next process may go on only after this one
//! has stopped.
//!
//! A second line may list a gate's sessions. A crash can tear a long write, so a third line has
//! the checksum of both, and the first line is valid without the others.

use std::fs::{File, TryLockError};
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quota::limits::DEFAULT_TTL_MS;
use serde::{Deserialize, Serialize};
use text_file::errands::Errands;

use crate::clock;
use crate::queue::SavedQueue;
use crate::shared_queue::KnownRules;
use front_end::gates::{SavedGates, SavedSeats};
use front_end::lease::{Names, SavedLease};

/// First word of the file.
const FORMAT: &str = "preau-lease-2";
/// First word of a file that a release up to 0.6.0 has written without promises to other gates.
const FIRST_FORMAT: &str = "preau-lease-1";
/// Most bytes to read: more than the longest names, rules, passes and lists of users take.
const MAX_BYTES: u64 = 64 << 20;

/// A run of a front-end: what the next run takes over. The next run can be of an older or newer version, which ignores fields that
/// it doesn't know. Therefore each new field needs a default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Run {
    pub pool: String,
    pub region: String,
    pub holder: String,
    pub epoch: u64,
    /// Number of the last request.
    pub seq: u64,
    pub lease: Option<SavedLease>,
    /// The lease from before a reboot, with a deadline that the wall clock suggests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unconfirmed: Option<SavedLease>,
    pub queue: SavedQueue,
    pub gates: SavedGates,
    #[serde(skip)]
    pub seats: Option<SavedSeats>,
    pub rules: KnownRules,
    pub saved: Moment,
    /// Of the file that the run has locked. A copy of that file has another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inode: Option<u64>,
}

/// A moment, on three clocks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Moment {
    /// Identifies the own clock. Each start of the machine begins a new one.
    pub clock: String,
    pub own: Duration,
    pub wall: Duration,
    pub cluster: Duration,
}

impl Moment {
    /// The present. `cluster` is the cluster time.
    pub fn now(cluster: Duration) -> Self {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH);
        Self {
            clock: clock::id(),
            own: clock::now(),
            wall: wall.unwrap_or_default(),
            cluster,
        }
    }
}

impl Run {
    pub fn is_of(&self, names: &Names) -> bool {
        (&self.pool, &self.region, &self.holder) == (&names.pool, &names.region, &names.holder)
    }

    /// Adds the time that has passed since the run was saved. After a reboot, only the cluster can
    /// say whether the lease goes on, because its end can't be compared with the new clock.
    pub fn resumed(mut self) -> Self {
        let now = Moment::now(Duration::ZERO);
        let is_same_clock = self.saved.clock == now.clock;
        let mut passed = match is_same_clock {
            true => now.own.saturating_sub(self.saved.own),
            false => now.wall.saturating_sub(self.saved.wall),
        };
        let rebooted = self.lease.take_if(|_| !is_same_clock);
        self.unconfirmed = rebooted.or(self.unconfirmed).and_then(|lease| {
            let left = lease.deadline.checked_sub(self.saved.own)?;
            let deadline = now.own.checked_add(left.checked_sub(passed)?)?;
            Some(SavedLease { deadline, ..lease })
        });
        self.lease.take_if(|lease| now.own >= lease.deadline);
        if self.lease.is_none() {
            self.queue.slots = 0;
            // The cluster may have been down as well, as with `preau run`. A clock that is a night
            // ahead of it would double every session's limits for the whole next day.
            passed = passed.min(Duration::from_millis(DEFAULT_TTL_MS));
        }
        self.saved = Moment {
            cluster: self.saved.cluster + passed,
            ..now
        };
        self
    }
}

/// Reason why the lease file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum LeaseFileError {
    /// The file can't be opened, read or locked.
    #[error("lease_file: {path}: {why}; expected a writable file that nothing else uses")]
    Unusable {
        /// Path of the file.
        path: String,
        /// Reason.
        why: std::io::Error,
    },
    /// Another running front-end has locked the file.
    #[error("lease_file: {path}: another running front-end uses this file; give each one its own")]
    Locked {
        /// Path of the file.
        path: String,
    },
    /// The content isn't that of a lease file.
    #[error("lease_file: {path}: this isn't a lease file; expected one, an empty file, or none")]
    Foreign {
        /// Path of the file.
        path: String,
    },
}

/// The lease file, locked. It stays locked until the last clone is dropped.
#[derive(Debug, Clone)]
pub struct LeaseFile {
    stored: Arc<Stored>,
    pub(super) writes: Errands,
    pub(super) inode: Option<u64>,
}

#[derive(Debug)]
struct Stored {
    file: File,
    /// Never locked during a write.
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// Content of the file.
    run: Option<Run>,
    /// Why the last write has failed.
    failure: Option<String>,
}

impl LeaseFile {
    /// Opens and locks the file. Creates it if it is missing.
    ///
    /// # Errors
    /// If the file can't be used, or another front-end uses it.
    pub fn open(path: &Path) -> Result<Self, LeaseFileError> {
        let shown = path.display().to_string();
        let unusable = |why| LeaseFileError::Unusable {
            path: shown.clone(),
            why,
        };
        let mut options = File::options();
        // Whoever can guess a portal's key for a user could look that user up in the file.
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)
            .map_err(unusable)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(LeaseFileError::Locked { path: shown }),
            Err(TryLockError::Error(why)) => return Err(unusable(why)),
        }
        let mut bytes = Vec::new();
        let read = (&file).take(MAX_BYTES).read_to_end(&mut bytes);
        read.map_err(unusable)?;
        let run = parse(&bytes).map_err(|Foreign| LeaseFileError::Foreign { path: shown })?;
        // An operator may have made the file. If it stays root's, only root can change its mode.
        let _ = text_file::make_private(&file);
        let inner = Mutex::new(Inner { run, failure: None });
        #[cfg(unix)]
        let inode = file
            .metadata()
            .ok()
            .as_ref()
            .map(std::os::unix::fs::MetadataExt::ino);
        #[cfg(not(unix))]
        let inode = None;
        Ok(Self {
            inode,
            stored: Arc::new(Stored { file, inner }),
            writes: Errands::default(),
        })
    }

    /// Returns the name under which the last run has held its lease.
    pub fn holder(&self) -> Option<String> {
        Some(self.stored.lock().run.as_ref()?.holder.clone()).filter(|it| !it.is_empty())
    }

    /// Keeps the last run's lease, but no slots for its sessions. Call it if their tokens are void.
    pub fn forget_sessions(&self) {
        if let Some(mut run) = self.run() {
            (run.queue.in_use, run.seats) = (0, None);
            self.stored.save(run);
        }
    }

    /// Returns the address that the last run has announced to other gates.
    pub fn gate_address(&self) -> Option<String> {
        Some(self.stored.lock().run.as_ref()?.gates.address()?.to_owned())
    }

    /// Says why the last write has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        self.stored.lock().failure.clone()
    }

    /// The last run that was saved.
    pub(crate) fn run(&self) -> Option<Run> {
        self.stored.lock().run.clone()
    }

    /// Whether a run has written another file than this one.
    pub(super) fn is_copy_of(&self, run: &Run) -> bool {
        run.inode.is_some() && run.inode != self.inode
    }

    /// Returns for how long a write has been under way.
    pub fn busy_for(&self) -> Duration {
        self.writes.busy_for().unwrap_or_default()
    }

    /// The lease that a next process would resume.
    pub(super) fn lease(&self) -> Option<SavedLease> {
        let lease = self.stored.lock().run.as_ref()?.lease;
        lease.filter(|it| clock::now() < it.deadline)
    }

    /// Saves a run in the background, and calls `then`, unless a later run replaces it.
    pub(super) fn submit(&self, run: Run, then: impl FnOnce() + Send + 'static) {
        let stored = Arc::clone(&self.stored);
        self.writes.submit(move || {
            stored.save(run);
            then();
        });
    }
}

impl Stored {
    /// Saves the current run. If that fails, the next process takes a new lease.
    fn save(&self, run: Run) {
        // A power failure ends the use of the lease, but not of the reserve.
        let must_last = self
            .lock()
            .run
            .as_ref()
            .map_or(run.queue.reserve > 0, |before| {
                before.queue.reserve != run.queue.reserve
                    || !run.gates.promises.binds_like(&before.gates.promises)
            });
        let failure = write(&self.file, &run, must_last)
            .err()
            .map(|it| it.to_string());
        if let Some(error) = &failure {
            tracing::warn!(%error, "can't write the lease file; a restart would end all sessions");
            // An old content could name slots that others have by now.
            let _ = self.file.set_len(0);
        }
        *self.lock() = Inner {
            run: Some(run),
            failure,
        };
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Overwrites the file in place, because the lock belongs to this very file.
fn write(mut file: &File, run: &Run, must_last: bool) -> std::io::Result<()> {
    let mut bytes = format!("{FORMAT} {}\n", serde_json::to_string(run)?).into_bytes();
    if let Some(seats) = &run.seats {
        serde_json::to_writer(&mut bytes, seats)?;
        let checksum = crc32c::crc32c(&bytes);
        writeln!(bytes, "\n{checksum}")?;
    }
    file.seek(SeekFrom::Start(0))?;
    file.write_all(&bytes)?;
    file.set_len(bytes.len() as u64)?;
    if must_last {
        file.sync_data()?;
    }
    Ok(())
}

/// Says that a file has another purpose.
#[derive(Debug, PartialEq, Eq)]
struct Foreign;

/// Reads the content of a file. A power failure can leave it incomplete. It then says nothing.
fn parse(bytes: &[u8]) -> Result<Option<Run>, Foreign> {
    let bytes = bytes.trim_ascii_start();
    let known = [FORMAT, FIRST_FORMAT].map(str::as_bytes);
    let is_blank = bytes.iter().all(|&byte| byte == 0);
    if is_blank || known.iter().any(|it| it.starts_with(bytes)) {
        return Ok(None);
    }
    let rest = known.iter().find_map(|it| bytes.strip_prefix(*it));
    let rest = rest.ok_or(Foreign)?;
    let end = rest.iter().position(|&byte| byte == b'\n');
    let run = serde_json::from_slice(&rest[..end.unwrap_or(rest.len())]);
    if let (Some(_), Err(error)) = (end, &run) {
        tracing::warn!(%error, "can't read the lease file; all sessions begin anew");
    }
    let seats = parse_seats(bytes);
    Ok(run.ok().map(|run| Run { seats, ..run }))
}

fn parse_seats(bytes: &[u8]) -> Option<SavedSeats> {
    let mut lines = bytes.split(|&byte| byte == b'\n');
    let (run, seats, checksum) = (lines.next()?, lines.next()?, lines.next()?);
    let expected = crc32c::crc32c(&bytes[..run.len() + 1 + seats.len()]).to_string();
    (checksum == expected.as_bytes()).then(|| serde_json::from_slice(seats).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::Modes;

    fn run(seq: u64, reason: &str) -> Run {
        let mut modes = Modes::default();
        modes.reason = reason.into();
        let queue = SavedQueue {
            modes,
            ..SavedQueue::default()
        };
        Run {
            seq,
            queue,
            ..Run::default()
        }
    }

    #[test]
    fn one_front_end_at_a_time_uses_the_file_and_the_next_reads_its_run() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lease");
        let first = LeaseFile::open(&path).unwrap();
        assert_eq!(first.run(), None);
        first.stored.save(run(
            1,
            "a long reason that makes the line longer than the next one",
        ));
        first.stored.save(run(2, "exams"));
        let lock = first.clone();
        drop(first);
        let locked = LeaseFile::open(&path);
        assert!(matches!(locked, Err(LeaseFileError::Locked { .. })));
        drop(lock);
        let next = LeaseFile::open(&path).unwrap();
        assert_eq!(next.run(), Some(run(2, "exams")));
    }

    #[test]
    fn a_lease_is_resumed_until_it_expires_or_the_machine_starts_anew() {
        let now = clock::now();
        let lease = |deadline| {
            Some(SavedLease {
                id: quota::LeaseId(7),
                slots: 5,
                deadline,
            })
        };
        let saved = Run {
            lease: lease(now + Duration::from_secs(600)),
            saved: Moment::now(Duration::from_secs(100)),
            ..run(1, "")
        };
        let resumed = saved.clone().resumed();
        assert_eq!(resumed.lease, saved.lease);
        assert!(resumed.saved.cluster >= Duration::from_secs(100));
        let expired = Run {
            lease: lease(now),
            ..saved.clone()
        };
        assert_eq!(expired.resumed().lease, None);
        let mut elsewhere = saved;
        elsewhere.saved.clock = "another".into();
        elsewhere.saved.wall -= Duration::from_secs(50);
        let resumed = elsewhere.clone().resumed();
        assert_eq!(resumed.lease, None);
        assert!(resumed.saved.cluster >= Duration::from_secs(150));
        let deadline = resumed.unconfirmed.unwrap().deadline;
        assert!(deadline <= resumed.saved.own + Duration::from_secs(550));
        assert_eq!(resumed.resumed().unconfirmed.unwrap().deadline, deadline);
        elsewhere.saved.wall -= Duration::from_secs(86_400);
        assert_eq!(elsewhere.clone().resumed().unconfirmed, None);
        assert_eq!(elsewhere.resumed().saved.cluster.as_secs(), 100 + 25 * 60);
    }

    #[test]
    fn files_that_a_power_failure_cut_off_say_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lease");
        LeaseFile::open(&path).unwrap().stored.save(run(7, "exams"));
        let whole = std::fs::read(&path).unwrap();
        assert_eq!(parse(&whole), Ok(Some(run(7, "exams"))));
        for len in 0..whole.len() - 1 {
            assert_eq!(parse(&whole[..len]), Ok(None), "{len} bytes");
        }
        assert_eq!(parse(&[0; 64]), Ok(None));
    }

    #[test]
    fn a_torn_or_damaged_list_of_sessions_is_ignored_and_the_lease_kept() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lease");
        let [(_, old), (listed, new)] = [11, 22].map(|id| {
            let seats = format!(r#"{{"sessions": [[{id}, 0, 5, 9, {id}, true, null]]}}"#);
            let seats = Some(serde_json::from_str(&seats).unwrap());
            let run = Run {
                seats,
                ..run(id, "")
            };
            LeaseFile::open(&path).unwrap().stored.save(run.clone());
            (run, std::fs::read(&path).unwrap())
        });
        assert_eq!(parse(&new), Ok(Some(listed)));
        let first_line = new.iter().position(|&byte| byte == b'\n').unwrap();
        let mut random = fastrand::Rng::with_seed(1);
        for at in first_line + 1..new.len() - 2 {
            let torn = [&new[..at], &old[at.min(old.len())..]].concat();
            let mut damaged = new.clone();
            damaged[at] ^= random.u8(1..);
            for bytes in [&new[..at], &torn, &damaged] {
                assert_eq!(parse(bytes), Ok(Some(run(22, ""))), "at {at}");
            }
        }
    }

    #[test]
    fn a_file_keeps_its_promises_in_a_format_that_0_2_0_refuses() {
        let gates = r#"{"promises": {"terms": [{"witnesses": [7], "needed": 1}]}}"#;
        let fenced = Run {
            gates: serde_json::from_str(gates).unwrap(),
            ..run(7, "exams")
        };
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lease");
        for run in [fenced, run(8, "exams")] {
            LeaseFile::open(&path).unwrap().stored.save(run.clone());
            let bytes = std::fs::read(&path).unwrap();
            assert!(bytes.starts_with(b"preau-lease-2 "));
            assert_eq!(parse(&bytes), Ok(Some(run)));
        }
    }

    /// A file as version 0.1.0 has written it.
    const FIRST_RELEASE: &str = include_str!("lease-0.1.0.txt");

    #[test]
    fn the_file_of_the_first_release_can_be_read_and_each_field_left_out() {
        let run = parse(FIRST_RELEASE.as_bytes()).unwrap().unwrap();
        assert_eq!((run.seq, run.queue.in_use, run.rules.revision), (7, 30, 2));
        assert_eq!(run.lease.unwrap().slots, 40);
        assert_eq!(run.rules.classes.len(), 2);
        assert_eq!(run.rules.passes[0].users, 5);
        assert_eq!(parse(b"preau-lease-1 {}\n"), Ok(Some(Run::default())));
    }

    #[test]
    fn the_file_of_release_0_3_0_opens_whole() {
        check_opens_whole(include_str!("lease-0.3.0.txt"), true);
    }

    #[test]
    fn the_file_of_release_0_4_0_opens_whole() {
        check_opens_whole(include_str!("lease-0.4.0.txt"), true);
    }

    #[test]
    fn the_file_of_release_0_5_0_opens_whole() {
        check_opens_whole(include_str!("lease-0.5.0.txt"), false);
    }

    #[test]
    fn the_file_of_release_0_7_0_opens_whole() {
        check_opens_whole(include_str!("lease-0.7.0.txt"), false);
    }

    fn check_opens_whole(sample: &str, has_partners: bool) {
        let run = parse(sample.as_bytes()).unwrap().unwrap();
        let (_, lines) = sample.split_once(' ').unwrap();
        assert_eq!(run.gates.promises.has_partners(), has_partners);
        let lines = lines.lines();
        let written = [
            serde_json::to_string(&run),
            serde_json::to_string(&run.seats),
        ];
        for (line, written) in lines.zip(written) {
            testkit::golden::assert_kept(line, &written.unwrap());
        }
    }

    #[test]
    fn files_with_another_purpose_are_refused_and_not_changed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lease");
        let long = "a".repeat(100_000);
        for text in ["keys", "preau-lease-3 {}", "p 1", &long] {
            std::fs::write(&path, text).unwrap();
            let opened = LeaseFile::open(&path);
            assert!(
                matches!(opened, Err(LeaseFileError::Foreign { .. })),
                "{text}"
            );
            assert_eq!(std::fs::read_to_string(&path).unwrap(), text);
        }
    }
}
