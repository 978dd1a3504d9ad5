//! Limits the concurrent calls of one certificate. Its other calls wait their turn.
//!
//! Tasks run in the order in which they wake. With thousands of one caller's calls awake, each
//! step of every other call and heartbeat would wait behind them. Refusing them costs nearly as
//! much, since they come again at once. A call that waits takes no processor time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;

use super::identity::Identity;
use crate::config::Limits;

/// A certificate's part of `limits.requests`, and the least that it gets.
const PART: u64 = 8;
const FEWEST: u64 = 1_024;

/// The running calls of each certificate.
#[derive(Debug)]
pub(crate) struct Turns {
    most: usize,
    by_name: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// The turns of one certificate.
pub(crate) struct Turn(Arc<Semaphore>);

impl Turns {
    pub fn new(limits: &Limits) -> Self {
        Self {
            most: (limits.requests / PART).max(FEWEST) as usize,
            by_name: Mutex::default(),
        }
    }

    /// Returns `None` without TLS, and for a node: its callers have had their turn there.
    pub fn of(&self, identity: Option<&Identity>) -> Option<Turn> {
        let certificate = identity?.certificate.as_ref().filter(|it| !it.is_node)?;
        Some(self.of_name(certificate.name()))
    }

    fn of_name(&self, name: &str) -> Turn {
        let mut names = self.by_name.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = names.get(name) {
            return Turn(Arc::clone(known));
        }
        if names.len() >= 2 * quota::limits::MAX_ACCESS {
            names.retain(|_, it| Arc::strong_count(it) > 1);
        }
        let new = Arc::new(Semaphore::new(self.most));
        names.insert(name.into(), Arc::clone(&new));
        Turn(new)
    }
}

impl Turn {
    /// Runs a call once its turn has come. A stream needs one only to open.
    pub async fn run<T>(self, call: BoxFuture<'static, T>) -> T {
        let _permit = self.0.acquire().await;
        call.await
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn call_waits_only_behind_those_of_its_own_certificate() {
        let turns = Turns::new(&Limits::default());
        let endless = |_| {
            turns
                .of_name("flood")
                .run(std::future::pending::<()>().boxed())
                .boxed()
        };
        let mut running = Vec::from_iter((0..FEWEST).map(endless));
        assert!(running.iter_mut().all(|it| it.now_or_never().is_none()));
        let quick = |name| turns.of_name(name).run(async { 7 }.boxed()).boxed();
        let mut next = quick("flood");
        assert_eq!((&mut next).now_or_never(), None);
        assert_eq!(quick("corse").now_or_never(), Some(7));
        running.pop();
        assert_eq!(next.now_or_never(), Some(7));
    }
}
