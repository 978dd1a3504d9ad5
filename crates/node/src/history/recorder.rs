//! Records a minute after the other.

use std::sync::Arc;
use std::time::Duration;

use super::figures::pools;
use super::files::History;
use crate::diagnosis::Diagnosis;
use crate::raft::Replica;
use crate::wall_clock::unix_time_ms;

const MINUTE_MS: u64 = 60_000;
/// Oldest state that counts as a reading. Gates renew each second, but not during an election.
const MAX_AGE: Duration = Duration::from_secs(5);

/// Records the figures at the end of every minute of the wall clock. Runs until the node stops.
pub(crate) async fn record(replica: Replica, history: Arc<History>, diagnosis: Arc<Diagnosis>) {
    loop {
        let left_ms = MINUTE_MS - unix_time_ms() % MINUTE_MS;
        tokio::time::sleep(Duration::from_millis(left_ms)).await;
        // The timer can fire a little before the minute ends.
        let minute = (unix_time_ms() + MINUTE_MS / 2) / MINUTE_MS;
        let unix_s = i64::try_from(minute * 60).unwrap_or(i64::MAX);
        // Without a majority the state stands still, while users come and go. In an idle cluster
        // only the leader records, and the others copy from it.
        if !replica.is_current(MAX_AGE).await {
            continue;
        }
        let (mut pools, mut returned) = (pools(&replica, unix_s), diagnosis.returned.take());
        for (figures, sharing) in &mut pools {
            sharing.returned = returned.remove(&figures.pool).unwrap_or_default();
        }
        if pools.is_empty() {
            continue;
        }
        if let Err(error) = history.append(unix_s, pools).await {
            tracing::warn!(%error, "can't record this minute's figures; reports will lack it");
        }
    }
}
