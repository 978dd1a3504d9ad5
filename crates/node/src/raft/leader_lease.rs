//! Keeps a leader in office whose followers are far away.
//!
//! openraft lets a leader write, and refuse votes, for 750 ms from the *sending* of a message that
//! a quorum has answered. It has one heartbeat in flight at a time. At a round trip of 600 ms, this
//! lease therefore lapses between any two answers. A longer one would delay every failover.

use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;
use tokio::time::sleep;

use super::storage::Raft;

/// Time for a write to reach openraft, and the interval between two looks at the lease.
const MOMENT: Duration = Duration::from_millis(20);

fn lease(raft: &Raft) -> Duration {
    Duration::from_millis(raft.config().election_timeout_max)
}

/// Returns how old a quorum's newest answer can get on the slowest working link: the wait for the
/// next heartbeat, and two round trips.
pub(super) fn longest_silence(raft: &Raft) -> Duration {
    2 * lease(raft) + Duration::from_millis(raft.config().heartbeat_interval)
}

/// Returns the age of a quorum's newest answer, if this node leads other voters.
fn silence(raft: &Raft) -> Option<Duration> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics.membership_config.voter_ids().nth(1)?;
    metrics.last_quorum_acked.as_ref().map(|at| at.elapsed())
}

/// Whether this node leads, and its lease has lapsed only until the next answer.
pub(super) fn is_between_answers(raft: &Raft) -> bool {
    let lapsed = lease(raft).saturating_sub(MOMENT)..longest_silence(raft);
    silence(raft).is_some_and(|silence| lapsed.contains(&silence))
}

/// Waits until openraft takes a write, or rightly refuses it.
pub(super) async fn until_next_answer(raft: &Raft) {
    let looks = longest_silence(raft).as_millis() / MOMENT.as_millis();
    for _ in (0..looks).take_while(|_| is_between_answers(raft)) {
        // A heartbeat that waits for its turn ages. This replaces it, and sends no further one.
        let _ = raft.trigger().heartbeat().await;
        sleep(MOMENT).await;
    }
}
