//! The nemesis (Jepsen's word) injects faults into the cluster and undoes them. It also notes nodes that react to a
//! fault in a wrong way, such as by ending without advice for the operator.

mod corruption;
mod diagnosis;
mod fault;
mod network;
mod repeated;
mod schedule;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use check::history::{Record, Started};
use tokio::time::sleep;

use self::corruption::Reaction;
pub use self::diagnosis::NAMED_AFTER;
pub use self::fault::{Capabilities, Fault};
use self::repeated::Repeated;
pub use self::schedule::{Schedule, select};
use crate::cluster::{Cluster, Monitor, membership};
use crate::environment::disk::Freezer;
use crate::recorder::Recorder;

const LEADER_TRANSFERS: u32 = 5;
/// Pause after a transfer, in milliseconds.
const TRANSFER_PAUSE_MS: std::ops::Range<u64> = 200..1_500;

pub struct Nemesis {
    pub cluster: Cluster,
    /// Binary that the `upgrade` fault installs.
    pub new_binary: PathBuf,
    pub recorder: Arc<Recorder>,
    pub monitor: Arc<Monitor>,
    pub rng: fastrand::Rng,
    pub findings: Findings,
}

/// Reactions of nodes that the history can't show.
#[derive(Default)]
pub struct Findings {
    pub violations: Vec<String>,
    /// Nodes with a damaged file that refused to start.
    pub damaged_refused: u64,
    /// Nodes with a damaged file that started.
    pub damaged_unharmed: u64,
}

/// A fault that has not been undone yet.
pub struct ActiveFault {
    fault: Fault,
    pub description: String,
    undo: Undo,
}

enum Undo {
    Nothing,
    StartNodes(Vec<u64>),
    ResumeNodes(Vec<u64>),
    HealNetwork,
    FreeDisk(u64),
    RepairDisk(u64),
    Stop(Repeated),
    ReplaceNode(u64),
}

impl ActiveFault {
    /// Whether undoing it changes the membership, which takes a working cluster.
    pub fn needs_working_cluster(&self) -> bool {
        matches!(self.undo, Undo::ReplaceNode(_))
    }

    /// Whether the fault explains that a node is not running.
    fn explains_end_of(&self, node: u64) -> bool {
        match &self.undo {
            Undo::StartNodes(ids) => ids.contains(&node),
            Undo::FreeDisk(id) | Undo::RepairDisk(id) | Undo::ReplaceNode(id) => *id == node,
            _ => false,
        }
    }
}

impl Nemesis {
    /// Injects a fault. Faults that consist of steps, such as a rolling restart, are over when this returns.
    pub async fn inject(&mut self, fault: Fault) -> Result<ActiveFault, String> {
        let (description, undo) = match fault {
            Fault::Kill => self.kill()?,
            Fault::Pause => self.pause()?,
            Fault::IsolateLeader
            | Fault::Partition
            | Fault::Bridge
            | Fault::Ring
            | Fault::OneWay
            | Fault::Delay
            | Fault::Loss => {
                let (nodes, leader) = (self.shuffled_nodes(), self.leader());
                let links = self.cluster.links();
                let description = network::inject(fault, links, &nodes, leader, &mut self.rng);
                (description, Undo::HealNetwork)
            }
            Fault::Clock => {
                let nodes = self.cluster.ids().into_iter();
                let files = nodes.map(|id| self.cluster.clock_file(id)).collect();
                let jumps = Repeated::clock_jumps(files, self.rng.fork());
                ("by up to a day, on all nodes".to_owned(), Undo::Stop(jumps))
            }
            Fault::DiskFull => {
                let id = self.any_node();
                self.cluster.disk(id)?.fill()?;
                (format!("of node {id}"), Undo::FreeDisk(id))
            }
            Fault::SlowDisk => {
                let id = self.leader().filter(|_| self.rng.bool());
                let id = id.unwrap_or_else(|| self.any_node());
                let disk = Freezer::new(self.cluster.disk(id)?.path())?;
                let freezes = Repeated::disk_freezes(disk, self.rng.fork());
                (format!("of node {id}"), Undo::Stop(freezes))
            }
            Fault::IoError => {
                let id = self.any_node();
                self.cluster.disk(id)?.break_down()?;
                (format!("on node {id}"), Undo::RepairDisk(id))
            }
            Fault::Truncate | Fault::BitFlip => return self.corrupt(fault).await,
            Fault::Churn | Fault::Transfer | Fault::RollingRestart | Fault::Upgrade => {
                let description = "step by step".to_owned();
                self.recorder.fault(&fault.name(), &description, true);
                self.carry_out_steps(fault).await?;
                return Ok(ActiveFault {
                    fault,
                    description,
                    undo: Undo::Nothing,
                });
            }
        };
        self.recorder.fault(&fault.name(), &description, true);
        Ok(ActiveFault {
            fault,
            description,
            undo,
        })
    }

