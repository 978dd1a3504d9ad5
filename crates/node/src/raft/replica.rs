//! This node's replica of the budget: proposes commands, reads the state, and tells how the cluster is doing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use api::connect::Connector;
use api::v1::peer_service_server::PeerServiceServer;
use openraft::async_runtime::WatchReceiver as _;
use openraft::{Instant as _, RaftState, SnapshotPolicy, StepDownPolicy};
use quota::{Outcome, Proposal, State};
use store::{OpenError, Options, Store};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::metadata::MetadataMap;

use super::blocking::blocking;
use super::error::RequestError;
use super::latencies::Latencies;
use super::membership::Members;
use super::monitor::monitor;
use super::network::{Claim, PeerCalls, PeerClient, PeerRole, Peers};
use super::proposals::{Proposer, ProposerTask};
use super::read_barrier::ReadBarrier;
use super::rollback::Rollbacks;
use super::status::{Leader, Status, StopReason};
use super::storage::{AppliedState, LogStorage, Raft, StateMachine, take_snapshots};
use super::types::{Disk, TypeConfig};
use crate::config::{Config, RaftConfig};
use crate::forecasts::Forecasts;

/// Most entries in one message to a follower. Their bytes are limited as well, by the log.
const MAX_APPEND_ENTRIES: u64 = 1_024;

/// Why a replica did not start.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ReplicaError {
    /// The data directory can't be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The data directory was opened, but its content can't be used.
    #[error("can't load the data directory: {0}")]
    Load(String),
    /// openraft refuses the settings.
    #[error("raft: {0}")]
    Config(String),
}

/// How far a node has applied the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// Index of the last entry applied, 0 for none.
    pub index: u64,
    /// Term of that entry.
    pub term: u64,
    /// Cluster time then, in milliseconds.
    pub time_ms: u64,
    /// The encoded state. All nodes have the same one at the same index.
    pub state: Vec<u8>,
}

/// A replica. Cheap to clone; clones are the same replica.
#[derive(Clone)]
pub(crate) struct Replica {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub raft: Raft,
    pub disk: Disk,
    pub log: LogStorage,
    pub peers: Peers,
    pub rollbacks: Rollbacks,
    pub is_stalled: AtomicBool,
    pub applied: AppliedState,
    /// When this node had applied the log on its disk.
    loaded: Instant,
    forecasts: Forecasts,
    proposer: Proposer,
    read_barrier: ReadBarrier,
    members: Members,
    pub peer_calls: PeerCalls,
    latencies: Latencies,
    leader: watch::Sender<Option<Leader>>,
    pub stop_reason: StopReason,
    /// `None` once the replica is shut down.
    tasks: Mutex<Option<Tasks>>,
}

struct Tasks {
    proposer: ProposerTask,
    others: JoinSet<()>,
}

impl Replica {
    /// Opens the data directory.
    ///
    /// # Errors
    /// If it can't be used.
    pub async fn open(config: &Config) -> Result<Disk, ReplicaError> {
        let (dir, node_id) = (config.data_dir.clone(), config.node_id);
        let opened =
            tokio::task::spawn_blocking(move || Store::open(&dir, node_id, Options::default()));
        let opened = opened
            .await
            .map_err(|e| ReplicaError::Load(e.to_string()))?;
        Ok(Arc::new(opened?))
    }

    /// Loads the state from the disk, and takes part in the cluster.
    ///
    /// # Errors
    /// If the settings or the content of the disk can't be used. The disk is closed in that case.
    pub async fn start(
        disk: Disk,
        config: &Config,
        connector: Connector,
    ) -> Result<Self, ReplicaError> {
        let started = Self::run(disk.clone(), config, connector).await;
        if started.is_err() {
            disk.close();
        }
        started
    }

