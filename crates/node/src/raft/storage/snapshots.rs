//! When this node takes a snapshot, and how far it purges the log.

use openraft::async_runtime::WatchReceiver as _;

use super::state_machine::{AppliedState, Raft};
use crate::config::RaftConfig;
use crate::raft::types::LogId;

/// Size of the entries that the settings reckon with, in bytes. Of larger ones, it takes fewer.
const ENTRY_BYTES: u64 = 2 << 10;

/// Takes a snapshot every `snapshot_every` entries applied, and purges the log well below it.
///
/// openraft's own policy counts only entries. This task also counts their bytes.
pub(crate) async fn take_snapshots(raft: Raft, state: AppliedState, config: RaftConfig) {
    let mut metrics = raft.metrics();
    let (mut asked_at, mut purged_to) = (0, 0);
    let (mut asked_bytes, mut every, mut keep) = (0, config.snapshot_every, config.keep_entries);
    loop {
        let (applied, snapshot, purged) = {
            let metrics = metrics.borrow_and_update();
            let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
            (
                index(metrics.last_applied),
                index(metrics.snapshot),
                index(metrics.purged),
            )
        };
        asked_at = snapshot.max(asked_at);
        // openraft delays a purge while it sends entries to a follower, and publishes new metrics after every step.
        // Asking again each time would keep both tasks busy for as long as the purge is delayed.
        purged_to = purged.max(purged_to);
        let (entries, bytes) = (applied.saturating_sub(asked_at), state.bytes());
        let asked = if entries.max((bytes - asked_bytes) / ENTRY_BYTES) >= config.snapshot_every {
            (asked_at, asked_bytes) = (applied, bytes);
            every = entries.min(config.snapshot_every);
            keep = config.keep_entries * every / config.snapshot_every;
            raft.trigger().snapshot().await
        } else {
            let upto = snapshot.min(applied).saturating_sub(keep);
            // Purges a snapshot's entries or more at a time, so an idle cluster purges nothing.
            if upto > purged_to && upto - purged_to >= every.min(upto) {
                purged_to = upto;
                raft.trigger().purge_log(upto).await
            } else {
                Ok(())
            }
        };
        if asked.is_err() || metrics.changed().await.is_err() {
            return;
        }
    }
}