    /// Kills one node in half of the cases, else any number of them.
    fn kill(&mut self) -> Result<(String, Undo), String> {
        let mut ids = self.shuffled_nodes();
        let count = if self.rng.bool() {
            1
        } else {
            self.rng.usize(1..=ids.len())
        };
        ids.truncate(count);
        for id in &ids {
            self.cluster.kill(*id)?;
        }
        Ok((format!("of nodes {ids:?}"), Undo::StartNodes(ids)))
    }

    /// Pauses the leader in half of the cases: when it resumes, it may still believe that it leads.
    fn pause(&mut self) -> Result<(String, Undo), String> {
        let mut ids = self.shuffled_nodes();
        if let Some(leader) = self.leader().filter(|_| self.rng.bool()) {
            ids = vec![leader];
        }
        let most = ids.len().min(2);
        ids.truncate(self.rng.usize(1..=most));
        ids.retain(|id| self.cluster.is_running(*id));
        if ids.is_empty() {
            return Err("none of the nodes to pause is running".into());
        }
        for id in &ids {
            self.cluster.pause(*id)?;
        }
        Ok((format!("of nodes {ids:?}"), Undo::ResumeNodes(ids)))
    }

    /// Damages a file of a node. The node must then refuse to start, or still have every stored entry.
    async fn corrupt(&mut self, fault: Fault) -> Result<ActiveFault, String> {
        let id = self.any_node();
        let stored = self.monitor.stored_index(id);
        self.cluster.kill(id)?;
        let data = self.cluster.data_dir(id);
        let damage = corruption::damage_file(&data, fault, &mut self.rng)?;
        let description = format!("node {id}: {damage}");
        self.recorder.fault(&fault.name(), &description, true);
        let undo = match corruption::start_isolated(&mut self.cluster, id).await? {
            Reaction::Starts { last_index } => {
                self.findings.damaged_unharmed += 1;
                if last_index < stored {
                    let log = self.cluster.last_log_lines(id, 2);
                    self.findings.violations.push(format!(
                        "node {id} had stored entry {stored}, but starts with {last_index} after damage: {log}"
                    ));
                }
                self.recorder.push(Record::Started(Started {
                    at_ns: self.recorder.now(),
                    node: id,
                    index: last_index,
                    // The status doesn't show the entry's term.
                    term: 0,
                    vote: 0,
                }));
                Undo::Nothing
            }
            Reaction::Refuses => {
                self.findings.damaged_refused += 1;
                self.expect_advice(id, 1, "under a new node id");
                Undo::ReplaceNode(id)
            }
            Reaction::Hangs => {
                self.findings.violations.push(format!(
                    "node {id} neither starts nor ends after damage: {damage}"
                ));
                Undo::ReplaceNode(id)
            }
        };
        Ok(ActiveFault {
            fault,
            description,
            undo,
        })
    }

