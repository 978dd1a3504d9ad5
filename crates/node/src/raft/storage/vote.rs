//! The node's vote, saved so that elections also finish on slow disks.
//!
//! An election can begin again after 251 ms, and a vote takes two syncs. Longer timeouts would
//! delay every failover. The node therefore first saves a *ceiling*: a vote some terms ahead. Votes
//! below it need no write, so the next round of the election wins.
//!
//! This is safe, because the disk never has a lower vote than the node has given. A node that
//! crashes with the ceiling on its disk looks like a candidate of that term, and causes one
//! election. To keep that rare, the real vote replaces the ceiling as soon as possible.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use tokio::time::Instant;

use super::durable::durable;
use crate::raft::encoding::{decode, vote_from_proto, vote_to_proto};
use crate::raft::types::{Disk, Vote};

/// Rounds of an election that one ceiling covers.
const TERMS_AHEAD: u64 = 16;
/// A disk that saves a vote within this time needs no ceiling.
const QUICK: Duration = Duration::from_millis(50);
/// An election is over once its winner has led for this time.
const SETTLED: Duration = Duration::from_secs(1);

/// The node's vote. Cheap to clone; clones share it.
#[derive(Clone)]
pub(crate) struct VoteStorage {
    disk: Disk,
    votes: Arc<Mutex<Votes>>,
}

#[derive(Default)]
struct Votes {
    /// The last vote of this process, and when it was given.
    current: Option<(Vote, Instant)>,
    /// A higher vote that is durable, and that no queued write lowers.
    ceiling: Option<Vote>,
}

impl VoteStorage {
    pub fn new(disk: Disk) -> Self {
        let votes = Arc::default();
        Self { disk, votes }
    }

    pub fn read(&self) -> Result<Option<Vote>, io::Error> {
        if let Some((vote, _)) = self.lock().current {
            return Ok(Some(vote));
        }
        let Some(vote) = self.disk.vote() else {
            return Ok(None);
        };
        Ok(Some(vote_from_proto(Some(decode("vote", vote)?))?))
    }

    /// Returns once the disk has this vote or a higher one.
    pub async fn save(&self, vote: Vote) -> Result<(), io::Error> {
        let began = Instant::now();
        {
            let mut votes = self.lock();
            votes.ceiling = votes.ceiling.filter(|ceiling| vote <= *ceiling);
            if votes.ceiling.is_some() {
                votes.current = Some((vote, began));
                return Ok(());
            }
        }
        let term = vote.leader_id.term.saturating_add(TERMS_AHEAD);
        let ahead = Vote::new(term, self.disk.node_id());
        let ceiling = if ahead > vote { ahead } else { vote };
        durable(|done| self.disk.save_vote(encode(&ceiling), done)).await?;
        *self.lock() = Votes {
            current: Some((vote, Instant::now())),
            ceiling: Some(ceiling),
        };
        if began.elapsed() < QUICK {
            self.remove_ceiling();
        }
        Ok(())
    }

    /// Removes the ceiling if an election has ended.
    pub fn settle(&self) {
        let current = self.lock().current;
        if current.is_some_and(|(vote, given)| vote.committed && given.elapsed() >= SETTLED) {
            self.remove_ceiling();
        }
    }

    /// Queues the write of the real vote. If it fails, the store reports that by itself.
    pub fn remove_ceiling(&self) {
        let mut votes = self.lock();
        if let (Some(_), Some((vote, _))) = (votes.ceiling.take(), votes.current) {
            self.disk.save_vote(encode(&vote), Box::new(|_| {}));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Votes> {
        self.votes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn encode(vote: &Vote) -> Bytes {
    vote_to_proto(vote).encode_to_vec().into()
}
