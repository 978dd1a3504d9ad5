//! One thread for each core, with a runtime of its own. A connection stays on one of them, with its
//! timers and its connections to the portal, so that its requests wake and lock no other thread.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Handle};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

const PROBE_EVERY: Duration = Duration::from_millis(100);
/// A busy worker gives every second turn to a task that another thread has woken. With Tokio's one
/// in 31, other gates' answers would starve behind the timers of the requests that wait for them.
const REMOTE_EVERY: u32 = 2;

/// The threads. They end with the last clone, and so do their tasks.
#[derive(Debug, Clone)]
pub struct Workers(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    handles: Vec<Handle>,
    next: AtomicUsize,
    _stop: DropGuard,
}

impl Workers {
    /// Starts as many threads as the current runtime has. On a simulated network, that runtime
    /// itself is the only worker.
    ///
    /// # Errors
    /// If the system has no more threads or files.
    pub fn start() -> io::Result<Self> {
        let stop = CancellationToken::new();
        let _stop = stop.clone().drop_guard();
        let start = |_| {
            let (stop, (sender, started)) = (stop.clone(), std::sync::mpsc::channel());
            let mut builder = Builder::new_current_thread();
            builder.enable_all().global_queue_interval(REMOTE_EVERY);
            // The thread makes its runtime, because an async caller couldn't drop one.
            let work = move || match builder.build() {
                Ok(runtime) => {
                    let _ = sender.send(Ok(runtime.handle().clone()));
                    runtime.block_on(stop.cancelled());
                }
                Err(error) => drop(sender.send(Err(error))),
            };
            std::thread::Builder::new()
                .name("gate".into())
                .spawn(work)?;
            started.recv().map_err(io::Error::other)?
        };
        let threads = 0..Handle::current().metrics().num_workers().max(1);
        let handles = if api::net::is_simulated() {
            vec![Handle::current()]
        } else {
            threads.map(start).collect::<io::Result<_>>()?
        };
        Ok(Self(Arc::new(Inner {
            handles,
            next: 0.into(),
            _stop,
        })))
    }

    /// Tells, without end, how long a task that is due waits for its thread.
    pub async fn watch_lag(self, note: impl Fn(Duration)) {
        for worker in self.0.handles.iter().cycle() {
            // A task from another thread would jump the worker's queue, unlike one that wakes up.
            let began = Instant::now();
            let probe = worker.spawn(async move {
                tokio::time::sleep(PROBE_EVERY).await;
                began.elapsed().saturating_sub(PROBE_EVERY)
            });
            let Ok(lag) = probe.await else { return };
            note(lag);
        }
    }

    /// Runs a task on the next worker. Once it `is_urgent`, it moves to the caller's runtime.
    ///
    /// Its socket and timers stay with the worker. Tokio looks at those every 61 tasks, however
    /// many wait, so the task no longer waits for all of them.
    pub fn spawn(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
        is_urgent: impl Fn() -> bool + Send + Sync + 'static,
    ) {
        let (caller, workers) = (Handle::current(), Arc::downgrade(&self.0));
        let mut task = Box::pin(task);
        self.next().spawn(async move {
            let moves = poll_fn(|cx| match task.as_mut().poll(cx) {
                Poll::Pending if is_urgent() => Poll::Ready(true),
                polled => polled.map(|()| false),
            });
            if moves.await {
                // A timer panics if its runtime has ended.
                let moved = poll_fn(move |cx| match workers.upgrade() {
                    Some(_running) => task.as_mut().poll(cx),
                    None => Poll::Ready(()),
                });
                let _ = AbortOnDropHandle::new(caller.spawn(moved)).await;
            }
        });
    }

    /// Returns each of the runtimes in turn.
    pub fn next(&self) -> &Handle {
        let Inner { handles, next, .. } = &*self.0;
        &handles[next.fetch_add(1, Ordering::Relaxed) % handles.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn busy_worker_shows_as_lag() {
        let workers = Workers::start().unwrap();
        workers.next().spawn(async {
            loop {
                std::thread::sleep(3 * PROBE_EVERY);
                tokio::task::yield_now().await;
            }
        });
        let (sender, mut lags) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(workers.watch_lag(move |lag| _ = sender.send(lag)));
        assert!(lags.recv().await.unwrap() >= 2 * PROBE_EVERY);
    }
}
