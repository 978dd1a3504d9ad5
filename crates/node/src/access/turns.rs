//! Limits the work in progress for one caller. Its other requests wait their turn.
//!
//! Tasks run in the order in which they wake. With thousands of one caller's calls awake, each
//! step of every other call and heartbeat would wait behind them. Refusing them costs nearly as
//! much, since they come again at once. A call that waits takes no processor time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::identity::Identity;
use crate::config::Limits;

/// A certificate's part of `limits.requests`, and the least that it gets.
const PART: u64 = 8;
const FEWEST: u64 = 1_024;
/// A request that has to wait takes this many turns. Its caller has a backlog anyway, and a log
/// entry with all the turns' requests would hold up those of other regions for tens of milliseconds.
/// With more, a backlog between distant nodes would take longer than a request may.
const BACKLOG_WEIGHT: u32 = 16;

/// The turns of each name.
#[derive(Debug)]
pub(crate) struct Turns {
    most: u32,
    by_name: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// The turns of one name, and their number.
pub(crate) struct Turn(Arc<Semaphore>, u32);

impl Turns {
    pub fn new(limits: &Limits) -> Self {
        Self {
            most: (limits.requests / PART).max(FEWEST) as u32,
            by_name: Mutex::default(),
        }
    }

    /// Returns `None` without TLS, and for a node: its callers have had their turn there.
    pub fn of(&self, identity: Option<&Identity>) -> Option<Turn> {
        let certificate = identity?.certificate.as_ref().filter(|it| !it.is_node)?;
        Some(self.of_name(certificate.name()))
    }

    /// Waits until a name may have this many further requests in progress.
    pub async fn take(&self, name: Option<&str>, requests: usize) -> Option<OwnedSemaphorePermit> {
        self.of_name(name?).take(requests as u32).await
    }

    fn of_name(&self, name: &str) -> Turn {
        let mut names = self.by_name.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = names.get(name) {
            return Turn(Arc::clone(known), self.most);
        }
        if names.len() >= 2 * quota::limits::MAX_ACCESS {
            names.retain(|_, it| Arc::strong_count(it) > 1);
        }
        let new = Arc::new(Semaphore::new(self.most as usize));
        names.insert(name.into(), Arc::clone(&new));
        Turn(new, self.most)
    }
}

impl Turn {
    /// Runs a call once its turn has come. A stream needs one only to open.
    pub async fn run<T>(self, call: BoxFuture<'static, T>) -> T {
        let _permit = self.take(1).await;
        call.await
    }

    async fn take(self, requests: u32) -> Option<OwnedSemaphorePermit> {
        let Self(turns, most) = self;
        if let Ok(taken) = Arc::clone(&turns).try_acquire_many_owned(requests.min(most)) {
            return Some(taken);
        }
        let weight = requests.saturating_mul(BACKLOG_WEIGHT).min(most);
        turns.acquire_many_owned(weight).await.ok()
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
        running.truncate(running.len() - BACKLOG_WEIGHT as usize);
        assert_eq!(next.now_or_never(), Some(7));
    }

    #[test]
    fn caller_with_a_backlog_gets_few_turns_until_it_has_caught_up() {
        let turns = Turns::new(&Limits::default());
        let take = |requests| Box::pin(turns.take(Some("flood"), requests));
        let batch = take(FEWEST as usize).now_or_never();
        let mut backlog = Vec::from_iter((0..100).map(|_| take(1)));
        assert!(backlog.iter_mut().all(|it| it.now_or_never().is_none()));
        drop(batch);
        let running = Vec::from_iter(backlog.iter_mut().filter_map(|it| it.now_or_never()));
        assert_eq!(running.len(), 64);
        drop((running, backlog));
        let calls = Vec::from_iter((0..FEWEST).filter_map(|_| take(1).now_or_never()));
        assert_eq!(calls.len() as u64, FEWEST);
    }
}
