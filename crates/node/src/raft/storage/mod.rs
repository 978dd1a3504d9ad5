//! openraft's storage: the log, and the state that results from its entries.

mod checksums;
mod durable;
mod log;
mod snapshots;
mod state_machine;
mod sync_times;
#[cfg(test)]
mod tests;
mod vote;

pub(crate) use durable::durable;
pub(crate) use log::LogStorage;
pub(crate) use snapshots::take_snapshots;
pub(crate) use state_machine::{AppliedState, Raft, Snapshot, SnapshotData, StateMachine};