    async fn run(disk: Disk, config: &Config, connector: Connector) -> Result<Self, ReplicaError> {
        let raft_config = openraft_config(&config.raft)?;
        let latencies = Latencies::default();
        let state_machine = StateMachine::new(disk.clone(), latencies.apply.clone());
        let applied = state_machine.applied();
        let stop_reason = StopReason::new();
        let rollbacks = Rollbacks::new(disk.clone());
        let peers = Peers::new(
            disk.clone(),
            connector,
            stop_reason.clone(),
            rollbacks.clone(),
        );
        let log = LogStorage::new(disk.clone(), latencies.disk_sync.clone());
        let raft = Raft::new(
            config.node_id,
            raft_config,
            peers.clone(),
            log.clone(),
            state_machine,
        );
        let raft = raft.await.map_err(|fatal| {
            let failure = disk.failure().map(|failure| failure.to_string());
            ReplicaError::Load(failure.unwrap_or_else(|| fatal.to_string()))
        })?;
        peers.set_metrics(raft.metrics());
        let loaded = Instant::now();

        let leader = watch::Sender::new(None);
        let size = |limit: u64| usize::try_from(limit).unwrap_or(usize::MAX);
        let (proposer, proposer_task) = Proposer::start(
            raft.clone(),
            applied.clone(),
            size(config.limits.group_commands),
            size(crate::access::most_requests(&config.limits)),
            latencies.proposal.clone(),
            &stop_reason,
        );
        let mut tasks = JoinSet::new();
        let read_barrier = ReadBarrier::start(raft.clone(), &mut tasks, &stop_reason);
        let snapshots = take_snapshots(raft.clone(), applied.clone(), config.raft.clone());
        tasks.spawn(stop_reason.vital("the task for snapshots", snapshots));
        let monitor = monitor(
            raft.clone(),
            disk.clone(),
            peers.clone(),
            leader.clone(),
            stop_reason.clone(),
            rollbacks.clone(),
        );
        tasks.spawn(stop_reason.vital("the monitor", monitor));
        let claim = Claim::default();
        Ok(Self {
            inner: Arc::new(Inner {
                applied,
                loaded,
                forecasts: Forecasts::default(),
                proposer,
                read_barrier,
                members: Members::new(raft.clone(), disk.clone(), peers.clone(), claim.clone()),
                peer_calls: PeerCalls::new(
                    raft.clone(),
                    disk.clone(),
                    config.new_cluster.as_ref().map(ToString::to_string),
                    stop_reason.clone(),
                    rollbacks.clone(),
                    claim,
                ),
                log,
                peers,
                rollbacks,
                is_stalled: AtomicBool::new(false),
                latencies,
                leader,
                stop_reason,
                tasks: Mutex::new(Some(Tasks {
                    proposer: proposer_task,
                    others: tasks,
                })),
                raft,
                disk,
            }),
        })
    }

    /// Returns the service that the other nodes call.
    pub fn peer_service(&self) -> PeerServiceServer<PeerCalls> {
        self.inner.peer_calls.clone().into_service()
    }

    /// Returns a client for each other member; none unless this node is a member itself.
    pub fn other_members(&self) -> Vec<PeerClient> {
        let (inner, me) = (&self.inner, self.inner.disk.node_id());
        let members = Arc::clone(&inner.raft.metrics().borrow_watched().membership_config);
        let is_member = members.get_node(&me).is_some();
        let others = members.nodes().filter(|(id, _)| is_member && **id != me);
        others
            .map(|(&id, node)| inner.peers.member(id, &node.addr))
            .collect()
    }

    /// Lets a node's call through only if that node belongs to this cluster.
    pub async fn require_peer(&self, metadata: &MetadataMap) -> Result<(), tonic::Status> {
        match self.inner.peer_calls.check_caller(metadata).await? {
            PeerRole::Stranger => Err(tonic::Status::failed_precondition(
                "only the nodes of this cluster may make this call",
            )),
            _ => Ok(()),
        }
    }

    /// Proposes a call at once. The future waits for its outcome.
    ///
    /// # Errors
    /// If the call was not proposed, or its outcome is unknown.
    pub fn propose(
        &self,
        call: impl Into<Proposal>,
    ) -> impl Future<Output = Result<Outcome, RequestError>> {
        self.inner.proposer.propose(call.into())
    }