    async fn carry_out_steps(&mut self, fault: Fault) -> Result<(), String> {
        match fault {
            Fault::Churn => {
                let leaving = self.any_node();
                membership::add_voter(&mut self.cluster).await?;
                membership::remove(&mut self.cluster, leaving).await
            }
            Fault::Transfer => self.transfer_leadership().await,
            _ => {
                if fault == Fault::Upgrade {
                    self.cluster.binary.clone_from(&self.new_binary);
                }
                for id in self.shuffled_nodes() {
                    self.cluster.terminate(id).await?;
                    self.cluster.spawn(id)?;
                    self.cluster.wait_until_up(id).await?;
                    membership::wait_until_healthy(&self.cluster).await?;
                }
                Ok(())
            }
        }
    }

    /// Transfers the leadership to random nodes. The leader may refuse some of them, but not all.
    async fn transfer_leadership(&mut self) -> Result<(), String> {
        let mut refusals = Vec::new();
        for _ in 0..LEADER_TRANSFERS {
            let to = self.any_node();
            let transferred = membership::transfer_leader(&self.cluster, to).await;
            refusals.extend(transferred.err());
            sleep(Duration::from_millis(self.rng.u64(TRANSFER_PAUSE_MS))).await;
        }
        if refusals.len() == LEADER_TRANSFERS as usize {
            return Err(format!(
                "no transfer of the leadership succeeded: {refusals:?}"
            ));
        }
        Ok(())
    }

    pub async fn undo(&mut self, active: ActiveFault) -> Result<(), String> {
        match active.undo {
            Undo::Nothing => {}
            Undo::StartNodes(ids) => {
                for id in ids {
                    self.cluster.spawn(id)?;
                }
            }
            Undo::ResumeNodes(ids) => {
                for id in ids {
                    self.cluster.resume(id)?;
                }
            }
            Undo::HealNetwork => self.cluster.links().heal(),
            Undo::Stop(repeated) => {
                let stopped = repeated.stop().await;
                stopped.map_err(|why| format!("can't make {}: {why}", active.fault.name()))?;
            }
            Undo::FreeDisk(id) => {
                self.cluster.disk(id)?.free()?;
                if !self.cluster.is_running(id) {
                    self.expect_advice(id, 4, "make room on the disk");
                    self.cluster.kill(id)?;
                    self.cluster.spawn(id)?;
                }
            }
            Undo::RepairDisk(id) => {
                if !self.cluster.is_running(id) {
                    self.expect_advice(id, 4, "start the node again");
                }
                self.cluster.kill(id)?;
                self.cluster.disk(id)?.repair()?;
                self.cluster.spawn(id)?;
            }
            Undo::ReplaceNode(id) => {
                membership::remove(&mut self.cluster, id).await?;
                membership::add_voter(&mut self.cluster).await?;
            }
        }
        self.recorder
            .fault(&active.fault.name(), &active.description, false);
        Ok(())
    }

    /// Checks that a node which ended told the operator what to do, in the last lines of its log.
    fn expect_advice(&mut self, id: u64, lines: usize, advice: &str) {
        let log = self.cluster.last_log_lines(id, lines);
        if !log.contains(advice) {
            self.findings.violations.push(format!(
                "node {id} ended without the advice {advice:?} in its log:\n{log}"
            ));
        }
    }

    /// Reports nodes that ended without a fault to explain it, and starts them again.
    pub fn restart_crashed_nodes(&mut self, active: &[ActiveFault]) -> Result<(), String> {
        for id in self.cluster.ids() {
            let explained = active.iter().any(|active| active.explains_end_of(id));
            if !explained && !self.cluster.is_running(id) {
                let log = self.cluster.last_log_lines(id, 4);
                self.findings
                    .violations
                    .push(format!("node {id} ended by itself:\n{log}"));
                self.cluster.kill(id)?;
                self.cluster.spawn(id)?;
            }
        }
        Ok(())
    }

    /// The last leader seen, unless it has been removed.
    fn leader(&self) -> Option<u64> {
        let leader = self.monitor.leader();
        leader.filter(|leader| self.cluster.ids().contains(leader))
    }

    fn any_node(&mut self) -> u64 {
        self.rng.choice(self.cluster.ids()).unwrap_or(1)
    }

    fn shuffled_nodes(&mut self) -> Vec<u64> {
        let mut ids = self.cluster.ids();
        self.rng.shuffle(&mut ids);
        ids
    }
}
