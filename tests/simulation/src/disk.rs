//! Simulated disk. A flush makes writes permanent. If the machine crashes, the writes since then are lost,
//! except for a random number of the first ones. Snapshots are real files.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use api::v1;
use bytes::Bytes;
use check::history::{Record, Started};
use store::{Bounds, Done, Failure, OnFailure, Purge, Snapshots, Storage};

use crate::system_calls;
use crate::trace::Trace;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The content of a disk.
#[derive(Debug, Clone, Default)]
struct Content {
    cluster_id: Option<String>,
    vote: Option<Bytes>,
    committed: Option<Bytes>,
    start: u64,
    purged: Option<Purge>,
    log: BTreeMap<u64, Bytes>,
}

enum Job {
    Append(u64, Vec<Bytes>),
    Truncate(u64),
    Purge(Purge),
    Vote(Bytes),
    Committed(Bytes),
}

impl Content {
    fn end(&self) -> u64 {
        self.log
            .last_key_value()
            .map_or(self.start, |(last, _)| last + 1)
    }

    /// Carries out a job. Of an append, writes only the first `records` entries.
    fn apply(&mut self, job: &Job, records: usize) {
        match job {
            Job::Append(first, all) => {
                if self.log.is_empty() {
                    self.start = *first;
                }
                let entries = (*first..).zip(all.iter().take(records).cloned());
                self.log.extend(entries);
            }
            Job::Truncate(end) => drop(self.log.split_off(end)),
            Job::Purge(purge) => {
                if self
                    .purged
                    .as_ref()
                    .is_none_or(|old| old.index < purge.index)
                {
                    self.start = self.start.max(purge.index + 1);
                    self.log = self.log.split_off(&self.start);
                    self.purged = Some(purge.clone());
                }
            }
            Job::Vote(vote) => self.vote = Some(vote.clone()),
            Job::Committed(committed) => self.committed = Some(committed.clone()),
        }
    }
}

/// Temporary slowness of a disk.
#[derive(Debug, Clone, Copy, Default)]
pub struct Speed {
    /// Flushes are slow until this time.
    pub slow_until_ns: u64,
    /// Flushes don't finish before this time.
    pub stuck_until_ns: u64,
}

/// A machine's disk. It outlives the machine's processes. Cheap to clone.
#[derive(Clone)]
pub struct Disk(Arc<Shared>);

struct Shared {
    node_id: u64,
    dir: PathBuf,
    trace: Trace,
    snapshots: Snapshots,
    inner: Mutex<Inner>,
}

struct Inner {
    random: fastrand::Rng,
    /// Content that survives a power cut.
    safe: Content,
    /// Content that the process reads.
    seen: Content,
    jobs: VecDeque<(Job, Option<Done>)>,
    /// When the current flush ends, and how many jobs it covers.
    flushing: Option<(u64, usize)>,
    speed: Speed,
    closed: bool,
}

