//! The last node of a cluster goes on alone, because the disks of all others are lost.
//!
//! The log gets two further entries. The first one lets all pools recover, as after the loss of all data: the lost nodes may
//! have acknowledged leases that this one has never heard of. It also sets cluster time to the wall clock, as in a new
//! cluster, so that no waiting user has a ticket from the future. The second entry makes this node the only member, so nothing
//! is committed before both are on the disk. A command that was interrupted can be run again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use openraft::storage::{RaftLogReader as _, RaftLogStorage as _, RaftStateMachine as _};
use openraft::{BasicNode, EntryPayload};
use quota::{Command, LogEntry, State};
use store::{OpenError, Options, Storage as _, Store};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::config::Config;
use crate::raft::cluster_id;
use crate::raft::encoding::encode_entry;
use crate::raft::latencies::Latencies;
use crate::raft::storage::{LogStorage, StateMachine, durable};
use crate::raft::types::{Disk, EncodedBatch, Entry, LeaderId, LogId, Membership, Vote};
use crate::wall_clock::unix_time_ms;

/// How long a lost node has time to show that it still runs.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// Why a node can't go on alone. Unless the disk failed, its data is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum LastNodeError {
    /// The data directory can't be opened. The node may be running.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The node has no cluster to go on with.
    #[error(
        "node {0} is no member of a cluster; expected the last node that has the cluster's data"
    )]
    NoMember(u64),
    /// Not exactly the other members were named as lost.
    #[error(
        "the other members are {others}; name all of them, and only if their disks are lost for good"
    )]
    OtherMembers {
        /// The members, such as `node 2 at node-2.example:4501`.
        others: String,
    },
    /// A node that was named as lost is there.
    #[error("{node} answers, so it is not lost; stop it for good first")]
    NotLost {
        /// Such as `node 2 at node-2.example:4501`.
        node: String,
    },
    /// The disk fails, or its content can't be read.
    #[error("can't change the data directory: {0}")]
    Disk(#[from] io::Error),
}

/// State with which a node goes on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Continued {
    /// The cluster's new id.
    pub cluster_id: String,
    /// Index of the last log entry that the node has.
    pub last_index: u64,
    /// Cluster time of that entry, in milliseconds. Later changes are lost.
    pub last_time_ms: u64,
}

/// Makes a stopped node the only member of its cluster. `lost` are the ids of all other members.
///
/// # Errors
/// If the node runs, one of the others answers, or `lost` are not the others.
pub async fn continue_alone(
    config: &Config,
    lost: &BTreeSet<u64>,
) -> Result<Continued, LastNodeError> {
    let store = Store::open(&config.data_dir, config.node_id, Options::default())?;
    let continued = run(&store, config.node_id, lost).await;
    store.close();
    continued
}

async fn run(store: &Store, me: u64, lost: &BTreeSet<u64>) -> Result<Continued, LastNodeError> {
    let disk: Disk = Arc::new(store.clone());
    let mut log = LogStorage::new(disk.clone(), Latencies::default().disk_sync);
    let found = Found::read(&disk, &mut log).await?;
    let (cluster, own) = store
        .cluster_id()
        .zip(found.members.get(&me))
        .ok_or(LastNodeError::NoMember(me))?;
    let others = || found.members.iter().filter(|(id, _)| **id != me);
    let name = |id: &u64, node: &BasicNode| format!("node {id} at {}", node.addr);
    if others().next().is_none() || !others().map(|(id, _)| id).eq(lost) {
        let others: Vec<String> = others().map(|(id, node)| name(id, node)).collect();
        let others = match others.is_empty() {
            true => "none: it is alone already".into(),
            false => others.join(" and "),
        };
        return Err(LastNodeError::OtherMembers { others });
    }
    for (id, node) in others() {
        // A slow look-up says nothing about the node.
        let addresses = Vec::from_iter(lookup_host(&node.addr).await.into_iter().flatten());
        if let Ok(Ok(_)) = timeout(ANSWER_WITHIN, TcpStream::connect(&addresses[..])).await {
            let node = name(id, node);
            return Err(LastNodeError::NotLost { node });
        }
    }

    let vote = log.read_vote().await?;
    let voted = vote.map_or(0, |vote| vote.leader_id.term);
    let leader_id = LeaderId {
        term: voted.max(found.last.leader_id.term) + 1,
        node_id: me,
    };
    log.save_vote(&Vote::new(leader_id.term, me)).await?;
    let successor = cluster_id::successor(&cluster)?;
    store
        .replace_cluster_id(&successor)
        .map_err(io::Error::from)?;
    let recover = LogEntry::new(unix_time_ms(), vec![Command::RecoverPools.into()]).encode();
    let recover = EncodedBatch(recover.map_err(io::Error::other)?.into());
    let alone = Membership::new(
        vec![BTreeSet::from([me])],
        BTreeMap::from([(me, own.clone())]),
    );
    let payloads = [
        EntryPayload::Normal(recover),
        EntryPayload::Membership(alone.map_err(io::Error::other)?),
    ];
    let first = found.last.index + 1;
    let entries = (first..).zip(payloads).map(|(index, payload)| {
        let log_id = LogId::new(leader_id, index);
        encode_entry(&Entry { log_id, payload })
    });
    let entries = entries.collect();
    durable(|done| disk.append(first, entries, done)).await?;
    Ok(Continued {
        cluster_id: successor,
        last_index: found.last.index,
        last_time_ms: found.last_time_ms,
    })
}

/// Content of the data directory.
struct Found {
    last: LogId,
    last_time_ms: u64,
    members: BTreeMap<u64, BasicNode>,
}

impl Found {
    async fn read(disk: &Disk, log: &mut LogStorage) -> io::Result<Self> {
        let mut state_machine = StateMachine::new(disk.clone(), Latencies::default().apply);
        let (mut last, mut members) = (None, Membership::default());
        if let Some(snapshot) = state_machine.get_current_snapshot().await? {
            let meta = snapshot.meta;
            state_machine
                .install_snapshot(&meta, snapshot.snapshot)
                .await?;
            last = meta.last_log_id;
            members = meta.last_membership.membership().clone();
        }
        let state = log.get_log_state().await?;
        if let Some(covered) = last
            && state.last_log_id < last
        {
            // The node got a snapshot from the leader, and was stopped before it had dropped the log below it.
            log.purge(covered).await?;
        }
        last = last.max(state.last_log_id);
        let mut last_time_ms = state_machine.applied().read(State::now_ms);
        let mut entries = std::pin::pin!(log.entries_stream(..).await);
        while let Some(entry) = entries.try_next().await? {
            match entry.payload {
                EntryPayload::Membership(newer) => members = newer,
                EntryPayload::Normal(EncodedBatch(bytes)) => {
                    let batch = LogEntry::decode(&bytes).map_err(io::Error::other)?;
                    last_time_ms = batch.time_ms.max(last_time_ms);
                }
                EntryPayload::Blank => {}
            }
        }
        Ok(Self {
            last: last.ok_or_else(|| io::Error::other("the log is empty"))?,
            last_time_ms,
            members: members
                .nodes()
                .map(|(&id, node)| (id, node.clone()))
                .collect(),
        })
    }
}
