//! openraft's log and vote, kept on the node's disk.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{Stream, stream};
use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use prometheus_client::metrics::histogram::Histogram;
use prost::Message as _;

use super::durable::durable;
use super::sync_times::SyncTimes;
use super::vote::VoteStorage;
use crate::raft::encoding::{
    decode, decode_entry, encode_entry, log_id_from_proto, log_id_to_proto,
};
use crate::raft::types::{Disk, Entry, LogId, TypeConfig, Vote};

/// Most bytes read from the log at a time, except that one entry may be larger. They go to a follower in one message,
/// which has at most 4 MiB.
const READ_BYTES: usize = 1 << 20;

/// The log. Reads run on the async thread: they are short, as they come from memory or the page cache.
#[derive(Clone)]
pub(crate) struct LogStorage {
    disk: Disk,
    /// How long appends take.
    latency: Histogram,
    recent: SyncTimes,
    pub votes: VoteStorage,
}

impl LogStorage {
    pub fn new(disk: Disk, latency: Histogram) -> Self {
        Self {
            votes: VoteStorage::new(disk.clone()),
            disk,
            latency,
            recent: SyncTimes::default(),
        }
    }

    /// Returns how long appends take now.
    pub fn sync_time(&self) -> Duration {
        self.recent.current(Instant::now())
    }

    fn read(&self, range: Range<u64>) -> Result<Vec<Entry>, io::Error> {
        let records = self.disk.read(range, READ_BYTES)?;
        let entries: Result<Vec<Entry>, _> = records.into_iter().map(decode_entry).collect();
        Ok(entries?)
    }

    fn log_id_at(&self, index: u64) -> Result<Option<LogId>, io::Error> {
        let entry = self.read(index..index + 1)?.pop();
        Ok(entry.map(|entry| entry.log_id))
    }

    /// Returns the part of `range` that is in the log.
    fn clamp(&self, range: &impl RangeBounds<u64>) -> Range<u64> {
        let bounds = self.disk.bounds();
        let first = bounds.purged.map_or(0, |purge| purge.index + 1);
        let end = bounds.last.map_or(first, |last| last + 1);
        let from = match range.start_bound() {
            Bound::Included(&from) => from,
            Bound::Excluded(&before) => before + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(&last) => last + 1,
            Bound::Excluded(&to) => to,
            Bound::Unbounded => u64::MAX,
        };
        from.max(first)..to.min(end).max(from.max(first))
    }
}

fn encode_log_id(id: &LogId) -> Bytes {
    log_id_to_proto(id).encode_to_vec().into()
}

fn decode_log_id(bytes: Bytes) -> Result<LogId, io::Error> {
    Ok(log_id_from_proto(decode("log id", bytes)?))
}

impl RaftLogReader<TypeConfig> for LogStorage {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let mut range = self.clamp(&range);
        let mut entries = Vec::new();
        while !range.is_empty() {
            let read = self.read(range.clone())?;
            let Some(last) = read.last() else { break };
            range.start = last.log_id.index + 1;
            entries.extend(read);
        }
        Ok(entries)
    }

    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let range = self.clamp(&range);
        let state = Some((self.clone(), range, VecDeque::new()));
        stream::unfold(state, |state| async move {
            let (log, mut range, mut read) = state?;
            if read.is_empty() && !range.is_empty() {
                match log.read(range.clone()) {
                    Ok(entries) => {
                        let last = entries.last().map(|entry| entry.log_id.index);
                        range.start = last.map_or(range.end, |last| last + 1);
                        read.extend(entries);
                    }
                    Err(error) => return Some((Err(error), None)),
                }
            }
            let entry = read.pop_front()?;
            Some((Ok(entry), Some((log, range, read))))
        })
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(self.clamp(&(start..end)))
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        self.votes.read()
    }
}

impl RaftLogStorage<TypeConfig> for LogStorage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let bounds = self.disk.bounds();
        let purged = bounds.purged.map(|purge| decode_log_id(purge.note));
        let last_purged_log_id = purged.transpose()?;
        let last_log_id = match bounds.last {
            Some(last) => self.log_id_at(last)?,
            None => last_purged_log_id,
        };
        Ok(LogState {
            last_purged_log_id,
            last_log_id,
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.votes.save(*vote).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        match committed {
            Some(committed) => Ok(self.disk.save_committed(encode_log_id(&committed))?),
            None => Ok(()),
        }
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        self.disk.committed().map(decode_log_id).transpose()
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut entries = entries.into_iter().peekable();
        let Some(first) = entries.peek().map(|entry| entry.log_id.index) else {
            callback.io_completed(Ok(()));
            return Ok(());
        };
        let records = entries.map(|entry| encode_entry(&entry)).collect();
        let (recent, latency) = (self.recent.clone(), self.latency.clone());
        recent.begin(Instant::now());
        let done = move |done: Result<(), store::Failure>| {
            latency.observe(recent.end(Instant::now()).as_secs_f64());
            callback.io_completed(done.map_err(io::Error::from));
        };
        self.disk.append(first, records, Box::new(done));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let last = last.map(|id| id.index);
        durable(|done| self.disk.truncate_after(last, done)).await
    }

    /// Does not wait for the purge, which deletes whole segments. The store carries out later requests after it.
    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        let done = move |done: Result<(), store::Failure>| {
            if let Err(error) = done {
                tracing::error!(%upto, %error, "failed to purge the log");
            }
        };
        self.disk
            .purge(upto.index, encode_log_id(&upto), Box::new(done));
        Ok(())
    }
}
