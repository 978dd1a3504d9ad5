//! Work with files on a thread of its own. A disk can hang, and a task that waited for it would
//! stop its thread's other tasks and every holder of its locks.

use std::fmt;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// Some work with files.
pub type Job = Box<dyn FnOnce() + Send>;

static SIMULATED: OnceLock<fn(Job)> = OnceLock::new();

/// Gives all jobs of this process to a simulated disk, instead of threads.
pub fn simulate(disk: fn(Job)) {
    let _ = SIMULATED.set(disk);
}

/// Runs one job at a time. A hung disk therefore costs one thread and one waiting job.
#[derive(Clone, Default)]
pub struct Errands(Arc<(Mutex<State>, Condvar)>);

#[derive(Default)]
struct State {
    /// When the running job began.
    since: Option<Instant>,
    next: Option<Job>,
}

impl Errands {
    /// Runs a job after the running one. It replaces a job that has yet to begin.
    pub fn submit(&self, job: impl FnOnce() + Send + 'static) {
        let mut state = self.lock();
        state.next = Some(Box::new(job));
        if state.since.is_some() {
            return;
        }
        state.since = Some(Instant::now());
        drop(state);
        let this = self.clone();
        let work = move || this.work();
        if let Some(disk) = SIMULATED.get() {
            disk(Box::new(work));
        } else if std::thread::Builder::new()
            .name("disk".into())
            .spawn(work)
            .is_err()
        {
            self.work();
        }
    }

    /// Returns for how long the running job has run, if there is one.
    pub fn busy_for(&self) -> Option<Duration> {
        Some(self.lock().since?.elapsed())
    }

    /// Blocks until all jobs are done, but not once the running one has taken longer than `limit`.
    pub fn wait(&self, limit: Duration) {
        if SIMULATED.get().is_none() {
            let left = limit.saturating_sub(self.busy_for().unwrap_or_default());
            drop(
                self.0
                    .1
                    .wait_timeout_while(self.lock(), left, |it| it.since.is_some()),
            );
        }
    }

    fn work(&self) {
        while let Some(job) = self.begin() {
            job();
        }
        self.0.1.notify_all();
    }

    fn begin(&self) -> Option<Job> {
        let mut state = self.lock();
        state.since = state.next.is_some().then(Instant::now);
        state.next.take()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Errands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Errands").field(&self.busy_for()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn hung_job_blocks_no_caller_and_only_the_last_one_follows_it() {
        let (errands, (done, order), (heal, hang)) = (Errands::default(), channel(), channel());
        let began = done.clone();
        errands.submit(move || {
            began.send(0).unwrap();
            hang.recv().unwrap()
        });
        assert_eq!(order.recv(), Ok(0));
        for (nth, done) in [(1, done.clone()), (2, done)] {
            errands.submit(move || done.send(nth).unwrap());
        }
        errands.wait(Duration::from_millis(1));
        assert!(errands.busy_for().is_some());
        heal.send(()).unwrap();
        assert_eq!(Vec::from_iter(order), [2]);
    }
}
