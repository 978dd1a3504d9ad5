//! Requests on their way from callers to the writer thread, and the failure that ends a store.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;

use crate::directory::state::Purge;
use crate::failure::{Failure, FailureKind};
use crate::log::entry::cost;
use crate::memory::Memory;
use crate::mutex::lock;
use crate::options::Options;

/// Called once, when a request is durable or has failed.
///
/// The writer thread calls it, in the order of the requests. An invalid request is refused on the caller's own thread.
pub type Done = Box<dyn FnOnce(Result<(), Failure>) + Send>;

/// Called with the failure that ended a store.
pub type OnFailure = Box<dyn FnOnce(Failure) + Send>;

/// The watchdog counts its looks and not time, so a frozen machine doesn't count as a hung disk.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Looks after which a write counts as hanging.
const STALLED_AFTER: u32 = 30;

/// A request to the writer thread. `revision` is [`Memory::revision`] at the time of the request.
pub(crate) enum Request {
    Append {
        first: u64,
        entries: Vec<Bytes>,
        revision: u64,
        done: Done,
    },
    /// Removes the entries from index `end` on.
    Truncate {
        end: u64,
        revision: u64,
        done: Done,
    },
    Purge {
        purge: Purge,
        revision: u64,
        done: Done,
    },
    SaveVote(Bytes, Done),
    SetClusterId(String, Done),
    SaveCommitted(Bytes),
    Close,
}

impl Request {
    pub(crate) fn done(self) -> Option<Done> {
        match self {
            Self::Append { done, .. }
            | Self::Truncate { done, .. }
            | Self::Purge { done, .. }
            | Self::SaveVote(_, done)
            | Self::SetClusterId(_, done) => Some(done),
            Self::SaveCommitted(_) | Self::Close => None,
        }
    }
}

/// The queue, and all else that callers share with the writer thread.
pub(crate) struct Queue {
    pub dir: PathBuf,
    options: Options,
    inner: Mutex<Inner>,
    has_requests: Condvar,
    has_room: Condvar,
    writer_stopped: Condvar,
}

pub(crate) struct Inner {
    pub memory: Memory,
    requests: VecDeque<Request>,
    /// Size of the queued entries, in bytes.
    queued_bytes: u64,
    /// Size of the entries that the writer has taken, in bytes.
    writing_bytes: u64,
    writer: WriterStatus,
    failure: Option<Failure>,
    listeners: Vec<OnFailure>,
}

/// Activity of the writer thread.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WriterStatus {
    Idle,
    /// With the times that the watchdog has seen this write.
    Writing(u32),
    /// It hangs in a write.
    Stalled,
    Ended,
}

