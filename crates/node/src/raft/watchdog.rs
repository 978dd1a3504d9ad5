//! Notices a node that runs, but applies nothing.
//!
//! openraft keeps sending heartbeats while its state machine hangs, so no other node would take
//! over.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::time::{sleep, timeout};

use super::replica::Replica;

/// The watchdog counts its looks and not time: a process that was frozen gets a fresh start.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Looks without progress after which a leader gives way, and after which the node stops.
const STALLED_AFTER: u32 = 10;
const DEAD_AFTER: u32 = 120;

/// Watches the replica until it stops.
pub(crate) async fn watch_progress(replica: Replica) {
    let inner = &replica.inner;
    let (mut applied, mut looks) = (replica.applied_index(), 0);
    loop {
        sleep(LOOK_EVERY).await;
        inner.log.votes.settle();
        let answer = timeout(LOOK_EVERY, inner.raft.with_raft_state(|_| ())).await;
        let committed = inner.raft.metrics().borrow_watched().local_committed;
        let before = std::mem::replace(&mut applied, replica.applied_index());
        let has_work = committed.is_some_and(|id| id.index > applied);
        looks = match answer {
            Ok(Err(_)) => return,
            Ok(Ok(())) if applied > before || !has_work => 0,
            _ => looks + 1,
        };
        let is_stalled = looks >= STALLED_AFTER;
        inner.is_stalled.store(is_stalled, Ordering::Relaxed);
        let may_lead = !is_stalled && !inner.rollbacks.is_behind();
        inner.raft.runtime_config().elect(may_lead);
        if looks >= DEAD_AFTER {
            return inner.stop_reason.set(format!(
                "the node has applied nothing after entry {applied} for a minute; check its disk, \
                 and start it again"
            ));
        }
        if is_stalled && looks.is_multiple_of(STALLED_AFTER) {
            tracing::error!(
                applied,
                "this node applies no entries; it gives way if it leads"
            );
            replica.members().hand_over_leadership().await;
        }
    }
}
