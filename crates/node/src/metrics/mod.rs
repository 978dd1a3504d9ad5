//! Metrics and health of this node, for operators: `budget` has those of pools, regions and queues, and this file all
//! others.
//!
//! Gauges are read at each scrape. Only latencies and calls are counted as they happen.

mod budget;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api::v1;
use monitoring::{Description, Metrics, Process};
use quota::State;
use rustix::fs::{StatVfs, statvfs};
use tokio::task::spawn_blocking;

use crate::config::Config;
use crate::connections::{OpenConnections, Places};
use crate::raft::{Latencies, Role, Status};
use crate::services::{CallCounts, Context};
use crate::wall_clock::unix_time_ms;
use budget::Budget;

/// A node that answers its operators. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Monitored {
    context: Context,
    places: Arc<Places>,
    data_dir: PathBuf,
    /// After this time without a contact, the node is cut off from the cluster.
    cut_off_after: Duration,
}

/// Figures of a node at one moment.
#[derive(Default)]
struct Figures {
    status: Status,
    is_ready: bool,
    leads: bool,
    latencies: Latencies,
    calls: CallCounts,
    connections: OpenConnections,
    /// Free space and size of the disk, in bytes.
    disk: Option<[u64; 2]>,
    certificate_expires_s: Option<i64>,
    cluster_version: u8,
    lost_entries: u64,
    history: v1::DescribeHistoryResponse,
    /// Members whose state differs from this node's.
    differing: Vec<u64>,
    /// Empty on a follower: one node's figures are enough, and the leader's are the newest.
    budget: Budget,
}

/// Describes all metrics, for the book.
pub fn descriptions() -> Vec<Description> {
    Figures::default().metrics().descriptions().to_vec()
}

impl Monitored {
    pub fn new(context: Context, places: Arc<Places>, config: &Config) -> Self {
        Self {
            context,
            places,
            data_dir: config.data_dir.clone(),
            cut_off_after: Duration::from_millis(config.raft.election_max_ms),
        }
    }

    async fn is_in_touch(&self) -> bool {
        let contact = self.context.replica.last_contact().await;
        contact.is_some_and(|since| since < self.cut_off_after)
    }
}

impl Process for Monitored {
    async fn metrics(&self) -> Metrics {
        let is_in_touch = self.is_in_touch().await;
        let is_ready = self.ready().await.is_ok();
        let (replica, data_dir) = (self.context.replica.clone(), self.data_dir.clone());
        // Both read the disk.
        let read = move || (replica.status(), statvfs(&data_dir).ok());
        let (status, disk) = spawn_blocking(read).await.unwrap_or_default();
        let history = self.context.history_losses().await;
        let (replica, gossip) = (&self.context.replica, &self.context.gossip);
        let leads = status.role == Role::Leader && is_in_touch && !replica.is_stalled();
        let members = status.members.iter().map(|member| member.node_id);
        let figures = Figures {
            is_ready,
            leads,
            latencies: replica.latencies().clone(),
            calls: self.context.calls.clone(),
            connections: self.places.open(),
            disk: disk.map(|disk: StatVfs| {
                [disk.f_bavail, disk.f_blocks].map(|blocks| blocks * disk.f_frsize)
            }),
            certificate_expires_s: self.context.certificate_expires_s(),
            cluster_version: replica.with_state(State::version),
            lost_entries: replica.lost_entries(),
            history,
            differing: members.filter(|&id| gossip.differs(id)).collect(),
            budget: replica.with_state(|state| match (leads, is_in_touch) {
                (true, _) => Budget::read(
                    state,
                    replica.forecasts(),
                    self.context.diagnosis.findings(),
                ),
                (false, true) if status.role != Role::Leader => Budget::default(),
                _ => Budget::without_leader(state),
            }),
            status,
        };
        figures.metrics()
    }

    async fn ready(&self) -> Result<(), String> {
        let context = &self.context;
        let why = if let Some(why) = context.replica.watch_stop_reason().borrow().clone() {
            why
        } else if context.limiter.is_closed() {
            "the node is stopping".into()
        } else if context.replica.cluster_id().is_none() {
            "the node belongs to no cluster yet; create one with `preau init`, or add the node to one with `preau \
             member add`"
                .into()
        } else if let Some(advice) = context.gossip.move_advice() {
            advice
        } else if context.replica.is_stalled() {
            "the node applies no entries; check its disk".into()
        } else if !self.is_in_touch().await {
            "the node knows no leader that has a majority: an election is in progress, or too many nodes can't be \
             reached"
                .into()
        } else {
            return Ok(());
        };
        Err(why)
    }
}