impl Disk {
    /// Creates an empty disk with its snapshots in `dir`.
    ///
    /// # Errors
    ///
    /// Returns an error if the directory can't be created.
    pub fn new(node_id: u64, dir: &Path, seed: u64, trace: Trace) -> std::io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        Ok(Self(Arc::new(Shared {
            node_id,
            dir: dir.into(),
            trace,
            snapshots: Snapshots::open(dir)?,
            inner: Mutex::new(Inner {
                random: fastrand::Rng::with_seed(seed),
                safe: Content::default(),
                seen: Content::default(),
                jobs: VecDeque::new(),
                flushing: None,
                speed: Speed::default(),
                closed: false,
            }),
        })))
    }

    /// Returns the directory for the node's real files.
    pub fn dir(&self) -> &Path {
        &self.0.dir
    }

    /// Returns when the running flush ends.
    pub fn due_ns(&self) -> Option<u64> {
        let inner = lock(&self.0.inner);
        let (due_ns, _) = inner.flushing?;
        Some(due_ns.max(inner.speed.stuck_until_ns))
    }

    /// Sets how slow the disk is.
    pub fn set_speed(&self, speed: Speed) {
        lock(&self.0.inner).speed = speed;
    }

    /// Finishes the flush that is due and calls the callbacks of its jobs.
    pub fn step(&self, now_ns: u64) {
        let callbacks: Vec<Done> = {
            let mut inner = lock(&self.0.inner);
            match inner.flushing {
                Some((due_ns, count)) if due_ns.max(inner.speed.stuck_until_ns) <= now_ns => {
                    inner.flushing = None;
                    let callbacks = inner.flush(count);
                    self.0.trace.note(&[self.0.node_id, count as u64]);
                    inner.begin(now_ns);
                    callbacks
                }
                None => {
                    inner.begin(now_ns);
                    Vec::new()
                }
                _ => Vec::new(),
            }
        };
        for done in callbacks {
            done(Ok(()));
        }
    }

    /// Crashes the machine. Of the writes that were not flushed, only a random number of the first ones
    /// survive.
    pub fn crash(&self) {
        let mut inner = lock(&self.0.inner);
        let inner = &mut *inner;
        inner.flushing = None;
        let jobs = std::mem::take(&mut inner.jobs);
        let whole = inner.random.usize(0..=jobs.len());
        for (at, (job, _)) in jobs.iter().enumerate() {
            match (at < whole, job) {
                (true, _) => inner.safe.apply(job, usize::MAX),
                (false, Job::Append(_, records)) if at == whole && records.len() > 1 => {
                    let part = inner.random.usize(0..records.len());
                    if part > 0 {
                        self.0.trace.count("write torn by a crash");
                    }
                    inner.safe.apply(job, part);
                }
                (false, Job::Committed(_)) => {}
                (false, _) => self.0.trace.count("write lost in a crash"),
            }
            if at >= whole {
                break;
            }
        }
        let lost = jobs.len().saturating_sub(whole + 1);
        for _ in 0..lost {
            self.0.trace.count("write lost in a crash");
        }
        // The callbacks belong to the dead process. Drop them without a call.
        drop(jobs);
        inner.seen = inner.safe.clone();
        inner.closed = true;
    }

    /// Opens the disk for a new process, and records what the process finds on it.
    pub fn open(&self) -> Arc<dyn Storage> {
        let mut inner = lock(&self.0.inner);
        inner.closed = false;
        inner.seen = inner.safe.clone();
        let started = self.started(&inner.safe);
        self.0.trace.record(Record::Started(started));
        Arc::new(self.clone())
    }

    /// Reads the last entry and the vote without the node's help, which may fail to start.
    fn started(&self, content: &Content) -> Started {
        let entry = self.decode::<v1::Entry>(content.log.values().next_back());
        let purged = self.decode(content.purged.as_ref().map(|purge| &purge.note));
        let snapshot = self.0.snapshots.latest().map(|file| file.meta);
        let snapshot = self.decode::<v1::SnapshotMeta>(snapshot.as_ref());
        let ids = [entry.id, Some(purged), snapshot.last]
            .into_iter()
            .flatten();
        let (term, index) = ids.map(|id| (id.term, id.index)).max().unwrap_or_default();
        Started {
            at_ns: system_calls::now_ns(),
            node: self.0.node_id,
            index,
            term,
            vote: self.decode::<v1::Ballot>(content.vote.as_ref()).term,
        }
    }

    /// Decodes a record. A missing one gives the default, whose numbers are 0.
    fn decode<M: prost::Message + Default>(&self, record: Option<&Bytes>) -> M {
        M::decode(record.cloned().unwrap_or_default()).unwrap_or_else(|error| {
            let what = format!("node {} stored a bad record: {error}", self.0.node_id);
            self.0.trace.failed(what);
            M::default()
        })
    }

    fn queue(&self, job: Job, done: Option<Done>) {
        let mut inner = lock(&self.0.inner);
        if inner.closed {
            drop(inner);
            if let Some(done) = done {
                done(Err(Failure::closed()));
            }
            return;
        }
        if !matches!(job, Job::Vote(_)) {
            inner.seen.apply(&job, usize::MAX);
        }
        inner.jobs.push_back((job, done));
        if inner.flushing.is_none() {
            inner.begin(system_calls::now_ns());
        }
    }
}

