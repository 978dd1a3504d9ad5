//! Everything that the front-end has said and heard, in order.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// One entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// The script has begun a step.
    Step(&'static str),
    /// The number of users that the front-end has printed.
    Users(u64),
    /// The `kept` of a request that gives slots back.
    Kept(u64),
    /// A grant has gone to the front-end. It is good `until` a time of the log.
    Grant {
        slots: u64,
        target: u64,
        until: Duration,
    },
}

/// The events, each with the time since the start. Clones share them.
#[derive(Clone)]
pub struct Log {
    began: Instant,
    events: Arc<Mutex<Vec<(Duration, Event)>>>,
}

impl Log {
    pub fn new() -> Self {
        Self {
            began: Instant::now(),
            events: Arc::default(),
        }
    }

    pub fn now(&self) -> Duration {
        self.began.elapsed()
    }

    pub fn add(&self, event: Event) {
        self.events().push((self.now(), event));
    }

    pub fn events(&self) -> MutexGuard<'_, Vec<(Duration, Event)>> {
        self.events.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn users(&self) -> u64 {
        let users = self.events().iter().rev().find_map(|it| match it.1 {
            Event::Users(users) => Some(users),
            _ => None,
        });
        users.unwrap_or(0)
    }

    pub fn most_users(&self) -> u64 {
        let users = |it: &(Duration, Event)| match it.1 {
            Event::Users(users) => users,
            _ => 0,
        };
        self.events().iter().map(users).max().unwrap_or(0)
    }

    /// Returns the slots and the end of the last grant.
    pub fn last_grant(&self) -> (u64, Duration) {
        let grant = self.events().iter().rev().find_map(|it| match it.1 {
            Event::Grant { slots, until, .. } => Some((slots, until)),
            _ => None,
        });
        grant.unwrap_or_default()
    }
}