    /// Proposes calls in order, and waits for their outcomes.
    ///
    /// # Errors
    /// If none was proposed, or the outcome of some is unknown.
    pub async fn propose_all(&self, calls: Vec<Proposal>) -> Result<Vec<Outcome>, RequestError> {
        let pending = Vec::from_iter(calls.into_iter().map(|it| self.propose(it)));
        let (mut outcomes, mut errors) = (Vec::with_capacity(pending.len()), Vec::new());
        for outcome in pending {
            match outcome.await {
                Ok(outcome) => outcomes.push(outcome),
                Err(error) => errors.push(error),
            }
        }
        errors.dedup();
        match errors.pop() {
            None => Ok(outcomes),
            Some(error) if errors.is_empty() && outcomes.is_empty() => Err(error),
            Some(error) => Err(RequestError::Unknown(format!(
                "some requests failed: {error}"
            ))),
        }
    }

    /// Whether this node leads and has applied everything that earlier leaders did.
    pub fn is_up_to_date(&self) -> bool {
        let last = self.inner.applied.last();
        let leader = self.inner.raft.as_leader();
        leader.is_ok_and(|leader| last.is_some_and(|last| last.leader_id == *leader.leader_id()))
    }

    /// Returns the cluster's id, if this node belongs to one.
    pub fn cluster_id(&self) -> Option<String> {
        self.inner.disk.cluster_id()
    }

    /// Waits until this node has applied every command that any node had acknowledged before the call.
    ///
    /// # Errors
    /// If this node does not lead, or no quorum confirms that it does.
    pub async fn read_barrier(&self) -> Result<(), RequestError> {
        self.inner.read_barrier.pass().await
    }

    /// Reads the state that this node has applied. Keep `f` short: no entry is applied while it runs.
    pub fn with_state<R>(&self, f: impl FnOnce(&State) -> R) -> R {
        self.inner.applied.read(f)
    }

    /// Returns the newest forecasts of waits.
    pub fn forecasts(&self) -> &Forecasts {
        &self.inner.forecasts
    }

    /// Returns the cluster time of now, to the precision with which this node follows the log.
    pub fn time_ms(&self, state: &State) -> u64 {
        self.inner.applied.time_ms(state)
    }

    /// Returns the time since this node last applied a batch. Those that it has replayed at its
    /// start don't count: they can have any age.
    pub fn last_batch_age(&self) -> Option<Duration> {
        let running = self.inner.loaded.elapsed();
        self.inner.applied.batch_age().filter(|age| *age < running)
    }

    /// Whether this node's state is known to be at most this old.
    pub async fn is_current(&self, max_age: Duration) -> bool {
        self.last_batch_age().is_some_and(|age| age < max_age) || self.read_barrier().await.is_ok()
    }

    /// Returns the index of the last entry applied, 0 for none.
    pub fn applied_index(&self) -> u64 {
        self.inner.applied.last().map_or(0, |last| last.index)
    }

    /// Returns how far this node has applied the log.
    pub fn applied(&self) -> Applied {
        self.with_state(|state| {
            let last = self.inner.applied.last();
            Applied {
                index: last.map_or(0, |id| id.index),
                term: last.map_or(0, |id| id.leader_id.term),
                time_ms: state.now_ms(),
                state: state.snapshot(),
            }
        })
    }

    /// Changes the members of the cluster, and its leader.
    pub fn members(&self) -> &Members {
        &self.inner.members
    }

    /// Returns the leader, if this node knows one.
    pub fn leader(&self) -> Option<Leader> {
        Leader::known(&self.inner.raft.metrics().borrow_watched())
    }

    /// Watches the leader.
    pub fn watch_leader(&self) -> watch::Receiver<Option<Leader>> {
        self.inner.leader.subscribe()
    }

    pub fn status(&self) -> Status {
        let inner = &self.inner;
        let metrics = inner.raft.metrics().borrow_watched().clone();
        Status::new(&metrics, &inner.disk, inner.applied.read(State::now_ms))
    }

    /// Returns how long changes take on this node.
    pub fn latencies(&self) -> &Latencies {
        &self.inner.latencies
    }