impl Figures {
    fn metrics(self) -> Metrics {
        let mut metrics = Metrics::new("preau");
        let (status, to) = (&self.status, &mut metrics);
        let version = [([env!("CARGO_PKG_VERSION").into()], 1.0)];
        to.gauges(
            "build_info",
            ["version"],
            "Version of the node; the value is always 1",
            version,
        );
        self.add_raft(to);
        let Latencies {
            proposal,
            disk_sync,
            apply,
        } = self.latencies;
        to.add(
            "proposal_duration_seconds",
            &[],
            "Time from the arrival of a change at the leader until a majority has stored it and the leader has applied \
             it, or until its caller gives up",
            proposal,
        );
        to.add(
            "disk_sync_duration_seconds",
            &[],
            "Time until new log entries are safe on the node's disk",
            disk_sync,
        );
        to.add(
            "apply_duration_seconds",
            &[],
            "Time to apply the changes of one log entry",
            apply,
        );
        to.counters(
            "calls",
            [],
            "Calls that the node has answered, with or without an error",
            [([], self.calls.all() as f64)],
        );
        to.counters(
            "call_errors",
            ["reason"],
            "Calls that the node has answered with an error, by reason",
            self.calls.errors(),
        );
        let OpenConnections {
            nodes,
            others,
            refused,
        } = self.connections;
        to.gauges(
            "connections",
            ["from"],
            "Open connections, from nodes and from others",
            [
                (["nodes".into()], nodes as f64),
                (["others".into()], others as f64),
            ],
        );
        to.counters(
            "refused_connections",
            [],
            "Connections that the node has closed at once: the certificate was missing or invalid, or there were too \
             many",
            [([], refused as f64)],
        );
        to.gauge(
            "data_bytes",
            "Disk space that the node's data takes",
            status.disk_bytes as f64,
        );
        let [free, size] = [0, 1].map(|at| self.disk.map(|disk| disk[at] as f64));
        to.gauge(
            "disk_free_bytes",
            "Free space on the disk with the node's data",
            free,
        );
        to.gauge(
            "disk_size_bytes",
            "Size of the disk with the node's data",
            size,
        );
        let losses = [
            ("disk_space", self.history.room_days.is_some()),
            ("regions", !self.history.unrecorded_pools.is_empty()),
            ("write_error", !self.history.write_error.is_empty()),
        ];
        to.gauges(
            "history_incomplete",
            ["reason"],
            "1 if the node can't keep 30 days of every pool for reports, else 0; the reasons are \
             disk_space, regions and write_error",
            losses.map(|(reason, holds)| ([reason.into()], f64::from(holds))),
        );
        to.gauge(
            "certificate_expiry_timestamp_seconds",
            "When the first of the node's certificates and authorities expires, as a Unix time",
            self.certificate_expires_s.map(|at| at as f64),
        );
        to.gauge(
            "time_seconds",
            "Time of day on the node, in seconds since 1970",
            unix_time_ms() as f64 / 1e3,
        );
        to.gauge(
            "cluster_time_seconds",
            "Cluster time, by which leases expire; updated when the node applies a log entry",
            status.cluster_time_ms as f64 / 1e3,
        );
        to.dropped_log_lines();
        self.budget.add_to(to);
        metrics
    }

    fn add_raft(&self, to: &mut Metrics) {
        let status = &self.status;
        to.gauge(
            "node_ready",
            "1 if the node is in touch with a leader that has a majority, else 0",
            f64::from(self.is_ready),
        );
        to.gauge(
            "node_leads",
            "1 if the node leads and a majority answers it, else 0",
            f64::from(self.leads),
        );
        to.gauge(
            "raft_term",
            "Number of the current leadership; each election raises it",
            status.term as f64,
        );
        to.gauge(
            "raft_applied_index",
            "Last log entry that the node has applied",
            status.applied_index as f64,
        );
        to.gauge(
            "cluster_version",
            "Cluster version that the node has applied",
            f64::from(self.cluster_version),
        );
        to.gauge(
            "raft_lost_entries",
            "Committed entries that the node's disk had lost when it started",
            self.lost_entries as f64,
        );
        let differs = status.members.iter().map(|member| {
            let differs = self.differing.contains(&member.node_id);
            ([member.node_id.to_string().into()], f64::from(differs))
        });
        to.gauges(
            "raft_member_state_differs",
            ["member"],
            "1 if a member's state differs from this node's after the same log entry, else 0",
            differs,
        );
        let members = status.members.iter().filter(|_| self.leads);
        let lag = members.map(|member| {
            let matched = member.matched_index.unwrap_or(0);
            let lag = status.committed_index.saturating_sub(matched);
            ([member.node_id.to_string().into()], lag as f64)
        });
        to.gauges(
            "raft_member_lag_entries",
            ["member"],
            "Log entries that a member has yet to receive; only the leader knows",
            lag,
        );
    }
}
