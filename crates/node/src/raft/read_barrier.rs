//! Linearizable reads by read index. Reads that arrive during one check share the next.

use std::time::Duration;

use api::status::NO_QUORUM;
use openraft::ReadPolicy;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::error::RequestError;
use super::leader_lease::longest_silence;
use super::status::StopReason;
use super::storage::Raft;

/// Most reads that wait at a time.
const MAX_READERS: usize = 65_536;
/// How long a quorum may take to confirm that this node leads.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(5);

type Reader = oneshot::Sender<Result<(), RequestError>>;

/// Makes reads wait until this node is up to date.
pub(crate) struct ReadBarrier {
    readers: mpsc::Sender<Reader>,
}

impl ReadBarrier {
    /// Starts the task that checks whether this node still leads.
    pub fn start(raft: Raft, tasks: &mut JoinSet<()>, stop_reason: &StopReason) -> Self {
        let (readers, mut queue) = mpsc::channel::<Reader>(MAX_READERS);
        tasks.spawn(stop_reason.vital("the read barrier", async move {
            let mut waiting = Vec::new();
            while queue.recv_many(&mut waiting, MAX_READERS).await > 0 {
                let passed = check(&raft).await;
                for reader in waiting.drain(..) {
                    let _ = reader.send(passed.clone());
                }
            }
        }));
        Self { readers }
    }

    /// Waits until this node has applied every command that any node had acknowledged before the call.
    ///
    /// # Errors
    /// If this node does not lead, or no quorum confirms that it does.
    pub async fn pass(&self) -> Result<(), RequestError> {
        let (reader, passed) = oneshot::channel();
        let queued = self.readers.try_send(reader);
        queued.map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => RequestError::busy(),
            mpsc::error::TrySendError::Closed(_) => RequestError::stopping(),
        })?;
        passed
            .await
            .unwrap_or_else(|_| Err(RequestError::stopping()))
    }
}

async fn check(raft: &Raft) -> Result<(), RequestError> {
    let read = LinearizerOption::from(ReadPolicy::ReadIndex);
    let passed = raft.ensure_linearizable(read.with_wait_timeout(longest_silence(raft)));
    match tokio::time::timeout(CONFIRMED_WITHIN, passed).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
            Err(forward.into())
        }
        Ok(Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)))) | Err(_) => {
            Err(RequestError::Unknown(NO_QUORUM.into()))
        }
        Ok(Err(RaftError::Fatal(fatal))) => Err(fatal.into()),
    }
}