    /// Returns the time since this node was last in touch with the cluster: since the leader's last message, or on the
    /// leader, since a majority last answered. `None` if this node knows no leader.
    pub async fn last_contact(&self) -> Option<Duration> {
        let leader = self.leader()?;
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        if leader.is_me {
            let alone = metrics.membership_config.voter_ids().count() == 1;
            let answered = metrics.last_quorum_acked.as_ref().map(|at| at.elapsed());
            return if alone {
                Some(Duration::ZERO)
            } else {
                answered
            };
        }
        let message = |state: &RaftState<TypeConfig>| state.vote_last_modified();
        let message = self.inner.raft.with_raft_state(message).await;
        message.ok().flatten().map(|at| at.elapsed())
    }

    /// Whether this node has committed entries, and has applied none for seconds.
    pub fn is_stalled(&self) -> bool {
        self.inner.is_stalled.load(Ordering::Relaxed)
    }

    /// Returns how many committed entries this node's disk had lost when it started.
    pub fn lost_entries(&self) -> u64 {
        self.inner.rollbacks.lost_entries()
    }

    /// Returns how long writes to the log take now.
    pub fn sync_time(&self) -> Duration {
        self.inner.log.sync_time()
    }

    /// Stops the node from other tasks.
    pub fn stop_reason(&self) -> &StopReason {
        &self.inner.stop_reason
    }

    /// Watches why this node has stopped by itself, and what the operator should do.
    pub fn watch_stop_reason(&self) -> watch::Receiver<Option<String>> {
        self.inner.stop_reason.watch()
    }

    /// Finishes the queued commands, and closes the disk. Refuses all later requests.
    pub async fn shutdown(&self) {
        let inner = &self.inner;
        let Some(tasks) = inner.tasks.lock().await.take() else {
            return;
        };
        tasks.proposer.finish().await;
        if let Err(error) = inner.raft.shutdown().await {
            tracing::warn!(%error, "raft did not stop cleanly");
        }
        drop(tasks.others);
        inner.log.votes.remove_ceiling();
        let disk = inner.disk.clone();
        let closed = blocking(move || {
            disk.close();
            Ok(())
        });
        let _ = closed.await;
    }
}

fn openraft_config(config: &RaftConfig) -> Result<Arc<openraft::Config>, ReplicaError> {
    // A follower of openraft first waits for the leader's lease to end, which lasts as long as openraft's longest
    // election timeout, and then for a random timeout. The sum is between `election_min_ms` and `election_max_ms`.
    let longest = config.election_max_ms.div_ceil(2);
    let shortest = config.election_min_ms.saturating_sub(longest);
    let config = openraft::Config {
        cluster_name: "preau".into(),
        heartbeat_interval: config.heartbeat_ms,
        election_timeout_min: shortest.max(config.heartbeat_ms + 1),
        election_timeout_max: longest,
        enable_pre_vote: Some(true),
        max_payload_entries: MAX_APPEND_ENTRIES,
        // `take_snapshots` takes snapshots and purges the log instead.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // A removed leader hands over at once: the cluster would otherwise have no leader until the next election.
        removed_leader_step_down: StepDownPolicy::After(0),
        // A leader sends entries to followers before they are on its own disk. If it could lead on in the same term
        // after a crash, it might give the id of an entry that it lost to another entry.
        enable_leader_restore: Some(false),
        // Lets a learner start again with an empty directory. A voter in that state refuses to vote.
        allow_log_reversion: Some(true),
        ..openraft::Config::default()
    };
    let config = config.validate();
    Ok(Arc::new(
        config.map_err(|e| ReplicaError::Config(e.to_string()))?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn election_timeouts_may_differ_by_one_millisecond() {
        for election_min_ms in [750, 999, 1_000, 59_999] {
            let config = RaftConfig {
                election_min_ms,
                election_max_ms: election_min_ms + 1,
                ..RaftConfig::default()
            };
            assert!(openraft_config(&config).is_ok(), "{config:?}");
        }
    }
}