impl Inner {
    fn begin(&mut self, now_ns: u64) {
        if self.jobs.is_empty() || self.flushing.is_some() {
            return;
        }
        let longest = match self.speed.slow_until_ns > now_ns {
            true => 400_000_000,
            false => 4_000_000,
        };
        let due_ns = now_ns + self.random.u64(200_000..longest);
        self.flushing = Some((due_ns, self.jobs.len()));
    }

    fn flush(&mut self, count: usize) -> Vec<Done> {
        let mut callbacks = Vec::new();
        for (job, done) in self.jobs.drain(..count) {
            self.safe.apply(&job, usize::MAX);
            if let Job::Vote(vote) = job {
                self.seen.vote = Some(vote);
            }
            callbacks.extend(done);
        }
        callbacks
    }
}

impl Storage for Disk {
    fn node_id(&self) -> u64 {
        self.0.node_id
    }

    fn cluster_id(&self) -> Option<String> {
        lock(&self.0.inner).seen.cluster_id.clone()
    }

    fn set_cluster_id(&self, id: &str) -> Result<(), Failure> {
        let mut inner = lock(&self.0.inner);
        inner.safe.cluster_id = Some(id.into());
        inner.seen.cluster_id = Some(id.into());
        Ok(())
    }

    fn bounds(&self) -> Bounds {
        let inner = lock(&self.0.inner);
        let (start, end) = (inner.seen.start, inner.seen.end());
        Bounds {
            purged: inner.seen.purged.clone(),
            last: (end > start).then(|| end - 1),
        }
    }

    fn append(&self, first: u64, records: Vec<Bytes>, done: Done) {
        let (next, anywhere) = {
            let inner = lock(&self.0.inner);
            let seen = &inner.seen;
            (seen.end(), seen.log.is_empty() && seen.purged.is_none())
        };
        if first != next && !anywhere {
            self.0.trace.failed(format!(
                "node {} appended entry {first} instead of entry {next}",
                self.0.node_id
            ));
        }
        self.queue(Job::Append(first, records), Some(done));
    }

    fn truncate_after(&self, last: Option<u64>, done: Done) {
        let end = last.map_or(0, |last| last + 1);
        self.queue(Job::Truncate(end), Some(done));
    }

    fn purge(&self, index: u64, note: Bytes, done: Done) {
        if index >= lock(&self.0.inner).seen.end() {
            self.0.trace.count("snapshot installed from another node");
        }
        self.queue(Job::Purge(Purge { index, note }), Some(done));
    }

    fn read(&self, range: Range<u64>, max_bytes: usize) -> Result<Vec<Bytes>, Failure> {
        let inner = lock(&self.0.inner);
        let (mut records, mut left) = (Vec::new(), max_bytes);
        for (_, record) in inner.seen.log.range(range) {
            if record.len() > left && !records.is_empty() {
                break;
            }
            left = left.saturating_sub(record.len());
            records.push(record.clone());
        }
        Ok(records)
    }

    fn vote(&self) -> Option<Bytes> {
        lock(&self.0.inner).seen.vote.clone()
    }

    fn save_vote(&self, vote: Bytes, done: Done) {
        self.queue(Job::Vote(vote), Some(done));
    }

    fn committed(&self) -> Option<Bytes> {
        lock(&self.0.inner).seen.committed.clone()
    }

    fn save_committed(&self, committed: Bytes) -> Result<(), Failure> {
        self.queue(Job::Committed(committed), None);
        Ok(())
    }

    fn disk_bytes(&self) -> u64 {
        0
    }

    fn failure(&self) -> Option<Failure> {
        None
    }

    fn on_failure(&self, _: OnFailure) {}

    fn snapshots(&self) -> &Snapshots {
        &self.0.snapshots
    }

    fn close(&self) {
        let callbacks = {
            let mut inner = lock(&self.0.inner);
            inner.closed = true;
            inner.flushing = None;
            let count = inner.jobs.len();
            inner.flush(count)
        };
        for done in callbacks {
            done(Ok(()));
        }
    }
}
