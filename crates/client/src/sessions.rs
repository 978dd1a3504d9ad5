//! A holder that knows its users by name, and ends their sessions by the pool's limits.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use front_end::seats::{self, Cover};
use tokio::time::sleep;

use crate::clock;
use crate::holder::{Holder, Seats};
use crate::lease::AbortOnDrop;

/// How often sessions are checked against the limits and the lease.
const TICK: Duration = Duration::from_millis(100);

/// The sessions of a portal, on the slots of a [`Holder`]. No method but `close` does I/O.
///
/// Dropping it stops the holder, and the lease expires.
#[derive(Debug)]
pub struct Sessions {
    holder: Holder,
    shared: Arc<Shared>,
    _task: AbortOnDrop,
}

#[derive(Debug)]
struct Shared {
    seats: Seats,
    table: Mutex<seats::Sessions>,
    is_closing: AtomicBool,
}

impl Holder {
    /// Keeps a session for each user, and shares fairly with other regions. It ends
    /// sessions by the pool's limits, counts refused users, and takes only the spare slots that
    /// are free. Take no seats beside it.
    ///
    /// `on_end` logs out a user whose time or slot is gone. The slot is free once it has finished.
    pub fn sessions<F>(self, on_end: impl Fn(String) -> F + Send + Sync + 'static) -> Sessions
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let shared = Arc::new(Shared {
            seats: self.seats(),
            table: Mutex::default(),
            is_closing: AtomicBool::new(false),
        });
        // Users may come before the task's first turn.
        shared.apply_limits();
        let own = Arc::clone(&shared);
        // Side by side, so that a slow logout delays no renewal's demand.
        let task = tokio::spawn(async move {
            futures_util::future::join(own.tick(), own.log_out(Arc::new(on_end))).await;
        });
        Sessions {
            holder: self,
            shared,
            _task: AbortOnDrop(task),
        }
    }
}

impl Sessions {
    /// Admits a user if a slot is free. Call it for each request, or the session turns idle.
    pub fn enter(&self, user: &str) -> bool {
        let seat = || self.shared.seats.try_seat();
        self.shared.table().enter(user, clock::now(), seat)
    }

    /// Frees a user's slot, after a logout.
    pub fn leave(&self, user: &str) {
        self.shared.table().leave(user, clock::now());
    }

    /// Returns the time that a session has left, once it is time to warn its user. It is `None`
    /// before that, and zero for a user who is not in.
    pub fn ends_in(&self, user: &str) -> Option<Duration> {
        self.shared.table().ends_in(user, clock::now())
    }

    /// Returns the holder, for its [status](Holder::status) and the age of its last answer.
    pub fn holder(&self) -> &Holder {
        &self.holder
    }

    /// Ends all sessions, and returns the lease as [`Holder::close`] does.
    pub async fn close(&self) {
        self.shared.is_closing.store(true, Relaxed);
        self.holder.running.close().await;
        // A holder that a newer run has superseded stops at once, with its users still in.
        while self.shared.table().in_use() > 0 {
            sleep(TICK).await;
        }
    }
}

impl Shared {
    fn table(&self) -> MutexGuard<'_, seats::Sessions> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn tick(&self) {
        let block = &self.seats.block;
        loop {
            block.counter.set_wanted(self.apply_limits());
            sleep(TICK).await;
        }
    }

    /// Returns the slots to ask for.
    fn apply_limits(&self) -> u64 {
        // Locked first, so that no user enters on a later grant than this one.
        let mut table = self.table();
        let known = self.seats.block.known();
        let (read, burst) = (known.read, known.pace.burst());
        let cover = match self.is_closing.load(Relaxed) {
            true => Cover::default(),
            false => known.cover,
        };
        drop(known);
        table.tick(clock::now(), cover, read, burst)
    }

    async fn log_out<F>(&self, on_end: Arc<impl Fn(String) -> F + Send + Sync + 'static>)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        loop {
            let ending = self.table().ending();
            for user in ending {
                let (on_end, name) = (Arc::clone(&on_end), user.clone());
                // In a task of its own, its panic ends no more than this call.
                if self.table().is_ending(&user)
                    && tokio::spawn(async move { on_end(name).await })
                        .await
                        .is_err()
                {
                    tracing::error!("on_end has panicked, but the user's slot is gone");
                }
                self.table().ended(&user);
            }
            sleep(TICK / 2).await;
        }
    }
}
