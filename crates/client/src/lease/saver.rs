//! Keeps the lease file ahead of the requests, without waiting for the disk.
//!
//! The cluster may give slots away as soon as it reads a request, so that waits for the file. While
//! the disk hangs, the front-end therefore goes on as if no node answered. That ends with the lease
//! in the file, because no process can resume an expired one.

use std::sync::Arc;
use std::time::Duration;

use front_end::gates::{Gate, SavedSeats};
use front_end::lease::{Keeper, Names, Request};
use tokio::sync::watch;
use tonic::Status;

use super::file::{LeaseFile, Moment, Run};
use crate::clock;
use crate::shared_queue::SharedQueue;

/// A write that has taken this long counts as hung. A wrong guess only delays copies of new seats.
const HUNG_AFTER: Duration = Duration::from_millis(500);
/// Time before the lease's end from which renewals go out all the same: enough for a few attempts.
const LAST_CALL: Duration = Duration::from_secs(20);
/// Longest time for which a process that ends waits for its last write.
const LAST_WRITE: Duration = Duration::from_secs(10);

/// Returns the sessions for the lease file.
type ListSeats = fn(&mut Gate) -> Option<SavedSeats>;

/// Writes the lease file of a queue.
pub struct Saver {
    queue: Arc<SharedQueue>,
    file: Option<LeaseFile>,
    /// Numbers of the last run that was submitted, and of the one in the file.
    submitted: u64,
    written: watch::Sender<u64>,
}

impl Saver {
    pub fn new(queue: Arc<SharedQueue>, file: Option<LeaseFile>) -> Self {
        Self {
            queue,
            file,
            submitted: 0,
            written: watch::Sender::new(0),
        }
    }

    /// Whether another gate or a logout waits for a write that has yet to begin.
    pub fn is_due(&self) -> bool {
        *self.written.borrow() == self.submitted && self.queue.lock().gate.is_unsaved()
    }

    /// Returns the slots that a next process would know of, while the disk hangs.
    pub fn frozen_slots(&self) -> Option<u64> {
        Some(self.hung_file()?.lease()?.slots)
    }

    fn hung_file(&self) -> Option<&LeaseFile> {
        self.file.as_ref().filter(|it| it.busy_for() >= HUNG_AFTER)
    }

    /// Saves what the next process needs to go on.
    pub fn save(&mut self, names: &Names, keeper: &Keeper) {
        self.save_with(names, keeper, |gate| gate.saved_seats(clock::now()));
    }

    /// Saves the exact list of a gate that has served its last request, and waits for the file.
    pub fn finish(&mut self, names: &Names, keeper: &Keeper) {
        if self.queue.lock().gate.keeps_lease() {
            self.save_with(names, keeper, |gate| Some(gate.last_seats(clock::now())));
        }
        if let Some(file) = &self.file {
            file.writes.wait(LAST_WRITE);
        }
    }

    /// Waits until a request may go out, for at most `within`.
    pub fn clear(
        &self,
        request: &mut Request,
        (within, ttl): (Duration, Duration),
    ) -> impl Future<Output = Result<(), Status>> + use<> {
        let last_call = clock::now() + LAST_CALL.min(ttl / 2);
        let needed = match (self.hung_file().map(LeaseFile::lease), request) {
            (Some(None), _) => 0,
            (Some(Some(saved)), Request::Renew { kept, .. }) if saved.deadline <= last_call => {
                *kept = saved.slots.max(*kept);
                0
            }
            _ => self.submitted,
        };
        let mut written = self.written.subscribe();
        async move {
            let waited = tokio::time::timeout(within, written.wait_for(|&it| it >= needed)).await;
            waited
                .map(drop)
                .map_err(|_| Status::unavailable("the lease file's disk hangs"))
        }
    }

    fn save_with(&mut self, names: &Names, keeper: &Keeper, list: ListSeats) {
        let mut inner = self.queue.lock();
        let (now, gates) = (clock::now(), inner.gate.saved());
        let Some(file) = &self.file else {
            return inner.gate.note_saved(&gates, None);
        };
        let (seq, lease) = keeper.saved();
        let run = match inner.gate.is_gone {
            // An heir may have the slots by the time that the next process starts.
            true => Run::default(),
            false => Run {
                pool: names.pool.clone(),
                region: names.region.clone(),
                holder: names.holder.clone(),
                epoch: keeper.epoch(),
                seq,
                inode: file.inode,
                lease,
                unconfirmed: inner.gate.unconfirmed_lease(now),
                seats: list(&mut inner.gate),
                queue: inner.gate.queue.saved(),
                gates: gates.clone(),
                rules: inner.rules.clone(),
                // The first renewal can already get slots, which a new epoch would leave stuck.
                saved: Moment::now(inner.gate.queue.cluster_time(now).unwrap_or_default()),
            },
        };
        drop(inner);
        self.submitted += 1;
        let (queue, written) = (Arc::clone(&self.queue), self.written.clone());
        let (number, listed) = (self.submitted, run.seats.is_some().then_some(now));
        file.submit(run, move || {
            queue.lock().gate.note_saved(&gates, listed);
            written.send_replace(number);
            queue.has_saved.notify_waiters();
            // A logout may have come during the write.
            if queue.lock().gate.is_unsaved() {
                queue.hurry();
            }
        });
    }
}
