//! [`Batch`], the first form of [`LogEntry`].

use serde::{Deserialize, Serialize};

use super::call::Call;
use crate::codec::DecodeError;
use crate::messages::batch::{EncodeError, LogEntry, Logged, decode, encode};
use crate::messages::call::Proposal;
use crate::messages::command::Command;
use crate::messages::reply::Outcome;
use crate::state::State;

/// A [`LogEntry`] of commands. Both have the same bytes in the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// Cluster time in milliseconds. If it is before the current time, the current time counts.
    pub time_ms: u64,
    /// At most [`MAX_COMMANDS`](crate::limits::MAX_COMMANDS).
    pub calls: Vec<Call>,
}

impl Batch {
    /// Makes a batch of commands that the cluster itself gives.
    pub fn new(time_ms: u64, commands: impl IntoIterator<Item = Command>) -> Self {
        Self {
            time_ms,
            calls: commands.into_iter().map(Call::from).collect(),
        }
    }

    /// Returns the bytes for the log. They have no checksum, because the log adds one to each record.
    ///
    /// # Errors
    /// If the batch is too large.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        encode(self)
    }

    /// Reads what [`Batch::encode`] wrote.
    ///
    /// # Errors
    /// If the bytes are damaged, too many, or of a newer format.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes)
    }
}

impl From<Batch> for LogEntry {
    fn from(batch: Batch) -> Self {
        let proposals = batch.calls.into_iter().map(Proposal::from);
        Self::new(batch.time_ms, proposals.collect())
    }
}

impl Logged for Batch {
    fn versions(&self) -> impl ExactSizeIterator<Item = u8> {
        self.calls.iter().map(|call| call.command.version())
    }
}

impl State {
    /// Like [`State::apply_entry`], which saves the copy of the commands.
    pub fn apply(&mut self, batch: &Batch) -> Vec<Outcome> {
        self.apply_entry(&batch.clone().into())
    }
}