impl Queue {
    pub(crate) fn new(dir: &Path, options: Options, memory: Memory) -> Self {
        Self {
            dir: dir.into(),
            options,
            inner: Mutex::new(Inner {
                memory,
                requests: VecDeque::new(),
                queued_bytes: 0,
                writing_bytes: 0,
                writer: WriterStatus::Idle,
                failure: None,
                listeners: Vec::new(),
            }),
            has_requests: Condvar::new(),
            has_room: Condvar::new(),
            writer_stopped: Condvar::new(),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Inner> {
        lock(&self.inner)
    }

    /// Queues an append. Waits while the queue is full.
    pub(crate) fn append(&self, first: u64, entries: Vec<Bytes>, done: Done) {
        let bytes = entries.iter().map(cost).sum::<u64>();
        let limit = self.options.queue_bytes;
        let mut inner = self
            .has_room
            .wait_while(self.lock(), |inner| {
                inner.failure.is_none() && inner.queued_bytes + inner.writing_bytes > limit
            })
            .unwrap_or_else(PoisonError::into_inner);
        let appended = inner
            .alive()
            .and_then(|()| inner.memory.append(first, &entries));
        if let Err(failure) = appended {
            drop(inner);
            return done(Err(failure));
        }
        inner.queued_bytes += bytes;
        let revision = inner.memory.revision;
        inner.requests.push_back(Request::Append {
            first,
            entries,
            revision,
            done,
        });
        self.has_requests.notify_one();
    }

    /// Queues the request that `make` returns, or tells `done` of the failure that ended the store.
    pub(crate) fn submit(&self, done: Done, make: impl FnOnce(&mut Memory, Done) -> Request) {
        let mut inner = self.lock();
        if let Err(failure) = inner.alive() {
            drop(inner);
            return done(Err(failure));
        }
        let request = make(&mut inner.memory, done);
        inner.requests.push_back(request);
        self.has_requests.notify_one();
    }

    pub(crate) fn save_committed(&self, committed: Bytes) -> Result<(), Failure> {
        let mut inner = self.lock();
        inner.alive()?;
        inner.memory.committed = Some(committed.clone());
        match inner.requests.back_mut() {
            // Nothing limits the number of these requests, so the latest replaces the one before.
            Some(Request::SaveCommitted(last)) => *last = committed,
            _ => {
                inner.requests.push_back(Request::SaveCommitted(committed));
                self.has_requests.notify_one();
            }
        }
        Ok(())
    }

    /// Asks the writer to end, and waits for it. Returns false if it hangs in a write.
    pub(crate) fn close(&self) -> bool {
        self.request_close();
        let inner = self
            .writer_stopped
            .wait_while(self.lock(), |inner| {
                !matches!(inner.writer, WriterStatus::Stalled | WriterStatus::Ended)
            })
            .unwrap_or_else(PoisonError::into_inner);
        inner.writer == WriterStatus::Ended
    }

    /// Asks the writer to end after the requests before this one.
    pub(crate) fn request_close(&self) {
        self.lock().requests.push_back(Request::Close);
        self.has_requests.notify_one();
    }

    /// Takes all queued requests. Waits until there are some, or until `timeout`.
    ///
    /// # Errors
    /// If the store has failed.
    pub(crate) fn take(&self, timeout: Option<Duration>) -> Result<VecDeque<Request>, Failure> {
        let mut inner = self.lock();
        inner.writing_bytes = 0;
        inner.writer = WriterStatus::Idle;
        self.has_room.notify_all();
        let is_idle = |inner: &mut Inner| inner.requests.is_empty() && inner.failure.is_none();
        let mut inner = match timeout {
            None => self
                .has_requests
                .wait_while(inner, is_idle)
                .unwrap_or_else(PoisonError::into_inner),
            Some(timeout) => {
                self.has_requests
                    .wait_timeout_while(inner, timeout, is_idle)
                    .unwrap_or_else(PoisonError::into_inner)
                    .0
            }
        };
        inner.alive()?;
        inner.writing_bytes = std::mem::take(&mut inner.queued_bytes);
        inner.writer = WriterStatus::Writing(0);
        Ok(std::mem::take(&mut inner.requests))
    }

    /// Notes that the segments have all entries before `end`, as of `revision`.
    pub(crate) fn stored(&self, end: u64, revision: u64) {
        let mut inner = self.lock();
        // After a later truncation, other entries may have the same indexes, and the segments don't have those yet.
        if inner.memory.revision == revision {
            inner.memory.tail.shrink(end, self.options.cache_bytes);
        }
    }

    /// Ends the store: fails the callers in `waiting` and all queued requests, and calls the listeners.
    pub(crate) fn fail(&self, failure: &Failure, waiting: Vec<Done>) {
        let mut inner = self.lock();
        let is_first = inner.failure.is_none();
        let failure = inner.failure.get_or_insert_with(|| failure.clone()).clone();
        let listeners = std::mem::take(&mut inner.listeners);
        let queued = std::mem::take(&mut inner.requests);
        drop(inner);
        self.has_requests.notify_all();
        self.has_room.notify_all();
        let queued = queued.into_iter().filter_map(Request::done);
        for done in waiting.into_iter().chain(queued) {
            done(Err(failure.clone()));
        }
        if failure.kind() == FailureKind::Closed {
            return;
        }
        if is_first {
            tracing::error!(%failure, "the store failed and writes nothing more");
        }
        for listener in listeners {
            listener(failure.clone());
        }
    }

    pub(crate) fn on_failure(&self, listener: OnFailure) {
        let mut inner = self.lock();
        match inner.failure.clone() {
            None => inner.listeners.push(listener),
            Some(failure) if failure.kind() == FailureKind::Closed => {}
            Some(failure) => {
                drop(inner);
                listener(failure);
            }
        }
    }

    pub(crate) fn writer_ended(&self) {
        self.lock().writer = WriterStatus::Ended;
        self.writer_stopped.notify_all();
    }

    /// Watches the writer until it ends. Fails the store if a write hangs, as a disk or sled can.
    pub(crate) fn watch(&self) {
        let mut inner = self.lock();
        while inner.writer != WriterStatus::Ended {
            if inner.writer == WriterStatus::Writing(STALLED_AFTER) {
                inner.writer = WriterStatus::Stalled;
                drop(inner);
                self.writer_stopped.notify_all();
                let failure = Failure::stalled(&self.dir, LOOK_EVERY * STALLED_AFTER);
                return self.fail(&failure, Vec::new());
            }
            if let WriterStatus::Writing(looks) = &mut inner.writer {
                *looks += 1;
            }
            inner = self
                .writer_stopped
                .wait_timeout(inner, LOOK_EVERY)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
    }
}

impl Inner {
    /// Returns the failure that ended the store, if there is one.
    pub(crate) fn alive(&self) -> Result<(), Failure> {
        self.failure.clone().map_or(Ok(()), Err)
    }
}
