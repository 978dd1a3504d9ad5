//! One thread for each core, with a runtime of its own. A connection stays on one of them, with its
//! timers and its connections to the portal, so that its requests wake and lock no other thread.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::runtime::{Builder, Handle};
use tokio_util::sync::{CancellationToken, DropGuard};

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
    /// Starts as many threads as the current runtime has.
    ///
    /// # Errors
    /// If the system has no more threads or files.
    pub fn start() -> io::Result<Self> {
        let stop = CancellationToken::new();
        let _stop = stop.clone().drop_guard();
        let start = |_| {
            let (stop, (sender, started)) = (stop.clone(), std::sync::mpsc::channel());
            // The thread makes its runtime, because an async caller couldn't drop one.
            let work = move || match Builder::new_current_thread().enable_all().build() {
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
        Ok(Self(Arc::new(Inner {
            handles: threads.map(start).collect::<io::Result<_>>()?,
            next: 0.into(),
            _stop,
        })))
    }

    /// Returns each of the runtimes in turn.
    pub fn next(&self) -> &Handle {
        let Inner { handles, next, .. } = &*self.0;
        &handles[next.fetch_add(1, Ordering::Relaxed) % handles.len()]
    }
}
